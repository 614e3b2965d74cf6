package counter

import (
	"strconv"
	"strings"
)

// value is the value of a counter.
type value struct {
	n      int64 // 0 if the counter does not exist
	exists bool
	// deleted is set if the counter has existed. So only a counter that was never changed has the zero value. The servers do not store
	// this field, because it follows from the version.
	deleted bool
}

// inVersion completes a value that was parsed from a state with this version.
func (v value) inVersion(version uint64) value {
	v.deleted = !v.exists && version > 0
	return v
}

// append appends the encoded value: a decimal number, or - if the counter does not exist.
func (v value) append(dst []byte) []byte {
	if !v.exists {
		return append(dst, '-')
	}
	return strconv.AppendInt(dst, v.n, 10)
}

// parseValue parses an encoded value.
func parseValue(s string) (v value, ok bool) {
	if s == "-" {
		return v, true
	}
	n, err := strconv.ParseInt(s, 10, 64)
	return value{n: n, exists: true}, err == nil
}

// valueOf parses the value at the beginning of an encoded state. It works even if the rest of the state is missing, as
// in the reply of readScript.
func valueOf(s string) (v value, ok bool) {
	if s == "" {
		return v, true
	}
	word, rest, _ := strings.Cut(s, " ")
	v, ok = parseValue(word)
	v.deleted = !v.exists && !strings.HasPrefix(rest, "0") // the version may be cut off
	return v, ok
}

// ValueOffset is where the value begins in a register.
const ValueOffset = 2 * ballotLen

// IsValue reports whether the counter exists whose register has these two bytes at ValueOffset.
func IsValue(beginning string) bool { return beginning != "" && beginning != "- " }

// maxBatches is the maximum number of batches in a state. A state has only the last batch of each proposer.
const maxBatches = 64

// batch describes a group of commands that a proposer has executed together. A state has only the last batch of each
// proposer.
type batch struct {
	by, seq uint64 // incarnation of the proposer, and the number that it has given to the batch
	base    value  // value before the batch; from this value, the proposer can compute the replies again
	version uint64 // version of the state after the batch
}

// state is the content of a register. States are immutable.
type state struct {
	value   value
	version uint64  // number of batches that have changed the register so far
	batches []batch // ordered by version, at most one for each proposer
	text    string  // only set if the register has a text; value is then the revision of this text
}

// batchOf returns the last batch of the proposer with this incarnation. ok is false if the state does not have the
// batch.
func (s state) batchOf(incarnation uint64) (b batch, ok bool) {
	for _, b := range s.batches {
		if b.by == incarnation {
			return b, true
		}
	}
	return b, false
}

// isShared reports whether at least three proposers have made the latest changes. Two may be one proxy before and after a restart.
func (s state) isShared() bool {
	const proposers, latest = 3, 4 * maxBatches
	return len(s.batches) >= proposers && s.version-s.batches[len(s.batches)-proposers].version < latest
}

// forgotten is called if a state does not list the last batch of a proposer. It reports whether the batch may have been
// applied all the same: a state lists only a limited number of batches, and drops the oldest ones. version is the
// version of the state before the batch. limit is the maximum number of batches in a state.
func (s state) forgotten(limit int, version uint64) bool {
	return len(s.batches) >= limit && s.batches[0].version > version
}

// withBatch returns the state after the batch b. This new state has no text. newValue is the value after the batch.
// limit is the maximum number of batches in a state. If there are more batches, the oldest one is dropped.
func (s state) withBatch(limit int, b batch, newValue value) state {
	b.base, b.version = s.value, s.version+1
	next := state{value: newValue, version: b.version, batches: make([]batch, 0, len(s.batches)+1)}
	for _, other := range s.batches {
		if other.by != b.by {
			next.batches = append(next.batches, other)
		}
	}
	if over := len(next.batches) + 1 - limit; over > 0 {
		next.batches = append(next.batches[:0], next.batches[over:]...)
	}
	next.batches = append(next.batches, b)
	return next
}

// append appends the encoded state. It begins with the value and the version: `17 5` is the value 17 in version 5, and
// in `- 5`, the counter does not exist. Then there are four words for each batch. If there is a text, it follows on a
// new line.
func (s state) append(dst []byte) []byte {
	dst = s.value.append(dst)
	dst = strconv.AppendUint(append(dst, ' '), s.version, 10)
	for _, b := range s.batches {
		dst = appendHex(append(dst, ' '), b.by)
		dst = strconv.AppendUint(append(dst, ' '), b.seq, 10)
		dst = b.base.append(append(dst, ' '))
		dst = strconv.AppendUint(append(dst, ' '), b.version, 10)
	}
	if s.text != "" {
		dst = append(append(dst, '\n'), s.text...)
	}
	return dst
}

// parseState parses an encoded state. An empty string is the state of a new register.
func parseState(s string) (st state, ok bool) {
	if s == "" {
		return st, true
	}
	s, st.text, _ = strings.Cut(s, "\n")
	word, s, _ := strings.Cut(s, " ")
	if st.value, ok = parseValue(word); !ok {
		return st, false
	}
	word, s, more := strings.Cut(s, " ")
	if st.version, ok = parseCount(word); !ok {
		return st, false
	}
	st.value = st.value.inVersion(st.version)
	if more {
		st.batches = make([]batch, 0, strings.Count(s, " ")/4+1)
	}
	for more {
		var by, seq, base, version string
		by, s, _ = strings.Cut(s, " ")
		seq, s, _ = strings.Cut(s, " ")
		base, s, _ = strings.Cut(s, " ")
		version, s, more = strings.Cut(s, " ")
		b, ok := parseBatch(by, seq, base, version)
		if !ok || len(st.batches) == maxBatches {
			return st, false
		}
		st.batches = append(st.batches, b)
	}
	return st, true
}

// parseBatch parses the fields of a batch.
func parseBatch(by, seq, base, version string) (b batch, ok bool) {
	if b.by, ok = parseHex(by); !ok {
		return b, false
	}
	if b.seq, ok = parseCount(seq); !ok {
		return b, false
	}
	if b.base, ok = parseValue(base); !ok {
		return b, false
	}
	b.version, ok = parseCount(version)
	b.base = b.base.inVersion(b.version - 1)
	return b, ok
}
