package history

import (
	"slices"
	"strings"
	"time"

	"ringmain/internal/command"
	"ringmain/resp"
)

// stateKind says what is known about a key: after a write, or from the result of a read.
type stateKind int

const (
	text    stateKind = iota // the key has a known value
	nothing                  // the key does not exist
	number                   // only for writes: the value is a number, but it is unknown which number
	present                  // only for reads: the key exists, but the reply does not show its value
	listed                   // only for reads: the same as present, but the reply was a list of keys
	zero                     // only for reads: the key does not exist or is "0"
)

// write is a change of one key.
type write struct {
	call  *Call
	kind  stateKind
	value string
	// executedBy is a time at which the write had certainly been executed. It is maxTime if the write was perhaps not
	// executed. notAfter is the latest time at which the write can be executed.
	executedBy, notAfter time.Duration
	// acked is set if the write was acknowledged, and refused if it was certainly not executed.
	acked, refused bool
	// nextExecutedBy is a time at which the session's next write to the key had certainly been executed.
	nextExecutedBy time.Duration
}

// read is a read of one key.
type read struct {
	call  *Call
	kind  stateKind
	value string
}

// everyKey is a name that stands for all keys.
const everyKey = "\x00every"

// gap is an event that may have removed a key at some time between start and notAfter. If the key was written later, it
// exists again.
type gap struct {
	key             string
	start, notAfter time.Duration
	// ttl is true if the event is the end of a TTL. life is the write that set this TTL. life is nil if a command set the
	// TTL without writing the key. If life is not nil, use life.notAfter instead of gap.notAfter, because the checker
	// lowers it when a read shows that the write was executed.
	life *write
	ttl  bool
}

// key has everything that is known about one key.
type key struct {
	name   string
	writes []*write
	reads  []read
	gaps   []gap
	// keeps is set if a command such as INCR may have changed the key without removing its TTL.
	keeps bool
}

// events has the reads and writes of all calls, by key.
type events struct {
	looseClocks bool
	keys        map[string]*key
	names       []string // the names of the keys, in the order in which they were first used
	every       key      // the writes and gaps that concern all keys, see everyKey
}

// events collects the reads and writes of all calls, and the gaps that the test has recorded.
func (h *History) events() *events {
	e := &events{looseClocks: h.looseClocks, keys: map[string]*key{}}
	for _, c := range h.calls {
		if e.addCall(c); h.forgetsFailed {
			e.addForgetting(c)
		}
	}
	for _, g := range h.gaps {
		k := e.key(g.key)
		k.gaps = append(k.gaps, g)
	}
	for _, k := range e.keys {
		k.writes = append(k.writes, e.every.writes...)
		k.gaps = append(k.gaps, e.every.gaps...)
		for i := range k.gaps {
			if k.gaps[i].ttl && k.keeps { // a later write may have kept the TTL, so the end of the TTL may also remove the value of the later write
				k.gaps[i].notAfter, k.gaps[i].life = maxTime, nil
			}
		}
	}
	return e
}

// addForgetting adds a gap for each key that a call writes, if no server has answered it.
func (e *events) addForgetting(c *Call) {
	err, failed := c.reply.(error)
	if !failed || !strings.HasPrefix(err.Error(), "CLUSTERDOWN ") && !strings.HasPrefix(err.Error(), "UNCERTAIN ") {
		return
	}
	end := c.end
	if err == errLost { // the proxy may only give up later
		end = maxTime
	}
	for _, words := range c.commands {
		args := command.ArgumentsOf(nil, resp.AppendCommand(nil, words...))
		cmd := command.Lookup(args)
		if cmd == nil || !cmd.MayWrite() || cmd.Name == "setnx" || cmd.Name == "msetnx" || slices.Contains(words, "NX") {
			continue
		}
		notAfter := end
		if _, isPlain := cmd.PlainWrite(args); !isPlain { // it loses its keys at a reroute, which can come later
			notAfter = maxTime
		}
		positions := cmd.KeyPositions(args)
		for i, ok := positions.Next(); ok; i, ok = positions.Next() {
			if k := e.key(words[i]); positions.Writes() {
				k.gaps = append(k.gaps, gap{start: c.start, notAfter: notAfter, key: words[i]})
			}
		}
	}
}

// key returns the entry of a key. If there is none yet, key creates it.
func (e *events) key(name string) *key {
	if name == everyKey {
		return &e.every
	}
	k := e.keys[name]
	if k == nil {
		k = &key{name: name}
		e.keys[name] = k
		e.names = append(e.names, name)
	}
	return k
}

// addRead adds a read.
func (e *events) addRead(c *Call, name string, kind stateKind, value string) {
	k := e.key(name)
	k.reads = append(k.reads, read{c, kind, value})
}

// addExistence adds a read that only shows whether the key exists.
func (e *events) addExistence(c *Call, name string, exists bool) {
	if exists {
		e.addRead(c, name, present, "")
	} else {
		e.addRead(c, name, nothing, "")
	}
}

// addWrite adds a write. o is the outcome of the command.
func (e *events) addWrite(c *Call, o outcome, name string, kind stateKind, value string) *write {
	added := &write{call: c, kind: kind, value: value, executedBy: maxTime, notAfter: c.notAfter, nextExecutedBy: maxTime}
	switch o {
	case done:
		added.acked, added.executedBy, added.notAfter = true, c.end, min(c.end, c.notAfter)
	case refused:
		added.refused = true
	}
	k := e.key(name)
	k.writes = append(k.writes, added)
	return added
}

// addTTL adds a gap for a TTL: the key may disappear when the TTL has passed. life is the write that sets the TTL. life is
// nil if the command only changes the TTL.
func (e *events) addTTL(c *Call, o outcome, name string, life *write, ttl time.Duration) {
	if o == refused {
		return
	}
	if e.looseClocks {
		ttl = 0
	}
	notAfter := c.notAfter
	if o == done {
		notAfter = min(c.end, c.notAfter)
	}
	k := e.key(name)
	k.gaps = append(k.gaps, gap{start: c.start + ttl, notAfter: notAfter, life: life, ttl: true})
}
