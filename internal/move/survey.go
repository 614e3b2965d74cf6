package move

import (
	"slices"
	"strconv"
	"time"

	"ringmain/internal/state/traits"
	"ringmain/internal/wording"
	"ringmain/resp"
)

// Estimate says what a move would take.
type Estimate struct {
	// Stored is the number of keys on the givers. Keys of them move, and take Bytes of memory.
	Stored, Keys, Bytes int64
	// Full is the error for the first taker without room for its new keys, or nil.
	Full error
	// Shifts has an element for each giver of keys, then one for each taker.
	Shifts []Shift
	// Pause is left to Copier.EstimatePause.
	Pause Pause
}

// Shift estimates how many keys a server gives and takes. Stored is the number of its keys before the move, if it gives any.
type Shift struct {
	Node   string `json:"node"`
	Stored int64  `json:"stored,omitempty"`
	Gives  int64  `json:"gives,omitempty"`
	Takes  int64  `json:"takes,omitempty"`
}

// gain is what a taker gets.
type gain struct{ keys, bytes float64 }

// Duration returns roughly how long the move takes at a rate in keys per second, or 0 for no limit.
func (e *Estimate) Duration(rate int) time.Duration {
	if rate == 0 || rate > fastest {
		rate = fastest
	}
	work := max(float64(e.Keys), float64(e.Bytes)/bytesPerKey) + DeleteCost*float64(e.Keys) + 2*ExamineCost*float64(e.Stored)
	return time.Duration(work / float64(rate) * float64(time.Second))
}

const (
	// sampleKeys is how many keys of a database Survey looks at.
	sampleKeys = 2000
	// keyOverhead is the memory of a key that used_memory_dataset leaves out, in bytes.
	keyOverhead = 48
)

// Survey tries the commands that the move needs, and estimates its size. It changes nothing. Call it before Start.
func (c *Copier) Survey() (e Estimate, err error) {
	gained := make([]gain, len(c.job.Servers))
	for _, p := range c.all {
		c.tryCommands(p)
	}
	for _, g := range c.givers {
		stored, keys := e.Stored, e.Keys
		if c.sample(g, &e, gained); e.Keys > keys {
			e.Shifts = append(e.Shifts, Shift{Node: g.Name, Stored: e.Stored - stored, Gives: e.Keys - keys})
		}
	}
	for _, t := range c.takers {
		if keys := int64(gained[t.index].keys + 0.5); keys > 0 {
			e.Shifts = append(e.Shifts, Shift{Node: t.Name, Takes: keys})
		}
		room, limited := freeMemory(t.info("memory"))
		if limited && gained[t.index].bytes > float64(max(0, room)) && e.Full == nil {
			e.Full = Impossible("node %q has room for %s, but would get about %s: raise its maxmemory", t.Name, wording.Size(max(0, room)), wording.Size(int64(gained[t.index].bytes)))
		}
	}
	return e, c.failure()
}

// tryCommands stops a connection if its account lacks a command that nearly every move needs.
func (c *Copier) tryCommands(p *party) {
	const key = reserved + "absent"
	var commands [][]string
	if p.Gives {
		commands = traits.GiverCommands(key)
	}
	if p.Takes && !(p.Unchecked && p.info("keyspace").AllKeys() > 0) {
		commands = append(commands, []string{"TIME"}, []string{"UNLINK", key}, []string{"RESTORE", key, "0", "invalid"})
	}
	if c.job.Embedded {
		return
	}
	commands = append(commands, []string{"SCAN", "0", "COUNT", "1"})
	for _, command := range commands {
		p.send(command...)
	}
	for _, command := range commands {
		// The payload of RESTORE is invalid on purpose.
		if refusal := p.next().refusal(); resp.IsUnsupported(refusal) && !isAboutPayload(refusal) {
			p.deny(traits.CommandName(command), refusal)
		}
	}
}

// sample adds the keys of a giver to an estimate, and what each taker gets to gained, by the index of the server.
func (c *Copier) sample(g *party, e *Estimate, gained []gain) {
	databases, counts := Databases(g.info("keyspace"), c.job.Refuges...)
	stored := int64(0)
	for _, n := range counts {
		stored += n
	}
	e.Stored += stored
	size := float64(g.info("memory").Number("used_memory_dataset"))/float64(max(1, stored)) + keyOverhead
	for i, database := range databases {
		g.mustUse(database)
		keys, each, complete := c.sampleMoving(g, counts[i])
		exact := complete && !c.job.Embedded // with few keys, the average is mostly the server's own memory
		for _, key := range keys {
			if exact {
				g.send("MEMORY", "USAGE", key)
			}
		}
		for _, key := range keys {
			bytes := each * size
			if exact {
				bytes = float64(g.expect("MEMORY USAGE").number())
			}
			to := &gained[c.destination(g, key)]
			to.keys, to.bytes = to.keys+each, to.bytes+bytes
			e.Bytes += int64(bytes)
		}
		e.Keys += int64(each*float64(len(keys)) + 0.5)
	}
}

// sampleMoving returns some moving keys of a giver's selected database, which has so many keys stored. Each stands for each keys.
// complete is set if it has seen all.
func (c *Copier) sampleMoving(g *party, stored int64) (keys []string, each float64, complete bool) {
	cursor := "0"
	for pages := 0; len(keys) < sampleKeys && pages < sampleKeys; pages++ {
		var page []string
		cursor, page = g.do("SCAN", cursor, "COUNT", strconv.Itoa(c.pageKeys())).page()
		if keys = append(keys, page...); cursor == "0" || cursor == "" {
			break
		}
	}
	each = float64(stored) / float64(max(1, len(keys)))
	return slices.DeleteFunc(keys, func(key string) bool { return c.destination(g, key) < 0 }), each, cursor == "0"
}
