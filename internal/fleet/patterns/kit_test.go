package patterns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/store"
)

// fileOf makes the file of a follower from entries such as "lock:*=q". The quorum q has the servers q1 to q3, and accepts the file.
// "owner" stands for that mode, and "toy" is embedded. Keys that begin with n are counters.
func fileOf(entries ...string) File {
	cfg, known := &config.Config{Topology: config.Topology{Store: "follow"}, Quorums: map[string]*config.Quorum{}}, map[string]Identity{}
	for _, entry := range entries {
		keys, q, _ := strings.Cut(entry, "=")
		mode := ""
		switch q {
		case "owner":
			mode, q = q, ""
		case "toy":
			cfg.Quorums[q] = &config.Quorum{Embedded: 3}
		default:
			cfg.Quorums[q], known[q] = &config.Quorum{Nodes: []string{q + "1:1", q + "2:1", q + "3:1"}}, Identity{ID: q, Accepts: true}
		}
		if strings.HasPrefix(keys, "n") {
			cfg.Counters = append(cfg.Counters, config.Counter{Keys: keys, Mode: mode, Quorum: q})
		} else {
			cfg.Locks = append(cfg.Locks, config.Lock{Keys: keys, Mode: mode, Quorum: q, MaxTTL: config.Duration(time.Minute)})
		}
	}
	file := FileOf(cfg, known)
	file.mayRouteTo = func(pool, _ string) bool { return pool != "unrouted" }
	return file
}

func plannedAt(stage state.Stage, files ...File) *state.Patterns {
	p := &state.Patterns{}
	for _, f := range files {
		p.List = merged(p.List, f.Patterns, 0)
	}
	for i := range p.List {
		p.List[i].Stage = stage
	}
	return p
}

// bubble is the world of a synctest.
type bubble struct{ pace.Real }

func (bubble) Clock() time.Duration { return time.Duration(time.Now().UnixNano()) }

func (b bubble) Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	case <-time.After(until - b.Clock()):
	case <-ctx.Done():
	}
	return false
}

type register struct {
	mu       sync.Mutex
	text     string
	revision uint64
	calls    int
}

func (r *register) Load(context.Context) (string, uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls++
	return r.text, r.revision, nil
}

func (r *register) Swap(_ context.Context, revision uint64, text string) (uint64, bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if revision != r.revision {
		return 0, false, nil
	}
	r.text, r.revision = text, revision+1
	return r.revision, true, nil
}

// damage replaces the text without a new revision.
func (r *register) damage(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.text = text
}

func (r *register) open(string) store.Register { return r }

// scene is a fleet with two servers, a real Steward and real Delegates. It implements Fleet. The test holds mu, except while time passes.
type scene struct {
	*testing.T
	mu       sync.Mutex
	plan     state.Plan
	tally    register
	members  map[string]*member
	follower File
	other    string               // the name of a further connection
	keys     map[string]time.Time // the ordinary keys of the second server, with their expiry, if any
	searches int
	// unadopted has the keys with a number that no counter has, and noticed those of them that FindUnadopted has met.
	unadopted, noticed []string
	// afterSearch is called once, when the second server has been searched.
	afterSearch func()
	// listDelay delays the next CLIENT LIST.
	listDelay time.Duration

	keepsPermits, refusesPlans, failsSearch, failsList, failsQuorum, isFew bool
}

type member struct {
	Delegate
	file File
}

// play runs a script for a fleet in which the member "first" has just started with lock:* on the quorum q.
func play(t *testing.T, script func(s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{T: t, members: map[string]*member{}, keys: map[string]time.Time{}}
		s.plan.Servers = []state.Planned{{Listed: state.Listed{Name: "a", Address: "a:1"}}, {Listed: state.Listed{Name: "b", Address: "b:1"}}}
		s.start("first", "lock:*=q")
		s.mu.Lock()
		defer s.mu.Unlock()
		steward := &Steward{World: bubble{}, Fleet: s, Register: &s.tally, Log: slog.New(slog.DiscardHandler), Heeded: func() []state.Pattern { return nil }}
		go steward.Run(t.Context())
		script(s)
	})
}

func (s *scene) start(name string, entries ...string) {
	s.members[name] = &member{Delegate{World: bubble{}, Register: &s.tally, Name: name, Incarnation: fmt.Sprint(name, time.Now().UnixNano()), Started: time.Now()}, fileOf(entries...)}
}

func (s *scene) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		for _, name := range slices.Sorted(maps.Keys(s.members)) {
			s.members[name].Step(s.Context(), s.members[name].file, s.plan.Patterns.All(), s.live())
		}
		s.mu.Unlock()
		time.Sleep(time.Second / 2)
		synctest.Wait()
		s.mu.Lock()
	}
}

// after lets time pass, and compares the patterns of the plan.
func (s *scene) after(d time.Duration, want string) {
	s.Helper()
	s.pass(d)
	var got []string
	for _, p := range s.plan.Patterns.All() {
		stage := [...]string{"announced", "binding", "settled"}[p.Stage]
		if p.Leaving {
			stage = "leaving"
		}
		got = append(got, p.Keys+"="+p.Quorum.Name+" "+stage)
	}
	if text := strings.Join(got, ", "); text != want {
		s.Fatalf("the plan has [%s], want [%s]", text, want)
	}
}

func (s *scene) changeServer(edit func(*state.Planned)) {
	s.plan.Servers = slices.Clone(s.plan.Servers)
	edit(&s.plan.Servers[1])
}

func (s *scene) lock() (unlock func()) {
	s.mu.Lock()
	return s.mu.Unlock
}

func (s *scene) live() (list []string) {
	for _, m := range s.members {
		list = append(list, m.Incarnation)
	}
	return list
}

func (s *scene) IsFounding() bool              { return false }
func (s *scene) RequestTimeout() time.Duration { return 4 * time.Second }

func (s *scene) Plan() *state.Plan {
	defer s.lock()()
	return new(s.plan)
}

func (s *scene) Live() []string {
	defer s.lock()()
	return s.live()
}

func (s *scene) IsMostOfFleet(int) bool {
	defer s.lock()()
	return !s.isFew
}

func (s *scene) OutlastEarlierPlans(context.Context) bool {
	defer s.lock()()
	return !s.keepsPermits
}

func (s *scene) StorePatterns(p *state.Patterns) bool {
	defer s.lock()()
	if !s.refusesPlans {
		s.plan.Patterns = p
		s.plan.Epoch++
	}
	return !s.refusesPlans
}

func (s *scene) ClientList(_ context.Context, slot int) (string, error) {
	unlock := s.lock()
	delay := s.listDelay
	s.listDelay = 0
	unlock()
	time.Sleep(delay)
	defer s.lock()()
	switch {
	case slot == 0:
		return "", nil
	case s.failsList:
		return "", errors.New("no answer")
	}
	return fmt.Sprintf("id=1 addr=10.0.0.1:5 name=%s\nid=2 addr=10.0.0.2:5 name=%s cmd=get\n", peers.PlansName+s.follower.Objections(s.plan.Patterns.All()), s.other), nil
}

func (s *scene) FindKeys(_ context.Context, address, _ string, wanted func([]byte) bool, found func(string, int64)) error {
	keys, err := s.search(address)
	for key, expiry := range keys {
		switch {
		case !wanted([]byte(key)):
		case expiry.IsZero():
			found(key, noTTL)
		case expiry.After(time.Now()):
			found(key, time.Until(expiry).Milliseconds())
		}
	}
	return err
}

func (s *scene) search(address string) (map[string]time.Time, error) {
	defer s.lock()()
	if address == "a:1" {
		s.searches++
		return nil, nil
	}
	if s.failsSearch {
		return nil, errors.New("no answer")
	}
	keys := maps.Clone(s.keys)
	if f := s.afterSearch; f != nil {
		s.afterSearch = nil
		f()
	}
	return keys, nil
}

func (s *scene) FindUnadopted(_ context.Context, _ state.Pattern, names []string) (found bool, _ error) {
	defer s.lock()()
	if s.failsQuorum {
		return false, errors.New("no majority")
	}
	for _, name := range names {
		if slices.Contains(s.unadopted, name) {
			s.noticed, found = append(s.noticed, name), true
		}
	}
	return found, nil
}

func (s *scene) Unadopted() []string {
	defer s.lock()()
	return slices.DeleteFunc(slices.Clone(s.noticed), func(name string) bool { return !slices.Contains(s.unadopted, name) })
}
