package simtest

import (
	"bytes"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
)

// controllerTrip is how much longer than others the commands of a controller take.
const controllerTrip = 200 * time.Millisecond

// distantConn is a connection of a rerouter. It delays the requests.
type distantConn struct {
	ioloop.Handler
	ioConn
	loop ioloop.Loop
	// other is set if it is not the controller's. otherTrip is its delay then.
	other     bool
	otherTrip time.Duration
}

func (c *distantConn) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.Handler.Opened(nil, err)
		return
	}
	c.ioConn = conn
	c.Handler.Opened(c, nil)
}

func (c *distantConn) WritePieces(pieces [][]byte) { c.Write(bytes.Join(pieces, nil)) }

func (c *distantConn) Write(b []byte) {
	c.other = c.other || bytes.Contains(b, []byte(peers.CopierSuffix)) || bytes.Contains(b, []byte(peers.FollowerName+"\r\n"))
	trip := controllerTrip
	if c.other {
		trip = c.otherTrip
	}
	if trip == 0 {
		c.ioConn.Write(b)
		return
	}
	request := bytes.Clone(b)
	c.loop.After(trip, func() { c.ioConn.Write(request) })
}

// A controller that examined the four servers again, or asked them one after the other in the switch, would need eight trips or more.
func TestReloadOfNodesHoldsCommandsForAFewRoundTrips(t *testing.T) {
	for _, mode := range []string{"managed: true", "on_node_down: reroute"} {
		r := newPoolServers(1, nil, false, poolMutant{})
		r.cached = false
		r.tap = func(loop ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
			return &distantConn{Handler: h, loop: loop}
		}
		r.settings = func() string { return "    " + mode + "\n    timeouts: {connect: 3s, request: 3s, slow: 5s}\n" }
		r.startProcesses(r.servers[:3])
		p := r.processes[0]
		if !r.await(r.healthy) {
			t.Fatalf("%s: the pool does not start: %s", mode, r.describe())
		}
		var sent, longest time.Duration
		c := &client{s: &r.scene, address: p.address(0), think: func() time.Duration { return 10 * time.Millisecond }}
		c.next = func() []string {
			sent = r.w.Now()
			return []string{"GET", "k"}
		}
		c.done = func(_ []string, reply []byte) {
			longest = max(longest, r.w.Now()-sent)
			if string(reply) != "$-1\r\n" {
				t.Errorf("%s: the reply is %q", mode, reply)
			}
		}
		c.start()
		p.file = r.file(r.servers)
		p.reload()
		if !r.await(func() bool { return len(p.rerouter.Layout().WithKeys()) == len(r.servers) }) {
			t.Errorf("%s: the server does not join: %s", mode, r.describe())
		}
		r.run(time.Second)
		if longest < controllerTrip || longest > 3*controllerTrip {
			t.Errorf("%s: a command has waited for %v, want one to three round trips of %v", mode, longest, controllerTrip)
		}
		p.kill()
	}
}

// The reload of a durable pool first asks one server after the other for a sample of its keys.
func TestReloadIsNotRefusedBecauseItsServersAreManyOrDistant(t *testing.T) {
	r := newPoolServers(1, nil, false, poolMutant{})
	r.cached = false
	r.tap = func(loop ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
		return &distantConn{Handler: h, loop: loop, otherTrip: 500 * time.Millisecond}
	}
	r.settings = func() string { return "    managed: true\n    timeouts: {connect: 3s, request: 3s, slow: 5s}\n" }
	r.startProcesses(r.servers[:3])
	p := r.processes[0]
	defer p.kill()
	if !r.await(r.healthy) {
		t.Fatalf("the pool does not start: %s", r.describe())
	}
	began := r.w.Now()
	p.file = r.file(r.servers)
	p.reload()
	r.await(func() bool { return p.loaded == p.file || p.refusal != "" })
	if took := r.w.Now() - began; p.loaded != p.file || took < 10*time.Second {
		t.Errorf("after %v, the reload has the result %q, want a success after more than the 10 s of a plan", took, p.refusal)
	}
}
