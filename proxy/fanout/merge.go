package fanout

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/chunks"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// SliceUnits is roughly the number of keys that are processed in one slice of a session.Task. This takes a few tenths of a
// millisecond.
const SliceUnits = 2048

// Merge collects the replies to the parts of a command, and merges them into one
// reply. It implements backend.Receiver. The sequence number of a request is the index of its part. When the merged
// reply is complete, the Merge must not be used any more.
//
// The exported fields may be changed until the first part is sent. Functions may be nil.
type Merge struct {
	Cmd   *command.Command
	Parts []Part
	// How says how to merge the replies. NewMerge sets Kind and Writes.
	How Command
	// Complete is called when all parts have their replies, even if the client is gone. It may still change how.
	Complete func(how *Command)
	// Instead returns the client's reply, if package fanout cannot compute it.
	Instead func(parts []Part) []byte
	// Finish takes over when the slot has got all bytes of the merged reply. It must complete the slot.
	Finish func()

	s        *session.Session
	pool     *MergePool         // keeps the Merge afterwards, or nil
	seq      uint64             // the slot of the merged reply
	held     heldReplies        // the replies to the parts
	pending  int                // the number of parts without a complete reply
	failures []*backend.Failure // by part; nil unless one has failed
	// emitter is the method value m.emit. It is kept because each use of m.emit as a value allocates memory.
	emitter func([]byte)
	merging merger // the merged reply that is being sent
}

// NewMerge returns a Merge for a command whose reply slot is open. seq is the number of this slot, and parts
// is the number of parts. The caller adds each part with AddPart.
func NewMerge(s *session.Session, seq uint64, cmd *command.Command, parts int) *Merge {
	m := newMerge()
	m.begin(s, seq, cmd, parts)
	return m
}

// newMerge returns a Merge of whose fields only emitter is set.
func newMerge() *Merge {
	m := &Merge{}
	m.emitter = m.emit
	return m
}

// begin prepares an unused Merge for a command, see NewMerge.
func (m *Merge) begin(s *session.Session, seq uint64, cmd *command.Command, parts int) {
	m.s = s
	m.seq = seq
	m.Cmd = cmd
	m.pending = parts
	m.held.s = s
	m.How.Kind = KindOf(cmd)
	m.How.Writes = cmd.MayWrite()
}

// AddPart adds the part for one server. node is the name of this server, and keys is the number of keys in the part.
func (m *Merge) AddPart(node string, keys int) {
	m.Parts = append(m.Parts, Part{Node: node, Keys: keys})
	m.held.parts = append(m.held.parts, chunks.Buffer{})
}

// Node returns the name of a part's server.
func (m *Merge) Node(part uint64) string { return m.Parts[part].Node }

// Reply implements backend.Receiver.
func (m *Merge) Reply(part uint64, b []byte, last bool) {
	held := m.held // partDone can free m
	if m.s.Gone() {
		m.release()
	} else {
		held.Add(int(part), b)
	}
	if last {
		m.partDone()
	}
	held.Received(len(b))
}

// Failed implements backend.Receiver.
func (m *Merge) Failed(part uint64, f *backend.Failure) {
	p := &m.Parts[part]
	p.Failure, p.Uncertain, p.Unconfirmed = f.Text, f.Uncertain, f.Unconfirmed
	m.failures = append(m.failures, make([]*backend.Failure, len(m.Parts)-len(m.failures))...)
	m.failures[part] = f
	m.partDone()
}

// partDone is called when a part has its reply or has failed. After the last part, it begins to
// send the merged reply.
func (m *Merge) partDone() {
	if m.pending--; m.pending > 0 {
		return
	}
	if m.Complete != nil {
		m.Complete(&m.How)
	}
	if !m.s.Gone() {
		m.s.MarkMerged(m.seq)
		for i := range m.Parts {
			m.Parts[i].Reply = m.held.Chunks(i, m.Parts[i].Reply)
		}
		if m.failures != nil {
			m.reportFailures()
		}
		m.How.InCache = m.How.Writes && m.s.InCache(m.seq)
		if m.Instead != nil {
			m.emit(m.Instead(m.Parts))
		} else if m.merging.Begin(m.emitter, &m.How, m.Parts); !m.merging.Step(SliceUnits) {
			m.s.Loop.AddTask(m)
			return
		}
	}
	m.finish()
}

// reportFailures tells the session which parts have failed, unless a server has refused its part.
func (m *Merge) reportFailures() {
	var sum int64
	for i := range m.Parts {
		if p := &m.Parts[i]; p.Failure == "" {
			if !p.usable(m.How.Kind) {
				return
			}
			n, _ := resp.Integer(p.firstChunk())
			sum += n
		}
	}
	m.s.PartsFailed(m.seq, m.failures, sum)
	if len(m.How.Order) > 0 && m.s.KeepsValues(m.seq) {
		if elements := m.values(); elements != nil {
			m.s.KeepValues(m.seq, elements)
		}
	}
}

// values returns copies of the elements that have arrived for the keys of a read, with nil for those of failed parts. In a Sum, the
// first key of a part has its number. The result is nil if none has arrived, or more than session.MaxValues bytes.
func (m *Merge) values() [][]byte {
	size := 0
	for i := range m.Parts {
		for _, chunk := range m.Parts[i].Reply {
			size += len(chunk)
		}
	}
	if size == 0 || size > session.MaxValues {
		return nil
	}
	unread := make([][]byte, len(m.Parts))
	for i := range m.Parts {
		if unread[i] = bytes.Join(m.Parts[i].Reply, nil); m.How.Kind == Values && m.Parts[i].Failure == "" {
			_, unread[i], _ = resp.ArrayHeader(unread[i])
		}
	}
	elements := make([][]byte, len(m.How.Order))
	for key, part := range m.How.Order {
		switch {
		case m.Parts[part].Failure != "":
		case len(unread[part]) == 0:
			elements[key] = []byte(":0\r\n")
		default:
			elements[key], unread[part], _ = resp.Element(unread[part]) // the connection has checked the reply
		}
	}
	return elements
}

// Slice implements session.Task. It sends the next piece of a long reply.
func (m *Merge) Slice() (done bool) {
	if !m.s.Gone() && !m.merging.Step(SliceUnits) {
		for i := range m.Parts {
			m.s.CountHeld(-m.s.Loop.Chunks.Drop(&m.held.parts[i], len(m.Parts[i].Reply)))
		}
		return false
	}
	m.finish()
	return true
}

// finish completes the reply. The merge must not be used afterwards.
func (m *Merge) finish() {
	s, seq, finish := m.s, m.seq, m.Finish
	if m.How.Kind == Values {
		for i := range m.Parts {
			p := &m.Parts[i]
			s.CountLookups(seq, p.Server, metric.Lookups{Hits: uint64(p.Keys) - uint64(p.misses), Misses: uint64(p.misses)})
		}
	}
	m.release()
	if m.pool != nil {
		m.pool.put(m)
	}
	if finish != nil {
		finish()
		return
	}
	s.Reply(seq, nil, true)
}

// release frees the memory of the replies to the parts.
func (m *Merge) release() {
	for i := range m.held.parts {
		m.held.Release(i)
	}
}

// emit sends the next bytes of the merged reply.
func (m *Merge) emit(b []byte) { m.s.Reply(m.seq, b, false) }

var numpatID = command.ByName([]byte("pubsub|numpat")).ID()

// KindOf returns how the replies to the parts of a command are merged.
func KindOf(cmd *command.Command) Kind {
	switch cmd.Policy {
	case command.SumInts, command.PoolSum:
		return Sum
	case command.MultiGet:
		return Values
	case command.PoolArrays:
		return Arrays
	case command.PoolRandom:
		return Random
	case command.PoolScan:
		return Page
	case command.PoolSame:
		return Same
	case command.ScriptLoad:
		return Loaded
	case command.ScriptExists:
		return Exist
	case command.ScriptKill:
		return Killed
	case command.WaitReplicas:
		return Least
	case command.PoolPubSub:
		if cmd.ID() == numpatID {
			return Patterns
		}
		return Union
	}
	return OK
}
