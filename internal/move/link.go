package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state/traits"
	"ringmain/resp"
)

// link is the only connection of a Copier to a server. It never connects again, so nothing is sent after a command whose outcome is
// unknown, and no report is missed unnoticed. After its first error, all replies are nil. One goroutine may use it at a time.
type link struct {
	Server
	host Host
	ctx  context.Context
	err  error
	// reported gets the keys that have changed, or nil after a flush.
	reported func(keys reply)

	socket  socket
	out     []byte
	queued  int    // the number of commands in out
	batches []int  // for each batch that was sent, the number of replies that next has not returned
	in      []byte // the beginning of the next reply
	framer  resp.Framer
	replies []reply
	// nextInbox takes turns with socket.inbox.
	nextInbox []byte
	// asksAhead is set from sendAhead until its reply has become early.
	asksAhead bool
	early     reply
	// sentAt and batchBytes are the time and the length of the latest batch.
	sentAt     time.Duration
	batchBytes int
	// unsent is how many bytes of a long batch had not left when that was last looked at.
	unsent   int
	password string // of the latest AUTH
	// database is the one in which the next command runs. selectable has those that the server has accepted.
	database   int
	selectable map[int]bool
	// skipped has the pending commands whose replies next skips, and answered counts the replies.
	skipped  []skippedCommand
	answered int
	// roundTrip is the shortest time that a batch was seen to take, or 0.
	roundTrip time.Duration
	// about is the section server of INFO.
	about serverinfo.Info
}

// skippedCommand is a SELECT of sendIn, or a PING of nextOfWait.
type skippedCommand struct {
	number   int // how many commands were sent before it
	isSelect bool
}

// socket passes the input of a connection from the event loop to a goroutine. It implements ioloop.Handler.
type socket struct {
	arrived chan struct{}
	conn    ioloop.Conn // used on the loop only, like closing
	closing bool

	mu     sync.Mutex
	opened bool
	inbox  []byte
	err    error
}

const (
	// maxInbox limits the input that waits for the goroutine, in bytes.
	maxInbox = 16 << 20
	// keptInbox is the largest buffer for input that is used again.
	keptInbox = 512 << 10
	// maxReply limits a reply. Only a single huge element of a key makes it longer than a piece.
	maxReply = 600 << 20
	// longBatch is the size from which it may take longer than Way.Reply to send a batch.
	longBatch = 2 << 20
	// maxIdle is well below the shortest timeout after which a server closes an idle connection.
	maxIdle = 400 * time.Millisecond
)

func (s *socket) change(f func()) {
	s.mu.Lock()
	f()
	s.mu.Unlock()
	select {
	case s.arrived <- struct{}{}:
	default:
	}
}

func (s *socket) Opened(conn ioloop.Conn, err error) {
	if s.conn = conn; conn != nil && s.closing {
		conn.Abort()
	}
	s.change(func() { s.opened, s.err = true, err })
}

func (s *socket) Data(b []byte) int {
	full := false
	s.change(func() {
		s.inbox = append(s.inbox, b...)
		full = len(s.inbox) > maxInbox
	})
	if full {
		s.conn.Pause() // until the goroutine has taken the input
	}
	return len(b)
}

func (s *socket) Drained()    {}
func (s *socket) HalfClosed() { s.conn.Abort() }
func (s *socket) Closed(error) {
	s.change(func() { s.err = errors.New("has closed the connection") })
}

// dial begins to connect.
func dial(ctx context.Context, host Host, to Server) *link {
	l := &link{Server: to, host: host, ctx: ctx, selectable: map[int]bool{0: true}, socket: socket{arrived: make(chan struct{}, 1)}}
	l.post(func() {
		if way := l.Way; way.Dial != nil {
			way.Dial(host.Loop, way.Address, way.Connect, &l.socket)
		} else {
			host.Loop.Dial(way.Address, way.Connect, &l.socket)
		}
	})
	return l
}

// awaitOpen waits for the result of dial.
func (l *link) awaitOpen() {
	for opened := false; !opened && l.err == nil; {
		if !l.await(l.host.World.Clock() + 2*l.Way.Connect) {
			l.stopForSilence()
		}
		l.socket.mu.Lock()
		opened = l.socket.opened
		l.socket.mu.Unlock()
	}
}

// logIn completes the connection.
func (l *link) logIn() {
	l.awaitOpen()
	if l.password = l.Way.password(); l.password != "" {
		l.authenticate()
	}
	l.send("HELLO", "3")
	if r := l.next(); resp.IsUnsupported(r.refusal()) {
		if l.about = l.info("server"); l.isRedisBefore("6.0") {
			l.stop(fail(ErrDenied, "node %q runs %.40s, which cannot report its changes: upgrade it to Redis 6.0 or later", l.Name, l.about.Release()))
		}
		l.deny("HELLO 3", r.refusal())
	} else {
		l.check("HELLO", r)
	}
	l.do("CLIENT", "SETNAME", l.Way.Name)
	l.about = l.info("server")
	if l.RunID != "" && l.about.RunID() != l.RunID {
		l.stop(fmt.Errorf("node %q has been restarted", l.Name))
	}
}

func (l *link) isRedisBefore(version string) bool {
	return traits.IsRedisBefore(l.about.Release(), version)
}

// authenticate sends AUTH with l.password, and then with the earlier passwords while the server rejects them.
func (l *link) authenticate() {
	l.send(l.Way.auth(l.password)...)
	r := l.next()
	for rejected := []string{l.password}; servererr.KindOf(r.refusal()) == servererr.WrongPassword && l.Way.NextPassword != nil; {
		next, ok := l.Way.NextPassword(rejected)
		if !ok {
			break
		}
		rejected = append(rejected, next)
		l.send(l.Way.auth(next)...)
		r = l.next()
	}
	l.check("AUTH", r)
}

// renewLogin logs in again if the password has changed, because a token may expire. No reply may be pending.
func (l *link) renewLogin() {
	if password := l.Way.password(); password != l.password && password != "" {
		l.password = password
		l.send(l.Way.auth(password)...)
		l.next() // the server may not have the new password yet
	}
}

func (l *link) post(f func()) {
	if !ioloop.PostWithRetry(l.ctx, l.host.Loop, f) {
		l.stop(io.ErrClosedPipe)
	}
}

// close closes the connection. The server may still execute what it has got.
func (l *link) close() {
	ctx, cancel := l.host.World.WithTimeout(context.Background(), time.Second)
	defer cancel()
	pace.OnLoop(ctx, l.host.World, l.host.Loop, func() {
		if l.socket.closing = true; l.socket.conn != nil {
			l.socket.conn.Abort()
		}
	})
}

func (l *link) stop(err error) {
	if l.err == nil {
		l.err = err
	}
}

// send queues a command. The caller must take its reply with next or expect.
func (l *link) send(args ...string) {
	l.out = resp.AppendCommand(l.out, args...)
	l.queued++
}

// sendIn is send for a command in a database that the server is known to have. The SELECT costs no round trip, and next skips its reply.
func (l *link) sendIn(database int, args ...string) {
	l.enter(database)
	l.send(args...)
}

// enter makes the next commands run in a database, see sendIn. A command must follow.
func (l *link) enter(database int) {
	if database == l.database {
		return
	}
	l.sendSkipped("SELECT", strconv.Itoa(database))
	l.database = database
}

// sendSkipped queues a command whose reply next skips.
func (l *link) sendSkipped(args ...string) {
	number := l.answered + l.queued
	for _, pending := range l.batches {
		number += pending
	}
	l.skipped = append(l.skipped, skippedCommand{number, args[0] == "SELECT"})
	l.send(args...)
}

// flush sends the queued commands as a batch.
func (l *link) flush() {
	if l.queued > 0 && l.err == nil {
		out := resp.AppendCommand(l.out, "PING", endOfBatch)
		l.batches = append(l.batches, l.queued)
		l.sentAt, l.batchBytes = l.host.World.Clock(), len(out)
		if len(out) >= longBatch {
			l.unsent = len(out)
		}
		l.post(func() { l.socket.conn.WritePieces([][]byte{out}) })
	}
	l.out = nil
	l.queued = 0
}

// endOfBatch is echoed after each batch. If a server answers a command twice or in part, the later replies belong to other keys. The
// link then stops, so that the wrong copies are never used.
const endOfBatch = reserved + "end-of-batch"

// sendAhead sends a command whose reply does not count as pending, and waits for takeAhead. No reply may be pending.
func (l *link) sendAhead(args ...string) {
	l.send(args...)
	l.flush()
	l.asksAhead = true
}

// takeAhead returns the reply to the latest sendAhead.
func (l *link) takeAhead() reply {
	if l.asksAhead {
		l.asksAhead = false
		l.early = l.next()
	}
	return l.early
}

// next returns the next reply, which can be an error.
func (l *link) next() reply {
	l.skip()
	return l.nextInBatch()
}

// nextOfWait is next for WAIT. If the rest of a later command arrives while WAIT blocks, Valkey 9.1.0 does not go on before it gets further
// input (https://github.com/valkey-io/valkey/pull/4531). So a PING follows the reply.
func (l *link) nextOfWait() reply {
	l.skip()
	l.awaitReply()
	batchBytes := l.batchBytes // the next page is as long as the last
	l.sendSkipped("PING")
	l.flush()
	l.batchBytes = batchBytes
	return l.nextInBatch()
}

// skip sends the queued commands, and takes the replies that come before the one that next returns.
func (l *link) skip() {
	l.flush()
	l.takeAhead()
	for len(l.skipped) > 0 && l.skipped[0].number == l.answered {
		isSelect := l.skipped[0].isSelect
		l.skipped = l.skipped[1:]
		if r := l.nextInBatch(); isSelect {
			l.check("SELECT", r)
		}
	}
}

// nextInBatch returns the reply to the oldest pending command.
func (l *link) nextInBatch() reply {
	r := l.receive()
	if l.err != nil {
		return nil
	}
	l.answered++
	l.batches[0]--
	if l.batches[0] > 0 {
		return r
	}
	if l.batches = l.batches[1:]; len(l.batches) == 0 {
		l.unsent = 0
		if took := l.host.World.Clock() - l.sentAt; l.roundTrip == 0 || took < l.roundTrip {
			l.roundTrip = took
		}
	}
	if echo := l.receive(); echo.text() != endOfBatch && echo.refusal() == "" { // after a surplus error, the next batch fails
		l.stop(fmt.Errorf("node %q has not answered each command with exactly one complete reply", l.Name))
	}
	if l.err != nil {
		return nil
	}
	return r
}

// receive waits for a reply, and takes it.
func (l *link) receive() (r reply) {
	if l.awaitReply(); l.err != nil {
		return nil
	}
	r, l.replies = l.replies[0], l.replies[1:]
	return r
}

// awaitReply waits for a reply. Way.Reply begins again whenever a part of the reply arrives, or a part of a long batch has left.
func (l *link) awaitReply() {
	if len(l.replies) == 0 { // the clock can cost a system call
		for until := l.host.World.Clock() + l.Way.Reply; len(l.replies) == 0 && l.err == nil; {
			had := len(l.in)
			if hasInput := l.await(until); hasInput && len(l.in) > had && l.in[0] != '>' || !hasInput && l.hasSentMore() {
				until = l.host.World.Clock() + l.Way.Reply
			} else if !hasInput {
				l.stopForSilence()
			}
		}
	}
}

// expect returns the next reply, for a command that must not fail.
func (l *link) expect(command string) reply { return l.check(command, l.next()) }

// check stops the link if r is an error.
func (l *link) check(command string, r reply) reply {
	switch refusal := r.refusal(); {
	case servererr.IsDenial(refusal):
		l.deny(command, refusal)
	case refusal != "":
		l.stop(fmt.Errorf("node %q answers %s with: %.200s", l.Name, command, refusal))
	}
	return r
}

func (l *link) deny(command, refusal string) {
	l.stop(fail(ErrDenied, "node %q refuses %s (%.120s): permit it for Ringmain's account", l.Name, command, refusal))
}

// do executes a command that must not fail. No other reply may be pending.
func (l *link) do(args ...string) reply {
	l.send(args...)
	if args[0] == "CLIENT" || args[0] == "FUNCTION" {
		return l.expect(args[0] + " " + args[1])
	}
	return l.expect(args[0])
}

func (l *link) info(section string) serverinfo.Info {
	return serverinfo.Info(l.do("INFO", section).text())
}

// expectInfo returns the next reply, which is to INFO.
func (l *link) expectInfo() serverinfo.Info { return serverinfo.Info(l.expect("INFO").text()) }

// use selects a database. It returns the server's error if there is no such database. No other reply may be pending.
func (l *link) use(database int) (refusal string) {
	if database == l.database {
		return ""
	}
	l.send("SELECT", strconv.Itoa(database))
	return l.takeSelect(database)
}

// takeSelect takes the reply to a SELECT. Its result is as for use.
func (l *link) takeSelect(database int) (refusal string) {
	r := l.next()
	if refusal = r.refusal(); refusal == "" {
		l.database = database
		l.selectable[database] = true
	} else if isPassing(refusal) {
		l.check("SELECT", r)
	}
	return refusal
}

// mustUse selects a database that the server has.
func (l *link) mustUse(database int) {
	if refusal := l.use(database); refusal != "" {
		l.check("SELECT", reply("-"+refusal+"\r\n"))
	}
}

// await waits for input, and reads it. It returns false if none has arrived in time.
func (l *link) await(until time.Duration) bool {
	if !l.host.World.Wait(l.ctx, until, l.socket.arrived) {
		return false
	}
	l.read()
	return true
}

func (l *link) stopForSilence() {
	l.stop(cmp.Or(l.ctx.Err(), fmt.Errorf("node %q does not answer", l.Name)))
}

// hasSentMore reports whether a part of a long batch has left since the previous call.
func (l *link) hasSentMore() bool {
	if l.unsent == 0 {
		return false
	}
	before, buffered := l.unsent, make(chan int, 1)
	pace.OnLoop(l.ctx, l.host.World, l.host.Loop, func() { buffered <- l.socket.conn.Buffered() })
	if len(buffered) > 0 {
		l.unsent = <-buffered
	}
	return l.unsent < before
}

// read takes the input that has arrived, and passes the reports on.
func (l *link) read() {
	s := &l.socket
	s.mu.Lock()
	b, lost := s.inbox, s.err
	s.inbox = l.nextInbox
	s.mu.Unlock()
	isReused := cap(b) <= keptInbox
	if l.nextInbox = nil; isReused {
		l.nextInbox = b[:0]
	}
	if len(b) > maxInbox {
		l.post(func() { s.conn.Resume() })
	}
	for len(b) > 0 && l.err == nil {
		n, done, err := l.framer.Scan(b)
		if err != nil {
			l.stop(fmt.Errorf("node %q does not reply like Redis: %w", l.Name, err))
			return
		}
		isPart := len(l.in) > 0 || !done
		if !isPart && isReused { // the replies keep these bytes
			b, isReused = slices.Clone(b), false
		}
		whole := b[:n]
		if b = b[n:]; isPart {
			l.in = append(slices.Grow(l.in, n+min(max(0, l.framer.Left()), maxInbox)), whole...)
			whole = l.in
		}
		switch {
		case len(whole) > maxReply:
			l.stop(Impossible("node %q has a key with an element of more than %d MiB: delete it", l.Name, maxReply>>20))
		case done:
			l.in = nil
			l.take(whole)
		}
	}
	if lost != nil && l.Way.Pin != (Pin{}) {
		l.stop(fmt.Errorf("the command that offers the file %q has ended, or cannot be reached: %w", l.Name, lost))
	} else if lost != nil {
		l.stop(fmt.Errorf("node %q: %w", l.Name, lost))
	}
}

func (l *link) take(r reply) {
	if l.framer.Kind() != '>' {
		l.replies = append(l.replies, r)
	} else if push := r.list(); len(push) == 2 && push[0].text() == "invalidate" && l.reported != nil {
		if resp.IsNull(push[1]) {
			push[1] = nil
		}
		l.reported(push[1])
	}
}
