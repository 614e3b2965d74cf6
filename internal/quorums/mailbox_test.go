package quorums

import (
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/ioloop"
	"ringmain/proxy"
)

// manualLoop is an event loop that runs its calls when the test says so.
type manualLoop struct {
	ioloop.Loop
	calls []func()
}

func (q *manualLoop) Post(f func()) bool { q.calls = append(q.calls, f); return true }
func (q *manualLoop) AtEnd(f func())     { q.calls = append(q.calls, f) }

func (q *manualLoop) run() {
	for len(q.calls) > 0 {
		f := q.calls[0]
		q.calls = q.calls[1:]
		f()
	}
}

// manualClock is a clock that only the test advances.
type manualClock struct {
	voting.Clock
	now voting.Instant
}

func (s *manualClock) Now() voting.Instant { return s.now }

// grantingEngine is an engine that replies OK at once. promises is the time for which this reply is valid, or 0 for no
// limit.
type grantingEngine struct {
	clock     *manualClock
	promises  time.Duration
	cancelled int
}

func (g *grantingEngine) Do(c voting.Command, done misfit.ReplyFunc) (cancel func()) {
	if g.promises > 0 {
		*c.Promise = voting.Promise{Latest: g.clock.now.Plus(g.promises), Instead: []byte("-NOQUORUM too late\r\n")}
	}
	done([]byte("+OK\r\n"), nil)
	return func() { g.cancelled++ }
}

func unstartedSet() *voting.Set {
	return voting.New(voting.Settings{Servers: []string{"s"}, Clock: &manualClock{}})
}

func TestLateReplyIsReplacedByError(t *testing.T) {
	for _, test := range []struct {
		promises, takes time.Duration // how long the reply may be sent, and how long it is under way
		want            string
		cancelled       int
	}{
		{0, time.Hour, "+OK\r\n", 0},
		{time.Second, time.Second, "+OK\r\n", 0},
		{time.Second, time.Second + 1, "-NOQUORUM too late\r\n", 1},
	} {
		clock := &manualClock{}
		engine := &grantingEngine{clock: clock, promises: test.promises}
		from, to := &manualLoop{}, &manualLoop{}
		q := &runner{set: unstartedSet(), mailboxes: []*mailbox{{from: from, to: to, clock: clock}}}
		x := &executor{quorum: q, engine: func() voting.Engine { return engine }}
		got := ""
		x.Execute(from, proxy.QuorumCall{Name: "set", Args: [][]byte{[]byte("SET")}}, func(reply []byte, _ *misfit.Error) { got = string(reply) })
		from.run()
		to.run()
		clock.now = clock.now.Plus(test.takes)
		from.run()
		to.run()
		if got != test.want || engine.cancelled != test.cancelled {
			t.Errorf("%+v: %q, cancelled %d times", test, got, engine.cancelled)
		}
	}
}

// renewingEngine is a grantingEngine that can renew its promise so many times.
type renewingEngine struct {
	grantingEngine
	renewals int
}

func (g *renewingEngine) Do(c voting.Command, done misfit.ReplyFunc) (cancel func()) {
	return g.grantingEngine.Do(c, func(reply []byte, _ *misfit.Error) {
		if g.renewals > 0 {
			c.Promise.Renew = func() { g.renewals--; g.Do(c, done) }
		}
		done(reply, nil)
	})
}

func TestLateReplyGoesBackToBeRenewed(t *testing.T) {
	for _, test := range []struct {
		pauses, renewals int
		want             string
		cancelled        int
	}{
		{0, 2, "+OK\r\n", 0},
		{1, 2, "+OK\r\n", 0},
		{2, 2, "+OK\r\n", 0},
		{3, 2, "-NOQUORUM too late\r\n", 1},
	} {
		clock := &manualClock{}
		engine := &renewingEngine{grantingEngine{clock: clock, promises: time.Second}, test.renewals}
		from, to := &manualLoop{}, &manualLoop{}
		q := &runner{set: unstartedSet(), mailboxes: []*mailbox{{from: from, to: to, clock: clock}}}
		x := &executor{quorum: q, engine: func() voting.Engine { return engine }}
		got := ""
		x.Execute(from, proxy.QuorumCall{Name: "set", Args: [][]byte{[]byte("SET")}}, func(reply []byte, _ *misfit.Error) { got += string(reply) })
		for round := range 5 {
			from.run()
			to.run()
			if round < test.pauses {
				clock.now = clock.now.Plus(2 * time.Second)
			}
		}
		if renewed := test.renewals - engine.renewals; got != test.want || engine.cancelled != test.cancelled || renewed != min(test.pauses, test.renewals) {
			t.Errorf("%+v: the client gets %q, renewed %d times, cancelled %d times", test, got, renewed, engine.cancelled)
		}
	}
}

func TestGrantIsCancelledIfClientDisconnects(t *testing.T) {
	engine := &grantingEngine{clock: &manualClock{}}
	from, to := &manualLoop{}, &manualLoop{}
	q := &runner{set: unstartedSet(), mailboxes: []*mailbox{{from: from, to: to, clock: engine.clock}}}
	x := &executor{quorum: q, engine: func() voting.Engine { return engine }}
	cancel := x.Execute(from, proxy.QuorumCall{Name: "set", Args: [][]byte{[]byte("SET")}}, func([]byte, *misfit.Error) {})
	from.run()
	to.run()
	cancel() // before the reply has arrived
	to.run()
	if engine.cancelled != 1 {
		t.Errorf("cancelled %d times", engine.cancelled)
	}
}
