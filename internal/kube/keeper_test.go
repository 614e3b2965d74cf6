package kube

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/health"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/quorums"
	"ringmain/internal/redisconn"
	"ringmain/internal/testkit/redistest"
)

const (
	recordName   = "shop-quorum-record"
	onlyCounters = "counters: [{keys: 'counter:*', quorum: safe}]"
)

func locksFor(ttl string) string {
	return "locks: [{keys: 'lock:*', quorum: safe, max_ttl: " + ttl + "}]"
}

// quorumWorld has three real servers, and an API server with Secrets and ConfigMaps.
type quorumWorld struct {
	*testing.T
	newKeeper func() *Keeper
	file      string
	servers   []*redistest.Server

	mu      sync.Mutex
	data    map[string]object // by the name of a Secret or ConfigMap
	refused string            // a method that fails
}

func newQuorumWorld(t *testing.T, patterns string) *quorumWorld {
	w := &quorumWorld{T: t, file: filepath.Join(t.TempDir(), "config.yaml"), data: map[string]object{"shop-keeper": {}}}
	for i := range 3 {
		w.servers = append(w.servers, redistest.Start(t, "appendonly", "yes", "appendfsync", "always"))
		w.do(i, "ACL", "SETUSER", "ringmain", "on", ">proxy-1", "~*", "+@all", "-acl")
	}
	cluster := newWorld(t, 0, "")
	cluster.withCopies(t, 0, w.serve)
	w.newKeeper = func() *Keeper {
		return &Keeper{Name: "shop", Quorum: quorums.Unattended("safe"), File: w.file, Secret: "shop", API: cluster.API, Log: cluster.Log}
	}
	w.configure(patterns)
	return w
}

func (w *quorumWorld) serve(out http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var body struct {
		Metadata struct{ Name string }
		Data     object
	}
	_ = json.NewDecoder(r.Body).Decode(&body) // a GET has none
	name := cmp.Or(body.Metadata.Name, path.Base(r.URL.Path))
	switch stored := w.data[name]; {
	case r.Method == w.refused:
		out.WriteHeader(http.StatusForbidden)
	case r.Method == http.MethodPost && stored != nil:
		out.WriteHeader(http.StatusConflict)
	case r.Method == http.MethodPost:
		w.data[name] = body.Data
	case stored == nil:
		out.WriteHeader(http.StatusNotFound)
	default:
		maps.Copy(stored, body.Data)
	}
	_ = json.NewEncoder(out).Encode(object{"data": w.data[name]})
}

// put replaces the data of an object, or deletes it if data is nil.
func (w *quorumWorld) put(name string, data object) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.data[name] = data
}

func (w *quorumWorld) refuse(method string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused = method
}

func (w *quorumWorld) configure(patterns string) {
	w.Helper()
	text := fmt.Sprintf("pools: {main: {embedded: 1}}\nquorums: {safe: {nodes: [%q, %q, %q], timeouts: {connect: 1m}, auth: {username: ringmain, password: proxy-1}}}\n%s\n",
		w.servers[0].Addr(), w.servers[1].Addr(), w.servers[2].Addr(), patterns)
	if err := os.WriteFile(w.file, []byte(text), 0o600); err != nil {
		w.Fatal(err)
	}
}

func (w *quorumWorld) do(server int, command ...any) any {
	w.Helper()
	reply, err := w.servers[server].Do(command...)
	if err != nil {
		w.Fatal(err)
	}
	return reply
}

// onAll returns the replies of all servers, as in [1 1 0].
func (w *quorumWorld) onAll(command ...any) string {
	w.Helper()
	return fmt.Sprint([]any{w.do(0, command...), w.do(1, command...), w.do(2, command...)})
}

// round runs a new Keeper, which only has what is stored.
func (w *quorumWorld) round(what, want string) {
	w.Helper()
	expectReason(w.T, what, w.newKeeper().round(w.Context()), want)
}

func (w *quorumWorld) expectEmpty() {
	w.Helper()
	if got := w.onAll("DBSIZE"); got != "[0 0 0]" {
		w.Fatalf("the servers were initialised: they have %s keys", got)
	}
}

// endQuarantine checks that each server waits for locks of this TTL, and skips that time.
func (w *quorumWorld) endQuarantine(ttl time.Duration) {
	w.Helper()
	for i := range w.servers {
		if left := time.Duration(w.do(i, "PTTL", voting.QuarantineKey).(int64)) * time.Millisecond; (left - ttl).Abs() > 2*time.Minute {
			w.Errorf("server %d has a quarantine of %v, want %v", i, left, ttl)
		}
	}
	w.onAll("DEL", voting.QuarantineKey)
}

func TestKeeperInitialisesAtOnceAndOnlyOnce(t *testing.T) {
	w := newQuorumWorld(t, locksFor("1h"))
	w.do(2, "ACL", "SETUSER", "ringmain", "off")
	w.round("with two servers", "cannot be checked")
	w.do(2, "ACL", "SETUSER", "ringmain", "on")
	w.round("with new servers", "<nil>")
	w.do(0, "FLUSHALL")
	w.round("with one wiped server", "shop-quorum-0: it is empty")
	w.do(0, "CONFIG", "SET", "appendfsync", "everysec")
	w.round("with one that no proxy would repair", "could not vote, because it may lose")
	w.onAll("FLUSHALL")
	w.round("with wiped servers", "kubectl -n shop exec deployment/shop-keeper -- /ringmain quorum init safe --wait 5m --config "+w.file)
	w.configure(onlyCounters)
	w.round("with other patterns", "it was initialised before")
	w.expectEmpty()
}

func TestKeeperInitialisesNothingInDoubt(t *testing.T) {
	w := newQuorumWorld(t, onlyCounters)
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		w.refuse(method)
		w.round("without "+method, "status 403")
		w.expectEmpty()
	}
	w.refuse("")
	w.put(recordName, object{})
	w.round("with an empty record", "is damaged")
	w.expectEmpty()
}

func TestKeeperRestoresADeletedRecord(t *testing.T) {
	w := newQuorumWorld(t, onlyCounters)
	w.round("with new servers", "<nil>")
	w.put(recordName, nil)
	k := w.newKeeper()
	expectReason(t, "with intact servers", k.round(t.Context()), "<nil>")
	w.put(recordName, nil)
	w.onAll("FLUSHALL")
	expectReason(t, "with wiped servers", k.round(t.Context()), "it was initialised before")
	w.round("after a restart", "it was initialised before")
	w.expectEmpty()
}

func TestKeeperChangesPatternsAndWaitsForEarlierLocks(t *testing.T) {
	w := newQuorumWorld(t, onlyCounters)
	w.round("with new servers", "<nil>")
	identities := w.onAll("GET", voting.IdentityKey)
	w.configure(locksFor("1h"))
	w.round("without earlier locks", "<nil>")

	w.configure(locksFor("10m"))
	settings := w.onAll("GET", voting.SettingsKey)
	w.refuse(http.MethodPatch)
	if w.round("while the record cannot be written", "status 403"); w.onAll("GET", voting.SettingsKey) != settings {
		t.Error("the servers have settings that are not recorded")
	}
	w.refuse("")
	w.do(0, "ACL", "SETUSER", "ringmain", "off")
	w.round("while a server misses the change", "shop-quorum-0")
	w.do(0, "ACL", "SETUSER", "ringmain", "on")
	w.configure(locksFor("20m"))
	w.round("after a further change", "once the earlier ones have ended")
	w.endQuarantine(time.Hour)
	w.round("after the quarantine", "<nil>")

	w.configure(locksFor("1h"))
	w.round("after a rollback to a longer TTL", "<nil>")
	if got := w.onAll("GET", voting.IdentityKey); got != identities || w.onAll("GET", voting.SettingsKey) != settings {
		t.Errorf("the servers have other settings than before, or other identities: %s", got)
	}
	w.do(1, "SET", voting.SettingsKey, "unknown")
	w.round("with unknown settings", "patterns that are not recorded")
}

func TestKeeperAdmitsAReturnedServerOnceItHasTheHeldLocks(t *testing.T) {
	w := newQuorumWorld(t, locksFor("1h"))
	w.round("with new servers", "<nil>")
	if info := w.do(2, "INFO", "server").(string); !strings.Contains(info, fmt.Sprint("run_id:", w.do(2, "MGET", seenKey).([]any)[0])) {
		t.Error("the probe would let a new quorum wait")
	}
	hold := func(server int) {
		w.do(server, "SET", "lock:a", "token", "PXAT", 1<<42)
		w.do(server, "SET", lock.CompanionOf("lock:a"), "0123456789abcdef")
	}
	hold(0)
	hold(1)
	k := w.newKeeper()
	expectReason(t, "while no Pod waits", k.admitReturned(t.Context()), "<nil>")
	w.do(2, "SET", joiningKey, "process")
	expectReason(t, "without the lock", k.admitReturned(t.Context()), "lacks held locks")
	if got := w.onAll("EXISTS", joiningKey); got != "[0 0 1]" {
		t.Errorf("without the lock, these wait: %s", got)
	}
	hold(2)
	expectReason(t, "with the lock", k.admitReturned(t.Context()), "<nil>")
	if got := w.onAll("EXISTS", joiningKey); got != "[0 0 0]" {
		t.Errorf("with the lock, these wait: %s", got)
	}
}

func TestKeeperKeepsThePodOfASupersededServerUnready(t *testing.T) {
	w := newQuorumWorld(t, locksFor("1h"))
	w.round("with new servers", "<nil>")
	w.do(0, "SET", voting.RepairsKey, "0,0,1")
	w.do(2, "SET", joiningKey, "process", "EX", 3600) // as the probe does
	w.round("with an earlier volume", "shop-quorum-2: it "+voting.Superseded)
	if got := w.onAll("PTTL", joiningKey); got != "[-2 -2 -1]" {
		t.Errorf("the Pods wait for %s ms", got)
	}
	w.do(2, "FLUSHALL")
	w.round("after the advice", "shop-quorum-2: it is empty")
	if w.do(2, "EVAL", keepJoining, 2, voting.IdentityKey, joiningKey); w.do(2, "DBSIZE") != int64(0) {
		t.Error("a server that was emptied during a round could not be repaired")
	}
}

func TestKeeperInitialisesServersWithTheirTerms(t *testing.T) {
	w := newQuorumWorld(t, locksFor("1h"))
	w.round("with new servers", "<nil>")
	if got := w.onAll("MGET", voting.TermsKey); strings.Count(got, `lock "lock:*"`) != 3 {
		t.Errorf("the servers have the terms %s", got)
	}
}

func TestKeeperRotatesBothLoginsAtOnce(t *testing.T) {
	w, now := newQuorumWorld(t, onlyCounters), time.Now()
	w.onAll("CONFIG", "SET", "requirepass", "admin-1")
	cfg, err := w.newKeeper().load()
	if err != nil {
		t.Fatal(err)
	}
	began := now
	step := func(after time.Duration, number, want string) {
		t.Helper()
		now = now.Add(after)
		w.put("shop", object{quorumPasswordKey: []byte("proxy-" + number), quorumAdminKey: []byte("admin-" + number)})
		for _, r := range w.newKeeper().rotations(cfg, began) {
			expectReason(t, r.key, r.step(t.Context(), now), "<nil>")
		}
		for i, server := range w.servers {
			var got []string
			for _, user := range []string{"default", "ringmain"} {
				for _, password := range []string{"admin-1", "admin-2", "proxy-1", "proxy-2"} {
					client := redisconn.New(health.Target{Network: "tcp", Address: server.Addr(), Timeout: time.Minute,
						Username: user, Password: func() string { return password }})
					if client.Ping(t.Context()).Err() == nil {
						got = append(got, user+":"+password)
					}
					_ = client.Close()
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("server %d accepts %q, want %s", i, got, want)
			}
		}
	}
	step(0, "1", "default:admin-1 ringmain:proxy-1")
	step(time.Hour, "2", "default:admin-1 default:admin-2 ringmain:proxy-1 ringmain:proxy-2")
	step(overlap, "2", "default:admin-2 ringmain:proxy-2")
}

func FuzzSettingsHistory(f *testing.F) {
	for _, text := range []string{`{"a1":122200000000,"b2":0}`, `{"a":-1}`, `{"a":9000000000000000000}`, `null`, `{}`, ``} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		history, ok := parseHistory(text)
		if !ok {
			return
		}
		again, _ := parseHistory(history.data()[settingsKey].(string))
		if history == nil || !maps.Equal(again, history) || history.quarantineBefore("") > maxQuarantine {
			t.Errorf("%q gives %v, and then %v", text, history, again)
		}
	})
}
