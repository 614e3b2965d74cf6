package proxy

import (
	"bytes"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/chunks"
	"ringmain/proxy/fanout"
	"ringmain/resp"
	"ringmain/router"
)

// blockingRequest is a blocking command on keys in a Redis Cluster. The session executes nothing else until this
// command has its reply. So after a redirect, the session can simply execute the command again.
type blockingRequest struct {
	s      *Session
	server int32 // the node that first got the request
	cmd    *command.Command
	text   []byte // the request
	// until is when the command's own timeout ends, by the loop's Elapsed; 0 if there is none.
	until   time.Duration
	caching bool        // the client has sent CLIENT CACHING for the command
	ends    *streamEnds // nil unless the command is an XREAD with relative IDs
	// ask says where the command must be sent next. If the latest redirect was an ASK, ask is the node that this redirect
	// named: it must execute the command, although it does not own the hash slot yet. Otherwise, ask is -1, and the
	// command is sent to the owner of the hash slot.
	ask int32
	// sentAt is when the command was last sent.
	sentAt time.Duration
	// Several redirects can follow each other. redirectedSince is when the first of them arrived; 0 if the command was not
	// redirected. If the redirects do not end in time, the command fails.
	redirectedSince time.Duration
}

// blockingRequest returns the state of a blocking command that is about to be sent to p. After a redirect, this is the
// blockingRequest that was created for the first attempt.
func (s *Session) blockingRequest(p router.Place, cmd *command.Command, args [][]byte, request []byte) *blockingRequest {
	r := s.clusterState().blocking
	if r == nil {
		r = &blockingRequest{s: s, server: p.Server, cmd: cmd, ask: -1, caching: s.tracking != nil && s.client.Tracking.Caching}
		r.setText(slices.Clone(request))
		if wait := cmd.BlockTime(args); wait > 0 {
			r.until = s.core.loop.Elapsed() + wait
		}
	}
	r.sentAt = s.core.loop.Elapsed()
	return r
}

// release is called when the command has its reply or has failed, so that no copy of the request is needed any more.
func (r *blockingRequest) release() { r.setText(nil) }

// setText replaces the request, and keeps the bytes.
func (r *blockingRequest) setText(text []byte) {
	r.s.countCopy(len(text) - len(r.text))
	r.text = text
}

// keepMeaning changes a redirected request so that it continues the earlier attempts: it only waits for the rest of its
// time, and misses no entries of streams.
func (r *blockingRequest) keepMeaning() {
	args := argumentsOf(nil, r.text)
	if r.until != 0 {
		r.cmd.SetBlockTime(args, r.until-r.s.core.loop.Elapsed())
	}
	r.ends.fixEmpty(args)
	r.setText(resp.AppendCommand(nil, args...))
}

// askedNode returns the place to which a blocking command must be sent. p is the place of its keys, and usually also
// the result. But if a node has just redirected the command with an ASK, the result is the node that the ASK named, and
// ask is true.
func (s *Session) askedNode(p router.Place) (at router.Place, ask bool) {
	if s.cluster != nil && s.cluster.blocking != nil && s.cluster.blocking.ask >= 0 {
		p.Server = s.cluster.blocking.ask
		return p, true
	}
	return p, false
}

// redirected is called when a node of a Redis Cluster has redirected the request. The request is a blocking command or
// a WATCH.
func (r *dedicatedRequest) redirected(seq uint64, f *backend.Failure) {
	s := r.s
	switch {
	case r.blocking != nil:
		s.returnConn(r.conn, true)
		r.blocking.redirected(seq, f)
	case !r.resendWatch(seq, f.Redirect): // the WATCH cannot be sent again: the client gets OK for it, but EXEC will reply as if the keys had changed
		s.conns.dropConn(r.conn)
		s.Reply(seq, replyOK, true)
	}
}

// redirected is called when a node has redirected the command. It executes the command again, usually after a pause. If
// nodes redirect the command again and again until timeouts.request has passed, the command fails.
func (r *blockingRequest) redirected(seq uint64, f *backend.Failure) {
	s, now := r.s, r.s.core.loop.Elapsed()
	accepted := now-r.sentAt > maxRedirectPause // the last node had accepted the command for a while
	if r.redirectedSince == 0 || accepted {
		r.redirectedSince = now
	}
	s.core.learnRedirect(r.server, f.Redirect)
	wouldSkip := accepted && r.ends != nil && r.ends.unknown
	if wouldSkip || now-r.redirectedSince >= s.core.Backends[r.server].Request {
		r.release()
		s.Failed(seq, f)
		return
	}
	r.keepMeaning()
	s.dropLastSlot() // executeAgain opens a new one
	pause := minRedirectPause
	if r.ask = -1; f.Redirect.Kind == backend.Ask {
		if r.ask = s.core.Servers.Snapshot().NodeAt(r.server, f.Redirect.Address); r.ask >= 0 {
			pause = 0
		}
	}
	s.core.loop.After(pause, func() { s.executeAgain(r) })
}

// executeAgain executes a blocking command that was redirected. It must not call Session.execute: this function would
// add the account's key_prefix to the keys a second time, and would forget that the client has sent CLIENT REPLY SKIP.
func (s *Session) executeAgain(r *blockingRequest) {
	if s.gone {
		r.release()
		return
	}
	var p resp.Parser
	n, err := p.Next(r.text, &s.core.Limits.Request, &s.core.request)
	if err != nil {
		r.release()
		return // not expected: the request was valid before
	}
	s.suspended, s.cluster.blocking = false, r
	if r.caching {
		s.client.Tracking.Caching = true
	}
	done := s.runCommand(s.last, &s.core.request, n)
	if s.cluster.blocking = nil; r.caching {
		s.client.Tracking.Caching = false
	}
	switch {
	case !done: // no dedicated connection is free yet
		s.suspended, r.ask = true, -1 // by the next attempt, the ASK is perhaps out of date
		s.core.loop.After(minRedirectPause, func() { s.executeAgain(r) })
	case !s.suspended: // the command has failed
		r.release()
		s.resume()
	}
}

// askedWatch describes the watched keys of a transaction whose WATCH was redirected to another node with an ASK. This
// other node already has the keys, but does not own their hash slot yet.
type askedWatch struct {
	server int32    // the index of this node
	keys   [][]byte // the watched keys
}

// resendWatch is called when the first WATCH of a transaction was redirected. It sends the WATCH to the node that the
// redirect names, or returns false if this is not possible.
func (r *dedicatedRequest) resendWatch(seq uint64, redirect *backend.Redirect) bool {
	s, tx := r.s, r.s.tx
	if r.watch == nil || redirect.Kind == backend.Later || tx == nil || tx.dedicated != r.conn {
		return false
	}
	s.core.learnRedirect(tx.place.Server, redirect)
	snapshot, at := s.core.Servers.Snapshot(), tx.place
	if at.Server = snapshot.NodeAt(tx.place.Server, redirect.Address); at.Server < 0 || s.sharedConn(at).Refusal() != nil {
		return false
	}
	d, tracks := s.connToWatch(at)
	if d == nil {
		return false
	}
	if !tx.tracks {
		s.returnConn(r.conn, true)
	}
	tx.dedicated, tx.tracks = d, tracks
	if redirect.Kind == backend.Ask {
		tx.asked = &askedWatch{at.Server, argumentsOf(nil, r.watch)[1:]}
		d.Conn().Send(ignoreReply{}, 0, requestAsking, false, false)
	} else {
		tx.setPlace(at, snapshot)
	}
	d.Conn().Send(&dedicatedRequest{s: s, conn: d, keep: true}, seq, r.watch, false, false)
	return true
}

// connToWatch returns a dedicated connection to p, on which the session can send a WATCH. If no connection is available
// now, d is nil. tracks is set if the session also uses this connection for CLIENT TRACKING.
func (s *Session) connToWatch(p router.Place) (d *backend.Dedicated, tracks bool) {
	if s.tracking != nil && s.trackedConn(p) != nil {
		return s.tracking.dedicated[trackingIndex(p)], true
	}
	return s.newDedicated(p), false
}

// at returns the place that executes the transaction. This is tx.place, unless an ASK redirect sent the WATCH to
// another node.
func (tx *transaction) at() router.Place {
	p := tx.place
	if tx.asked != nil {
		p.Server = tx.asked.server
	}
	return p
}

// mayMissKey reports whether the node that would execute the transaction possibly still lacks a key. This can only
// happen after an ASK redirect, while keys are moving to this node. If the transaction has several keys, the node
// itself checks that it has all of them. If it has a single key, the node does not check this, and would execute the
// transaction as if the key did not exist. But if the single key is watched, it has certainly arrived, because its old
// node has redirected the WATCH.
func (tx *transaction) mayMissKey() bool {
	if tx.asked == nil || tx.place.Server == tx.asked.server { // no ASK, or the node now owns the hash slot and has all keys
		return false
	}
	var first []byte
	several := false
	tx.eachServerCommand(func(cmd *command.Command, args [][]byte) {
		keys := cmd.KeyPositions(args)
		for i, ok := keys.Next(); ok; i, ok = keys.Next() {
			if first == nil {
				first = slices.Clone(args[i])
			}
			several = several || !bytes.Equal(first, args[i])
		}
	})
	return first != nil && !several && !slices.ContainsFunc(tx.asked.keys, func(key []byte) bool { return bytes.Equal(key, first) })
}

// SCAN in a Redis Cluster asks one node after the other for its keys. If a key moves to a node that was already asked,
// Ringmain misses this key. So if keys may have moved since the SCAN began, Ringmain asks all nodes again, in a second
// round. After the second round, a key can only be missing if it has moved twice.
//
// When a SCAN begins, and again after the first round, Ringmain asks all nodes which hash slots they own, and whether
// keys are moving. If the answers are the same both times, and no keys are moving, there is no second round. Ringmain
// keeps no state for a SCAN, so the client's cursor contains a mark. In the first round, the mark is a 16-bit hash of
// the answers from the beginning of the SCAN. In the second round, it is this hash plus secondRound.

const (
	secondRound = 1 << 16
	// scanMarks is the number of possible marks.
	scanMarks = 2 * secondRound
)

// slotsQuery asks all nodes of a Redis Cluster for their hash slots. It implements backend.Receiver.
type slotsQuery struct {
	s       *Session
	pending int             // nodes that have not answered
	replies []chunks.Buffer // by the index of the node in the places that askForSlots gets
	sum     uint64          // a checksum of the answers: it changes if a hash slot gets another owner
	moving  bool            // a node has answered that keys are moving
	keyHolders
	failure *backend.Failure
	refused bool // failure is an error reply
	// done is called when all nodes have answered, unless the client has disconnected.
	done func(q *slotsQuery)
}

var requestNodes = resp.AppendCommand(nil, "CLUSTER", "NODES")

// askForSlots sends a slotsQuery to the nodes at the given places.
func (s *Session) askForSlots(places router.PoolPlaces, done func(*slotsQuery)) {
	q := &slotsQuery{s: s, pending: places.Count, replies: make([]chunks.Buffer, places.Count), keyHolders: keyHolders{}, done: done}
	for i := range places.Count {
		s.core.Servers.Server(places.Place(i).Server).Conn(2, 0).Send(q, uint64(i), requestNodes, false, false)
	}
}

// Reply implements backend.Receiver.
func (q *slotsQuery) Reply(node uint64, b []byte, last bool) {
	buffer := &q.replies[node]
	q.s.core.chunks.Append(buffer, b)
	if !last {
		return
	}
	text, ok := resp.Bulk(buffer.Joined())
	if !ok && q.failure == nil {
		reason, _ := resp.ErrorText(buffer.Joined())
		q.failure = &backend.Failure{Text: "ERR a node does not tell its hash slots: " + string(reason)}
		q.refused = true
	}
	q.add(text)
	q.s.core.chunks.Release(buffer)
	q.answered()
}

// add reads the reply of a node to CLUSTER NODES. The checksum only covers the line that the node marks as its own (myself). This
// line has the node's id, seven other fields, and the hash slots. Hash slots that are moving are in brackets.
func (q *slotsQuery) add(text []byte) {
	for line := range bytes.Lines(text) {
		fields := bytes.Fields(line)
		if len(fields) < 8 {
			continue
		}
		if q.note(fields); !bytes.Contains(fields[2], []byte("myself")) {
			continue
		}
		slots := bytes.Join(fields[8:], []byte(" "))
		q.sum += xxhash.Sum64(append(slots, fields[0]...))
		q.moving = q.moving || bytes.IndexByte(slots, '[') >= 0
	}
}

// Failed implements backend.Receiver.
func (q *slotsQuery) Failed(node uint64, f *backend.Failure) {
	q.s.core.chunks.Release(&q.replies[node])
	q.failure, q.refused = f, false
	q.answered()
}

// answered is called when a node has answered or failed. After the last node, it calls done.
func (q *slotsQuery) answered() {
	if q.pending--; q.pending == 0 && !q.s.gone {
		q.done(q)
	}
}

// scanNodes executes SCAN in a Redis Cluster. A client's cursor is (own * scanMarks + mark) * all.Span + node. Here,
// node is the number of the node to ask next (see scanNumber), and own is the cursor that this node itself has
// returned.
func (s *Session) scanNodes(cmd *command.Command, r *resp.Request, size int) (done bool) {
	all, places := s.core.Servers.Snapshot().AllPlaces(s.scope), s.keyPlaces()
	number, own, ok := fanout.ParseCursor(r.Args[1], scanMarks*all.Span)
	switch {
	case !ok:
		s.fail("ERR invalid cursor")
		return true
	case places.Count == 0:
		s.failNoServers(places)
		return true
	}
	mark, node := number/all.Span, number%all.Span
	at := scanAt(all, places, node)
	found := scanNumber(all, places.Place(at)) // if node has left the cluster, this is the number of the next node
	inSecond := mark >= secondRound
	// The first round is over if the client sends the cursor that begins the second one, or if all nodes that still had
	// to be asked have left the cluster.
	firstIsOver := inSecond && node == 0 && own == 0 || !inSecond && found < node
	switch {
	case number == 0 && own == 0:
		return s.beginRound(cmd, r.Args, 0, false, size)
	case firstIsOver:
		return s.beginRound(cmd, r.Args, mark%secondRound, true, size)
	case !s.admits(places.Place(at), size):
		return false
	case found != node:
		own = 0 // this cursor came from the node that has left the cluster
	}
	s.scanNode(s.openSlot(size), cmd, r.Args, at, mark, own)
	return true
}

// beginRound asks the nodes for their hash slots, and then begins the first round or, if second is set, the second one.
// For the second round, mark is the hash of the answers from the beginning of the SCAN. If no keys have moved during
// the first round, there is no second round, and beginRound ends the SCAN.
func (s *Session) beginRound(cmd *command.Command, args [][]byte, mark int, second bool, size int) (done bool) {
	if ok, done := s.knowsAllNodes(); !ok {
		return done
	}
	places := s.keyPlaces()
	if !s.admitsAll(places.Count, places.Place, size) {
		return false
	}
	seq := s.openSlot(size)
	args = copyArgs(args)
	s.askForSlots(places, func(q *slotsQuery) {
		hash := int(q.sum % secondRound)
		switch {
		case q.failure != nil:
			s.Failed(seq, q.failure)
		case !second:
			s.scanNode(seq, cmd, args, 0, hash, 0)
		case !q.moving && hash == mark: // no keys have moved, so there is no second round
			s.Reply(seq, replyScanned, true)
		default:
			s.scanNode(seq, cmd, args, 0, mark+secondRound, 0)
		}
	})
	return true
}

// scanNode asks a node for its next keys. index is the index of the node in keyPlaces. mark and own are the parts of
// the client's cursor, see scanNodes.
func (s *Session) scanNode(seq uint64, cmd *command.Command, args [][]byte, index, mark int, own uint64) {
	snapshot := s.core.Servers.Snapshot()
	all, places := snapshot.AllPlaces(s.scope), s.keyPlaces()
	place := places.Place(min(index, places.Count-1))
	cursors := fanout.Cursors{Places: scanMarks * all.Span, Place: mark*all.Span + scanNumber(all, place)}
	switch {
	case index+1 < places.Count:
		cursors.Next = mark*all.Span + scanNumber(all, places.Place(index+1))
	case mark < secondRound:
		cursors.Next = (mark + secondRound) * all.Span
	}
	m := s.mergeInto(seq, cmd, 1)
	m.pool = poolMerge{scope: s.scope, first: places.First, place: func(int) router.Place { return place }, snapshot: snapshot, cursors: cursors}
	m.addPart(snapshot.Servers[place.Server].Name, 0)
	s.sendParts(m, func(dst []byte, _ int) []byte { return fanout.AppendScanRequest(dst, args, own) })
}

// replyScanned ends a SCAN: cursor 0 and no keys.
var replyScanned = []byte("*2\r\n$1\r\n0\r\n*0\r\n")
