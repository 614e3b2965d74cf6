package history

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
)

// Fault is a read that returned a wrong value.
type Fault struct {
	Key string
	// Read describes the read, and Why says why its result is wrong.
	Read, Why string
	at        time.Duration
}

// Error describes the fault in one line.
func (f *Fault) Error() string { return fmt.Sprintf("%s: %s: %s", f.Key, f.Read, f.Why) }

// Check checks all reads, and returns the earliest *Fault, or nil.
func (h *History) Check() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := h.events()
	var first *Fault
	for _, name := range e.names {
		if f := e.keys[name].check(); f != nil && (first == nil || f.at < first.at) {
			first = f
		}
	}
	if first == nil {
		return nil
	}
	return first
}

// Stats has the numbers of reads and writes that were checked.
type Stats struct {
	// Reads is the number of reads, and Hits the number of reads that found a value. All numbers are sums over all keys:
	// an operation on two keys counts twice.
	Reads, Hits int
	// Writes is the number of acknowledged changes, and Uncertain the number of changes with unknown outcome.
	Writes, Uncertain int
}

// Stats returns the numbers of reads and writes so far.
func (h *History) Stats() (s Stats) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, k := range h.events().keys {
		s.Reads += len(k.reads)
		for _, r := range k.reads {
			if r.kind != nothing && r.kind != zero {
				s.Hits++
			}
		}
		for _, w := range k.writes {
			switch {
			case w.acked:
				s.Writes++
			case !w.refused:
				s.Uncertain++
			}
		}
	}
	return s
}

// checker checks the reads of one key.
//
// A read must not return an old value. So its result is wrong if the key certainly had another state between the write of
// the value and the beginning of the read. If the checker does not know exactly when the value was written, it assumes the
// latest possible time. The checker also uses the order in which a session sent its commands.
type checker struct {
	*key
	byValue        map[string][]*write
	unknownNumbers []*write // writes that have set a number, but the checker does not know which number
	// states has all known states of the key. withValue has the states in which the key had a value, and withoutValue the
	// others. written is the part of withValue that the checker knows from writes, not from reads.
	states, withValue, withoutValue, written timeline
	// creations has all events that may have given the key a value, and removals has all events that may have removed the
	// key. expiries has the ends of TTLs. A TTL can explain why a key is missing, unless the key was written again. It can
	// explain this even if an earlier read still found the key after the TTL, because servers can remove expired keys late.
	creations, removals, expiries causes
	// last has the latest acknowledged write of each session.
	last map[int]*write
}

// check returns the earliest fault among the reads of a key, or nil.
func (k *key) check() (first *Fault) {
	slices.SortStableFunc(k.writes, func(a, b *write) int { return cmp.Compare(a.call.number, b.call.number) })
	c := &checker{key: k, byValue: map[string][]*write{}, last: map[int]*write{}}
	for _, w := range k.writes {
		switch {
		case w.kind == text:
			c.byValue[w.value] = append(c.byValue[w.value], w)
		case w.kind == number && !w.refused:
			c.unknownNumbers = append(c.unknownNumbers, w)
		}
	}
	c.useReads()
	c.findNextWrites()
	c.fillTimelines()
	c.fillCauses()
	writes := k.writes
	for i := range k.reads {
		r := &k.reads[i]
		// Add to c.last the writes that were sent before this read.
		for len(writes) > 0 && writes[0].call.number < r.call.number {
			if w := writes[0]; w.acked {
				c.last[w.call.session] = w
			}
			writes = writes[1:]
		}
		if why := c.whyWrong(r); why != "" && (first == nil || r.call.end < first.at) {
			first = &Fault{Key: k.name, Read: r.String(), Why: why, at: r.call.end}
		}
	}
	return first
}

// useReads uses the results of reads to find out when writes were executed. If a read has returned the value of a write, this
// write was executed before the read ended. It is not executed again later, because no write is executed twice.
func (c *checker) useReads() {
	for _, r := range c.reads {
		writes := c.byValue[r.value]
		if r.kind != text || len(writes) != 1 || writes[0].refused {
			continue // the read does not show which write was executed
		}
		if len(c.unknownNumbers) > 0 && isNumber(r.value) {
			continue // an INCR without a reply may have written the same number
		}
		w := writes[0]
		w.executedBy = min(w.executedBy, r.call.end)
		w.notAfter = min(w.notAfter, w.executedBy)
	}
}

// findNextWrites sets nextExecutedBy for all acknowledged writes.
func (c *checker) findNextWrites() {
	last := map[int]*write{} // the last acknowledged write of each session so far
	for _, w := range c.writes {
		if !w.acked {
			continue
		}
		if before := last[w.call.session]; before != nil && before.call != w.call {
			before.nextExecutedBy = w.executedBy
		}
		last[w.call.session] = w
	}
}

func isNumber(s string) bool {
	_, err := strconv.ParseInt(s, 10, 64)
	return err == nil
}

// fillTimelines fills states, withValue, withoutValue and written with the known states of the key.
func (c *checker) fillTimelines() {
	for _, w := range c.writes {
		if w.refused || w.executedBy == maxTime { // the write was not executed, or it is unknown whether it was
			continue
		}
		s := state{executedBy: w.executedBy, sent: w.call.start, kind: w.kind, value: w.value, call: w.call}
		c.states.add(s)
		if w.kind == nothing {
			c.withoutValue.add(s)
		} else {
			c.withValue.add(s)
			c.written.add(s)
		}
	}
	// A read that found a value shows that the key had this value during the read. So later reads must not return an older
	// value, even if the client got no reply to the write.
	for _, r := range c.reads {
		if r.kind == text {
			s := state{executedBy: r.call.end, sent: r.call.start, value: r.value, call: r.call}
			c.states.add(s)
			c.withValue.add(s)
		}
	}
	c.states.prepare()
	c.withValue.prepare()
	c.withoutValue.prepare()
	c.written.prepare()
}

// fillCauses fills creations, removals and expiries with the events that may have created or removed the key.
func (c *checker) fillCauses() {
	c.removals.add(minTime, minTime, nil) // at first, the key does not exist
	for _, w := range c.writes {
		switch {
		case w.refused:
		case w.kind == nothing:
			c.removals.add(w.call.start, w.notAfter, w.call)
		default:
			c.creations.add(w.call.start, w.notAfter, w.call)
		}
	}
	for _, g := range c.gaps {
		switch {
		case g.life != nil:
			c.expiries.add(g.start, g.life.notAfter, nil)
		case g.ttl:
			c.expiries.add(g.start, g.notAfter, nil)
		default:
			c.removals.add(g.start, g.notAfter, nil)
		}
	}
	c.creations.prepare()
	c.removals.prepare()
	c.expiries.prepare()
}

// lastStateBefore returns the latest known state of the key before a read. It looks for this state in a timeline, and also considers
// the last write of the session that has sent the read. If otherValue is true, it ignores states with the value that was read.
func (c *checker) lastStateBefore(t *timeline, r *read, otherValue bool) state {
	s := t.lastStateBefore(r, otherValue)
	own := c.last[r.call.session]
	if own == nil || own.call.start <= s.sent {
		return s
	}
	belongs := true // whether the state after this write belongs to the timeline t
	switch t {
	case &c.withValue, &c.written:
		belongs = own.kind != nothing
	case &c.withoutValue:
		belongs = own.kind == nothing
	}
	wasRead := own.kind == text && own.value == r.value
	if !belongs || otherValue && wasRead {
		return s
	}
	return state{executedBy: own.executedBy, sent: own.call.start, call: own.call}
}

// whyWrong returns the reason why the result of a read is wrong, or "" if it is correct.
func (c *checker) whyWrong(r *read) string {
	switch r.kind {
	case present, listed:
		if r.kind == listed && len(c.creations.all) == 0 {
			return "" // a command that this package does not know has created the key
		}
		lastWithout := c.lastStateBefore(&c.withoutValue, r, false)
		switch {
		case c.creations.canExplain(r, lastWithout.sent):
			return ""
		case lastWithout.call == nil:
			return "no command has created it"
		}
		return "though " + lastWithout.String()
	case nothing, zero:
		lastWith := c.lastStateBefore(&c.withValue, r, false)
		if c.removals.canExplain(r, lastWith.sent) || c.expiries.canExplain(r, c.lastStateBefore(&c.written, r, false).sent) {
			return ""
		}
		if r.kind == nothing {
			return "though " + lastWith.String()
		}
	}
	return c.whyWrongValue(r)
}

// whyWrongValue checks the value that a read has returned. If no write explains this value, whyWrongValue returns the reason why
// it is wrong. If a write explains it, the result is "".
func (c *checker) whyWrongValue(r *read) string {
	why := ""
	newest := c.lastStateBefore(&c.states, r, true)
	for _, w := range c.byValue[r.value] {
		if why = c.whyOutdated(w, r, newest); why == "" {
			return ""
		}
	}
	if isNumber(r.value) {
		for _, w := range c.unknownNumbers {
			if c.whyOutdated(w, r, newest) == "" {
				return ""
			}
		}
	}
	if why == "" {
		return "no command has written that value"
	}
	return why
}

// whyOutdated returns the reason why a read cannot return the value of the write w, or "" if it can.
func (c *checker) whyOutdated(w *write, r *read, newest state) string {
	own := c.last[r.call.session]
	switch {
	case w.refused:
		return "its write was refused: " + w.call.String()
	case w.call.start > r.call.end:
		return "it was written only later: " + w.call.String()
	case newest.sent > w.notAfter:
		return fmt.Sprintf("that was written by %s, no later than %v, and %s", w.call, w.notAfter, newest)
	case w.nextExecutedBy < r.call.start, w.acked && own != nil && own.call.session == w.call.session && own.call.number > w.call.number:
		return fmt.Sprintf("that was written by %s, and the same session has written anew", w.call)
	}
	return ""
}

// cause is an event that may have changed a key at some time between start and notAfter.
type cause struct {
	start, notAfter time.Duration
	call            *Call // nil if the event was not a command
}

// causes is a list of causes, sorted by start. until[i] is the latest value of notAfter among all[:i+1].
type causes struct {
	all   []cause
	until []time.Duration
}

func (c *causes) add(start, notAfter time.Duration, call *Call) {
	c.all = append(c.all, cause{start, notAfter, call})
}

// prepare sorts the causes and fills until. It must be called once, after all causes were added.
func (c *causes) prepare() {
	slices.SortStableFunc(c.all, func(a, b cause) int { return cmp.Compare(a.start, b.start) })
	until := minTime
	for _, a := range c.all {
		until = max(until, a.notAfter)
		c.until = append(c.until, until)
	}
}

// canExplain reports whether one of the causes explains the result of a read. It ignores causes that certainly happened
// before earliest. It also ignores the command that has read the key, unless this command is a transaction, which can
// change a key before it reads it.
func (c *causes) canExplain(r *read, earliest time.Duration) bool {
	n := sort.Search(len(c.all), func(i int) bool { return c.all[i].start > r.call.end })
	if n == 0 || c.until[n-1] < earliest { // all causes from before the end of the read are too old
		return false
	}
	for i := n - 1; i >= 0; i-- {
		a := c.all[i]
		if a.notAfter >= earliest && (a.call != r.call || a.call.exec) {
			return true
		}
	}
	return false
}

// String describes the read in a message.
func (r *read) String() string {
	switch r.kind {
	case nothing, zero:
		return r.call.String() + " finds nothing"
	case present, listed:
		return r.call.String() + " finds something"
	}
	return fmt.Sprintf("%s reads %q", r.call, r.value)
}

// String returns the command with its session and times.
func (c *Call) String() string {
	var words []string
	for _, args := range c.commands {
		words = append(words, strings.Join(args, " "))
	}
	end := "open"
	if c.end != maxTime {
		end = c.end.String()
	}
	return fmt.Sprintf("%.80q (session %d, %v to %s)", strings.Join(words, "; "), c.session, c.start, end)
}
