package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/hostname"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

var (
	errUnexpectedReply = errors.New("a reply without a request")
	errHandshake       = errors.New("handshake not answered in time")
	errNotRedis        = errors.New("not the reply of a Redis server")
	errReplica         = errors.New("is a replica, where a primary is expected")
	errOtherProcess    = errors.New("was restarted or replaced")
	noContext          = context.Background()
)

// maxHandshakeReply limits the size of each reply in the handshake, in bytes. The reply to INFO server has about 1
// KiB.
const maxHandshakeReply = 64 << 10

// pendingKill is a connection that was closed while requests were pending. The server may still execute
// these requests until it has answered the CLIENT KILL for the connection.
type pendingKill struct {
	id    int64
	runID string // the run id of the process that has assigned id; after a restart, a server uses the same ids again
	// address is the address that the connection was opened to.
	address string
}

// pendingKill returns the pending kill for this connection. It is needed if the connection is closed while requests
// are pending.
func (c *Conn) pendingKill() pendingKill {
	return pendingKill{c.handshake.id, c.handshake.runID, c.attempt.address}
}

// handshake is the state of the handshake. It also has the facts about the server that the replies contained.
type handshake struct {
	steps  []step
	next   int
	reply  []byte // the reply to the current step, as far as it has arrived
	id     int64  // the reply to CLIENT ID, or 0 if the server does not support this command
	runID  string // "" if the server does not tell it
	zone   string // as the server tells it, or ""
	pinned bool   // the connection for subscriptions must lead to the expected process, too
	pushes bool   // the connection for subscriptions uses RESP3, see askForPushes
	login  login
	// In Elapsed time: when the connection was dialled, and when the handshake is late. limit is the time that it was given.
	began, deadline, limit time.Duration
}

// step is one command of the handshake, and the function that checks its reply. If this function
// returns an error, the handshake has failed.
type step struct {
	args   []string
	answer func(reply []byte) error
}

// beginHandshake sends the first commands on a new connection. On the control connection and on the connection for
// subscriptions, only some of these commands are needed.
func (c *Conn) beginHandshake() {
	h := &c.handshake
	h.id, h.runID, h.reply, h.steps, h.next = 0, "", h.reply[:0], nil, 0
	h.login, h.pushes = login{}, false
	c.logIn(c.account().password())
}

// logIn sends the first commands of the handshake, with the given password. If the server rejects this password, logIn is
// called again with another one.
func (c *Conn) logIn(password string) {
	c.handshake.login.tried = append(c.handshake.login.tried, password)
	steps := c.firstSteps(password)
	if len(steps) == 0 {
		c.fence()
		return
	}
	if number := strconv.Itoa(c.database); c.database != 0 {
		steps = append(steps, step{[]string{"SELECT", number}, required("SELECT "+number, '+')})
	}
	c.sendSteps(steps)
	c.deadlines.start()
}

// firstSteps returns the first commands of the handshake. They log in, and ask for the facts that Ringmain needs to know
// about the server.
func (c *Conn) firstSteps(password string) (steps []step) {
	opt := c.server.opt
	if c.protocol == 3 {
		steps = append(steps, step{c.account().helloArgs(password), required("HELLO 3", '%')})
	} else {
		steps = append(c.account().authSteps(password), c.askForPushes(password)...)
	}
	if opt.Primary && !c.control {
		steps = append(steps, step{[]string{"ROLE"}, c.readRole})
	}
	if !c.control {
		steps = append(steps, step{[]string{"CLIENT", "SETNAME", c.server.connName()}, c.readSetName})
	}
	if !c.control && c.pubSub == nil {
		steps = append(steps,
			step{[]string{"CLIENT", "ID"}, c.readID},
			step{[]string{"INFO", "server"}, c.readRunID})
		if opt.Replica { // without READONLY, the replica would redirect all reads to its primary
			steps = append(steps, step{[]string{"READONLY"}, required("READONLY", '+')})
		}
		if opt.LeavesRoom && c.dedicated != nil {
			steps = append(steps, step{[]string{"INFO", "clients"}, c.readRoom})
		}
		if opt.Wait > 0 {
			steps = append(steps, step{[]string{"PING"}, readLoaded})
		}
	}
	c.handshake.pinned = c.pubSub != nil && (c.pubSub.pinned || c.server.gate != nil)
	if c.handshake.pinned {
		steps = append(steps, step{[]string{"INFO", "server"}, c.readRunID})
	}
	return steps
}

// If Server.runID is set, the connection must lead to the process with this run id. checkProcess returns an error if the
// connection leads to another process. This rule does not apply to connections that never write, except
// on a node with replicas.
func (c *Conn) checkProcess() error {
	neverWrites := c.control || c.pubSub != nil && !c.handshake.pinned
	if want := c.server.runID; want != "" && want != c.handshake.runID && !neverWrites {
		return errOtherProcess
	}
	return nil
}

// sendSteps sends the commands of all steps at once. Later, handshakePiece checks their replies one after the other.
func (c *Conn) sendSteps(steps []step) {
	c.handshake.steps, c.handshake.next = steps, 0
	var out []byte
	for _, s := range steps {
		out = resp.AppendCommand(out, s.args...)
	}
	c.server.queuedBound += len(out)
	c.conn.Write(out)
}

// handshakePiece handles a piece of a reply to a command of the handshake.
func (c *Conn) handshakePiece(b []byte, last bool) {
	h := &c.handshake
	if len(h.reply)+len(b) > maxHandshakeReply {
		c.abort("sent an invalid reply", fmt.Errorf("more than %d bytes in reply to %s",
			maxHandshakeReply, h.steps[h.next].args[0]))
		return
	}
	h.reply = append(h.reply, b...)
	if !last {
		return
	}
	if h.login.ignored > 0 {
		h.login.ignored--
		h.reply = h.reply[:0]
		return
	}
	err := h.steps[h.next].answer(h.reply)
	h.reply = h.reply[:0]
	h.next++
	if err == nil && h.next == len(h.steps) {
		err = c.checkProcess()
	}
	switch {
	case errors.Is(err, errOtherProcess):
		c.abort(err.Error(), nil)
		if changed := c.server.opt.Changed; changed != nil {
			changed()
		}
	case errors.Is(err, hostname.ErrTaken):
		c.server.suspect(true)
		c.abort("is unreachable", err)
	case errors.Is(err, errReplica):
		c.server.suspect(false)
		c.abort(err.Error(), nil)
	case errors.Is(err, errNoRoom):
		c.abort(err.Error()+": raise its maxclients", err)
	case isRejection(err) && c.retryLogin(err):
	case err != nil:
		c.failHandshake(err)
	case h.next == len(h.steps):
		c.fence()
	}
}

// fence sends a CLIENT KILL for each pending kill. When the server has answered all these commands, fence is called again.
// If there are no pending kills, the connection is ready.
func (c *Conn) fence() {
	if steps := c.server.killSteps(c); len(steps) > 0 {
		c.sendSteps(steps)
		return
	}
	if c.handshake.runID != "" && c.server.awaitsOverdue(c.handshake.runID) {
		c.abort(reasonSilent, nil)
		return
	}
	c.handshake.steps, c.handshake.reply = nil, nil
	c.becomeReady()
}

// becomeReady ends the handshake, and sends the requests that have waited for it.
func (c *Conn) becomeReady() {
	s := c.server
	if c.problem != "" && !c.control && s.opt.Facts.problems.clear() {
		s.opt.Log.Info("server is back", "pool", s.opt.Pool, "node", s.name,
			"address", s.address, runIDOf(c.handshake.runID))
	}
	c.state = ready
	c.attemptSucceeded()
	c.loggedIn()
	c.findZone()
	c.failFast = nil
	c.problem = ""
	c.readySince = s.loop.Elapsed()
	c.lastByte = c.readySince
	if c.wasReady {
		s.stats.Reconnects++
	}
	c.wasReady = true
	if len(c.backlog) > 0 {
		if s.opt.Permit != nil {
			c.usePermit()
		}
		if c.gated() {
			s.gate.want(c)
		}
		c.countBacklog()
		c.sendBacklog()
	}
	c.deadlines.start()
	if c.dedicated != nil {
		c.dedicated.closeIfDrained()
	}
	if c.pubSub != nil {
		c.pubSub.reset()
		c.pubSub.handler.Up()
	}
	if c.index == spareIndex {
		c.spareReady()
	}
	s.wake()
}

// backlogPiece is the size in bytes of the pieces in which a long backlog is handed to the loop.
const backlogPiece = 256 << 10

// sendBacklog sends the requests that have waited for the handshake. Only the end of a long backlog is copied.
func (c *Conn) sendBacklog() {
	whole := len(c.backlog) - len(c.backlog)%backlogPiece
	if whole > 0 {
		c.outputPieces(slices.Collect(slices.Chunk(c.backlog[:whole], backlogPiece)))
	}
	c.output(c.backlog[whole:])
	c.written = uint64(len(c.backlog))
	c.server.stats.Sent += c.written
	c.backlog = nil
}

// required returns a function that checks the reply to a command. The first byte of the reply must be equal to kind:
// '+' for OK, or '%' for the map that HELLO returns.
func required(command string, kind byte) func([]byte) error {
	return func(reply []byte) error {
		switch {
		case resp.IsError(reply):
			return &handshakeError{command, errorText(reply)}
		case reply[0] != kind:
			return fmt.Errorf("%s: %w", command, errNotRedis)
		}
		return nil
	}
}

// readLoaded fails while the server loads its data, which the reply to PING shows. A pool that waits could not send a script or a
// transaction again after this error, because a script can return any text.
func readLoaded(reply []byte) error {
	if servererr.OfReply(reply) == servererr.Loading {
		return &handshakeError{"PING", errorText(reply)}
	}
	return nil
}

// readSetName checks the reply to CLIENT SETNAME.
func (c *Conn) readSetName(reply []byte) error {
	if reply[0] == '+' {
		return nil
	}
	return c.allowRefusal("CLIENT SETNAME", reply)
}

// allowRefusal is called after an unexpected reply to a command that the fence needs. If the server does not know or does
// not permit this command, allowRefusal logs this, and the handshake continues without the fence. Any other error ends
// the handshake, because it may be temporary.
func (c *Conn) allowRefusal(command string, reply []byte) error {
	if !resp.IsError(reply) {
		return fmt.Errorf("%s: %w", command, errNotRedis)
	}
	if !permanentlyRefused(reply) {
		return &handshakeError{command, errorText(reply)}
	}
	if s := c.server; s.opt.Facts.Lack(command) {
		s.opt.Log.Warn("server refused a command of the handshake: delayed writes may be "+
			"executed after newer ones", "pool", s.opt.Pool, "node", s.name,
			"address", s.address, "command", command, "reply", errorText(reply))
	}
	return nil
}

// permanentlyRefused reports whether an error says that the command does not exist or is not permitted.
func permanentlyRefused(reply []byte) bool { return resp.IsUnsupported(errorText(reply)) }

// readRole checks the reply to ROLE. If a server does not tell its role, Ringmain does not use this server, because it
// may be a former primary.
func (c *Conn) readRole(reply []byte) error {
	if resp.IsError(reply) && permanentlyRefused(reply) {
		c.addStep(step{[]string{"INFO", "replication"}, readReplication})
		return nil
	}
	if servererr.OfReply(reply) == servererr.TooManyClients {
		return &handshakeError{"ROLE", errorText(reply)}
	}
	if resp.IsError(reply) {
		return fmt.Errorf("ROLE: %s", errorText(reply))
	}
	_, role, _ := bytes.Cut(reply, []byte("\r\n"))
	switch {
	case bytes.HasPrefix(role, []byte("$6\r\nmaster\r\n")):
		return nil
	case bytes.HasPrefix(role, []byte("$5\r\nslave\r\n")):
		return errReplica
	}
	return fmt.Errorf("ROLE: %w", errNotRedis)
}

// readReplication is readRole for the reply to INFO replication.
func readReplication(reply []byte) error {
	switch serverinfo.Info(reply).Text("role") {
	case "master":
		return nil
	case "":
		return errors.New("neither ROLE nor INFO replication tells whether it is a primary")
	}
	return errReplica
}

// addStep sends one more command, after those that the handshake has sent so far.
func (c *Conn) addStep(s step) {
	request := resp.AppendCommand(nil, s.args...)
	c.handshake.steps = append(c.handshake.steps, s)
	c.server.queuedBound += len(request)
	c.conn.Write(request)
}

func (c *Conn) readID(reply []byte) error {
	id, ok := resp.Integer(reply)
	if !ok {
		return c.allowRefusal("CLIENT ID", reply)
	}
	c.handshake.id = id
	return nil
}

// readRunID gets the run id, the version and the mode of the server from its reply to INFO.
func (c *Conn) readRunID(reply []byte) error {
	text, ok := resp.Bulk(reply)
	if !ok || reply[0] == '+' {
		if err := c.allowRefusal("INFO server", reply); err != nil {
			return err
		}
		return hostname.System.Admit(c.attempt.address, "")
	}
	info := serverinfo.Info(text)
	if err := hostname.System.Admit(c.attempt.address, strings.Clone(info.RunID())); err != nil {
		return err
	}
	c.handshake.runID = strings.Clone(info.RunID())
	c.handshake.zone = strings.Clone(info.Text("availability_zone"))
	if version := info.Text("redis_version"); version != "" {
		c.server.opt.Facts.version.Store(&version)
	}
	if mode := info.Mode(); mode != "" {
		c.readMode(mode)
	}
	release := info.Release()
	c.server.opt.Facts.release.Store(&release)
	if s := c.server; c.handshake.runID == "" {
		if s.opt.Facts.Lack(LackRunID) {
			s.opt.Log.Warn("server has no run_id: its restarts go unnoticed, and delayed writes may be executed after newer ones",
				"pool", s.opt.Pool, "node", s.name, "address", s.address)
		}
		return nil
	}
	c.server.opt.Facts.processes.reached(c.handshake.runID)
	c.countConnected(true)
	c.server.adoptPendingKills(c.handshake.runID)
	return nil
}

// errorText returns the text of an error reply. If a server does not know AUTH or HELLO, its error repeats the arguments,
// including the password. errorText removes these arguments.
func errorText(reply []byte) string {
	text, _, _ := bytes.Cut(reply, []byte(", with args beginning with:"))
	return string(bytes.TrimSpace(bytes.TrimPrefix(text, []byte("-"))))
}

// causeOf returns an error as a log attribute, or an empty attribute for nil.
func causeOf(err error) slog.Attr {
	if err == nil {
		return slog.Attr{}
	}
	return slog.Any("cause", err)
}

// runIDOf returns a run id as a log attribute, or an empty attribute if it is not known.
func runIDOf(id string) slog.Attr {
	if id == "" {
		return slog.Attr{}
	}
	return slog.String("run_id", id)
}

// levelOf returns the log level for an event that can happen many times. The first event is logged as a warning, and all
// others are logged as debug messages.
func levelOf(first bool) slog.Level {
	if first {
		return slog.LevelWarn
	}
	return slog.LevelDebug
}
