package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// attentive is a subscriber that knows which messages its present connection must get.
type attentive struct {
	subscriber
	// owed has the messages that were sent after the confirmation and acknowledged, in the form of subscriber.heard.
	owed map[string][]int
	// connections counts the connections that have ended.
	connections int
	oblivious   bool // the mutant: it is not told that a connection has ended
}

// watch begins anew whenever the connection has changed.
func (a *attentive) watch() {
	dialled := a.conn
	a.s.clients.After(time.Millisecond, func() {
		if subscriberDisconnected.when(a.conn != dialled && dialled != nil) && !a.oblivious {
			a.connections++
			clear(a.owed)
			clear(a.heard)
		}
		a.watch()
	})
}

// check returns an error if a message is missing or repeated, or if calm is set and the order is wrong or a connection has ended.
func (a *attentive) check(calm bool) error {
	if calm && a.connections > 0 {
		return errors.New("it was disconnected without any fault")
	}
	for stream, owed := range a.owed {
		heard := a.heard[stream]
		if i := slices.IndexFunc(owed, func(n int) bool { return !slices.Contains(heard, n) }); i >= 0 {
			return fmt.Errorf("%s: message %d is lost on an open connection", stream, owed[i])
		}
		if calm && !slices.IsSorted(heard) {
			return fmt.Errorf("%s: the order is %v", stream, heard)
		}
	}
	return cmp.Or(a.fault, a.repeated())
}

// startPublisher starts a client that publishes numbered messages on the channels of the audience.
func (r *moveRun) startPublisher(address string, audience []*attentive) {
	r.sessions++
	name, sent := fmt.Sprint("p", r.sessions), 0
	listening := map[*attentive]int{} // the connections that were subscribed when the latest message was sent
	c := &client{s: &r.scene, address: address, think: func() time.Duration {
		if r.w.Now() < r.denseUntil {
			return r.between(0, time.Millisecond)
		}
		return r.between(0, 40*time.Millisecond)
	}}
	c.next = func() []string {
		if r.closing {
			return nil
		}
		clear(listening)
		for _, a := range audience {
			if a.conn != nil && a.left == 0 {
				listening[a] = a.connections
			}
		}
		sent++
		return []string{"PUBLISH", reloadChannels[sent%len(reloadChannels)], fmt.Sprint(name, " ", sent)}
	}
	c.done = func(args []string, reply []byte) {
		if len(reply) == 0 || reply[0] != ':' {
			r.failed = cmp.Or(r.failed, fmt.Errorf("%q returns %q", args, reply))
			return
		}
		pattern := ""
		if strings.HasPrefix(args[1], "a") {
			pattern = "a*"
		}
		stream := fmt.Sprintf("%q %s %s", pattern, args[1], name)
		for a, connections := range listening {
			if a.connections == connections {
				a.owed[stream] = append(a.owed[stream], sent)
			}
		}
	}
	c.start()
}

// listenToMoves changes the layout while clients of all proxies and loops publish and subscribe. It returns how many messages it has
// checked.
func listenToMoves(seed uint64, trace io.Writer, c moveCase, oblivious bool) (checked int, err error) {
	r := newMoveRun(seed, trace, c)
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.await(r.healthy) {
		return 0, errors.New("the pool does not start")
	}
	if _, err := r.eachCold(r.processes[0], "+OK\r\n", "SET", "", "cold"); err != nil {
		return 0, err
	}
	var audience []*attentive
	for i := range 4 {
		a := &attentive{owed: map[string][]int{}, oblivious: oblivious}
		a.subscriber = subscriber{s: &r.scene, address: r.processes[i%len(r.processes)].address(i), protocol: 2 + i/2,
			requests: [][]string{{"SUBSCRIBE", "b"}, {"PSUBSCRIBE", "a*"}}, heard: map[string][]int{}}
		a.dial()
		a.watch()
		audience = append(audience, a)
	}
	r.run(200 * time.Millisecond)
	for i := range 3 {
		r.startPublisher(r.processes[i%len(r.processes)].address(i), audience)
	}
	for range 2 {
		r.ambushes = nil
		r.change()
		r.plantAmbushes()
		r.run(100 * time.Millisecond)
		r.await(func() bool { return r.settled(true) })
	}
	r.ambushes = nil
	r.await(func() bool { return r.w.Now() > r.faultsEnd && r.settled(true) })
	r.closing = true
	calm := len(c.faults) == 0
	if calm {
		err = r.failed
		r.run(time.Second)
	} else {
		r.run(10 * time.Second) // until the proxies have noticed each dead connection
	}
	for i, a := range audience {
		if fault := a.check(calm); fault != nil {
			err = fmt.Errorf("subscriber %d: %w", i, fault)
		}
		for _, owed := range a.owed {
			checked += len(owed)
		}
	}
	return checked, err
}

func TestMovesAreInvisibleToSubscribers(t *testing.T) {
	n := costlySeeds(30, 2000)
	var total atomic.Int64
	explore(t, n, func(seed uint64, trace io.Writer) error {
		c := caseOf(seed)
		c.faults = nil
		checked, err := listenToMoves(seed, trace, c, false)
		total.Add(int64(checked))
		return err
	})
	if _, _, replay := oneSeed(t); !replay && total.Load() < int64(n)*200 {
		t.Errorf("%d messages are too few to prove anything", total.Load())
	}
}

func TestSubscribersOfATroubledMoveLoseMessagesOnlyWithTheirConnection(t *testing.T) {
	run := func(oblivious bool) func(uint64, io.Writer) error {
		return func(seed uint64, trace io.Writer) error {
			c := caseOf(seed)
			if c.faults = allMoveFaults; oblivious {
				c = moveCase{faults: []moveFault{restartServer}}
			}
			_, err := listenToMoves(seed, trace, c, oblivious)
			return err
		}
	}
	explore(t, costlySeeds(40, 2000), run(false))
	if _, err := firstFailure(200, run(true)); err == nil || !strings.Contains(err.Error(), "is lost") {
		t.Errorf("subscribers that never notice the end of a connection miss nothing: %v", err)
	}
}
