package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// The rules that the ledger checks.
var (
	errLastCopy   = errors.New("a last copy is deleted")
	errTrespass   = errors.New("another pool's server is changed")
	errStrayShown = errors.New("a client reads a hidden copy")
	errWentHome   = errors.New("a leftover goes home")
	errNeedless   = errors.New("a key is missing or old, although nothing has happened to its server")
	errNewPool    = errors.New("a new pool begins in place of the recorded one")
)

// ledger has the history of each key. It relies on what the servers execute, and not on what Ringmain believes.
type ledger struct {
	writes  map[string][]*keyWrite // by key
	written int                    // their number
	dumped  map[string]*disk       // the server from which each key was last read with DUMP
	ids     map[string]bool        // of the pools that the operator has had
	used    string                 // the id of the one that clients have used last

	// sweptAgain has the old values that Ringmain has deleted after a dump revived them, see passesForALeftover.
	sweptAgain map[*keyWrite]bool

	// damaged is when keys may last have been lost, replaced or revived by the operator. keyDamaged has this time by key.
	damaged    time.Duration
	keyDamaged map[string]time.Duration
	// accepted covers adopt and rehome, emptied adopt --empty, and cleaned clean --leftovers --yes.
	// forced covers the commands that give up the keys of a server that is out.
	accepted, emptied, cleaned, forced consent
	// mayBegin is set if the proxies were started without any sign of the pool. mayStray is set if the only sign was of another one.
	mayBegin, mayStray bool
	started            time.Duration // when the proxies were last started
	hasBegun           bool          // they have served a client since then

	fault error
	// blind is set once the pool has taken another pool for itself, see noteStart. The run proves nothing from then on.
	blind bool
}

// consent is the time for which an operator's command may have been at work.
type consent struct {
	pending int
	until   time.Duration
}

// since reports whether such a command has been at work at this time or later.
func (c *consent) since(t time.Duration) bool { return c.pending > 0 || c.until >= t }

func newLedger() ledger {
	return ledger{
		writes: map[string][]*keyWrite{}, dumped: map[string]*disk{}, ids: map[string]bool{}, sweptAgain: map[*keyWrite]bool{},
		keyDamaged: map[string]time.Duration{},
	}
}

func (l *ledger) isOver() bool { return l.fault != nil || l.blind }

func (r *carelessRun) fail(rule error, format string, args ...any) {
	if r.isOver() {
		return
	}
	r.fault = fmt.Errorf("%w, at %v: %s", rule, r.w.Now(), fmt.Sprintf(format, args...))
	r.w.Logf("ledger", "%v", r.fault)
}

// noteDamage is called when any key may have been lost, replaced or revived.
func (r *carelessRun) noteDamage() {
	r.noteDamageTo(carelessKeysWhere(func(string) bool { return true }))
}

// noteDamageTo is noteDamage for some keys.
func (r *carelessRun) noteDamageTo(keys []string) {
	r.damaged = r.w.Now()
	for _, key := range keys {
		r.keyDamaged[key] = r.damaged
	}
}

// carelessKeysWhere returns the clients' keys that meet a condition.
func carelessKeysWhere(cond func(key string) bool) (keys []string) {
	for i := range carelessKeys {
		if key := carelessKey(i); cond(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// noteDamageOf is called when a server is back, because other data only takes effect then.
func (r *carelessRun) noteDamageOf(d *disk) {
	if n := len(d.losses); n > 0 && d.losses[n-1].at >= d.crashed {
		r.noteDamageTo(d.atRisk)
	}
}

// mayHaveLost reports whether the operator may have undone the write of a key at a time.
func (r *carelessRun) mayHaveLost(key string, t time.Duration) bool {
	return keyWasRestored.when(r.keyDamaged[key] >= t) || operatorVouched.when(r.accepted.since(t)) ||
		operatorGaveUpKeys.when(r.emptied.since(t) || r.forced.since(t))
}

// noteStart is called when a proxy starts or reloads, and when a server changes. It finds out what the file lets a proxy know. A server
// that is down counts with the data that it will load, because a start waits for longer than any downtime.
//
// If none of the pool's own servers in the file has a record, the file can also be a correct one for the other
// pool: if a mistyped node has the same name there, or if it has all servers of that pool, whose nodes it may rename.
func (r *carelessRun) noteStart() {
	if r.hasBegun && !r.shared { // in a fleet, each new coordinator has a start
		return
	}
	hasRecord := false
	hasNote := false
	hasData := false
	sameName := false
	for _, n := range r.nodes {
		switch d := r.diskAt(n.Address); {
		case d == nil:
		case d.neighbours:
			sameName = sameName || r.neighbours != "" && slices.Contains(r.neighbourNodes(), n)
		case d.record.isAt(n.Address):
			hasNote = hasNote || d.record.isNote()
			hasRecord = hasRecord || !d.record.isNote()
		default:
			hasData = hasData || len(d.copies) > 0 || d.record.text != ""
		}
	}
	r.mayBegin = r.mayBegin || !hasRecord && (hasData || !hasNote) // dumps at new addresses are a new pool
	hasAll := !slices.ContainsFunc(r.disks, func(d *disk) bool { return d.neighbours && !r.nodes.has(d.Address()) })
	r.mayStray = r.mayStray || (sameName || hasAll) && !hasRecord
}

// executes is called before a server executes a command.
func (r *carelessRun) executes(host *server, client int64, raw [][]byte) {
	d := r.diskAt(host.Address())
	command := strings.ToUpper(string(raw[0]))
	switch command {
	case "PING", "HELLO", "SELECT", "EVAL": // the commands in a script follow
		return
	}
	sender, connection := host.Sender(client)
	args := make([]string, len(raw))
	for i, word := range raw {
		args[i] = string(word)
	}
	args[0] = command
	if changesData(args) && d.neighbours != (sender == neighbourHost) {
		r.trespass(d, sender, args)
	}
	if sender == neighbourHost {
		if command == "SET" && args[1] == state.MarkerKey {
			d.record = parseRecord(args[2])
		}
		return
	}
	if d.neighbours {
		return
	}
	r.enter(d, args)
	r.spring(stepOf(d, args, strings.HasSuffix(connection, peers.CopierSuffix)))
}

// changesData reports whether a command writes or deletes.
func changesData(args []string) bool {
	return slices.Contains([]string{"SET", "DEL", "UNLINK", "RESTORE", "FLUSHALL", "FLUSHDB"}, args[0])
}

func (r *carelessRun) trespass(d *disk, sender string, args []string) {
	if fileFitsOtherPool.when(r.mayStray) && !r.isOver() {
		r.blind = true
		r.counts[fileFitsOtherPool.event]++
	}
	r.fail(errTrespass, "%s sends %.200q to %s", sender, args, r.nameOf(d.server))
}

// enter checks and records a command on one of the pool's servers.
func (r *carelessRun) enter(d *disk, args []string) {
	now := r.w.Now()
	command := args[0]
	key := ""
	if len(args) > 1 {
		key = args[1]
	}
	switch {
	case command == "SCAN":
		d.scanned = now
	case command == "GET" && key == state.MarkerKey, command == "INFO" && key == "stats", command == "TYPE":
		d.looked = now
	case command == "SET" && key == state.MarkerKey:
		r.enterRecord(d, parseRecord(args[2]))
	case command == "UNLINK":
		for _, key := range args[1:] {
			r.enterDeletion(d, key, false)
		}
	case command == "FLUSHALL" || command == "FLUSHDB":
		for _, key := range slices.Sorted(maps.Keys(d.copies)) {
			r.enterDeletion(d, key, true)
		}
		d.record = poolRecord{}
	case !strings.HasPrefix(key, "key"):
	case command == "GET":
		r.enterRead(d, key)
	case command == "SET":
		r.enterWrite(d, key, args[2])
	case command == "DEL":
		r.enterWrite(d, key, "")
	case command == "DUMP":
		r.dumped[key] = d
		d.dumps[key] = d.copies[key]
	case command == "RESTORE":
		r.enterCopy(d, key)
	}
}

// enterRecord notes a new marker.
func (r *carelessRun) enterRecord(d *disk, m poolRecord) {
	d.record = m
	if d.restored { // its data takes effect
		r.noteDamageTo(d.atRisk)
	}
	d.restored = false
	d.atRisk = nil
	if !r.ids[m.id] {
		r.ids[m.id] = true
		r.noteDamage()
		if !fileHasOnlyNewServers.when(r.mayBegin) && !adoptBeginsAPool.when(r.accepted.since(r.started) || r.emptied.since(r.started)) {
			r.fail(errNewPool, "%s gets the marker %s", r.nameOf(d.server), m.text)
		}
	}
	if r.mutant.marks != nil {
		r.mutant.marks(r, d)
	}
}

// noteUse notes which of the operator's pools clients use. A file without any sign of the first one begins another.
func (r *carelessRun) noteUse(d *disk) {
	r.hasBegun = r.hasBegun || r.processes[0].serves
	if d.record.id != r.used {
		r.used = d.record.id
		r.noteDamage()
	}
	if newerRecordElsewhere.when(slices.ContainsFunc(r.disks, func(other *disk) bool { return other.outranks(d) })) {
		r.noteDamage()
	}
}

// outranks reports whether a server has a newer record of the pool than one that is in use after a restore, and does not list it.
//
// No proxy can know of this server. When a file lists it again, the newest record wins, and so its keys are back.
func (d *disk) outranks(used *disk) bool {
	m := d.record
	if m.id != used.record.id || m.Epoch < used.record.Epoch || len(used.losses) == 0 || m.isNote() || !m.isAt(d.Address()) {
		return false
	}
	return used.record.Layout != nil && !nodeList(used.record.Layout.WithKeys()).has(d.Address()) && m.move() != used.record.move()
}

func (r *carelessRun) enterWrite(d *disk, key, value string) {
	r.noteUse(d)
	r.written++
	w := &keyWrite{number: r.written, value: value, at: r.w.Now()}
	r.writes[key] = append(r.writes[key], w)
	delete(d.copies, key)
	if value != "" {
		d.copies[key] = keyCopy{write: w}
	} else {
		d.deletions = append(d.deletions, w)
	}
	r.hideOthers(d, key)
}

func (r *carelessRun) enterRead(d *disk, key string) {
	r.counts["reads"]++
	r.noteUse(d)
	c, has := d.copies[key]
	if has && c.hidden > 0 && !operatorVouched.when(r.accepted.since(c.hidden)) {
		r.fail(errStrayShown, "%s has %s=%s, which clients did not see at %v", r.nameOf(d.server), key, c.write.value, c.hidden)
	}
	if has {
		r.counts["hits"]++
		c.hidden = 0
		d.copies[key] = c
	}
	if all := r.writes[key]; len(all) > 0 {
		last := all[len(all)-1]
		if current := c.write == last || !has && last.value == ""; !current && !r.mayHaveLost(key, last.at) {
			r.fail(errNeedless, "%s does not have %s=%q from %v", r.nameOf(d.server), key, last.value, last.at)
		}
	}
	r.hideOthers(d, key)
}

// hideOthers is called when a client uses a key on a server. The copies that differ from that one must stay hidden.
//
// A restored server that Ringmain has not used yet may get back the keys that it had in its backup. A file that only lists
// such servers is how a whole pool is restored.
func (r *carelessRun) hideOthers(used *disk, key string) {
	for _, d := range r.disks {
		if c, has := d.copies[key]; has && c.write != used.copies[key].write && d.record.id == used.record.id {
			if (backupShowsItsKeys.when(d.restored) || newerRecordElsewhere.when(d.outranks(used))) && d.owns(key) {
				continue
			}
			c.hidden = r.w.Now()
			d.copies[key] = c
		}
	}
}

// enterCopy notes a RESTORE, which has the result of the latest DUMP. It is from a move if the marker says so, and else from rehome.
func (r *carelessRun) enterCopy(d *disk, key string) {
	source := r.dumped[key]
	c := source.dumps[key]
	if _, taken := d.copies[key]; taken || c.write == nil {
		return
	}
	if d.record.Phase == "" {
		r.counts["strays that go home"]++
		hasLostKeys := r.damaged >= c.moved || r.emptied.since(c.moved) || r.forced.since(c.moved)
		if c.moved > 0 && !leftoverMayBeNeeded.when(hasLostKeys) && !source.owns(key) {
			r.fail(errWentHome, "%s=%s on %s is from the move at %v", key, c.write.value, r.nameOf(source.server), c.moved)
		}
		d.copies[key] = keyCopy{write: c.write}
		return
	}
	r.counts["keys that move"]++
	c.moved = r.w.Now()
	d.copies[key] = c
	if left := source.copies[key]; left.write == c.write {
		left.moved = c.moved
		source.copies[key] = left
	}
}

// enterDeletion checks the deletion of a key by Ringmain. whole is set if the server is flushed.
func (r *carelessRun) enterDeletion(d *disk, key string, whole bool) {
	if key == state.MarkerKey {
		d.record = poolRecord{}
	}
	c, has := d.copies[key]
	if !has {
		return
	}
	delete(d.copies, key)
	excuse := r.excuse(d, key, c.write, whole)
	if excuse == "" {
		r.fail(errLastCopy, "%s=%s from %v on %s, whose marker is %s", key, c.write.value, c.write.at, r.nameOf(d.server), d.record.text)
	}
	r.counts[excuse]++
}

// excuse says why Ringmain may delete a value on a server, or returns "".
func (r *carelessRun) excuse(d *disk, key string, w *keyWrite, whole bool) string {
	now := r.w.Now()
	switch {
	case r.isSuperseded(key, w):
		return "deletions of spare copies"
	case whole && r.emptied.since(now):
		return emptiedByAdopt.event
	case whole:
		return ""
	case r.cleaned.since(now) && !d.owns(key):
		return deletedByClean.event
	case r.passesForALeftover(d, key, w):
		r.sweptAgain[w] = true
		return revivedLeftover.event
	}
	for _, other := range r.disks {
		for _, l := range other.losses {
			if excuse := l.excuse(d, key, w, now); other != d && excuse != "" {
				return excuse
			}
		}
	}
	return ""
}

// lastLook is how long a deletion may be on its way after Ringmain has last looked at the key's owner.
const lastLook = 100 * time.Millisecond

// excuse has the two cases in which no design can keep the last copy: the value w on d, of which another server has lost its own.
func (l loss) excuse(d *disk, key string, w *keyWrite, now time.Duration) string {
	lost, had := l.had[key]
	switch {
	case !had || lost.write.number < w.number:
		return ""
	// Ringmain has found the key, and then its owner intact. No command covers two servers, so the deletion comes later still.
	case l.looked >= d.scanned && now-l.looked < lastLook:
		return ownerFailsAfterLastLook.event
	// This looks like any restart of a server that saves now and then, after which no operator may be needed.
	case l.loaded.record.move() == d.record.move() && l.loaded.record.text != "" && lost.write.at >= l.loaded.at:
		return ownerLosesLaterWrite.event
	}
	return ""
}

// isSuperseded reports whether a server of the pool has this value of a key or a later one, or a client has deleted the key since. A
// write no longer counts if a restore has undone it, because the operator wants the earlier value back.
func (r *carelessRun) isSuperseded(key string, w *keyWrite) bool {
	for _, d := range r.own() {
		if c, has := d.copies[key]; has && c.write.number >= w.number {
			return true
		}
	}
	return r.isDeleted(key, w)
}

// isDeleted reports whether a client has deleted a key after a write, and no restore has undone that.
func (r *carelessRun) isDeleted(key string, w *keyWrite) bool {
	return slices.ContainsFunc(r.writes[key], func(later *keyWrite) bool {
		return later.number > w.number && slices.ContainsFunc(r.disks, func(d *disk) bool { return slices.Contains(d.deletions, later) })
	})
}

// passesForALeftover reports whether a client has overwritten or deleted a value that a server has from a dump of a move.
//
// Such a server looks like one that has left before its sweep. So it may join again without an operator, and rehome leaves
// its keys out.
func (r *carelessRun) passesForALeftover(d *disk, key string, w *keyWrite) bool {
	return d.hasLoadedAMove() && !d.owns(key) && r.writes[key][len(r.writes[key])-1] != w
}

// hasLoadedAMove reports whether a server has no weight, and its latest dump is from the copy or the switch of a move.
func (d *disk) hasLoadedAMove() bool {
	m := d.record
	return m.Layout != nil && m.Layout.Servers[m.Self].Weight == 0 && len(d.losses) > 0 && d.losses[len(d.losses)-1].loaded.record.Phase != ""
}

// owns reports whether a key belongs to a server, by its marker.
func (d *disk) owns(key string) bool {
	if d.record.Layout == nil {
		return true
	}
	if d.record.owner == nil {
		owner, err := d.record.Layout.Owner()
		if err != nil {
			panic(err)
		}
		d.record.owner = owner
	}
	return d.record.owner([]byte(key)) == d.record.Self
}

// checkLedger returns an error if the ledger has missed a change on a server.
func (r *carelessRun) checkLedger() (err error) {
	for _, d := range r.own() {
		for i := range carelessKeys {
			key := carelessKey(i)
			want := cmp.Or(d.copies[key].write, &keyWrite{}).value
			if got, _ := d.Get(0, key); got != want {
				err = fmt.Errorf("%s has %s=%q, but the ledger says %q", r.nameOf(d.server), key, got, want)
			}
		}
	}
	return err
}
