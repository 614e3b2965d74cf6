package simredis

import (
	"slices"
	"strings"
	"time"

	"ringmain/internal/ioloop"
)

// client is one connection. It implements ioloop.Handler.
type client struct {
	s      *Server
	conn   ioloop.Conn
	id     int64
	name   string
	proto  int // 2 or 3
	db     int
	authed bool
	user   string
	since  time.Time
	active time.Time // of its latest input
	latest string    // the name of its latest command
	gone   bool      // set if no more commands of the client are executed

	replica *downstream // nil unless the client has sent PSYNC
	refusal string      // of a write in the present script, or ""
	wrote   bool        // the present script has called a write, so it may exceed the memory

	multi    *transaction // nil outside MULTI
	watched  map[place]bool
	dirty    bool     // a watched key has changed
	waits    *wait    // nil unless the client is blocked
	atomic   bool     // within EXEC or a script, where commands do not block
	asking   bool     // the client has sent ASKING for its next command or transaction
	channels []string // in the order of subscription
	patterns []string
	shards   []string
	tracking *tracking
	read     map[string]bool // keys that the client tracks because it has read them
	deferred [][]string      // invalidations that the client's own command has caused; they are sent after its reply

	// CLIENT REPLY OFF sets replyOff. CLIENT REPLY SKIP sets skipNext. After that, skip is set for one command, which gets
	// no reply.
	replyOff, skip, skipNext bool
	captured                 *[]byte // if not nil, replies go to a script, and are appended here
}

// Opened implements ioloop.Handler.
func (c *client) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		return
	}
	c.s.nextID++
	c.id, c.conn, c.since = c.s.nextID, conn, c.s.loop.Now()
	c.active = c.since
	c.authed = c.s.options.Password == ""
	c.s.clients = append(c.s.clients, c)
	c.s.spend(c.s.HandshakeTime)
}

// Data implements ioloop.Handler.
func (c *client) Data(b []byte) (used int) {
	c.active = c.s.loop.Now()
	for used < len(b) && !c.gone && c.waits == nil {
		if c.s.isBusy() {
			c.conn.Resume() // the rest is delivered again
			return used
		}
		args, n, fault := readRequest(b[used:])
		if fault != "" {
			c.fail("ERR Protocol error: " + string(fault))
			c.close()
			return len(b)
		}
		if n == 0 {
			return used
		}
		used += n
		if len(args) > 0 {
			c.execute(args)
		}
	}
	return used
}

// Drained implements ioloop.Handler.
func (c *client) Drained() {}

// HalfClosed implements ioloop.Handler. The server then closes the connection, as Redis does.
func (c *client) HalfClosed() { c.close() }

// Closed implements ioloop.Handler.
func (c *client) Closed(error) { c.leave() }

// close closes the connection after the replies were sent.
func (c *client) close() {
	c.leave()
	c.conn.CloseAfterFlush()
}

// kill closes the connection at once. Requests that were not executed yet are dropped.
func (c *client) kill() {
	c.leave()
	c.conn.Abort()
}

// leave removes the client from the server's list of clients, unless a restart of the server has already removed it.
func (c *client) leave() {
	c.gone = true
	c.stopWaiting()
	if i := slices.Index(c.s.clients, c); i >= 0 {
		c.s.clients = slices.Delete(c.s.clients, i, i+1)
	}
}

// execute runs a command, queues it in a transaction, or refuses it.
func (c *client) execute(args [][]byte) {
	cmd, fault := find(args)
	c.latest = cmd.name
	switch {
	case fault != "":
		c.reject(cmd, fault)
	case !c.authed && !cmd.beforeAuth:
		c.reject(cmd, errNoAuth)
	case c.redirected(cmd, args):
	case c.subscriptions() > 0 && c.proto == 2 && !cmd.subscriber:
		c.reject(cmd, "ERR Can't execute '"+cmd.name+"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	case c.lacksMemoryFor(cmd):
		c.reject(cmd, errNoMemory)
	case c.s.DiskFull && cmd.name == "ping":
		c.reject(cmd, errDiskFull)
	case c.s.writeRefusal() != "" && (cmd.writes || cmd.name == "exec" && c.multi.writes()):
		c.reject(cmd, c.s.writeRefusal())
	case !cmd.loading && c.s.loop.Now().Before(c.s.loadedAt):
		c.reject(cmd, "LOADING Redis is loading the dataset in memory")
	case c.multi != nil && !cmd.inMulti:
		c.multi.add(cmd, args)
		c.simple("QUEUED")
	default:
		c.run(cmd, args)
	}
	if c.waits == nil {
		c.nextReply()
	}
	c.asking = c.asking && (c.multi != nil || cmd.name == "asking")
	c.s.serveBlocked()
	c.s.propagate()
}

// reject refuses a command. If the client is in a transaction, EXEC will then return an error. If the refused command is EXEC
// itself, the transaction ends.
func (c *client) reject(cmd command, fault string) {
	if c.multi != nil {
		c.multi.failed = true
	}
	if cmd.name == "exec" {
		c.multi = nil
		c.unwatch()
		fault = "EXECABORT Transaction discarded because of: " + strings.TrimPrefix(fault, "ERR ")
	}
	c.fail(fault)
}

// run executes a command that is not part of a transaction or a script.
func (c *client) run(cmd command, args [][]byte) {
	if !c.call(cmd, args) {
		return
	}
	c.pushDeferred()
	c.s.propagate()
	if c.s.AfterExecute != nil {
		c.s.AfterExecute(c.id, args)
	}
}

// call executes a command, which can be part of a transaction or a script. If OnExecute has made the server crash, call does not
// execute the command, and returns false.
func (c *client) call(cmd command, args [][]byte) bool {
	if c.s.OnExecute != nil {
		c.s.OnExecute(c.id, args)
	}
	if c.gone {
		return false
	}
	c.s.executed[strings.ToLower(string(args[0]))]++
	c.s.calls[cmd.name]++
	c.showToMonitors(args)
	if c.s.Cost != nil {
		c.s.spend(c.s.Cost(args))
	}
	cmd.run(c, args)
	c.recordReads(cmd, args)
	return true
}

// nextReply is called at the end of each command. It makes CLIENT REPLY SKIP apply to the next command only.
func (c *client) nextReply() { c.skip, c.skipNext = c.skipNext, false }

// lookup returns the value at a key of the client's database, or nil.
func (c *client) lookup(key []byte) *value {
	return c.s.lookup(place{c.db, string(key)})
}

// lookupString returns the string at a key, or nil. If the value has another type, lookupString replies with an error and returns
// false.
func (c *client) lookupString(key []byte) (v *value, ok bool) {
	v = c.lookup(key)
	if v != nil && v.kind() != "string" {
		c.fail(errWrongType)
		return nil, false
	}
	return v, true
}

// put sets the value at a key.
func (c *client) put(key []byte, v *value) {
	c.s.database(c.db)[string(key)] = v
	c.s.touch(place{c.db, string(key)})
	if v.isList {
		c.s.ready = append(c.s.ready, place{c.db, string(key)})
	}
}

// remove removes an existing key.
func (c *client) remove(key []byte) {
	delete(c.s.dbs[c.db], string(key))
	c.changed(key)
}

// changed notifies the clients that watch or track a key.
func (c *client) changed(key []byte) { c.s.changed(c, place{c.db, string(key)}) }
