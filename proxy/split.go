package proxy

import (
	"math/rand/v2"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/chunks"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/resp"
	"ringmain/router"
)

// split executes a command that can have keys on several servers, such as MGET. Each server gets a command with the
// keys that are stored there.
func (s *Session) split(cmd *command.Command, r *resp.Request, size int) (done bool) {
	args, step := r.Args[1:], 1
	if cmd.Policy == command.MultiSet {
		if !command.EachKeyHasValue(r.Args) {
			s.answer(resp.AppendWrongArity(s.scratch(), cmd.Name))
			return true
		}
		step = 2
	}
	for i := 0; i < len(args); i += step {
		if isReserved(args[i]) {
			s.fail(errReserved)
			return true
		}
	}
	c := s.core
	c.Servers.Snapshot().Split(&c.split, s.scope, s.client.Database != 0, args, step) // only keys in database 0 are rerouted
	if c.split.Groups() == 1 {
		return s.sendWhole(s.placeForRead(cmd, c.split.Place(0), c.split.Keys()), cmd, r, size)
	}
	place := c.split.Place
	if c.Readers != nil {
		place = s.placesForRead(cmd)
	}
	if place(0).HashSlot != 0 && !s.allInOrder(c.split.Groups(), place) || !s.admitsAll(c.split.Groups(), place, size) {
		return false
	}
	if s.failIfDown(c.split.Groups(), place) {
		return true
	}
	s.sendSplit(cmd, r.Args[0], args, step, place, size)
	return true
}

// sendSplit sends a request for each group of keys in Core.split. All keys of a group are at the same place: place(i)
// returns the place of group i. args has the client's arguments without the command's name. step is 2 if each key is
// followed by its value, and otherwise 1.
func (s *Session) sendSplit(cmd *command.Command, name []byte, args [][]byte, step int, place func(int) router.Place, size int) {
	c := s.core
	groups := c.split.Groups()
	m := s.newMerge(cmd, groups, size)
	if cmd.Policy == command.MultiGet {
		for i := range c.split.Keys() {
			m.order = append(m.order, int32(c.split.GroupOf(i)))
		}
	}
	for g := range groups {
		m.addPart(c.Servers.Server(place(g).Server).Name(), len(c.split.KeysOf(g)))
	}
	for g := range groups {
		part := fanout.AppendRequest(s.scratch(), name, args, step, c.split.KeysOf(g))
		c.keepScratch(part)
		if place(g).Rerouted && cmd.MayWrite() {
			for _, k := range c.split.KeysOf(g) {
				s.recordWrite(args[int(k)*step])
			}
		}
		s.sendGroup(m, g, place(g), part)
	}
	if c.split.Keys() > keptKeys {
		c.split = router.Split{}
	}
}

// sendGroup sends the request for one group of keys to its place.
func (s *Session) sendGroup(m *merge, group int, p router.Place, request []byte) {
	s.rememberWrite(m.cmd, p)
	conn, to, keys := s.connTo(p), backend.Receiver(m), len(s.core.split.KeysOf(group))
	s.tracking.SendCaching(conn)
	if s.core.hedgers != nil {
		to = s.hedged(m, uint64(group), p, m.cmd, keys, request)
	}
	if p.HashSlot != 0 {
		to = s.receiverAt(p, to, m.cmd, request)
		s.sentKeys(p, keys)
	}
	conn.Send(to, uint64(group), request, m.cmd.MayWrite(), m.cmd.Slow)
}

// After a command with more than keptKeys keys, the loop frees its memory for splitting commands. After smaller
// commands, it keeps this memory for the next command.
const keptKeys = 64 << 10

// If Ringmain has split a command into parts, a merge collects the replies to these parts, and merges them into one
// reply. It implements backend.Receiver. The sequence number of a request is the index of its part. When the merged
// reply is complete, the loop keeps the merge for another command.
type merge struct {
	s         *Session
	seq       uint64 // the slot of the merged reply
	cmd       *command.Command
	parts     []fanout.Part
	held      []chunks.Buffer // the replies to the parts
	order     []int32         // for MultiGet: the part of each key
	orderRest [][]int32       // the continuation of order, if there are very many keys
	pending   int             // the number of parts without a complete reply
	pool      poolMerge       // for commands on a whole pool
	// emitter is the method value m.emit. It is kept because each use of m.emit as a value allocates memory.
	emitter func([]byte)
	merging fanout.Merger // the merged reply that is being sent
}

// poolMerge is the additional state of a merge if the command is executed on all servers of a pool.
type poolMerge struct {
	scope    router.Scope
	first    int32 // index of the pool's first server
	place    func(part int) router.Place
	snapshot *router.Snapshot // the snapshot from which the places were read
	cursors  fanout.Cursors
	sections []string    // requested by INFO
	view     *local.View // for INFO
	stored   []bool      // for each script: whether Ringmain has it, see fanout.Command.Stored
}

// newMerge opens a reply slot for a command, and returns a merge for its parts. parts is the number of parts. The
// caller adds each part with addPart. size is the length of the client's request in bytes.
func (s *Session) newMerge(cmd *command.Command, parts, size int) *merge {
	return s.mergeInto(s.openSlot(size), cmd, parts)
}

// mergeInto returns a merge for a command whose reply slot is already open. seq is the number of this slot, and parts
// is the number of parts.
func (s *Session) mergeInto(seq uint64, cmd *command.Command, parts int) *merge {
	m := s.core.merges.get()
	m.s, m.seq, m.cmd, m.pending = s, seq, cmd, parts
	return m
}

// admitsAll reports whether the session may send a request of size bytes to each of n places now (see admits). If not,
// the session resumes when it can try again.
func (s *Session) admitsAll(n int, place func(int) router.Place, size int) bool {
	for i := range n {
		if !s.admits(place(i), size) {
			return false
		}
	}
	return true
}

// failIfDown checks whether one of n places is known to be down. If so, it answers with the error
// and returns true, so that no part of the command is executed.
func (s *Session) failIfDown(n int, place func(int) router.Place) bool {
	for i := range n {
		if f := s.connTo(place(i)).Refusal(); f != nil {
			s.answer(f.AppendReply(nil))
			return true
		}
	}
	return false
}

// addPart adds the part for one server. node is the name of this server, and keys is the number of keys in the part.
func (m *merge) addPart(node string, keys int) {
	m.parts = append(m.parts, fanout.Part{Node: node, Keys: keys})
	m.held = append(m.held, chunks.Buffer{})
}

// Reply implements backend.Receiver.
func (m *merge) Reply(part uint64, b []byte, last bool) {
	s := m.s
	if s.gone {
		m.release()
	} else {
		s.core.chunks.Append(&m.held[part], b)
		s.heldReplies += len(b)
		s.core.watch(s)
	}
	if last {
		m.partDone()
	}
	s.core.memory.Grew(len(b))
}

// Failed implements backend.Receiver.
func (m *merge) Failed(part uint64, f *backend.Failure) {
	p := &m.parts[part]
	p.Failure, p.Uncertain, p.Unconfirmed = f.Text, f.Uncertain, f.Unconfirmed
	m.partDone()
}

// partDone is called when a part has its reply or has failed. After the last part, it begins to
// send the merged reply.
func (m *merge) partDone() {
	if m.pending--; m.pending > 0 {
		return
	}
	s := m.s
	if m.cmd.Policy == command.ScriptFlush {
		s.core.scripts.Shared.Flushed()
	}
	if !s.gone {
		for i := range m.parts {
			m.parts[i].Reply = m.held[i].Chunks(m.parts[i].Reply)
		}
		if m.cmd.Policy == command.PoolInfo {
			m.emitInfo()
		} else if m.merging.Begin(m.emitter, m.fanoutCommand(), m.parts); !m.merging.Step(sliceUnits) {
			s.core.addTask(m)
			return
		}
	}
	m.finish()
}

// slice implements the interface task. It sends the next piece of a long reply.
func (m *merge) slice() (done bool) {
	s := m.s
	if !s.gone && !m.merging.Step(sliceUnits) {
		for i := range m.parts {
			s.heldReplies -= s.core.chunks.Drop(&m.held[i], len(m.parts[i].Reply))
		}
		return false
	}
	m.finish()
	return true
}

// finish completes the reply. The merge must not be used afterwards.
func (m *merge) finish() {
	s, seq := m.s, m.seq
	m.release()
	s.core.merges.put(m)
	s.Reply(seq, nil, true)
}

// fanoutCommand returns a description of the command, which tells package fanout how to merge the replies. It is valid
// until the next call.
func (m *merge) fanoutCommand() *fanout.Command {
	w := &m.s.core.fanoutCommand
	*w = fanout.Command{Kind: kindOf(m.cmd), Writes: m.cmd.MayWrite(), Order: m.order, OrderRest: m.orderRest}
	switch w.Kind {
	case fanout.Loaded, fanout.Exist:
		w.Stored = m.pool.stored
	case fanout.Union, fanout.Patterns:
		m.describeSubscriptions(w)
	case fanout.Arrays, fanout.Random, fanout.Scan:
		w.OwnsKey, w.Cursors, w.Intn, w.Protocol = m.ownsKey, m.pool.cursors, rand.Int64N, m.s.client.Protocol
	}
	return w
}

// release frees the memory of the replies to the parts.
func (m *merge) release() {
	for i := range m.held {
		m.s.heldReplies -= m.held[i].Len()
		m.s.core.chunks.Release(&m.held[i])
	}
}

// emit sends the next bytes of the merged reply.
func (m *merge) emit(b []byte) { m.s.Reply(m.seq, b, false) }

// kindOf returns how the replies to the parts of a command are merged.
func kindOf(cmd *command.Command) fanout.Kind {
	switch cmd.Policy {
	case command.SumInts, command.PoolSum:
		return fanout.Sum
	case command.MultiGet:
		return fanout.Values
	case command.PoolArrays:
		return fanout.Arrays
	case command.PoolRandom:
		return fanout.Random
	case command.PoolScan:
		return fanout.Scan
	case command.PoolSame:
		return fanout.Same
	case command.ScriptLoad:
		return fanout.Loaded
	case command.ScriptExists:
		return fanout.Exist
	case command.ScriptKill:
		return fanout.Killed
	case command.WaitReplicas:
		return fanout.Least
	case command.PoolPubSub:
		return pubsubKind(cmd)
	}
	return fanout.OK
}

// mergePool keeps merges for reuse.
type mergePool struct{ free []*merge }

const (
	keptMerges = 1024
	// If the capacity of merge.order is larger than keptOrder, the merge is not kept.
	keptOrder = 1024
)

// get returns a merge from the pool or, if there is none, a new one. Of its fields, only emitter is set.
func (p *mergePool) get() *merge {
	n := len(p.free)
	if n == 0 {
		m := &merge{}
		m.emitter = m.emit
		return m
	}
	m := p.free[n-1]
	p.free = p.free[:n-1]
	return m
}

// put keeps a merge that is no longer used, unless it is large or there are already enough.
func (p *mergePool) put(m *merge) {
	if len(p.free) == keptMerges || cap(m.order) > keptOrder {
		return
	}
	clear(m.parts)
	clear(m.held)
	*m = merge{parts: m.parts[:0], held: m.held[:0], order: m.order[:0], emitter: m.emitter}
	p.free = append(p.free, m)
}

// allInOrder reports whether a command can be sent to n places now. In a Redis Cluster, an earlier command of the
// client can still be redirected, and the new command might be executed before the earlier one. In this case,
// allInOrder returns false, and the session resumes when no reply is pending.
func (s *Session) allInOrder(n int, place func(int) router.Place) bool {
	for i := range n {
		if place(i).HashSlot != 0 && !s.inOrder(place(i)) {
			return false
		}
	}
	return true
}
