package simtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/topology/rerouting"
)

// runSlowCommand sends KEYS through any process of a fleet, and keeps one, two or all servers busy with it for seconds. Sometimes,
// an operator drains a busy server meanwhile, or the store is down. If hangs is set, the command is an ordinary one.
func runSlowCommand(seed uint64, trace io.Writer, hangs bool) (err error) {
	r := newPoolRun(seed, trace, true, poolMutant{})
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.await(r.healthy) {
		return errors.New("the pool does not start")
	}
	if _, err := r.eachColdKey(r.processes[0], "+OK\r\n", "SET", "", "cold"); err != nil {
		return err
	}
	const slow = 30 * time.Second
	rng := r.w.Rand()
	order := rng.Perm(3)
	busy, idle := order[:1+rng.IntN(3)], order[2]
	for _, p := range r.processes {
		p.Config().Timeouts.Slow = config.Duration(slow)
		for _, opt := range p.pool().Options {
			opt.Slow = slow
		}
		if len(busy) < 3 {
			reader := &client{s: &r.scene, address: p.address(1), think: func() time.Duration { return r.between(0, 100*time.Millisecond) }}
			reader.next = func() []string { return []string{"EXISTS", serverTags()[idle]} }
			reader.done = func(_ []string, reply []byte) {
				if string(reply) != ":0\r\n" && err == nil {
					err = fmt.Errorf("%s answers %q for a key of the idle server", p.host, reply)
				}
			}
			reader.start()
		}
	}
	r.run(r.between(time.Second, 2*time.Second))

	var replies [][]byte
	drains := rng.IntN(4) == 0
	sender := &client{s: &r.scene, address: r.processes[rng.IntN(2)].address(0), think: func() time.Duration { return 0 }}
	sender.done = func(_ []string, reply []byte) { replies = append(replies, append([]byte(nil), reply...)) }
	sender.next = func() []string {
		switch len(replies) {
		case 0:
			return []string{"DBSIZE"} // opens the connections
		case 1:
			for _, server := range busy {
				r.suspend(r.between(2*time.Second, 8*time.Second), r.servers[server].Loop)
			}
			if drains {
				r.chaos.After(r.between(0, 2*time.Second), func() {
					r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, busy[0]) })
				})
			} else if rng.IntN(3) == 0 {
				r.chaos.After(r.between(0, 8*time.Second), func() {
					r.store.down++
					r.chaos.After(r.between(0, 4*time.Second), func() { r.store.down-- })
				})
			}
			if hangs {
				return []string{"DBSIZE"}
			}
			return []string{"KEYS", "none"}
		}
		return nil
	}
	sender.start()
	r.run(15 * time.Second)
	switch {
	case !drains && r.stats.rerouted > 0:
		return errors.New("a busy server was taken out")
	case err != nil:
		return err
	case len(replies) != 2 || string(replies[1]) != "*0\r\n":
		return fmt.Errorf("the replies to the sender are %q", replies)
	case drains:
		return nil
	}
	if lost, err := r.eachColdKey(r.processes[1], "$4\r\ncold\r\n", "GET", ""); err != nil || lost != nil {
		return fmt.Errorf("%q are lost: %v", lost, err)
	}
	return nil
}

func TestSlowCommandInAFleetGetsItsReplyAndHarmsNoOtherKey(t *testing.T) {
	explore(t, costlySeeds(30, 5_000), func(seed uint64, trace io.Writer) error { return runSlowCommand(seed, trace, false) })
}

func TestFleetTakesOutASilentServerWithoutASlowCommand(t *testing.T) {
	seed, err := firstFailure(20, func(seed uint64, trace io.Writer) error {
		if err := runSlowCommand(seed, trace, true); err != nil && err.Error() == "a busy server was taken out" {
			return err
		}
		return nil
	})
	if err == nil {
		t.Errorf("no server was taken out up to seed %d", seed)
	}
}
