package proxy

import (
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/resp"
	"ringmain/router"
)

// tracking is the state of CLIENT TRACKING. Clients use this command if they cache values, and want to be told when
// these values change. A server remembers which keys were read on a connection, and reports changes of these keys on
// the same connection. So the session has a dedicated connection to each place that can have keys of the client, and
// sends all its commands on these connections.
type tracking struct {
	dedicated []*backend.Dedicated // the connection to each place, see trackingIndex; nil if there is none now
	retry     ioloop.Timer         // see retryTracking
}

// trackingRetryDelay is how long retryTracking waits before it connects again.
const trackingRetryDelay = time.Second

// trackingIndex returns the index of a place in tracking.dedicated.
func trackingIndex(p router.Place) int {
	if p.Rerouted {
		return int(2*p.Server) + 1
	}
	return int(2 * p.Server)
}

// eachTrackedPlace calls do(place) for each place that can have keys of the client. In BCAST mode, the session needs a
// connection to all these places.
func (s *Session) eachTrackedPlace(do func(router.Place)) {
	snapshot := s.core.Servers.Snapshot()
	for i := range int32(len(snapshot.Servers)) {
		if snapshot.MayHaveKeys(s.scope, i) {
			do(router.Place{Server: i, Database: snapshot.DatabaseOf(i)})
		}
	}
	if s.client.Database == 0 {
		snapshot.EachRefugeOf(s.scope, do)
	}
}

// invalidateAll tells a client to drop all cached values.
var invalidateAll = []byte(">2\r\n$10\r\ninvalidate\r\n_\r\n")

// track executes CLIENT TRACKING.
func (s *Session) track(args [][]byte) (done bool) {
	wanted, text := local.ParseTracking(args[2:], s.client.Tracking)
	if text != "" {
		s.fail(text)
		return true
	}
	if !s.caughtUp() { // the client's earlier commands may be pending on other connections
		return false
	}
	if wanted == nil {
		s.stopTracking()
		s.answer(replyOK)
		return true
	}
	s.beginTracking(wanted)
	return true
}

// beginTracking asks all servers to track keys for the client. If a server is down, Ringmain asks this server when it
// is back.
func (s *Session) beginTracking(wanted *local.Tracking) {
	if s.tenant != nil {
		wanted.KeyPrefix = s.tenant.Prefix()
	}
	s.client.Tracking = wanted
	wasTracking := s.tracking != nil
	if !wasTracking {
		s.tracking = &tracking{dedicated: make([]*backend.Dedicated, 2*len(s.core.Servers.Servers()))}
	}
	start := &trackingStart{s: s, seq: s.openSlot(0), wasTracking: wasTracking, pending: 1}
	s.suspend()
	for _, present := range s.tracking.dedicated {
		if present != nil {
			start.pending++
			present.Conn().Send(start, 0, wanted.AppendRequest(nil, true), false, false)
		}
	}
	s.eachTrackedPlace(func(p router.Place) {
		if s.tracking.dedicated[trackingIndex(p)] != nil {
			return
		}
		start.pending++
		if !s.trackAt(p, start) {
			start.pending--
		}
	})
	start.answered()
}

// trackAt opens a dedicated connection to a place, and asks the server to track keys for the client on this connection.
// receiver gets the server's reply. If no connection to this place is available or needed, trackAt returns false.
func (s *Session) trackAt(p router.Place, receiver trackingReceiver) bool {
	if s.client.Protocol != 3 || !s.core.Servers.Snapshot().MayHaveKeys(s.scope, p.Server) || s.gone {
		return false
	}
	if s.core.Servers.Server(p.Server).Held() || s.sharedConn(p).Refusal() != nil {
		s.retryTracking()
		return false
	}
	d := s.watchingConn(p)
	if d == nil {
		d = s.newDedicated(p)
	}
	if d == nil {
		receiver.noConnection()
		return false
	}
	s.tracking.dedicated[trackingIndex(p)] = d
	d.Conn().Send(receiver, 0, s.client.Tracking.AppendRequest(nil, false), false, false)
	return true
}

// watchingConn returns the connection on which the transaction watches keys at a place, or nil. From now on, the
// session also uses this connection for CLIENT TRACKING, so that the server tracks the keys that EXEC reads.
func (s *Session) watchingConn(p router.Place) *backend.Dedicated {
	tx := s.tx
	if tx == nil || tx.dedicated == nil || tx.at() != p {
		return nil
	}
	tx.tracks = true
	return tx.dedicated
}

// trackedConn returns the session's own connection to a place, and opens it if necessary. It returns nil if the server
// is down. The command is then sent on the shared connection, where it fails at once. trackedConn also returns nil if
// the client uses RESP2, which has no pushes.
func (s *Session) trackedConn(p router.Place) *backend.Conn {
	d := s.tracking.dedicated[trackingIndex(p)]
	if d == nil && s.trackAt(p, &trackingRetry{s: s}) {
		d = s.tracking.dedicated[trackingIndex(p)]
	}
	if d == nil {
		return nil
	}
	return d.Conn()
}

// trackingReady reports whether the next command can be sent to a place at once. If the session's own connection to
// this place is about to be closed, the session must first wait until no reply is pending. It then resumes and uses a
// new connection.
func (s *Session) trackingReady(p router.Place) bool {
	d := s.tracking.dedicated[trackingIndex(p)]
	return d == nil || !d.Draining() || s.caughtUp()
}

// sendCaching is called before a command is sent on c. CLIENT CACHING applies to the next command on the same
// connection. So if the client has sent CLIENT CACHING before this command, sendCaching sends a CLIENT CACHING on c,
// too.
func (s *Session) sendCaching(c *backend.Conn) {
	if s.tracking == nil || !s.client.Tracking.Caching {
		return
	}
	request := requestCachingYes
	if s.client.Tracking.OptOut {
		request = requestCachingNo
	}
	c.Send(ignoreReply{}, 0, request, false, false)
}

var (
	requestCachingYes = resp.AppendCommand(nil, "CLIENT", "CACHING", "YES")
	requestCachingNo  = resp.AppendCommand(nil, "CLIENT", "CACHING", "NO")
	clientContainer   = command.Container([]byte("client"))
)

// endCaching is called after each command. It ends the effect of CLIENT CACHING, unless the command was queued in a
// transaction or is itself a CLIENT command. Redis does the same.
func (s *Session) endCaching() {
	if !s.inMulti() && (s.last == nil || !s.last.Within(clientContainer)) {
		s.client.Tracking.Caching = false
	}
}

// trackingLost is called when a dedicated connection was lost. If it was used for CLIENT TRACKING, the client is told
// to drop all cached values.
func (s *Session) trackingLost(d *backend.Dedicated) {
	if s.tracking == nil {
		return
	}
	for i, own := range s.tracking.dedicated {
		if own == d {
			s.tracking.dedicated[i] = nil
			s.push(invalidateAll)
			s.retryTracking()
		}
	}
}

// retryTracking opens missing connections after a pause, if the client uses BCAST mode. In other modes, the client's
// next command opens the connection that it needs.
func (s *Session) retryTracking() {
	if s.gone || !s.client.Tracking.Broadcast || s.tracking.retry != nil {
		return
	}
	s.tracking.retry = s.core.loop.After(trackingRetryDelay, func() {
		if s.tracking == nil || s.gone {
			return
		}
		s.tracking.retry = nil
		s.trackAllPlaces()
	})
}

// trackAllPlaces opens all missing connections. It is only called if the client uses BCAST mode.
func (s *Session) trackAllPlaces() {
	s.eachTrackedPlace(func(p router.Place) {
		if s.tracking.dedicated[trackingIndex(p)] == nil {
			s.trackAt(p, &trackingRetry{s: s})
		}
	})
}

// restartTracking closes all connections for CLIENT TRACKING, because the client has changed its protocol or database.
// In BCAST mode, it opens new connections at once. In other modes, the client's next commands open them.
func (s *Session) restartTracking() {
	if s.tracking == nil {
		return
	}
	s.dropTracking()
	if s.client.Protocol == 3 {
		s.push(invalidateAll)
	}
	if s.client.Tracking.Broadcast {
		s.trackAllPlaces()
	}
}

// stopTracking ends CLIENT TRACKING.
func (s *Session) stopTracking() {
	if s.tracking == nil {
		return
	}
	s.dropTracking()
	if s.tracking.retry != nil {
		s.tracking.retry.Stop()
	}
	s.tracking, s.client.Tracking = nil, nil
}

// dropTracking closes all connections on which servers track keys for the client. If the transaction watches keys on
// one of them, EXEC will reply as if these keys had changed.
func (s *Session) dropTracking() {
	for i, d := range s.tracking.dedicated {
		if d != nil {
			s.tracking.dedicated[i] = nil
			if s.tx != nil && s.tx.dedicated == d {
				s.tx.dedicated, s.tx.watchLost = nil, true
			}
			s.returnConn(d, false)
		}
	}
}

// trackingReceiver receives the reply of a server to CLIENT TRACKING.
type trackingReceiver interface {
	backend.Receiver
	// noConnection is called if no dedicated connection to the server is available. In this case, there will be no
	// reply.
	noConnection()
}

// disconnectTracking disconnects a client because its cached values are no longer tracked.
func (s *Session) disconnectTracking(reason string) {
	s.cut(metric.CutTracking, "it caches values (CLIENT TRACKING), but "+reason)
}

const (
	errCannotTrack  = "all dedicated connections to the server are in use"
	refusedTracking = "a server refuses to track its keys"
)

// trackingStart receives the replies of all servers when the client has sent CLIENT TRACKING. It implements
// trackingReceiver.
type trackingStart struct {
	s           *Session
	seq         uint64
	wasTracking bool   // CLIENT TRACKING was already on, so the client may have cached values
	pending     int    // the number of missing replies, plus one until beginTracking has asked all servers
	refusal     []byte // the first error, or nil
}

// Reply implements backend.Receiver.
func (t *trackingStart) Reply(_ uint64, b []byte, last bool) {
	if resp.IsError(b) && t.refusal == nil {
		t.refusal = append(t.refusal, b...)
	}
	if last {
		t.answered()
	}
}

// Failed implements backend.Receiver.
func (t *trackingStart) Failed(uint64, *backend.Failure) { t.answered() }

// noConnection implements trackingReceiver.
func (t *trackingStart) noConnection() {
	if t.wasTracking {
		t.s.disconnectTracking(errCannotTrack)
	} else if t.refusal == nil {
		t.refusal = redcon.AppendError(nil, errNoDedicated)
	}
}

// answered is called when a server has answered or failed. After the last one, the client gets its
// reply.
func (t *trackingStart) answered() {
	if t.pending--; t.pending > 0 || t.s.gone {
		return
	}
	switch {
	case t.refusal == nil:
		t.s.Reply(t.seq, replyOK, true)
	case t.wasTracking:
		t.s.disconnectTracking(refusedTracking)
	default:
		t.s.stopTracking()
		t.s.Reply(t.seq, t.refusal, true)
	}
}

// Ringmain may have to ask a server again to track keys for a client, for example because the former connection was
// lost. trackingRetry receives the reply to this request. It implements trackingReceiver.
type trackingRetry struct{ s *Session }

// Reply implements backend.Receiver.
func (t *trackingRetry) Reply(_ uint64, b []byte, _ bool) {
	if resp.IsError(b) {
		t.s.disconnectTracking(refusedTracking)
	}
}

// noConnection implements trackingReceiver.
func (t *trackingRetry) noConnection() { t.s.disconnectTracking(errCannotTrack) }

// Failed implements backend.Receiver.
func (t *trackingRetry) Failed(uint64, *backend.Failure) {}

// In a Redis Cluster, a node reports when a key changes, or moves to another node. But there are two cases in which a
// client with CLIENT TRACKING would not learn of a change:
//   - The client has cached the fact that a key does not exist, and then the key's hash slot moves.
//   - Ringmain has sent ASKING before a read. ASKING ends the effect of CLIENT CACHING, so the node might not track the
//     key.
//
// In both cases, Ringmain tells the client to drop all cached values.

// dropCached tells the client to drop all cached values, if it uses CLIENT TRACKING. Pending replies may still contain
// values that no server tracks. So dropCached sends the same push again after these replies.
func (s *Session) dropCached() {
	if s.tracking == nil || s.client.Protocol != 3 || s.gone || s.closing {
		return
	}
	s.push(invalidateAll)
	if !s.replies.empty() && !s.inBlockingCommand && !s.gone { // do not wait for a blocking command: it can take forever, and clients do not cache its reply
		muted := s.noReply
		s.noReply = false // CLIENT REPLY concerns replies, but not pushes
		s.replyInOrder(invalidateAll)
		s.noReply = muted
	}
}
