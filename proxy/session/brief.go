package session

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/observe"
	"ringmain/proxy/scripts"
	"ringmain/router"
)

// Nearly all commands of a cache succeed at once, and a keptRequest would add a sixth to their cost. So the slot of an ordinary one only
// gets a brief, from which keep makes the keptRequest when something goes wrong.

// brief has what a keptRequest needs besides the slot's note and the state of the session. It is zero in other slots.
type brief struct {
	snapshot *router.Snapshot
	options  *backend.Options // see attempt
	servers  uint64           // likewise
	copy     *keptRequest     // has only the text; nil if the note has all of it
	mayWrite bool
}

// isOrdinary reports whether a brief is enough for the command so far, if its next server is calm. cmd may be nil.
func (a *attempt) isOrdinary(cmd *command.Command) bool {
	return a.brief || !a.placed && cmd != nil && hasBriefs(cmd) && !MayKeepBusy(cmd) && a.request != nil && len(a.request) < maxKeptRequest
}

// usesCalm is uses for an ordinary command and a server in calm.
func (a *attempt) usesCalm(server int32) {
	a.servers |= serverBit(server)
	a.limit, a.placed, a.cache, a.brief = a.options.Wait, true, true, true
}

// findsCalm adds a server to attempt.calm if it may be there, and reports whether it has.
func (s *Session) findsCalm(server int32, opt *backend.Options) bool {
	a := &s.Loop.attempt
	isPlain := s.outage == nil && s.tenant == nil && s.tracker == nil && !s.Loop.Peers.unsettled.any()
	if !isPlain || !opt.Reroutes || a.placed && opt.Wait != a.limit || !s.Loop.Servers.Server(server).Calm() {
		return false
	}
	if a.calm != 0 && opt.Wait != a.options.Wait {
		a.calm = 0
	}
	a.options = opt
	a.calm |= 1 << uint(server)
	return true
}

// hasBriefs reports whether a command is sent as it is, is split by its keys, or calls a script. It then leaves the client's context alone,
// and does not block.
func hasBriefs(cmd *command.Command) bool {
	switch cmd.Policy {
	case command.Forward, command.MultiGet, command.MultiSet, command.SumInts:
		return true
	}
	return scripts.Runs(cmd.ID())
}

// writeBrief is keepRequest for an ordinary command.
func (s *Session) writeBrief(b *brief, a *attempt) {
	b.snapshot, b.options, b.servers = s.Loop.Servers.Snapshot(), a.options, a.servers
	b.mayWrite = s.Last.MayWrite()
	if len(a.request) > observe.NoteSize {
		b.copy = s.copyOf(a.request)
	}
}

// keep gives a slot with a brief its keptRequest. It does nothing for other slots.
func (s *Session) keep(seq uint64) {
	sl := s.replies.at(seq)
	b := sl.brief
	if b.snapshot == nil {
		return
	}
	k := b.copy
	if k == nil {
		k = s.copyOf(s.replies.noteOf(seq).Text())
	}
	*k = keptRequest{text: k.text, state: s.clientState(), destination: destination{servers: b.servers, limit: b.options.Wait, options: b.options, cache: true}}
	k.state.noReply, k.state.caching = sl.noReply, false
	k.mayWrite = b.mayWrite
	k.sentBy = locate.Finder{Snapshot: b.snapshot, Scope: s.scope, Database: s.client.Database}
	sl.kept, sl.brief = k, brief{}
}

// keepAll is keep for all slots.
func (s *Session) keepAll() {
	q := &s.replies
	for seq := max(q.head, q.briefs); seq < q.tail; seq++ {
		s.keep(seq)
	}
	q.briefs = q.tail
}

// Prepare must be called before a command is executed that does not take the FastPath. It may change the client's context, which
// briefs leave out.
func (s *Session) Prepare(cmd *command.Command) {
	if !hasBriefs(cmd) {
		s.Loop.attempt.calm = 0
		s.keepAll()
	}
}
