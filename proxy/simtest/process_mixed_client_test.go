package simtest

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/history"
	"ringmain/resp"
)

// variedClient sends a pipeline, waits for all replies, and continues with the next. It implements ioloop.Handler.
type variedClient struct {
	f       *mixedRun
	number  int
	address string
	conn    ioloop.Conn
	session int
	sent    []*request
	since   time.Duration // when the pipeline was sent
	ended   bool
	// script, if set, makes the pipelines instead of randomPipeline.
	script func() []*request
	// watching is set while the client watches a key. watched has the value that it has read after WATCH, until its
	// transaction is sent.
	watching bool
	watched  map[string]any
}

// request is a command, and what is known about its reply. The commands of a transaction have no
// call of their own: that of EXEC stands for all.
type request struct {
	args    []string
	call    *history.Call
	exec    [][]string // for EXEC: the commands of the transaction
	kind    string     // which replies are allowed besides errors, see allows
	slow    bool       // it may take slowTimeout longer
	onReply func(reply any)
}

// allowedErrors are the errors that a client may get.
var allowedErrors = []string{"UNCERTAIN ", "CLUSTERDOWN ", "LOADING ", "EXECABORT "}

func (p *variedClient) start() { p.dial() }

func (p *variedClient) dial() {
	p.conn = nil
	p.f.clients.Dial(p.address, time.Second, p)
}

// later calls the function do after d, unless the connection has changed or the client has ended by then.
func (p *variedClient) later(d time.Duration, do func()) {
	conn := p.conn
	p.f.clients.After(d, func() {
		if p.conn == conn && !p.ended {
			do()
		}
	})
}

func (p *variedClient) pause() time.Duration { return p.f.between(0, 2*thinkTime) }

const thinkTime = 25 * time.Millisecond

func (p *variedClient) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		p.later(50*time.Millisecond, p.dial)
		return
	}
	p.f.sessions++
	p.conn, p.session, p.watching, p.watched = conn, p.f.sessions, false, nil
	if p.number%3 == 0 {
		p.send([]*request{{args: []string{"HELLO", "3"}, kind: "%"}})
		return
	}
	p.later(p.pause(), p.next)
}

// next sends the next pipeline, or ends the client.
func (p *variedClient) next() {
	if p.script == nil && p.f.closing {
		p.end()
		return
	}
	requests := p.choose()
	if requests == nil {
		p.end()
		return
	}
	p.send(requests)
}

func (p *variedClient) end() {
	p.ended = true
	p.conn.CloseAfterFlush()
}

func (p *variedClient) choose() []*request {
	if p.script != nil {
		return p.script()
	}
	return p.randomPipeline()
}

// send sends a pipeline.
func (p *variedClient) send(requests []*request) {
	p.since = p.f.w.Now()
	var out []byte
	for _, o := range requests {
		switch {
		case o.exec != nil:
			o.call = p.f.history.SendAll(p.since, p.session, o.exec)
			for key, reply := range p.watched {
				o.call.Watched(key, reply)
			}
			p.watched = nil
		case o.kind != "QUEUED":
			o.call = p.f.history.Send(p.f.began(o.args), p.session, o.args...)
		}
		out = resp.AppendCommand(out, o.args...)
	}
	p.sent = append(p.sent, requests...)
	p.conn.Write(out)
}

func (p *variedClient) Data(b []byte) (used int) {
	for used < len(b) {
		n, err := element(b[used:])
		if err != nil {
			p.f.fail("client %d: %v", p.number, err)
			p.conn.Abort()
			return len(b)
		}
		if n == 0 {
			return used
		}
		p.take(b[used : used+n])
		used += n
	}
	return used
}

// take checks and records a reply. After the last one, the client continues with the next pipeline.
func (p *variedClient) take(raw []byte) {
	if len(p.sent) == 0 {
		p.f.fail("client %d: got %q without a request", p.number, raw)
		return
	}
	o := p.sent[0]
	p.sent = p.sent[1:]
	now := p.f.w.Now()
	p.f.w.Logf("client "+strconv.Itoa(p.number), "%.60q: %.60q", strings.Join(o.args, " "), raw)
	if !o.allows(raw) {
		p.f.fail("client %d: reply to %q: %q", p.number, o.args, raw)
	}
	reply := history.Parse(raw)
	took, limit := now-p.since, mixedPatience
	if o.slow {
		limit += slowTimeout
	}
	if took > limit {
		p.f.fail("client %d: reply to %q after %v", p.number, o.args, took)
	}
	p.outcome(o, reply, "")
	if o.onReply != nil {
		o.onReply(reply)
	}
	if len(p.sent) == 0 {
		p.later(p.pause(), p.next)
	}
}

// outcome records the reply to a command. from is "", or the client's address if its connection broke before the reply.
func (p *variedClient) outcome(o *request, reply any, from string) {
	if o.kind == "QUEUED" {
		return
	}
	o.call.Reply(p.f.w.Now(), reply)
	commands := [][]string{o.args}
	if o.exec == nil {
		p.f.audit.replied(o.args, reply)
	} else {
		commands = o.exec
		all, done := reply.([]any)
		for i := range commands {
			switch {
			case done && i < len(all):
				p.f.audit.replied(commands[i], all[i])
			case reply == nil:
				p.f.audit.replied(commands[i], errors.New("aborted"))
			default:
				p.f.audit.replied(commands[i], reply)
			}
		}
	}
	if err, failed := reply.(error); failed && strings.HasPrefix(err.Error(), "UNCERTAIN") {
		p.f.audit.close(from, o.call, commands)
	}
}

// allows reports whether raw is a possible reply to the command. That depends on o.kind. For MULTI and the commands of
// a transaction, kind is QUEUED. For other commands, kind is the first byte of the reply, followed by a - if the reply
// may also be null. If only one bulk string is possible, kind is its text.
func (o *request) allows(raw []byte) bool {
	text := string(raw)
	if raw[0] == '-' {
		for _, prefix := range allowedErrors {
			if strings.HasPrefix(text[1:], prefix) {
				return o.kind != "QUEUED" || prefix != "UNCERTAIN "
			}
		}
		return o.kind == "QUEUED" || o.args[0] == "FLUSHDB" || o.args[0] == "FLUSHALL"
	}
	switch o.kind {
	case "+", ":", "*", "%":
		return text[:1] == o.kind
	case "QUEUED":
		return text == "+QUEUED\r\n" || o.args[0] == "MULTI" && text == "+OK\r\n"
	case "*-":
		return text[0] == '*' || text == "_\r\n"
	case "$":
		return text[0] == '$' || text == "_\r\n"
	case "+-":
		return text == "+OK\r\n" || text == "$-1\r\n" || text == "_\r\n"
	}
	return text == fmt.Sprintf("$%d\r\n%s\r\n", len(o.kind), o.kind)
}

func (p *variedClient) Drained()    {}
func (p *variedClient) HalfClosed() { p.conn.Abort() }

func (p *variedClient) Closed(error) {
	from := p.conn.LocalAddr()
	for _, o := range p.sent {
		p.outcome(o, errors.New("UNCERTAIN the connection broke"), from)
	}
	p.sent = nil
	if !p.ended {
		p.conn = nil
		p.later(p.pause(), p.dial)
	}
}

// The keys of all clients. Transactions, lists and keys with a TTL have keys of their own.
var (
	plainKeys    = []string{"k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7", "k8", "k9", "k10", "k11"}
	counterKeys  = []string{"n0", "n1", "n2", "n3", "n4", "n5"}
	setnxKeys    = []string{"x0", "x1", "x2"}
	lifetimeKeys = []string{"e0", "e1", "e2"}
	taggedKeys   = []string{"{t0}a", "{t0}b", "{t1}a", "{t1}b", "{t2}a", "{t2}b"}
)

func (f *mixedRun) newValue() string {
	f.values++
	return "v" + strconv.Itoa(f.values)
}

// randomCommand returns a command on random keys.
func (p *variedClient) randomCommand() *request {
	f, rng := p.f, p.f.w.Rand()
	pick := func(of []string) string { return of[rng.IntN(len(of))] }
	some := func(of []string) (keys []string) {
		for range 2 + rng.IntN(4) {
			keys = append(keys, pick(of))
		}
		return keys
	}
	switch rng.IntN(40) {
	case 0:
		token := f.newValue()
		return &request{args: []string{"ECHO", token}, kind: token}
	case 1, 2, 3, 4, 5, 6:
		return &request{args: []string{"SET", pick(plainKeys), f.newValue()}, kind: "+"}
	case 7:
		return &request{args: []string{"DEL", pick(plainKeys)}, kind: ":"}
	case 8:
		return &request{args: append([]string{"UNLINK"}, some(plainKeys)...), kind: ":"}
	case 9:
		args := []string{"MSET"}
		for _, key := range some(plainKeys) {
			args = append(args, key, f.newValue())
		}
		return &request{args: args, kind: "+"}
	case 10, 11, 12:
		return &request{args: append([]string{"MGET"}, some(plainKeys)...), kind: "*"}
	case 13:
		return &request{args: []string{"GETSET", pick(plainKeys), f.newValue()}, kind: "$"}
	case 14:
		return &request{args: []string{"EXISTS", pick(plainKeys)}, kind: ":"}
	case 15, 16, 17, 18:
		return &request{args: []string{"INCR", pick(counterKeys)}, kind: ":"}
	case 19:
		return &request{args: []string{"GET", pick(counterKeys)}, kind: "$"}
	case 20, 21:
		return &request{args: []string{"SETNX", pick(setnxKeys), f.newValue()}, kind: ":"}
	case 22:
		return &request{args: []string{"DEL", pick(setnxKeys)}, kind: ":"}
	case 23:
		return &request{args: []string{"GET", pick(setnxKeys)}, kind: "$"}
	case 24:
		return &request{args: []string{"SET", pick(lifetimeKeys), f.newValue(), "PX", strconv.Itoa(100 + rng.IntN(2000))}, kind: "+"}
	case 25:
		return &request{args: []string{"PEXPIRE", pick(lifetimeKeys), strconv.Itoa(100 + rng.IntN(2000))}, kind: ":"}
	case 26:
		return &request{args: []string{"PTTL", pick(lifetimeKeys)}, kind: ":"}
	case 27, 28:
		return &request{args: []string{"GET", pick(lifetimeKeys)}, kind: "$"}
	case 29, 30, 31, 32:
		if len(f.coldKeys) > 0 {
			return &request{args: []string{"GET", pick(f.coldKeys)}, kind: "$"}
		}
	case 33:
		return &request{args: []string{"GET", pick(taggedKeys)}, kind: "$"}
	}
	return &request{args: []string{"GET", pick(plainKeys)}, kind: "$"}
}

// randomPipeline returns a random pipeline.
func (p *variedClient) randomPipeline() (requests []*request) {
	f, rng := p.f, p.f.w.Rand()
	if p.watched != nil {
		return p.commit()
	}
	if p.watching {
		p.watching = false
		return []*request{{args: []string{"UNWATCH"}, kind: "+"}}
	}
	kind := rng.IntN(60)
	if f.manyWatches && rng.IntN(2) == 0 {
		kind = 3 // WATCH
	}
	if f.split && rng.IntN(3) == 0 {
		kind = 0 // a transaction
	}
	switch kind {
	case 0, 1, 2:
		return p.transaction()
	case 3, 4, 5:
		return p.watch()
	case 6:
		return p.pop()
	case 7:
		return []*request{{args: []string{"RPUSH", "l" + strconv.Itoa(rng.IntN(2)), f.newValue()}, kind: ":"}}
	case 8:
		if rng.IntN(4) == 0 {
			return []*request{{args: []string{[]string{"FLUSHDB", "FLUSHALL"}[rng.IntN(2)]}, kind: "+", slow: true}}
		}
	case 9:
		return []*request{{args: []string{"KEYS", "*"}, kind: "*", slow: true}}
	case 10:
		return []*request{{args: []string{"DBSIZE"}, kind: ":"}} // not RANDOMKEY: the proxy picks the server at random, not by the seed
	case 11, 12:
		return []*request{{args: []string{"SCAN", "0", "COUNT", "100"}, kind: "*"}}
	}
	if rng.IntN(4) == 0 && f.proxy.serves && !f.usesAll() && len(f.coldKeys) < 200 {
		key := "cold:" + strconv.Itoa(len(f.coldKeys))
		f.coldKeys, f.keys = append(f.coldKeys, key), append(f.keys, key)
		requests = append(requests, &request{args: []string{"SET", key, f.newValue()}, kind: "+"})
	}
	for range 1 + rng.IntN(6) {
		requests = append(requests, p.randomCommand())
	}
	return requests
}

// taggedCommands returns commands on keys with the same hash tag.
func (p *variedClient) taggedCommands(tag int) (commands [][]string) {
	rng := p.f.w.Rand()
	for range 1 + rng.IntN(4) {
		key := taggedKeys[2*tag+rng.IntN(2)]
		if rng.IntN(3) == 0 {
			commands = append(commands, []string{"GET", key})
		} else {
			commands = append(commands, []string{"SET", key, p.f.newValue()})
		}
	}
	return commands
}

// exec returns MULTI, the commands and EXEC.
func exec(commands [][]string) []*request {
	requests := []*request{{args: []string{"MULTI"}, kind: "QUEUED"}}
	for _, args := range commands {
		requests = append(requests, &request{args: args, kind: "QUEUED"})
	}
	return append(requests, &request{args: []string{"EXEC"}, exec: commands, kind: "*-"})
}

func (p *variedClient) transaction() []*request {
	commands := p.taggedCommands(p.f.w.Rand().IntN(3))
	if p.f.split {
		commands = append(commands, p.taggedCommands(p.f.w.Rand().IntN(3))...)
	}
	return exec(commands)
}

// watch returns WATCH and GET of a key. The next pipeline is the transaction.
func (p *variedClient) watch() []*request {
	key := taggedKeys[p.f.w.Rand().IntN(len(taggedKeys))]
	return []*request{
		{args: []string{"WATCH", key}, kind: "+", onReply: func(reply any) { p.watching = reply == "OK" }},
		{args: []string{"GET", key}, kind: "$", onReply: func(reply any) {
			if _, failed := reply.(error); p.watching && !failed {
				p.watched = map[string]any{key: reply}
			}
		}},
	}
}

// commit returns the transaction that follows watch.
func (p *variedClient) commit() []*request {
	p.watching = false
	for key := range p.watched {
		return exec([][]string{{"SET", key, p.f.newValue()}})
	}
	panic("nothing is watched")
}

// pop returns a BLPOP, which may time out.
func (p *variedClient) pop() []*request {
	key := "l" + strconv.Itoa(p.f.w.Rand().IntN(2))
	timeout := []string{"0.05", "0.3", "1"}[p.f.w.Rand().IntN(3)]
	return []*request{{args: []string{"BLPOP", key, timeout}, kind: "*-", slow: true}}
}
