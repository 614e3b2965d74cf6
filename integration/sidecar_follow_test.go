package integration

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// urlProxy is a process without a file.
type urlProxy struct {
	*redistest.Server
	t    *testing.T
	http *ringmain // has only the address of the API
}

func startURLProxy(t *testing.T, program string, urls ...string) *urlProxy {
	t.Helper()
	return startURLProxyWith(t, program, nil, urls)
}

// startAcceptingURLProxy is startURLProxy for one that contradicts other proxies.
func startAcceptingURLProxy(t *testing.T, program string, urls ...string) *urlProxy {
	t.Helper()
	return startURLProxyWith(t, program, []string{"RINGMAIN_ACCEPT=other_lists"}, urls)
}

func startURLProxyWith(t *testing.T, program string, env, urls []string) *urlProxy {
	t.Helper()
	p := &urlProxy{t: t, http: &ringmain{admin: []string{redistest.FreeAddress(t)}}}
	p.Server = redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: program, Env: env, Ready: redistest.AnswersPing, Within: testTimeout,
		Args: func(port int, _ string) ([]string, error) {
			flags := []string{"--allow-open", "--listen", fmt.Sprint("127.0.0.1:", port), "--admin", p.http.admin[0]}
			for _, url := range urls {
				flags = append(flags, "--node", url)
			}
			return flags, nil
		},
	})
	return p
}

// awaitPlan waits until the proxy serves the plan of a fleet.
func (p *urlProxy) awaitPlan() {
	p.t.Helper()
	eventually(p.t, "the sidecar follows", func() bool {
		view := p.http.poolState(p.t).View
		return view != nil && view.PermitSeconds > 0
	})
}

// awaitStatus waits until the status and the log have a text.
func (p *urlProxy) awaitStatus(text string) {
	p.t.Helper()
	eventually(p.t, "the status and the log say: "+text, func() bool {
		_, status := p.http.get(p.t, "/api/status")
		return strings.Contains(status, text) && strings.Contains(p.Log(), text)
	})
}

// findsAllKeys waits until the proxy answers for all keys of storePlain, and then expects their values.
func (p *urlProxy) findsAllKeys() {
	p.t.Helper()
	keys := []any{"EXISTS"}
	for i := range plainKeys {
		keys = append(keys, fmt.Sprint("plain", i))
	}
	eventually(p.t, "the sidecar serves all keys", func() bool {
		found, err := p.Do(keys...)
		if err == nil && found != int64(plainKeys) {
			p.t.Fatalf("the sidecar finds %v of %d keys\n%s", found, plainKeys, p.Log())
		}
		return err == nil
	})
}

// soleMember makes a proxy the only member of a fleet.
func soleMember(t *testing.T) option { return newRaftMembers(t, 1).inFleet }

// startMemberOf starts the only member of a fleet.
func startMemberOf(t *testing.T, mode string, nodes []string, settings ...string) *managedPool {
	t.Helper()
	return startManaged(t, mode, []option{soleMember(t)}, nodes, settings)
}

func TestSidecarFollowsThePlanThatItFindsAtItsStart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		list := startRedis(t, 4)
		member := startMemberOf(t, mode, nodesAt(list[:3]...), "distribution: ketama", "hash: fnv1a_64")
		storePlain(t, member.Addr())
		for _, urls := range [][]string{{list[1].Addr()}, {list[2].Addr(), list[0].Addr(), list[1].Addr()}} {
			sidecar := startURLProxy(t, currentProgram(t), urls...)
			sidecar.findsAllKeys()
			if state := sidecar.http.poolState(t); (state.OnNodeDown == "reroute") != (mode == cachePool) || state.Differs != "" {
				t.Errorf("the sidecar has %+v", state)
			}
		}

		sidecar := startURLProxy(t, currentProgram(t), list[3].Addr(), list[0].Addr())
		sidecar.findsAllKeys()
		sidecar.awaitStatus(list[3].Addr())
		expectNoKeys(t, list[3])
	})
}

func TestSidecarsUnderLoadFollowAPlanThatAppearsLater(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		list := startRedis(t, 3)
		var urls, nodes []string
		for _, s := range list {
			urls = append(urls, s.Addr())
			nodes = append(nodes, nodeAt(s.Addr(), s, 1))
		}
		first := startURLProxy(t, currentProgram(t), urls...)
		slices.Reverse(urls)
		second := startURLProxy(t, currentProgram(t), urls...)
		var failures sync.Map
		load := ledger.New(ledger.Options{Actors: 2, Pairs: 60, Seed: 44, Addr: first.Addr(), Others: []string{second.Addr()},
			Classify: func(text string) ledger.Outcome {
				failures.Store(text, true)
				return ledger.Ringmain(text)
			}})
		t.Cleanup(load.Close)
		succeed(t, load.Fill(testTimeout))
		failures.Clear()
		load.Begin()

		bystander, err := list[0].Dial() // a stall can also close those of the sidecars
		succeed(t, err)
		defer bystander.Close()
		_, err = bystander.Do("CLIENT", "SETNAME", peers.NamePrefix+"0123abcd")
		succeed(t, err)

		// The fleet has another name for the pool than the sidecars.
		member := deployNamed(t, "sessions", nodes, mode)
		for _, sidecar := range []*urlProxy{first, second} {
			sidecar.awaitPlan()
			if name := sidecar.http.poolState(t).Name; name != "sessions" {
				t.Errorf("the sidecar calls the pool %q", name)
			}
		}
		answered := load.Answered.Load()
		eventually(t, "the load goes on", func() bool { return load.Answered.Load() > answered+500 })
		load.End()
		for text := range failures.Range {
			if tier.IsTorture() || strings.Contains(text.(string), "not in use yet") { // a stall can cause others
				t.Errorf("a command has failed: %s", text)
			}
		}
		succeed(t, load.Read(testTimeout))
		checkLedger(t, load)
		if n := load.Forgotten.Load(); n > 0 && mode == durablePool {
			t.Errorf("%d reads found a key missing\n%s", n, member.Log())
		}
		if _, err := bystander.Do("PING"); err != nil {
			t.Errorf("the new fleet has closed the connection of a proxy: %v", err)
		}
	})
}

// deployNamed starts the only member of a fleet whose pool has a name.
func deployNamed(t *testing.T, pool string, nodes []string, mode string) *redistest.Server {
	t.Helper()
	cfg := &config.Config{}
	soleMember(t)(cfg)
	text := fmt.Sprintf("admin: {address: ''}\nloops: 1\ntopology: {store: raft, %s}\npools:\n  %s:\n    %s\n    %s\n    nodes:\n",
		yamlOfStore(&cfg.Topology), pool, mode, unhurried)
	for _, n := range nodes {
		part := strings.Fields(n)
		text += fmt.Sprintf("    - {name: '%s', address: '%s'}\n", part[0], part[1])
	}
	return redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: currentProgram(t), Ready: redistest.AnswersPing, Within: testTimeout,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "config.yaml")
			return []string{"--config", file}, os.WriteFile(file, fmt.Appendf(nil, "listeners: ['127.0.0.1:%d']\n%s", port, text), 0o600)
		},
	})
}

func TestSidecarWhoseURLIsRetiredNeverPlacesKeysInItsOwnWay(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	member := startMemberOf(t, durablePool, nodesAt(list[0]))
	storePlain(t, member.Addr())
	sidecar := startURLProxy(t, currentProgram(t), list[0].Addr())
	member.change([]string{nodeAt("b", list[1], 1)})
	member.uses([]string{nodeAt("b", list[1], 1)})
	sidecar.findsAllKeys()
	eventually(t, "the sidecar asks for other URLs", func() bool {
		return slices.Equal(sidecar.http.poolState(t).UnusedURLs, []string{list[0].Addr()})
	})

	succeed(t, sidecar.Restart())
	sidecar.findsAllKeys()

	// It starts while its URL is down, which comes back with what it has saved.
	execute(t, list[0], "SAVE")
	list[0].Kill()
	succeed(t, sidecar.Restart())
	if status, body := sidecar.http.get(t, "/readyz"); status != http.StatusOK {
		t.Errorf("/readyz without a plan: %d %s", status, body)
	}
	succeed(t, list[0].Restart())
	sidecar.findsAllKeys()

	execute(t, list[0], "FLUSHALL")
	execute(t, list[0], "SAVE")
	succeed(t, list[0].Restart())
	sidecar.findsAllKeys()
	expectNoKeys(t, list[0])

	// Somebody else now uses the retired server.
	execute(t, list[0], "SET", "other", "application")
	both := startURLProxy(t, currentProgram(t), list[0].Addr(), list[1].Addr())
	both.awaitStatus("it serves no keys")
	if _, err := both.Do("SET", "plain1", "lost"); err == nil {
		t.Error("the sidecar has accepted a write")
	}
}

func TestSidecarFollowsThePlanThroughAReplica(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	member := startMemberOf(t, durablePool, []string{nodeAt("a", list[0], 1) + " " + list[1].Addr(), nodeAt("b", list[2], 1)})
	storePlain(t, member.Addr())
	member.await("the replica has the plan", func() bool { n, _ := list[1].Do("EXISTS", state.NoticeKey); return n == int64(1) })
	startURLProxy(t, currentProgram(t), list[1].Addr()).findsAllKeys()
}

func TestSidecarThatCannotFollowSaysWhy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 4)
	startMemberOf(t, durablePool, nodesAt(list[0]))
	startMemberOf(t, durablePool, nodesAt(list[1]))
	execute(t, list[0], "ACL", "SETUSER", "app", "on", ">secret", "~app:*", "&*", "+@all")
	execute(t, list[2], "SET", "key", "value")
	startSole(t, durablePool, nodesAt(list[3]))
	for text, urls := range map[string][]string{
		"URLs are from different pools":         {list[0].Addr(), list[1].Addr()},
		list[2].Addr() + " does not, and has":   {list[0].Addr(), list[2].Addr()},
		list[3].Addr() + " has the record of a": {list[3].Addr()},
		"URLs have database 3":                  {"redis://" + list[0].Addr() + "/3"},
		"account in the URLs may not read":      {"redis://app:secret@" + list[0].Addr()},
	} {
		sidecar := startAcceptingURLProxy(t, currentProgram(t), urls...)
		sidecar.awaitStatus(text)
		eventually(t, "it serves as before", func() bool { _, err := sidecar.Do("EXISTS", "app:1"); return err == nil })
		sidecar.Kill()
	}
}

func TestSidecarWithoutAFleetAsksLittleAndLogsNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, rules := range map[string]string{"plain": "~*", "own keys": "~app:*", "no scripts": "~app:* -@scripting", "no INFO": "~* -info"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			account := []any{"ACL", "SETUSER", "app", "on", ">secret", "&*", "+@all"}
			for rule := range strings.FieldsSeq(rules) {
				account = append(account, rule)
			}
			execute(t, s, account...)
			execute(t, s, "SET", "app:1", "value")
			sidecar := startURLProxy(t, currentProgram(t), "redis://app:secret@"+s.Addr())
			stat := func(command, field string) (n int) {
				_, line, _ := strings.Cut(fmt.Sprint(execute(t, s, "INFO", "commandstats")), "cmdstat_"+command+":")
				_, value, _ := strings.Cut(line, field+"=")
				_, _ = fmt.Sscanf(value, "%d", &n) // 0 if there is none
				return n
			}
			eventually(t, "it serves", func() bool { value, _ := sidecar.Do("GET", "app:1"); return value == "value" })
			looks := stat("mget", "calls") + stat("mget", "rejected_calls")
			probes := stat("role", "calls")
			eventually(t, "some health checks have passed", func() bool { return stat("role", "calls") > probes+4 })
			if more := stat("mget", "calls") + stat("mget", "rejected_calls") - looks; more > 1 {
				t.Errorf("it has looked for a plan %d more times", more)
			}
			if log := sidecar.Log(); strings.Contains(log, "plan") || strings.Contains(log, "fleet") {
				t.Errorf("its log has\n%s", log)
			}
		})
	}
}

func TestSidecarThatCannotFollowRefusesTheFleetsLocksAndCounters(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	execute(t, list[1], "SET", "key", "value")
	plan := state.FirstPlan([]state.Listed{{Name: "a", Address: list[0].Addr(), Weight: 1}})
	plan.Fleet, plan.Epoch, plan.Patterns = "f", 1, &state.Patterns{List: []state.Pattern{{ID: "1", Keys: "counter:*"}}}
	execute(t, list[0], "SET", state.NoticeKey, "run f 1 "+plan.Encode())
	for want, urls := range map[string][]string{
		"but this proxy does not": {list[0].Addr(), list[1].Addr()},
		"URLs name a database":    {"redis://" + list[0].Addr() + "/1"},
	} {
		sidecar := startURLProxy(t, currentProgram(t), urls...)
		if reply, err := sidecar.Do("INCR", "counter:a"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: INCR returns %v, %v", urls, reply, err)
		}
		if _, status := sidecar.http.get(t, "/api/status"); !strings.Contains(status, "If that fleet no longer exists") {
			t.Errorf("%v: the status does not explain it: %s", urls, status)
		}
		eventually(t, "it serves other keys", func() bool { _, err := sidecar.Do("EXISTS", "page"); return err == nil })
	}
}
