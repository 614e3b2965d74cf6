package simtest

import (
	"encoding/json"
	"fmt"

	"ringmain/internal/ioloop"
	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
	"ringmain/proxy/near"
)

// audit compares the commands that the servers have executed with the replies that clients got.
type audit struct {
	writeAudit
	f *mixedRun
	// lost has commands whose client connection broke, by the client's address. They may still be executed until the
	// proxy notices that the connection is broken.
	lost map[string][]lostCall
	// past has the client connections that the proxy has closed.
	past  map[string]bool
	epoch uint64 // the highest in any marker so far
}

type lostCall struct {
	call     *history.Call
	commands [][]string
}

// executed is called for each command that a server executes.
func (b *audit) executed(on *server, _ int64, args [][]byte) {
	switch string(args[0]) {
	case "SET":
		if string(args[1]) == state.MarkerKey {
			b.marked(on, epochOf(string(args[2])))
		}
	case "FLUSHALL":
		if !b.f.hasView() {
			b.f.forgetKeysOf(on, b.f.w.Now(), emptiedAtStart)
		}
	}
	b.writeAudit.executed(args)
}

// marked triggers the faults that wait for a marker of the latest view.
func (b *audit) marked(on *server, epoch uint64) {
	f := b.f
	if !f.proxy.serves || epoch < b.epoch {
		return
	}
	b.epoch = epoch
	callOnce(&on.marked)
	for slot, host := range f.listed {
		returns := !f.proxy.statuses[slot].InUse && f.proxy.cores[0].Servers.Server(int32(slot)).Held()
		if returns && f.returned != nil {
			f.returned(on, host == on)
		}
	}
}

// close is called when the outcome of a write is unknown. It tells the history from when on the write can no longer be
// executed:
//
//   - If the proxy has replied UNCERTAIN, from is "". The write must not be executed after this reply, because the fence
//     prevents it.
//   - If the client's connection broke before the reply, from is the client's address. The proxy may still send the write
//     to servers until it has noticed that, so the history is told later, see disconnected.
func (b *audit) close(from string, call *history.Call, commands [][]string) {
	if from == "" {
		call.NotAfter(b.f.w.Now())
		return
	}
	if b.f.proxy.runs && !b.past[from] {
		b.lost[from] = append(b.lost[from], lostCall{call, commands})
		return
	}
	b.f.writeTracker.close(call, commands)
}

// disconnected is called when the proxy has closed a client's connection.
func (b *audit) disconnected(from string) {
	b.past[from] = true
	for _, l := range b.lost[from] {
		b.f.writeTracker.close(l.call, l.commands)
	}
	delete(b.lost, from)
}

// proxyGone is called when the proxy dies: none of its clients' commands can reach it any more.
func (b *audit) proxyGone() {
	for from := range b.lost {
		b.disconnected(from)
	}
}

// trackedSession is a session that reports its end to the audit.
type trackedSession struct {
	ioloop.Handler
	f    *mixedRun
	from string
}

func (c *trackedSession) Opened(conn ioConn, err error) {
	if err == nil {
		c.from = conn.RemoteAddr()
	}
	c.Handler.Opened(conn, err)
}

func (c *trackedSession) Closed(err error) {
	c.Handler.Closed(err)
	c.f.lagsUntil = c.f.w.Now() + slowTimeout + near.MaxDelay
	c.f.audit.disconnected(c.from)
}

// misplacedKeys returns an error if, at the end, a server has keys that belong elsewhere.
func (f *mixedRun) misplacedKeys() error {
	for i, s := range f.listed {
		if n := s.Len(refuge); n > 1 && !f.foreignWrites {
			return fmt.Errorf("the refuge of server %d holds %d keys when all servers are back", i, n)
		}
		if _, marked := s.Get(refuge, state.MarkerKey); !marked {
			return fmt.Errorf("server %d has no marker", i)
		}
		for _, key := range f.keys {
			if _, there := s.Get(0, key); there && f.owner(key) != s {
				return fmt.Errorf("server %d holds %s, which belongs to another server", i, key)
			}
		}
	}
	return nil
}

// epochOf returns the epoch in a marker, or 0.
func epochOf(text string) (epoch uint64) {
	var m struct {
		Epoch uint64 `json:"epoch"`
	}
	_ = json.Unmarshal([]byte(text), &m)
	return m.Epoch
}
