package simtest

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
)

// disk is a server of a carelessRun, with what the ledger knows about its data.
type disk struct {
	*server
	contents
	neighbours bool // it belongs to the other pool
	down       bool
	loading    simredis.Snapshot // while it is down
	// scanned is when its present process has last executed a SCAN, and looked when it has last shown its marker or keys to Ringmain.
	scanned, looked time.Duration
	losses          []loss
	restored        bool               // it has loaded a dump, and has not got a marker since
	atRisk          []string           // the keys that the dumps since its last marker can have changed
	crashed         time.Duration      // when it last went down
	dumps           map[string]keyCopy // what it has last returned for DUMP
}

// contents has the history of the data on a server.
type contents struct {
	copies map[string]keyCopy
	record poolRecord
	// deletions has the DELs that these data have undergone.
	deletions []*keyWrite
}

// keyCopy is a key on one server.
type keyCopy struct {
	write *keyWrite
	// hidden is when a client has last used the key on another server, which had another value or none. It is 0 if none has.
	hidden time.Duration
	// moved is when a move has last read or written this copy, or 0.
	moved time.Duration
}

// keyWrite is a SET or a DEL of a client.
type keyWrite struct {
	number int    // in the order of execution
	value  string // "" for DEL
	at     time.Duration
}

// dump is a backup of a server. The zero value is empty.
type dump struct {
	data simredis.Snapshot
	contents
	at time.Duration
}

// backup has a dump of each server, in the order of carelessRun.disks.
type backup []*dump

// loss is the moment at which a server was given other data.
type loss struct {
	at     time.Duration
	looked time.Duration // as in disk
	had    map[string]keyCopy
	loaded *dump
}

// poolRecord is a marker, or the zero value.
type poolRecord struct {
	text, id    string
	Epoch       uint64
	Incarnation string
	RunID       string `json:"run_id"`
	Layout      *state.Layout
	Self        int
	Phase       string
	Leftovers   bool
	owner       func(key []byte) int // see disk.owns
}

func parseRecord(text string) poolRecord {
	m := poolRecord{text: text}
	if err := json.Unmarshal([]byte(text), &m); err != nil {
		panic(err)
	}
	m.id = m.word("id")
	return m
}

// word returns the value of a word such as id=3f9a in the marker, or "".
func (m poolRecord) word(name string) string {
	_, rest, _ := strings.Cut(m.Incarnation, " "+name+"=")
	value, _, _ := strings.Cut(rest, " ")
	return value
}

// move returns the name of the latest move.
func (m poolRecord) move() string {
	name, _, _ := strings.Cut(m.word("moves"), ",")
	return name
}

func (m poolRecord) isNote() bool { return state.IsNote(m.text) }

// isAt reports whether the marker was written to a server at this address, which had keys or was retired.
func (m poolRecord) isAt(address string) bool {
	if m.Layout == nil {
		return false
	}
	self := m.Layout.Servers[m.Self]
	return self.Address == address && (self.Weight > 0 || m.isNote())
}

// data returns what the server has, or will have when it is back.
func (d *disk) data() simredis.Snapshot {
	if d.down {
		return d.loading
	}
	return d.Snapshot()
}

func (d *disk) dump(now time.Duration) *dump {
	return &dump{data: d.data(), contents: contents{maps.Clone(d.copies), d.record, slices.Clone(d.deletions)}, at: now}
}

func (r *carelessRun) backUp() backup {
	var all backup
	for _, d := range r.disks[:ownServers] {
		all = append(all, d.dump(r.w.Now()))
	}
	r.backups = append(r.backups, all)
	return all
}

// keysChangedBy returns the keys that may be lost, replaced or revived if the server loads a dump. These are all keys if the dump has the
// record of another layout, or a move is in progress.
func (d *disk) keysChangedBy(from *dump) []string {
	m := from.record
	otherLayout := m.text != "" && (m.id != d.record.id || m.move() != d.record.move() || m.Phase != "")
	return carelessKeysWhere(func(key string) bool {
		return otherLayout || d.record.Phase != "" || d.owns(key) || d.copies[key].write != nil || from.copies[key].write != nil
	})
}

// load restarts a server with other data, after it has been down for a while.
func (r *carelessRun) load(d *disk, from *dump, down time.Duration) {
	if d.down || d.neighbours {
		return
	}
	r.w.Logf("operator", "%s loads the dump from %v, with %d keys and the marker %s",
		r.nameOf(d.server), from.at, len(from.copies), from.record.text)
	d.atRisk = append(d.atRisk, d.keysChangedBy(from)...)
	r.noteDamageTo(d.atRisk)
	d.losses = append(d.losses, loss{at: r.w.Now(), looked: d.looked, had: d.copies, loaded: from})
	before := d.record
	d.contents = contents{map[string]keyCopy{}, from.record, slices.Clone(from.deletions)}
	d.restored = true
	for key, c := range from.copies {
		if c.hidden > 0 && d.owns(key) { // the operator wants clients to see the backup
			c.hidden = 0
		}
		d.copies[key] = c
	}
	r.reboot(d, from.data, down, before)
}

// crash restarts a server with all its data.
func (r *carelessRun) crash(d *disk, down time.Duration) {
	if !d.down {
		r.w.Logf("operator", "%s crashes for %v", r.nameOf(d.server), down)
		r.reboot(d, d.Snapshot(), down, d.record)
	}
}

// reboot is the common part of load and crash. before is the marker that the server has had.
func (r *carelessRun) reboot(d *disk, data simredis.Snapshot, down time.Duration, before poolRecord) {
	d.Crash()
	d.down = true
	d.loading = data
	d.crashed = r.w.Now()
	r.noteStart()
	d.looked = 0
	r.chaos.After(down, func() {
		d.Restart(data)
		d.down = false
		r.noteDamageOf(d)
		r.noteStart()
		if r.mutant.loads != nil {
			r.mutant.loads(r, d, before)
		}
	})
}
