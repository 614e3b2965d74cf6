package session

import (
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/resp"
)

// If only some parts of a cache's split read fail, only their keys are read again. Later commands of the pipeline may already have changed
// the others.

// MaxValues is the size in bytes up to which the replies to the other parts are kept.
const MaxValues = 1 << 20

// narrowing has the replies to the parts of a split read that have succeeded.
type narrowing struct {
	known, arrived values // from earlier attempts, and from this one
	valueBytes     int    // counts as the session's copies
}

// values has a value for each key of an MGET or EXISTS.
type values []value

type value struct {
	element []byte // of the reply to MGET, or a summand of EXISTS; nil if it is missing
	server  int32  // has sent it; set by narrow
}

func (v values) size() (n int) {
	const header = 32
	for _, one := range v {
		n += header + len(one.element)
	}
	return n
}

// KeepsValues reports whether the read in a slot needs KeepValues. Call it after PartsFailed.
func (s *Session) KeepsValues(seq uint64) bool {
	k := s.replies.at(seq).kept
	return k != nil && k.cache && len(k.text) > 0
}

// KeepValues takes the elements of the reply that have arrived for the read in a slot, with nil for the others. It keeps them.
func (s *Session) KeepValues(seq uint64, elements [][]byte) {
	k := s.replies.at(seq).kept
	k.arrived = make(values, len(elements))
	for i, element := range elements {
		k.arrived[i].element = element
	}
	s.countValues(k, k.arrived.size())
}

func (s *Session) countValues(k *keptRequest, bytes int) {
	k.valueBytes += bytes
	s.CountCopy(bytes)
}

// narrow reduces a stalled read to the keys without a value, unless a write before it is going to be repeated on one of the others.
// earlier has what precedes it in the queue.
func (o *outage) narrow(k *keptRequest, earlier []queued) {
	s := o.s
	if k.arrived == nil {
		return
	}
	args := command.ArgumentsOf(nil, k.text)
	missing, known := args[:1], keySet{read: true, names: map[string]struct{}{}}
	for i := range k.arrived {
		if k.arrived[i].element == nil {
			missing = append(missing, args[1+i])
		} else {
			known.names[string(args[1+i])] = struct{}{}
			k.arrived[i].server = k.sentBy.Place(args[1+i]).Server
		}
	}
	if slices.ContainsFunc(earlier, func(e queued) bool {
		return e.kind == toRepeat && e.request.mayWrite && known.meets(nil, e.request.text)
	}) {
		return
	}
	text := resp.AppendCommand(nil, missing...)
	s.CountCopy(len(text) - len(k.text))
	k.text, k.servers = text, s.failedServers(k)
	k.known, k.arrived = k.known.filled(k.arrived), nil
	o.overtaken = true
}

// filled returns a copy of v with the elements of rest in its gaps, or rest if v is nil.
func (v values) filled(rest values) values {
	if v == nil {
		return rest
	}
	all := slices.Clone(v)
	for i := range all {
		if all[i].element == nil && len(rest) > 0 {
			all[i], rest = rest[0], rest[1:]
		}
	}
	return all
}

// widen is the editFunc of a read that narrow has reduced to the gaps in v.
func (v values) widen(_ *Session, reply []byte) []byte {
	if sum, ok := resp.Integer(reply); ok {
		for _, one := range v {
			n, _ := resp.Integer(one.element)
			sum += n
		}
		return redcon.AppendInt(nil, sum)
	}
	_, rest, ok := resp.ArrayHeader(reply)
	if !ok {
		return reply
	}
	out := redcon.AppendArray(nil, len(v))
	for _, one := range v {
		element := one.element
		if element == nil {
			var err error
			if element, rest, err = resp.Element(rest); err != nil {
				return redcon.AppendError(nil, "ERR a server's reply to MGET lacks values")
			}
		}
		out = append(out, element...)
	}
	return out
}
