package session

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
)

// keptRequest is the copy of a command in a pool that waits. It belongs to the command's reply slot, or to the queue of an outage.
type keptRequest struct {
	text []byte // the request; empty if it cannot be executed again
	// If text is empty, summary has the requests of a transaction that writes to a cache, or a large write without its long values.
	// Its keys include the key_prefix.
	summary []byte
	holds   []keyID // see holdWrite
	state   clientState
	phase   phase
	// blocks is set if the server delays the reply on purpose.
	mayWrite, blocks bool

	destination
	earlierAttempts
	suspicion
	outcome
	narrowing
}

// phase says how far the reply to a keptRequest has come.
type phase uint8

const (
	awaitsReply phase = iota
	holdsError        // an error is arriving, which may come from an outage
	stalled           // the command has failed, and nothing more arrives
)

// destination says where a command was sent. See attempt for the fields without a comment.
type destination struct {
	servers uint64
	limit   time.Duration
	options *backend.Options
	cache   bool
	sentBy  locate.Finder // has found the places of the keys; only set in a cache
}

// earlierAttempts is what a command takes along when it is executed again.
type earlierAttempts struct {
	since    time.Duration   // when the command first had to wait, by the loop's Elapsed; 0 if it has not
	culprit  *backend.Server // the server for which it first had to wait, or nil
	wasApart bool            // the latest attempt had dedicated connections, see apart.go
	avoids   uint64          // the servers that must not get it again, see overtakenOnKey
}

// outcome says how a command has failed.
type outcome struct {
	failure   string             // the error that the client does not get; "" unless the command has stalled
	uncertain bool               // the command may have changed data, or the client has a part of its reply
	failures  []*backend.Failure // see PartsFailed
	lost      *lostWrite         // nil unless the command is a plain write that has failed or is large
}

// clientState has the state of a client that the meaning of a command depends on, and that later commands can change.
type clientState struct {
	noReply, caching bool
	context          clientContext
}

// clientContext is the part of a clientState that Ringmain does not restore.
type clientContext struct {
	user               string
	database, protocol int
	subscribed         bool
}

func (s *Session) clientState() clientState {
	c := &s.client
	state := clientState{
		noReply: s.NoReply,
		caching: c.Tracking != nil && c.Tracking.Caching,
		context: clientContext{database: c.Database, protocol: c.Protocol, subscribed: c.Subscribed},
	}
	if s.user != nil {
		state.context.user = s.user.Name
	}
	return state
}

// maxKeptRequest is the size in bytes from which a request is not copied.
const maxKeptRequest = 1 << 20

// repeatable reports whether a command that has changed nothing on the servers has not changed its session either.
func repeatable(cmd *command.Command) bool {
	switch cmd.Policy {
	case command.Forward, command.SameServer, command.AnyServer, command.SumInts, command.MultiGet, command.MultiSet,
		command.PoolScan, command.PoolSum, command.PoolArrays, command.PoolOK, command.PoolSame, command.PoolRandom,
		command.PoolPubSub, command.Publish, command.ScriptLoad, command.ScriptExists, command.ScriptFlush:
		return true
	}
	return false
}

// keepRequest is called when the slot for the current command is opened. It returns nil unless the command uses a pool that waits.
func (s *Session) keepRequest() *keptRequest {
	a, cmd := &s.Loop.attempt, s.Last
	if cmd == nil || s.waits.has(inBlockingCommand) { // a blocking command looks after itself
		return nil
	}
	a.place()
	if a.servers == 0 {
		return nil
	}
	var text []byte
	waitsAgain := cmd.Policy == command.WaitReplicas && a.replicated // the next primary has the client's writes
	if (repeatable(cmd) || waitsAgain) && len(a.request) < maxKeptRequest {
		text = a.request
	}
	k := s.copyOf(text)
	*k = keptRequest{text: k.text, state: s.clientState(), destination: destination{servers: a.servers, limit: a.limit, options: a.options, cache: a.cache}}
	if a.hopeless {
		k.limit = 0
	}
	k.mayKeepBusy, k.blocks = MayKeepBusy(cmd), cmd.Policy == command.WaitReplicas
	if k.mayKeepBusy {
		k.sent = s.Loop.useRunningClock()
	}
	k.mayWrite = cmd.MayWrite() || cmd.ID() == execID && s.tx != nil && s.tx.MayWrite()
	if o := s.outage; o != nil {
		if k.since = o.since; k.since != 0 {
			k.culprit = o.culprit
		}
		if before := o.repeated; before != nil {
			k.suspect, k.avoids, k.known = before.suspect, before.avoids, before.known
			k.wasApart = s.conns.isApart()
			s.countValues(k, k.known.size())
		}
	}
	if k.cache {
		if k.sentBy = s.Finder(); k.mayWrite && len(k.text) == 0 {
			s.keepKeys(k, cmd)
		}
	}
	return k
}

// releaseKept frees a copy. k may be nil.
func (s *Session) releaseKept(k *keptRequest) {
	if k == nil {
		return
	}
	s.releaseHolds(k)
	s.CountCopy(-len(k.summary))
	k.summary = nil
	if k.valueBytes > 0 {
		s.CountCopy(-k.valueBytes)
		k.known, k.arrived = nil, nil
	}
	if k.lost != nil {
		s.CountCopy(-k.lost.copied)
		k.lost = nil
	}
	if k.mayKeepBusy {
		s.Loop.running.users--
	}
	s.releaseCopy(k)
}

// parseKept returns the command and the arguments of a request that was accepted earlier. cmd is nil if the request is empty, or its
// command is not in the table.
func parseKept(request []byte) (cmd *command.Command, args [][]byte) {
	if len(request) == 0 {
		return nil, nil
	}
	args = command.ArgumentsOf(nil, request)
	return command.Lookup(args), args
}

// copyOf returns a keptRequest of which only text is set. It counts as the session's memory until releaseKept or releaseCopy.
func (s *Session) copyOf(request []byte) *keptRequest {
	list := &s.Loop.keptRequests
	if len(request) > KeptRequest {
		list = &s.Loop.largeRequests
	}
	k := list.Get()
	k.text = append(k.text[:0], request...)
	s.CountCopy(len(request))
	return k
}

// releaseCopy frees a result of copyOf.
func (s *Session) releaseCopy(k *keptRequest) {
	s.CountCopy(-len(k.text))
	switch {
	case cap(k.text) <= KeptRequest:
		s.Loop.keptRequests.Put(k, maxFreeKept)
	case cap(k.text) <= maxLargeRequest:
		s.Loop.largeRequests.Put(k, maxFreeLarge)
	}
}

// A loop keeps up to maxFreeKept copies of KeptRequest bytes for reuse, and maxFreeLarge of maxLargeRequest bytes.
const (
	KeptRequest     = 1 << 10
	maxFreeKept     = 4096
	maxLargeRequest = 128 << 10
	maxFreeLarge    = 64
)
