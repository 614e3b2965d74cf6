package patterns

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/store"
)

// RecordName is that of the text in which a quorum has its settled patterns, for proxies that reach no server of their pool.
const RecordName = "settled"

const (
	// maxRecords limits the pools of which a quorum has a record.
	maxRecords = 64
	// recordInterval is how often a coordinator checks the record. Other proxies do so once, within that time after a change.
	recordInterval = 30 * time.Second
	// recordDoubt is the time after a check in which a proxy writes a change at once, because its plan may have been the older one.
	recordDoubt = 3 * time.Second
)

// record has the patterns that are settled in the pool with some servers. Fleets that share a quorum often have the same names for their pools.
type record struct {
	Servers []string        `json:"servers"`
	Settled []state.Pattern `json:"settled"`
}

// records has the latest change last.
type records []record

// decodeRecords parses a text from a quorum. An invalid text counts as empty.
func decodeRecords(text string) *records {
	all := records{}
	if json.Unmarshal([]byte(text), &all) != nil || slices.ContainsFunc(all, func(r record) bool { return !isValid(r.Settled) }) {
		return &records{}
	}
	return &all
}

func (r record) sharesServer(other record) bool {
	return slices.ContainsFunc(r.Servers, func(address string) bool { return slices.Contains(other.Servers, address) })
}

func (all *records) put(r record) {
	if slices.ContainsFunc(*all, func(other record) bool { return encode(other) == encode(r) }) {
		return
	}
	*all = slices.DeleteFunc(*all, r.sharesServer)
	if len(r.Settled) > 0 {
		*all = append((*all)[max(0, len(*all)+1-maxRecords):], r)
	}
}

func addressesOf(nodes []state.Listed) (addresses []string) {
	for _, node := range nodes {
		if node.Name == "" {
			continue
		}
		for _, address := range node.Servers() {
			addresses = append(addresses, normal(address))
		}
	}
	slices.Sort(addresses)
	return addresses
}

// Recorder reads and writes the records of one pool. Only one goroutine may use it.
type Recorder struct {
	World pace.World
	// Open returns the register RecordName of a quorum in the file, or nil if it cannot store texts.
	Open func(quorum string) store.Register

	wanted     string        // the text of the latest record
	due        time.Duration // of the next check
	doubtUntil time.Duration // see recordDoubt
	decided    bool          // at the latest call of Write
}

// registers returns those of the quorums with patterns.
func (r *Recorder) registers(file File) (list []store.Register) {
	seen := map[string]bool{}
	for _, p := range file.Patterns {
		if register := r.Open(p.Quorum.Name); register != nil && !seen[p.Quorum.Name] {
			list, seen[p.Quorum.Name] = append(list, register), true
		}
	}
	return list
}

// Read returns the patterns that are settled in the pool with some nodes. ok is false if no quorum has answered.
func (r *Recorder) Read(ctx context.Context, file File, nodes []state.Listed) (settled []state.Pattern, ok bool) {
	own := record{Servers: addressesOf(nodes)}
	for _, register := range r.registers(file) {
		text, _, err := register.Load(ctx)
		if err != nil {
			continue
		}
		ok = true
		for _, found := range *decodeRecords(text) {
			if found.sharesServer(own) {
				settled = append(settled, found.Settled...)
			}
		}
	}
	return settled, ok
}

// Write is called regularly with a plan for which the proxy has a permit. The coordinator (decides) may lack a quorum, so the
// other proxies make up for it.
func (r *Recorder) Write(ctx context.Context, file File, plan *state.Plan, decides bool) {
	now, next := r.World.Clock(), record{addressesOf(plan.List()), filter(plan.Patterns.All(), isSettled)}
	if text := encode(next) + file.Digest(); text != r.wanted || decides && !r.decided {
		r.wanted, r.due = text, now
		if !decides && now >= r.doubtUntil {
			r.due += time.Duration(rand.New(r.World).Int64N(int64(recordInterval)))
		}
	}
	if r.decided = decides; now < r.due {
		return
	}
	r.due, r.doubtUntil = pace.Never, now+recordDoubt
	if decides {
		r.due = now + recordInterval
	}
	for _, register := range r.registers(file) {
		if !update(ctx, register, decodeRecords, func(all *records) { all.put(next) }) {
			r.due = r.World.Clock() + time.Second
		}
	}
}
