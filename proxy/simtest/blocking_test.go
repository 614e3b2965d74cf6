package simtest

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"testing"
	"time"

	"ringmain/resp"
)

// blockingRun is a run with clients that wait for elements of a few lists, and others that push them.
type blockingRun struct {
	*scene
	popped               map[string]int // how often each element was popped
	pushed, acknowledged int            // RPUSH commands
	over                 bool           // all elements are popped, so the waiting clients end
	fault                error          // an unexpected reply
}

const (
	blockingClients = 20
	pushingClients  = 3
	blockingLists   = 4
)

// runBlockingPops runs clients that wait for elements, and others that push them. Some of the waiting clients are
// disconnected.
func runBlockingPops(seed uint64, trace io.Writer, m mutant) error {
	s := newScene(seed, trace, options{servers: 2, loops: 1 + int(seed%2), dedicated: blockingClients, tap: m.tap, front: m.front})
	r := &blockingRun{scene: s, popped: map[string]int{}}
	var waiting, pushing []*client
	for i := range blockingClients {
		waiting = append(waiting, r.startWaiting(i))
	}
	for i := range pushingClients {
		pushing = append(pushing, r.startPushing(i))
	}
	killed := r.disconnectSome(waiting)
	if !r.w.RunUntil(allEnded(pushing), time.Minute) {
		return fmt.Errorf("after a minute clients still push")
	}
	if !r.w.RunUntil(r.listsEmpty, time.Minute) {
		return fmt.Errorf("after a minute not all elements are popped")
	}
	r.over = true
	if !r.w.RunUntil(allEnded(waiting), time.Minute) {
		return fmt.Errorf("after a minute clients still wait")
	}
	r.run(time.Second)
	if err := r.check(killed); err != nil {
		return err
	}
	return r.idle()
}

func (r *blockingRun) randomList() string {
	return "list" + strconv.Itoa(r.w.Rand().IntN(blockingLists))
}

// startWaiting starts a client that sends BLPOP again and again.
func (r *blockingRun) startWaiting(number int) *client {
	c := &client{
		s: r.scene, address: proxyAddress(number % len(r.loops)),
		think: func() time.Duration { return r.between(0, 5*time.Millisecond) },
		next: func() []string {
			if r.over {
				return nil
			}
			return []string{"BLPOP", r.randomList(), "0.2"}
		},
		done: r.notePop,
	}
	if r.w.Rand().IntN(2) == 0 {
		c.greeting = []string{"HELLO", "3"}
	}
	c.start()
	return c
}

// notePop records the reply to a BLPOP. reply is nil if the connection broke.
func (r *blockingRun) notePop(args []string, reply []byte) {
	switch words := elements(reply); {
	case bytes.HasPrefix(reply, []byte("*2\r\n")) && words[0] == args[1]:
		r.popped[words[1]]++
	case reply != nil && string(reply) != "*-1\r\n" && string(reply) != "_\r\n":
		r.fault = fmt.Errorf("reply to %q: %q", args, reply)
	}
}

// startPushing starts a client that pushes 40 elements, each with a name of its own.
func (r *blockingRun) startPushing(number int) *client {
	left := 40
	c := &client{
		s: r.scene, address: proxyAddress(number % len(r.loops)),
		think: func() time.Duration { return r.between(0, 10*time.Millisecond) },
		next: func() []string {
			if left--; left < 0 {
				return nil
			}
			r.pushed++
			return []string{"RPUSH", r.randomList(), "element" + strconv.Itoa(r.pushed)}
		},
		done: func(_ []string, reply []byte) {
			if bytes.HasPrefix(reply, []byte(":")) {
				r.acknowledged++
			}
		},
	}
	c.start()
	return c
}

// disconnectSome breaks the connections of up to five random clients, and returns their number.
func (r *blockingRun) disconnectSome(clients []*client) int {
	killed := r.w.Rand().IntN(6)
	for range killed {
		victim := clients[r.w.Rand().IntN(len(clients))]
		r.chaos.After(r.between(0, 200*time.Millisecond), func() {
			if victim.conn != nil {
				victim.conn.Abort()
			}
		})
	}
	return killed
}

// listsEmpty reports whether all elements are popped.
func (r *blockingRun) listsEmpty() bool {
	return !slices.ContainsFunc(r.servers, func(host *server) bool { return host.Len(0) > 0 })
}

var popOfDisconnectedClient = exempt("a client was disconnected for each missing element",
	"docs/guarantees.md", "A job can be lost if its worker is disconnected during a pop.")

// check returns an error if an element was given to several clients, or was lost. killed is the number of clients that
// were disconnected: each of them may have lost the element that was on its way to it.
func (r *blockingRun) check(killed int) error {
	for element, n := range r.popped {
		if n > 1 {
			return fmt.Errorf("%s is given to %d clients", element, n)
		}
	}
	switch {
	case r.fault != nil:
		return r.fault
	case r.acknowledged < r.pushed:
		return fmt.Errorf("%d of %d pushes are acknowledged", r.acknowledged, r.pushed)
	case !popOfDisconnectedClient.when(r.pushed-len(r.popped) <= killed):
		return fmt.Errorf("%d of %d elements were delivered, %d clients were disconnected", len(r.popped), r.pushed, killed)
	}
	for _, host := range r.servers {
		if host.Blocked() > 0 {
			return fmt.Errorf("%s has %d clients that are still blocked", host.Address(), host.Blocked())
		}
	}
	return nil
}

func TestEachPushedElementGoesToOneBlockedClient(t *testing.T) {
	explore(t, costlySeeds(300, 5000), func(seed uint64, trace io.Writer) error { return runBlockingPops(seed, trace, mutant{}) })
}

// replacePushes is a mutant that sends servers a different command in place of each push.
func replacePushes(words func(list, element string) []string) mutant {
	return mutant{tap: rewrite(func(b []byte) []byte {
		var out []byte
		eachRequest(b, func(raw []byte, args [][]byte) {
			if string(args[0]) == "RPUSH" {
				out = resp.AppendCommand(out, words(string(args[1]), string(args[2]))...)
			} else {
				out = append(out, raw...)
			}
		})
		return out
	})}
}

func TestDuplicatedAndLostElementsAreCaught(t *testing.T) {
	const seeds = 5
	for name, m := range map[string]mutant{
		"doubles": replacePushes(func(list, element string) []string { return []string{"RPUSH", list, element, element} }),
		"loses":   replacePushes(func(_, element string) []string { return []string{"STRLEN", element} }),
	} {
		for seed := range uint64(seeds) {
			if err := runBlockingPops(seed, nil, m); err == nil {
				t.Errorf("a proxy that %s elements is not caught with seed %d", name, seed)
			}
		}
	}
}
