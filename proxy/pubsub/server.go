package pubsub

import (
	"fmt"

	"ringmain/internal/servererr"
	"ringmain/resp"
)

// serverConn is a loop's connection to one server, for subscriptions.
type serverConn interface {
	// Send sends a request, which is copied. Replies are passed to groupServer.answered, in the order of the
	// requests.
	Send(request []byte)
	// Reconnect replaces the connection. reason is logged, for example "does not answer". groupServer.wentDown is called later.
	Reconnect(reason string)
	// Refused reports that the server has refused to subscribe to a topic. It may close clients.
	Refused(t *topic)
}

// maxUnconfirmed is how many requests to one server can wait for their confirmation.
const maxUnconfirmed = 1024

// groupServer is one server of a group, with the loop's connection and subscriptions.
type groupServer struct {
	g     *group
	index int
	conn  serverConn
	name  string
	up    bool
	// unreachable is set if the last attempt to connect has failed.
	unreachable bool
	// slow is set when a groupChange has waited too long for this server. It is cleared when the server answers.
	slow       bool
	queue      []*topic  // topics for which a request must still be sent
	requests   []request // requests without a confirmation, the oldest first
	scratch    []byte
	untallied  bool           // see refusesTallies
	announcing []*groupChange // see awaitRequests
}

// request is a request that waits for its confirmation.
type request struct {
	topic      *topic
	kind       Kind   // of the topic, or Channel for its tally
	name       string // of the topic, or of a channel of its tally
	subscribe  bool
	digit      digits         // of the tally; 0 if the request is for the topic itself
	announcing []*groupChange // changes that wait for the confirmation, see announce
}

// command returns the name of the request's command.
func (r *request) command() string {
	if r.subscribe {
		return r.kind.SubscribeCommand()
	}
	return r.kind.UnsubscribeCommand()
}

// addServer adds the next server to the group. name is used in errors.
func (g *group) addServer(conn serverConn, name string) *groupServer {
	s := &groupServer{g: g, index: len(g.servers), conn: conn, name: name}
	g.servers = append(g.servers, s)
	for t := g.first; t != nil; t = t.next {
		t.states = append(t.states, state{})
	}
	return s
}

// rename is called when another server has replaced this one. name is the name of the new server. At this time, there must
// be no connection to the server.
func (s *groupServer) rename(name string) { s.name = name }

// cameUp is called when there is a new connection. It subscribes to all topics that clients need.
func (s *groupServer) cameUp() {
	s.up, s.unreachable, s.slow = true, false, false
	for t := s.g.first; t != nil; t = t.next {
		s.update(t)
	}
	s.g.checkAllSettled()
}

// wentDown is called when the connection was lost or, if unreachable is set, when an attempt to connect has
// failed.
func (s *groupServer) wentDown(unreachable bool) {
	wasUp := s.up
	s.up, s.unreachable, s.slow = false, unreachable, false
	announcing := s.announcing
	for _, r := range s.requests {
		announcing = append(announcing, r.announcing...)
	}
	s.queue, s.requests, s.announcing, s.untallied = nil, nil, nil, false
	if wasUp {
		s.reset()
		s.g.moved(allHashSlots) // subscriptions on other servers may have waited until those on this server ended, see mustWait
	}
	s.announced(announcing)
	s.g.checkAllSettled()
}

// reset forgets all subscriptions of the lost connection.
func (s *groupServer) reset() {
	for t := s.g.first; t != nil; t = t.next {
		t.states[s.index] = state{}
		s.updateCounts(t)
		s.g.removeIfUnused(t)
	}
}

// unsettled reports whether changes of the topic must wait for this server.
func (s *groupServer) unsettled(t *topic) bool {
	st := &t.states[s.index]
	switch {
	case s.slow || s.unreachable:
		return false
	case !s.up:
		return s.wants(t)
	}
	return st.unconfirmed > 0 || st.refresh || st.requested != s.wants(t) && st.refusal == ""
}

// If the loop needs a subscription to the topic on this server, update subscribes. If it no longer needs the subscription,
// update ends it. If the server has refused the subscription, update does not try again. It also updates the tally.
func (s *groupServer) update(t *topic) {
	if st := &t.states[s.index]; s.up && !st.queued && (s.needsRequest(t) || st.tally != s.wantedTally(t)) {
		s.enqueue(t, st)
	}
}

// needsRequest reports whether the loop must subscribe to the topic on this server now, or end the subscription.
func (s *groupServer) needsRequest(t *topic) bool {
	st, wants := &t.states[s.index], s.wants(t)
	return st.requested != wants && !(wants && (st.refusal != "" || s.mustWait(t)))
}

// enqueue adds a topic to the queue, and sends as many queued requests as possible.
func (s *groupServer) enqueue(t *topic, st *state) {
	st.queued = true
	s.queue = append(s.queue, t)
	s.sendQueued()
}

// flush subscribes once more to a topic to which the loop is already subscribed. This changes nothing on the server. But
// when the server's confirmation arrives, all earlier messages on this topic have arrived, too.
func (s *groupServer) flush(t *topic) {
	st := &t.states[s.index]
	if !s.up || !st.requested {
		return
	}
	st.refresh = true
	if !st.queued {
		s.enqueue(t, st)
	}
}

// sendQueued sends the requests for the queued topics, until maxUnconfirmed requests are unconfirmed.
func (s *groupServer) sendQueued() {
	for s.up && len(s.queue) > 0 && len(s.requests) < maxUnconfirmed {
		t := s.queue[0]
		s.queue = s.queue[1:]
		st, wants := &t.states[s.index], s.wants(t)
		flushes := st.refresh && st.requested // the request subscribes once more, see flush
		st.queued, st.refresh = false, false
		if !flushes && !s.needsRequest(t) {
			s.sendTally(t)
			s.g.checkSettled(t)
			s.g.removeIfUnused(t)
			continue
		}
		s.sendRequest(t, wants)
	}
	if len(s.queue) == 0 {
		s.queue = nil
	}
	s.awaitRequests()
}

// sendRequest subscribes to a topic on the server, or ends the subscription. The tally begins before the subscription and
// ends after it, so that no proxy takes the loop for a direct subscriber.
func (s *groupServer) sendRequest(t *topic, subscribe bool) {
	st := &t.states[s.index]
	st.requested, st.lingers = subscribe, false
	st.unconfirmed++
	if subscribe {
		s.sendTally(t)
	} else {
		st.unconfirmedEnds++
	}
	s.updateCounts(t)
	s.send(request{topic: t, kind: t.kind, name: t.name, subscribe: subscribe})
	s.sendTally(t)
}

func (s *groupServer) send(r request) {
	s.requests = append(s.requests, r)
	s.scratch = resp.AppendCommand(s.scratch[:0], r.command(), r.name)
	s.conn.Send(s.scratch)
}

// answered is called with the reply to the oldest request.
func (s *groupServer) answered(reply []byte) {
	if len(s.requests) == 0 {
		return // the reply is from a connection that was closed
	}
	refusal, isError := resp.ErrorText(reply)
	if !isError && !s.requests[0].confirmedBy(reply) {
		s.conn.Reconnect("did not confirm a subscription")
		return
	}
	r := s.takeRequest()
	if r.digit != 0 {
		s.tallyAnswered(r, refusal)
	} else {
		s.topicAnswered(r, refusal)
	}
	refused := isError && r.digit == 0 && r.subscribe && !r.topic.states[s.index].confirmed
	s.afterReply(r)
	if refused {
		s.conn.Refused(r.topic)
	}
}

// takeRequest removes the oldest request, which the server has answered.
func (s *groupServer) takeRequest() request {
	r := s.requests[0]
	s.requests, s.slow = s.requests[1:], false
	if st := &r.topic.states[s.index]; r.digit == 0 {
		st.unconfirmed--
		if !r.subscribe {
			st.unconfirmedEnds--
		}
	}
	return r
}

// afterReply continues whatever has waited for the reply to r.
func (s *groupServer) afterReply(r request) {
	s.sendQueued()
	s.announced(r.announcing)
	s.g.checkSettled(r.topic)
	s.g.removeIfUnused(r.topic)
}

// topicAnswered handles the reply to a request of sendRequest. text is the server's error, or nil.
func (s *groupServer) topicAnswered(r request, text []byte) {
	t := r.topic
	st := &t.states[s.index]
	switch isError := text != nil; {
	case isError && r.subscribe && st.confirmed: // subscribing once more has failed (see flush), but the subscription still exists
	case isError && r.subscribe:
		st.refusal = s.refusal(t.kind, text)
		// The topic no longer counts as requested, unless another request to subscribe is pending.
		st.requested = st.requested && st.unconfirmed > 0
	case isError: // the request to end the subscription has failed, so the server still sends messages, which no client needs
		st.confirmed, st.lingers = false, temporary(text) && st.unconfirmed == 0
	default:
		st.refusal = ""
		st.confirmed = r.subscribe
	}
	s.updateCounts(t)
	if s.update(t); s.g.sharded(t) && !r.subscribe {
		s.g.update(t) // the subscription on the new owner of the hash slot may have waited for this, see mustWait
	}
}

// refusal returns the error for the client if the server has refused a subscription. text is the server's own error.
func (s *groupServer) refusal(kind Kind, text []byte) string {
	if kind == Shard && servererr.KindOf(text) == servererr.UnknownCommand {
		return "ERR shard channels are not supported: server " + s.name + " is older than Redis 7.0"
	}
	return fmt.Sprintf("%s (server %s)", text, s.name)
}

// confirmedBy reports whether a reply is the confirmation of the request.
func (r *request) confirmedBy(reply []byte) bool {
	command, name, ok := resp.ReadSubscribed(reply)
	return ok && string(command) == r.command() && string(name) == r.name
}

// updateCounts updates the state of a topic on this server in group.counts.
func (s *groupServer) updateCounts(t *topic) {
	st := &t.states[s.index]
	s.g.counts.setServer(s.g.pool, t.counts, s.index, serverState{
		possible:  st.confirmed || st.requested || st.unconfirmed > 0,
		certain:   st.confirmed && st.requested && st.unconfirmedEnds == 0,
		untallied: s.untallied,
	})
}
