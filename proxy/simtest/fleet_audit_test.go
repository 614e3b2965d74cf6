package simtest

import (
	"fmt"
	"strings"

	"ringmain/internal/pools/topology"
	"ringmain/internal/testkit/history"
	"ringmain/proxy"
)

// audit compares the commands that the servers have executed with the replies that clients got.
type audit struct {
	writeAudit
	f *fleet
	// lost has commands whose client connection broke, by the client's address. They may still be executed until the
	// proxy notices that the connection is broken.
	lost map[string][]lostCall
	// past has the client connections that the proxy has closed.
	past map[string]bool
}

type lostCall struct {
	call     *history.Call
	commands [][]string
}

func (b *audit) init(f *fleet) {
	*b = audit{f: f, writeAudit: newWriteAudit(f.fail), lost: map[string][]lostCall{}, past: map[string]bool{}}
}

// executed is called for each command that a server executes.
func (b *audit) executed(on *server, id int64, args [][]byte) {
	switch strings.ToUpper(string(args[0])) {
	case "WATCH", "BLPOP":
		if b.f.dedicated[on] == nil {
			b.f.dedicated[on] = map[int64]bool{}
		}
		b.f.dedicated[on][id] = true
	case "SET":
		if string(args[1]) == topology.MarkerKey {
			b.marked(on, epochOf(string(args[2])))
		}
	case "FLUSHALL":
		b.emptied(on)
	}
	b.writeAudit.executed(args)
}

// marked is called when a server gets a marker. If that happens during a change, it triggers the faults that were
// planned for this moment.
func (b *audit) marked(on *server, epoch uint64) {
	f := b.f
	if f.proxy == nil || epoch <= f.epoch {
		return
	}
	callOnce(&on.marked)
	if s := f.proxy.driver; s.returning && f.returned != nil {
		f.returned(on, f.servers[s.held] == on)
	}
}

// emptied is called when a server executes FLUSHALL. If the proxy is still starting, it may have
// emptied the server for its own reasons, so the history must forget the server's keys.
func (b *audit) emptied(on *server) {
	p := b.f.proxy
	if p == nil || p.driver.served {
		return
	}
	now := b.f.w.Now()
	for _, key := range b.f.keys {
		if b.f.owner(key) == on {
			b.f.history.Forget(now, now, key)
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
	if b.f.proxy != nil && !b.past[from] {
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
	*proxy.Session
	f    *fleet
	from string
}

func (c *trackedSession) Opened(conn ioConn, err error) {
	if err == nil {
		c.from = conn.RemoteAddr()
	}
	c.Session.Opened(conn, err)
}

func (c *trackedSession) Closed(err error) {
	c.Session.Closed(err)
	c.f.clientGone()
	c.f.audit.disconnected(c.from)
}

// misplacedKeys returns an error if, at the end, a server has keys that belong elsewhere.
func (f *fleet) misplacedKeys() error {
	for i, s := range f.servers {
		if n := s.Len(refuge); n > 1 && f.stats.endings == 0 {
			return fmt.Errorf("the refuge of server %d holds %d keys when all servers are back", i, n)
		}
		if _, marked := s.Get(refuge, topology.MarkerKey); !marked {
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
