package simtest

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/history"
	"ringmain/resp"
)

// reloadClient is a client of an account. It sends pipelines, often before it has the replies to earlier ones. It
// implements ioloop.Handler.
type reloadClient struct {
	r        *reloader
	number   int
	account  *account
	address  string
	prefix   string // of all its keys: "" or boundPrefix
	conn     ioloop.Conn
	session  int
	loggedIn bool
	waiting  [][]*reloadRequest // pipelines that are sent next
	sent     []*reloadRequest   // without a reply yet
	ended    bool
}

// reloadRequest is a command and what is known about its reply.
type reloadRequest struct {
	args  []string
	exec  [][]string // for EXEC: the commands of the transaction
	needs access
	// kind is the beginning of the expected reply. An error or null may arrive instead.
	kind   string
	queued bool // in a transaction
	at     time.Duration
	call   *history.Call // nil for those that neither read nor write keys
	done   func(reply any)
	// watched is for EXEC. If it is not nil, it records in call which value the client has read after WATCH.
	watched func()
}

const maxPending = 40 // requests of a client

func (c *reloadClient) dial() {
	c.conn = nil
	c.r.clients.Dial(c.address, time.Second, c)
}

// later calls f after a random pause. It does not call f if the client has ended or has a new connection by then.
func (c *reloadClient) later(most time.Duration, f func()) {
	conn := c.conn
	c.r.clients.After(c.r.between(0, most), func() {
		if c.conn == conn && !c.ended {
			f()
		}
	})
}

func (c *reloadClient) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.later(50*time.Millisecond, c.dial)
		return
	}
	c.r.sessions++
	c.conn, c.session, c.loggedIn, c.waiting = conn, c.r.sessions, false, nil
	c.send([]*reloadRequest{c.login()})
	c.later(10*time.Millisecond, c.next)
}

func (c *reloadClient) login() *reloadRequest {
	if c.number%2 == 0 {
		return &reloadRequest{args: []string{"HELLO", "3", "AUTH", c.account.name, "secret"}, kind: "%"}
	}
	return &reloadRequest{args: []string{"AUTH", c.account.name, "secret"}, kind: "+OK"}
}

// next sends the next pipeline, or ends the client.
func (c *reloadClient) next() {
	switch {
	case len(c.sent) > maxPending:
	case len(c.waiting) > 0:
		c.send(c.waiting[0])
		c.waiting = c.waiting[1:]
	case c.r.stopped && len(c.sent) == 0:
		c.ended = true
		c.conn.CloseAfterFlush()
		return
	case c.r.stopped:
	case !c.loggedIn && len(c.sent) == 0:
		c.send([]*reloadRequest{c.login()})
	default:
		c.send(c.pipeline())
	}
	c.later(30*time.Millisecond, c.next)
}

func (c *reloadClient) send(requests []*reloadRequest) {
	var out []byte
	for _, q := range requests {
		q.at = c.r.w.Now()
		switch {
		case q.exec != nil:
			if q.call = c.r.history.SendAll(q.at, c.session, q.exec); q.watched != nil {
				q.watched()
			}
		case !q.queued && q.needs != mayNothing:
			q.call = c.r.history.Send(q.at, c.session, q.args...)
		}
		out = resp.AppendCommand(out, q.args...)
	}
	c.sent = append(c.sent, requests...)
	c.conn.Write(out)
}

func (c *reloadClient) Data(b []byte) (used int) {
	for used < len(b) && c.r.fault == nil {
		n, err := element(b[used:])
		switch {
		case err != nil:
			c.r.fail("client %d: %v", c.number, err)
		case n == 0:
			return used
		case len(c.sent) == 0:
			c.r.fail("client %d: one reply too many: %q", c.number, b[used:used+n])
		default:
			q := c.sent[0]
			c.sent = c.sent[1:]
			c.take(q, b[used:used+n])
		}
		used += n
	}
	return len(b)
}

// take checks and records a reply.
func (c *reloadClient) take(q *reloadRequest, raw []byte) {
	r, now := c.r, c.r.w.Now()
	r.w.Logf("client "+strconv.Itoa(c.number), "%.60q: %.80q", strings.Join(q.args, " "), raw)
	r.stats.longest = max(r.stats.longest, now-q.at)
	lowest, highest := c.account.since(q.at)
	if raw[0] != '-' {
		if !strings.HasPrefix(string(raw), q.kind) && !slices.Contains([]string{"$-1\r\n", "*-1\r\n", "_\r\n"}, string(raw)) {
			r.fail("client %d: the reply to %q is %q", c.number, q.args, raw)
		}
		if highest < q.needs {
			r.fail("client %d: %q is executed, although %s lost the permission before it was sent", c.number, q.args, c.account.name)
		}
		c.loggedIn = c.loggedIn || slices.Contains(q.args, "AUTH")
	} else if !c.allows(q, string(raw[1:]), lowest) {
		r.fail("client %d: the reply to %q is %q", c.number, q.args, raw)
	}
	reply := history.Parse(raw)
	r.record(q, reply)
	if q.done != nil {
		q.done(reply)
	}
	if err, failed := reply.(error); failed && q.call != nil && strings.HasPrefix(err.Error(), "UNCERTAIN ") {
		q.call.NotAfter(now) // the fence ensures that it is not executed after a later command
	}
}

// allows reports whether the proxy may return the error text for a request. lowest is the lowest access that the account has
// had since the request was sent.
func (c *reloadClient) allows(q *reloadRequest, text string, lowest access) bool {
	word, _, _ := strings.Cut(text, " ")
	switch word {
	case "CLUSTERDOWN":
		return q.needs != mayNothing
	case "UNCERTAIN":
		return q.needs == mayWrite && !q.queued
	case "NOPERM":
		c.r.stats.denied++
		return lowest < q.needs
	case "WRONGPASS":
		return lowest == mayNothing
	case "NOAUTH":
		return !c.loggedIn
	case "EXECABORT":
		return q.exec != nil
	}
	return false
}

func (c *reloadClient) Drained()    {}
func (c *reloadClient) HalfClosed() { c.conn.Abort() }

func (c *reloadClient) Closed(error) {
	for _, q := range c.sent {
		c.r.record(q, errLost)
		if q.call != nil {
			q.call.NotAfter(c.r.w.Now() + lateWrites)
		}
	}
	if c.sent = nil; !c.ended {
		c.r.stats.disconnected++
		c.conn = nil
		c.later(50*time.Millisecond, c.dial)
	}
}

var errLost = errors.New("UNCERTAIN the connection broke")

// The keys of all clients. A transaction uses two keys with the same hash tag.
var (
	reloadPlain    = []string{"k0", "k1", "k2", "k3", "k4"}
	reloadCounters = []string{"n0", "n1"}
	reloadTagged   = []string{"{t0}a", "{t0}b", "{t1}a", "{t1}b"}
	reloadKeys     = allReloadKeys()
)

func allReloadKeys() (keys []string) {
	for _, prefix := range []string{"", boundPrefix} {
		for _, key := range slices.Concat(reloadPlain, reloadCounters, reloadTagged) {
			keys = append(keys, prefix+key)
		}
	}
	return keys
}

// pipeline returns random requests.
func (c *reloadClient) pipeline() (requests []*reloadRequest) {
	rng := c.r.w.Rand()
	if rng.IntN(8) == 0 {
		return c.transaction()
	}
	for range 1 + rng.IntN(8) {
		requests = append(requests, c.command())
	}
	return requests
}

func (c *reloadClient) value() string {
	c.r.values++
	return "v" + strconv.Itoa(c.r.values)
}

func (c *reloadClient) command() *reloadRequest {
	rng := c.r.w.Rand()
	key := func() string { return c.prefix + reloadPlain[rng.IntN(len(reloadPlain))] }
	counter := c.prefix + reloadCounters[rng.IntN(len(reloadCounters))]
	switch rng.IntN(16) {
	case 0, 1, 2, 3:
		return &reloadRequest{args: []string{"SET", key(), c.value()}, needs: mayWrite, kind: "+OK"}
	case 4:
		return &reloadRequest{args: []string{"MSET", key(), c.value(), key(), c.value()}, needs: mayWrite, kind: "+OK"}
	case 5:
		return &reloadRequest{args: []string{"DEL", key()}, needs: mayWrite, kind: ":"}
	case 6, 7:
		return &reloadRequest{args: []string{"INCR", counter}, needs: mayWrite, kind: ":"}
	case 8:
		return &reloadRequest{args: []string{"GET", counter}, needs: mayRead, kind: "$"}
	case 9:
		return &reloadRequest{args: []string{"MGET", key(), key(), key()}, needs: mayRead, kind: "*3"}
	case 10:
		token := c.value()
		return &reloadRequest{args: []string{"ECHO", token}, needs: mayRead, kind: "$" + strconv.Itoa(len(token)) + "\r\n" + token + "\r\n"}
	}
	return &reloadRequest{args: []string{"GET", key()}, needs: mayRead, kind: "$"}
}

// transaction returns either a transaction, or only WATCH and GET. In the second case, it adds the transaction to c.waiting.
func (c *reloadClient) transaction() []*reloadRequest {
	rng := c.r.w.Rand()
	tag := 2 * rng.IntN(len(reloadTagged)/2)
	key := func() string { return c.prefix + reloadTagged[tag+rng.IntN(2)] }
	requests := []*reloadRequest{{args: []string{"MULTI"}, queued: true, needs: mayRead, kind: "+OK"}}
	exec := &reloadRequest{args: []string{"EXEC"}, needs: mayRead, kind: "*"}
	for range 1 + rng.IntN(3) {
		q := &reloadRequest{args: []string{"GET", key()}, queued: true, needs: mayRead, kind: "+QUEUED"}
		if rng.IntN(2) == 0 {
			q.args, q.needs, exec.needs = []string{"SET", key(), c.value()}, mayWrite, mayWrite
		}
		requests, exec.exec = append(requests, q), append(exec.exec, q.args)
	}
	requests = append(requests, exec)
	if rng.IntN(2) == 0 {
		return requests
	}
	c.waiting = append(c.waiting, requests)
	watches, watched := false, key()
	return []*reloadRequest{
		{args: []string{"WATCH", watched}, queued: true, needs: mayRead, kind: "+OK", done: func(reply any) { watches = reply == "OK" }},
		{args: []string{"GET", watched}, needs: mayRead, kind: "$", done: func(reply any) {
			if _, failed := reply.(error); watches && !failed {
				exec.watched = func() { exec.call.Watched(watched, reply) }
				if exec.call != nil {
					exec.watched()
				}
			}
		}},
	}
}

// record records the outcome of a request.
func (r *reloader) record(q *reloadRequest, reply any) {
	if q.call == nil {
		return
	}
	q.call.Reply(r.w.Now(), reply)
	if q.exec == nil {
		r.audit.replied(q.args, reply)
		return
	}
	all, executed := reply.([]any)
	for i, args := range q.exec {
		switch {
		case executed:
			r.audit.replied(args, all[i])
		case reply == nil:
			r.audit.replied(args, errAborted)
		default:
			r.audit.replied(args, reply)
		}
	}
}

// errAborted stands for the reply to EXEC if a watched key has changed.
var errAborted = errors.New("EXECABORT a watched key has changed")
