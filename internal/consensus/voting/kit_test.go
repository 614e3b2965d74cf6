package voting

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// manualClock is a Clock that only the test advances. Both times are the same.
type manualClock struct {
	now    time.Duration
	timers []*manualTimer
}

type manualTimer struct {
	at   time.Duration
	f    func()
	done bool
}

func (t *manualTimer) Stop() bool {
	pending := !t.done
	t.done = true
	return pending
}

func (c *manualClock) Now() Instant { return Instant{Monotonic: c.now, Wall: c.now} }

func (c *manualClock) After(d time.Duration, f func()) Timer {
	timer := &manualTimer{at: c.now + d, f: f}
	c.timers = append(c.timers, timer)
	return timer
}

// pass advances the clock by d, and runs the timers that are due.
func (c *manualClock) pass(d time.Duration) {
	end := c.now + d
	for {
		slices.SortStableFunc(c.timers, func(a, b *manualTimer) int { return int(a.at - b.at) })
		c.timers = slices.DeleteFunc(c.timers, func(a *manualTimer) bool { return a.done })
		if len(c.timers) == 0 || c.timers[0].at > end {
			break
		}
		next := c.timers[0]
		c.now, next.done = next.at, true
		next.f()
	}
	c.now = end
}

// model simulates a server. It executes the guards of scripts; the test provides the bodies.
type model struct {
	runID, role string
	began       time.Duration // start of the process, by clock
	config      map[string]string
	info        string            // further lines of INFO
	keys        map[string]string // all but the quarantine
	quarantine  time.Duration     // end of the quarantine
	clockAhead  time.Duration     // how far the server's clock is ahead of clock
	scripts     map[string]string // by digest
	body        func(args []string) string
	down        string // result of Link.Down
	silent      bool   // replies are held back until answer is called
	heldReplies []func()
	refuses     map[string]string // error replies, by command
	commands    []string          // names of the commands received

	quarantineValue string
}

// fixture is a Set with models as its servers. It implements Link.
type fixture struct {
	t       *testing.T
	clock   *manualClock
	models  []*model
	expects []string // run id of each server that Expect allows
	set     *Set
	log     strings.Builder
	numbers int
}

// newFixture returns a fixture with n servers that are not initialised. change may change the settings of its Set.
func newFixture(t *testing.T, n int, p Persistence, change ...func(*Settings)) *fixture {
	f := &fixture{t: t, clock: &manualClock{now: time.Hour}, expects: make([]string, n)}
	var names []string
	for i := range n {
		names = append(names, fmt.Sprintf("s%d", i))
		f.models = append(f.models, &model{runID: fmt.Sprintf("run-%d", i), role: "master", began: f.clock.now - time.Hour,
			config: map[string]string{"appendonly": "yes", "appendfsync": "always", "no-appendfsync-on-rewrite": "no"},
			keys:   map[string]string{}, scripts: map[string]string{}, refuses: map[string]string{}})
	}
	settings := Settings{Name: "safe", Servers: names, Persistence: p, Nodes: "n1", Hash: "h1", MaxTTL: 10 * time.Second, Drift: 0.01,
		Timeout: 50 * time.Millisecond, Clock: f.clock, Link: f, Log: slog.New(slog.NewTextHandler(&f.log, nil)),
		Random: func() string { f.numbers++; return fmt.Sprintf("%016x", f.numbers) }}
	for _, apply := range change {
		apply(&settings)
	}
	f.set = New(settings)
	return f
}

// initialised initialises the models, like `quorum init`.
func (f *fixture) initialised() *fixture {
	for i := range f.models {
		f.identify(i, "set-a")
	}
	return f
}

func (f *fixture) identify(i int, set string) {
	f.numbers++
	id := Identity{Set: set, Index: i, Nodes: f.set.Nodes, Generation: fmt.Sprintf("%016x", f.numbers)}
	f.models[i].keys[IdentityKey], f.models[i].keys[SettingsKey] = id.String(), "h1"
}

// restart replaces a server's process. keys is the data of the new one.
func (f *fixture) restart(i int, keys map[string]string) {
	m := f.models[i]
	f.numbers++
	m.runID, m.began, m.keys, m.scripts = fmt.Sprintf("run-%d-%d", i, f.numbers), f.clock.now, keys, map[string]string{}
	f.set.Changed(i)
}

func (f *fixture) Expect(server int, runID string) { f.expects[server] = runID }
func (f *fixture) Down(server int) string          { return f.models[server].down }

// Send implements Link.
func (f *fixture) Send(server int, request []byte, to Receiver) {
	m := f.models[server]
	if m.down != "" {
		to.Failed(false, m.down)
		return
	}
	args, ok := texts(request)
	if !ok {
		f.t.Fatalf("request %q", request)
	}
	var words []string
	for _, a := range args {
		words = append(words, *a)
	}
	m.commands = append(m.commands, words[0])
	if want := f.expects[server]; want != "" && want != m.runID {
		to.Failed(false, "was restarted or replaced")
		return
	}
	reply := []byte(m.execute(f, words))
	if m.silent {
		m.heldReplies = append(m.heldReplies, func() { to.Replied(reply) })
		return
	}
	to.Replied(reply)
}

// answer releases the replies that a silent server has held back.
func (m *model) answer() {
	held := m.heldReplies
	m.heldReplies, m.silent = nil, false
	for _, release := range held {
		release()
	}
}

// quarantineLeft returns the remaining time of the quarantine that the server stores.
func (m *model) quarantineLeft(f *fixture) time.Duration { return max(0, m.quarantine-f.clock.now) }

func bulk(text string) string { return string(appendBulk(nil, text)) }

func (m *model) get(key string) string {
	if v, ok := m.keys[key]; ok {
		return bulk(v)
	}
	return "$-1\r\n"
}

// execute returns the reply to a command.
func (m *model) execute(f *fixture, args []string) string {
	if text, ok := m.refuses[args[0]]; ok {
		return "-" + text + "\r\n"
	}
	switch args[0] {
	case "INFO":
		up := (f.clock.now - m.began) / time.Second
		return bulk(fmt.Sprintf("# Server\r\nrun_id:%s\r\nuptime_in_seconds:%d\r\nrole:%s\r\n%s", m.runID, up, m.role, m.info))
	case "CONFIG":
		return "*2\r\n" + bulk(args[2]) + bulk(m.config[args[2]])
	case "MGET":
		reply := string(appendHeader(nil, '*', len(args)-1))
		for _, key := range args[1:] {
			if key == QuarantineKey && m.quarantineLeft(f) > 0 {
				reply += bulk(m.quarantineValue)
			} else {
				reply += m.get(key)
			}
		}
		return reply
	case "SET":
		return "$-1\r\n"
	case "PTTL":
		return fmt.Sprintf(":%d\r\n", m.quarantineLeft(f)/time.Millisecond)
	case "EVAL":
		if args[1] == initialiseScript {
			return m.initialise(f, args[7:])
		}
		switch args[1] {
		case takeMark:
			return m.takeMark(args[8:])
		case finish:
			return m.finish(f, args[10:])
		}
		m.scripts[digest(args[1])] = args[1]
		return m.run(f, args[1], args[2:])
	case "EVALSHA":
		text, ok := m.scripts[args[1]]
		if !ok {
			return "-NOSCRIPT No matching script. Please use EVAL.\r\n"
		}
		return m.run(f, text, args[2:])
	}
	f.t.Fatalf("unknown command %q", args)
	return ""
}

func (m *model) initialise(f *fixture, args []string) string {
	if _, ok := m.keys[IdentityKey]; ok {
		return ":0\r\n"
	}
	m.keys[IdentityKey], m.keys[SettingsKey], m.quarantineValue = args[0], args[1], args[3]
	m.keys[TermsKey] = args[4]
	if ms, _ := strconv.Atoi(args[2]); ms > 0 {
		m.quarantine = f.clock.now + time.Duration(ms)*time.Millisecond
	}
	return ":1\r\n"
}

// takeMark does the same as the script of this name.
func (m *model) takeMark(args []string) string {
	_, identity := m.keys[IdentityKey]
	_, taken := m.keys[RepairKey]
	switch {
	case identity:
		return ":0\r\n"
	case len(m.keys) > 0 && m.keys[initKey] != args[3] && m.keys[unfinishedRepairKey] != args[3]:
		return ":3\r\n"
	case taken:
		return ":0\r\n"
	}
	m.keys[RepairKey], m.keys[SettingsKey], m.keys[unfinishedRepairKey] = args[0], args[2], args[3]
	delete(m.keys, initKey)
	return ":1\r\n"
}

func (m *model) finish(f *fixture, args []string) string {
	if _, identity := m.keys[IdentityKey]; identity || m.keys[RepairKey] != args[0] {
		return ":0\r\n"
	}
	m.keys[IdentityKey], m.keys[SettingsKey] = args[1], args[2]
	delete(m.keys, RepairKey)
	delete(m.keys, unfinishedRepairKey)
	if ms, _ := strconv.Atoi(args[3]); ms > 0 {
		m.quarantine = f.clock.now + time.Duration(ms)*time.Millisecond
	}
	return ":1\r\n"
}

// run executes a script with its guard.
func (m *model) run(f *fixture, text string, args []string) string {
	n, _ := strconv.Atoi(args[0])
	keys, args := args[1:1+n], args[1+n:]
	if keys[n-1] == RepairKey {
		if m.keys[RepairKey] != args[len(args)-1] {
			return "*2\r\n" + bulk("repair") + bulk(m.keys[RepairKey])
		}
		return "*1\r\n" + bulk("ok")
	}
	isVote := strings.Contains(text, "'TIME'")
	guardKeys := []string{IdentityKey, SettingsKey}
	if isVote {
		guardKeys = append(guardKeys, QuarantineKey)
	}
	if !slices.Equal(keys[n-len(guardKeys):], guardKeys) {
		f.t.Fatalf("guard's keys are %q", keys)
	}
	identity, settings, repairs := args[len(args)-3], args[len(args)-2], args[len(args)-1]
	args = args[:len(args)-3]
	var reply []string
	passed := false
	switch {
	case m.keys[IdentityKey] != identity:
		reply = []string{bulk("identity"), bulk(m.keys[IdentityKey])}
	case m.keys[SettingsKey] != settings:
		reply = []string{bulk("settings"), bulk(m.keys[SettingsKey])}
	case m.keys[RepairsKey] != repairs:
		reply = []string{bulk("repairs"), bulk(m.keys[RepairsKey])}
	case isVote && m.quarantineLeft(f) > 0:
		reply = []string{bulk("quarantine"), fmt.Sprintf(":%d\r\n", m.quarantineLeft(f).Milliseconds())}
	default:
		reply, passed = []string{bulk("ok")}, true
	}
	if isVote {
		now := f.clock.now + m.clockAhead
		reply = append(reply, bulk(strconv.Itoa(int(now.Seconds()))), bulk(strconv.Itoa(int(now.Microseconds()%1e6))))
	}
	switch {
	case reply[0] == bulk("repairs"):
		for _, key := range []string{IdentityKey, SettingsKey, TermsKey, SeatsKey, RepairsKey} {
			reply = append(reply, bulk(m.keys[key]))
		}
	case passed && text == RepairsScript.Text:
		m.keys[RepairsKey] = args[0]
	case passed && m.body != nil:
		reply = append(reply, m.body(args))
	}
	return string(appendHeader(nil, '*', len(reply))) + strings.Join(reply, "")
}

// call runs a script, whose answer must arrive at once.
func (f *fixture) call(server int, s *Script, args ...string) Answer {
	f.t.Helper()
	var got *Answer
	f.set.Call(Call{Server: server, Script: s, Keys: []string{"k"}, Args: args}, func(a Answer) {
		if got != nil {
			f.t.Error("done is called twice")
		}
		got = &a
	})
	if got == nil {
		f.t.Fatal("the call is not answered")
	}
	return *got
}

// expectBarred checks the reason why a server must not execute scripts of a kind. It is "" if the server may.
func (f *fixture) expectBarred(server int, kind Kind, want string) {
	f.t.Helper()
	if got := f.set.Barred(server, kind); got != want {
		f.t.Errorf("server %d is barred because it %q, want %q", server, got, want)
	}
}

// expectAll is expectBarred for all servers.
func (f *fixture) expectAll(kind Kind, want string) {
	f.t.Helper()
	for i := range f.models {
		f.expectBarred(i, kind, want)
	}
}

var (
	vote = NewScript("vote", Vote, "return {1}")
	read = NewScript("read", Register, "return {1}")
)

// digest returns the digest of a script that the tests use.
func digest(text string) string {
	for _, s := range []*Script{vote, read, probe, renewScript, RepairsScript} {
		if s.Text == text {
			return s.SHA
		}
	}
	return ""
}
