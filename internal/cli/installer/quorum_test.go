package installer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/quorums"
	"ringmain/internal/testkit/redistest"
)

const (
	someLocks    = "locks: [{keys: 'lock:*', quorum: safe, max_ttl: 1h}]\n"
	someCounters = "counters: [{keys: 'serial:rate:*', mode: owner}, {keys: 'serial:*', quorum: safe}]\n"
)

// machine has a real server of a pool, and those of a quorum, of which the first is its own.
type machine struct {
	t      *testing.T
	pool   *redistest.Server
	quorum []*redistest.Server
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, pool: redistest.Start(t)}
	for range 3 {
		m.quorum = append(m.quorum, redistest.Start(t, "appendonly", "yes", "appendfsync", "always"))
	}
	return m
}

// expect checks that an error has a text, or is nil if that is "".
func (m *machine) expect(what string, err error, want string) {
	m.t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		m.t.Fatalf("%s: got %v, want %q", what, err, want)
	}
}

func (m *machine) do(s *redistest.Server, args ...any) any {
	m.t.Helper()
	reply, err := s.Do(args...)
	m.expect(fmt.Sprintf("%v", args), err, "")
	return reply
}

// files returns those with some patterns. Without any, they have no quorum.
func (m *machine) files(patterns string) *fileSet {
	s := &fileSet{files: map[string]*file{production.MachineFile: {text: "127.0.0.1 in set-up x"}}, servers: []*server{{port: strconv.Itoa(m.pool.Port())}}}
	text := fmt.Sprintf("pools: {main: {nodes: [%q]}}\n%s", m.pool.Addr(), patterns)
	if patterns != "" {
		text += fmt.Sprintf("quorums: {safe: {timeouts: {connect: 30s}, nodes: [%q, %q, %q]}}\n", m.quorum[0].Addr(), m.quorum[1].Addr(), m.quorum[2].Addr())
		s.files[production.QuorumFile] = &file{text: "safe\n"}
		s.servers = append(s.servers, &server{port: strconv.Itoa(m.quorum[0].Port())})
	}
	var err error
	s.config, err = config.Parse("test", []byte(text))
	m.expect("the file", err, "")
	return s
}

// change returns one between two sets of patterns, connected to the running servers.
func (m *machine) change(before, after string) *change {
	c := &change{Options: Options{Out: io.Discard}, before: m.files(before), after: m.files(after)}
	m.t.Cleanup(c.disconnect)
	for _, s := range c.before.servers {
		u := &update{server: s}
		m.expect("a connection", c.reach(m.t.Context(), u), "")
		c.updates = append(c.updates, u)
	}
	return c
}

func (m *machine) newRecord() quorums.InitFile {
	return quorums.InitFile(filepath.Join(m.t.TempDir(), quorumRecord))
}

func (m *machine) await(record quorums.InitFile, isNew bool) error {
	return awaitQuorum(m.t.Context(), m.files(someLocks).config, "safe", record, isNew)
}

func TestQuorumIsInitialisedOnlyOnceAndOnRequest(t *testing.T) {
	const refusal = "sudo ringmain quorum init safe"
	m := newMachine(t)
	first, second := m.newRecord(), m.newRecord()
	m.expect("a reinstalled machine", m.await(first, false), refusal)
	m.expect("a new quorum", m.await(first, true), "")
	if m.do(m.quorum[0], "EXISTS", voting.QuarantineKey) != int64(0) {
		t.Error("a new quorum has a quarantine")
	}
	m.do(m.quorum[0], "FLUSHALL")
	m.expect("a replaced machine", m.await(second, false), "")
	for _, s := range m.quorum[1:] {
		m.do(s, "FLUSHALL")
		m.expect("the machine that has initialised it", m.await(first, true), refusal)
		m.expect("a machine that has seen it", m.await(second, true), refusal)
	}
}

func TestChangedPatternsNeedConsentAndCanBeTakenBack(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	m.expect("a new quorum", m.await(m.newRecord(), true), "")
	expectSettings := func(of *fileSet) {
		t.Helper()
		if got := m.do(m.quorum[0], "GET", voting.SettingsKey); got != of.sharedSettings().Hash {
			t.Fatalf("the server has the settings %v, want %v", got, of.sharedSettings())
		}
	}
	shorter := strings.Replace(someLocks, "1h", "1s", 1)
	m.expect("no change", m.change(someLocks, someLocks).planQuorumUpdate(ctx), "")
	m.expect("unknown settings", m.change(someCounters, shorter).planQuorumUpdate(ctx), "neither")
	c := m.change(someLocks, shorter)
	m.expect("a stopped server", (&change{before: c.before, after: c.after}).planQuorumUpdate(ctx), "start it")
	m.expect("without consent", c.planQuorumUpdate(ctx), "--pause-quorum")
	c.PauseQuorum = true
	m.expect("with consent", c.planQuorumUpdate(ctx), "")
	expectSettings(c.before)
	m.expect("the update", c.quorumUpdate.apply(ctx), "")
	expectSettings(c.after)
	if left, _ := m.do(m.quorum[0], "TTL", voting.QuarantineKey).(int64); left < 3000 {
		t.Errorf("earlier locks outlast the quarantine of %d s", left)
	}
	m.expect("after a killed run", m.change(someLocks, shorter).planQuorumUpdate(ctx), "")
	m.expect("the way back", c.quorumUpdate.takeBack(ctx), "")
	expectSettings(c.before)
}

func TestAddedPatternAndReplacedServerNeedNoConsentButAMajority(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	m.expect("a new quorum", m.await(m.newRecord(), true), "")
	added := m.change(someLocks, someLocks+someCounters)
	m.expect("a new pattern", added.planQuorumUpdate(ctx), "")

	before := m.files(someLocks)
	m.quorum[2] = redistest.Start(t, "appendonly", "yes", "appendfsync", "always")
	c := m.change(someLocks, someLocks)
	c.before, c.PauseQuorum = before, true
	m.do(m.quorum[1], "ACL", "SETUSER", "default", "-info")
	m.expect("while another server fails", c.planQuorumUpdate(ctx), "only 1 of the 3 servers")
	m.do(m.quorum[1], "ACL", "SETUSER", "default", "+info")
	c.PauseQuorum = false
	m.expect("a replaced server", c.planQuorumUpdate(ctx), "")
	m.expect("the update", c.quorumUpdate.apply(ctx), "")
	if m.do(m.quorum[0], "EXISTS", voting.QuarantineKey) != int64(0) {
		t.Error("locks pause")
	}
}

func TestReplacedServerGetsTheChecksOfQuorumChange(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	m.expect("a new quorum", m.await(m.newRecord(), true), "")
	before, original := m.files(someLocks), m.quorum[2]
	m.quorum[2] = redistest.Start(t, "appendonly", "yes", "appendfsync", "everysec")
	c := m.change(someLocks, someLocks)
	c.before = before
	m.expect("with everysec", c.planQuorumUpdate(ctx), "could not vote")
	m.do(m.quorum[2], "CONFIG", "SET", "appendfsync", "always")
	m.do(m.quorum[1], "SET", voting.QuarantineKey, 1, "EX", 100)
	m.expect("during a quarantine", c.planQuorumUpdate(ctx), "no lock could be taken")
	m.do(m.quorum[1], "DEL", voting.QuarantineKey)
	m.do(m.quorum[2], "SET", voting.IdentityKey, m.do(original, "GET", voting.IdentityKey))
	c.Force, c.Ask = true, func(context.Context, config.Admin) (*Proxy, error) { return nil, errors.New("no proxy") }
	m.expect("a copy", c.checkHarm(ctx), "is a copy of")
	m.quorum[2].Kill()
	m.expect("a server that has yet to start", c.planQuorumUpdate(ctx), "")
}

func TestMachineCatchesUpWithSeveralChangesOfThePatterns(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	m.expect("a new quorum", m.await(m.newRecord(), true), "")
	c := m.change(someLocks+someCounters, strings.Replace(someLocks, "lock:*", "job:*", 1))
	for i, s := range m.quorum {
		ask := func(args ...any) (any, error) { return s.Do(args...) }
		if first := m.files(someLocks).sharedSettings(); i == 0 {
			m.do(s, "SET", voting.TermsKey, first.Text)
		} else {
			_, _, err := voting.Change{From: first, To: c.before.sharedSettings()}.Apply(ask, i)
			m.expect("the change that it misses", err, "")
		}
	}
	m.expect("the plan", c.planQuorumUpdate(ctx), "")
	m.expect("the update", c.quorumUpdate.apply(ctx), "")
	if got := m.do(m.quorum[0], "GET", voting.SettingsKey); got != c.after.sharedSettings().Hash {
		t.Errorf("the server has the settings %v", got)
	}
}

func TestNoCounterStartsOverUnnoticed(t *testing.T) {
	m := newMachine(t)
	check := func(before, after string) error { return m.change(before, after).checkCounters(t.Context()) }
	m.do(m.pool, "EVAL", "for i = 1, 5000 do redis.call('SET', 'serial:rate:' .. i, 1) redis.call('MOVE', 'serial:rate:' .. i, 1) end return 1", 0)
	m.do(m.pool, "SET", "lock:held", "token")
	m.expect("keys that become no counters", check("", someLocks+someCounters), "")
	m.expect("a stopped server", (&change{before: m.files(""), after: m.files(someCounters)}).checkCounters(t.Context()), "start it")

	m.do(m.pool, "SET", "serial:invoice", 4711)
	m.expect("a new quorum", check("", someCounters), `"serial:invoice" in database 0`)
	m.do(m.pool, "MOVE", "serial:invoice", 1)
	m.expect("a new pattern", check(someLocks, someLocks+someCounters), `"serial:invoice" in database 1`)
	m.expect("a key that was hidden before", check(someCounters, someLocks+someCounters), "")

	m.do(m.quorum[0], "SET", counter.KeyPrefix+"serial:order", strings.Repeat("0", counter.ValueOffset)+"-5 1")
	m.do(m.quorum[0], "SET", counter.KeyPrefix+"serial:deleted", strings.Repeat("0", counter.ValueOffset)+"- 2")
	m.do(m.quorum[0], "SET", counter.KeyPrefix+"serial:promised", strings.Repeat("0", counter.ValueOffset))
	m.expect("a folder from before the quorum", check(someCounters, ""), "1 counter will be missing")
}

func TestQuorumsServerMustStartAndBeAbleToVote(t *testing.T) {
	m := newMachine(t)
	c := m.change(someLocks, someLocks)
	mayVote := func(u *update) error { return c.after.checkMayVote(t.Context(), u.server, u.client) }
	for _, u := range c.updates {
		m.expect("as generated", mayVote(u), "")
	}
	m.do(m.quorum[0], "CONFIG", "SET", "appendfsync", "everysec")
	m.expect("with everysec", mayVote(c.updates[1]), "appendfsync")
	m.expect("with its unit", c.after.checkQuorumIsStarted(), "")
	c.after.servers = c.after.servers[:1]
	m.expect("without its unit", c.after.checkQuorumIsStarted(), "Wants=ringmain-quorum@")
}
