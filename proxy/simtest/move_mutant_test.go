package simtest

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// moveMutant breaks a rule of the protocol, on the connections of the copier, or in the store. move_script_test.go has more.
type moveMutant struct {
	listensLate       bool // reports only begin after the first SCAN
	cleansLate        bool // a key counts as clean after its read, although it has changed since
	skipsUnlink       bool // an earlier copy stays if the next one is refused
	skipsBarrier      bool
	successorFinishes bool // a new coordinator completes an announced switch

	step string // at which all faults happen, or ""
}

// moverConn is a connection of a rerouter. It delays the replies to a copier, which the network can do to any single connection.
type moverConn struct {
	ioloop.Handler
	ioConn
	r    *moveRun
	loop ioloop.Loop

	copies  bool          // it is a copier's
	read    bool          // it has sent DUMP
	reading bool          // its latest request was DUMP
	skipped bool          // its latest request was a barrier, which is answered here with the end of its batch
	due     time.Duration // of the latest reply
	late    []byte        // requests that the network delays, even beyond the end of the connection
	closed  bool
}

// tapMover is the tap for all connections of rerouters.
func (r *moveRun) tapMover(loop ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
	return &moverConn{Handler: h, r: r, loop: loop}
}

func (c *moverConn) Opened(conn ioloop.Conn, err error) {
	if c.ioConn = conn; err != nil {
		c.Handler.Opened(nil, err)
		return
	}
	c.Handler.Opened(c, nil)
}

func (c *moverConn) WritePieces(pieces [][]byte) { c.Write(bytes.Join(pieces, nil)) }

func (c *moverConn) Write(b []byte) {
	m := &c.r.mutant
	if !c.copies && !bytes.Contains(b, []byte(peers.CopierSuffix)) {
		c.ioConn.Write(b)
		return
	}
	for len(b) > 0 {
		n, _ := element(b)
		var args []string
		for _, word := range history.Parse(b[:n]).([]any) {
			args = append(args, word.(string))
		}
		b, c.copies = b[n:], c.copies || strings.HasSuffix(args[len(args)-1], peers.CopierSuffix)
		if endsBatch := args[0] == "PING" && len(args) == 2; endsBatch && c.skipped {
			c.skipped = false
			c.loop.After(0, func() { c.Handler.Data(fmt.Appendf(nil, "+PONG\r\n$%d\r\n%s\r\n", len(args[1]), args[1])) })
			continue
		} else if endsBatch {
			c.send(resp.AppendCommand(nil, args...), false)
			continue
		}
		c.reading = args[0] == "DUMP"
		switch c.read = c.read || c.reading; {
		case c.copies && m.skipsBarrier && (args[0] == "PING" || args[len(args)-1] == "commandstats"): // any round trip would be one
			c.skipped = true
			continue
		case args[0] == "UNLINK" && c.copies && m.skipsUnlink:
			args[0] = "EXISTS"
		case args[0] == "RESTORE" && m.skipsUnlink:
			args = append(args, "REPLACE")
		}
		c.send(resp.AppendCommand(nil, args...), args[0] == "RESTORE" && args[3] != "invalid")
	}
}

// send sends a request. If it is a copy, an ambush can delay it.
func (c *moverConn) send(request []byte, isCopy bool) {
	if lasts := c.r.copyDelay; isCopy && lasts > 0 && c.late == nil {
		c.r.copyDelay, c.late = 0, []byte{}
		c.loop.After(lasts, func() {
			if c.ioConn.Write(c.late); c.closed {
				c.ioConn.CloseAfterFlush()
			}
			c.late = nil
		})
	}
	if c.late != nil {
		c.late = append(c.late, request...)
	} else {
		c.ioConn.Write(request)
	}
}

func (c *moverConn) Abort() {
	if c.closed = true; c.late == nil {
		c.ioConn.Abort()
	}
}

func (c *moverConn) Data(b []byte) (used int) {
	m := &c.r.mutant
	if !c.copies {
		return c.Handler.Data(b)
	}
	for {
		n, err := element(b[used:])
		if n == 0 || err != nil {
			return used
		}
		reply := bytes.Clone(b[used : used+n])
		used += n
		switch isReport := reply[0] == '>'; {
		case isReport && (m.listensLate && !c.read || m.cleansLate && c.reading):
		default:
			c.deliver(reply, isReport)
		}
	}
}

// deliver passes a reply on to a copier, in its turn.
func (c *moverConn) deliver(reply []byte, isReport bool) {
	now := c.r.w.Now()
	if c.due = max(c.due+1, now); isReport && c.r.w.Rand().IntN(4) == 0 {
		c.due = max(c.due, now+c.r.between(0, 20*time.Millisecond))
	}
	c.loop.After(c.due-now, func() { c.Handler.Data(reply) })
}

// finishAnnounced is called when the coordinator dies.
func (m *moveMutant) finishAnnounced(r *moveRun) {
	p, err := state.DecodePlan(r.store.texts["plan/main"])
	if !m.successorFinishes || err != nil || !p.Copies || !p.Moves() {
		return
	}
	p.Servers, p.Hashing, p.Vacated, p.Change, p.Intent = p.Change.Next, p.Change.Hashing, p.Change.Vacated, nil, nil
	r.store.texts["plan/main"] = p.Encode()
}

// delayCopy delays the next copy, and lets an operator cancel the move meanwhile.
func delayCopy(r *moveRun, host *server, lasts time.Duration) {
	r.copyDelay = lasts
	r.chaos.After(r.between(10*time.Millisecond, 100*time.Millisecond), func() { cancelMove(r, host, 0) })
}

func TestMistakesInAMoveAreCaught(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]moveCase{
		"scan before listening":  {durable: true, mutant: moveMutant{listensLate: true}},
		"clean after the read":   {durable: true, mutant: moveMutant{cleansLate: true}},
		"no UNLINK":              {faults: []moveFault{fillServer}, mutant: moveMutant{skipsUnlink: true, step: "RESTORE"}},
		"no barrier":             {durable: true, mutant: moveMutant{skipsBarrier: true}},
		"the successor finishes": {fleet: true, durable: true, faults: []moveFault{killCopier}, mutant: moveMutant{successorFinishes: true, step: "ANNOUNCE"}},
	} {
		// Only a read of an old value or of a lost key counts, not a key that is stored twice.
		run := func(c moveCase) func(uint64, io.Writer) error {
			return func(seed uint64, trace io.Writer) error {
				r, _ := runMoves(seed, trace, c)
				return r.history.Check()
			}
		}
		t.Run(name, func(t *testing.T) {
			seed, err := firstFailure(2000, run(c))
			t.Logf("seed %d: %.200v", seed, err)
			if c.mutant = (moveMutant{step: c.mutant.step}); err == nil || run(c)(seed, nil) != nil {
				t.Error("the mistake is not found, or the seed also fails without it")
			}
		})
	}
}
