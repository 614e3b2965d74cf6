package scripts

import (
	"regexp"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/resp"
)

// A proxy that lacks the text of a digest cannot guard it, and Redis can neither show nor drop a script. So proxies that have the text
// leave notes beside it in the script cache: empty scripts whose text follows from the digest. The notes last as long as the script.

// notes is a set of notes on one script.
type notes uint8

const (
	noteSearches       notes = 1 << iota // it names a command that searches
	noteAlwaysSearches                   // each call searches, and the text makes no hash tag
	noteLeavesDatabase                   // see databases.go
	noteRefused                          // a guard has refused one of its searches or flushes
	noteAlwaysWide                       // each call searches keys with any hash tag
	noteOnlyKEYS                         // it needs no guard for its keys, and does not search
)

// noteWords has the text of each note, by the number of its bit. All releases must agree on them.
var noteWords = [...]string{"searches", "always searches", "names a database", "was refused", "always searches widely", "uses only KEYS"}

// scripts returns the texts of the notes on a digest.
func (set notes) scripts(d Digest) (texts []string) {
	for bit, words := range noteWords {
		if set&(1<<bit) != 0 {
			texts = append(texts, "-- Ringmain, script "+string(d[:])+" "+words+"\nreturn")
		}
	}
	return texts
}

// mayMakeTag matches each text with a brace in a string, and a few others.
var mayMakeTag = regexp.MustCompile(`(['"]|\[=*\[)[^'"\n]*\{`)

// notesOn returns those that go to a server before a script.
func (k *Known) notesOn(s *Script) (set notes) {
	if s.isDerived {
		return 0
	}
	a := s.analysed()
	if a.searches || a.anyName && quotesSearch(s.Body) {
		set |= noteSearches
	}
	if !k.Lenient && set == 0 && a.onlyKEYS && !s.use().TakesLock && !s.use().MovesJobs { // a cache must see these
		set |= noteOnlyKEYS
	}
	if a.alwaysSearches && !mayMakeTag.MatchString(s.Body) {
		set |= noteAlwaysSearches
	}
	if a.alwaysWide {
		set |= noteAlwaysWide
	}
	if a.leavesDatabase {
		set |= noteLeavesDatabase
	}
	if k.Shared.wasRefused(s.Digest) {
		set |= noteRefused
	}
	return set
}

// LoadNotes must be called before a script is loaded on a connection.
func (k *Known) LoadNotes(s *Script, conn *backend.Conn) { k.loadNotes(k.notesOn(s), s.Digest, conn) }

func (k *Known) loadNotes(set notes, d Digest, conn *backend.Conn) {
	for _, text := range set.scripts(d) {
		k.Shared.noteDerived(DigestOf([]byte(text)))
		conn.Send(Ignored{}, 0, resp.AppendCommand(nil, "SCRIPT", "LOAD", text), false, true)
	}
}

// Ignored receives the reply to a SCRIPT LOAD on which nothing depends. A server that refuses a note also refuses its script.
type Ignored struct{}

// Reply implements backend.Receiver.
func (Ignored) Reply(uint64, []byte, bool) {}

// Failed implements backend.Receiver.
func (Ignored) Failed(uint64, *backend.Failure) {}

// notesFor is how long a loop relies on the notes that it has read or written for a script.
const notesFor = time.Second

// noteRefusal tells all servers of a pool if the error reply of a guarded script is a refusal of a search or a flush.
func (g *Planner) noteRefusal(pool string, s *Script, reply []byte) {
	isRefusal := missesKeys.isIn(reply) || barredFlush.isIn(reply)
	if !isRefusal || g.loop.Elapsed() < s.nextRefusalNote {
		return
	}
	s.nextRefusalNote = g.loop.Elapsed() + notesFor
	g.known.Shared.refuse(s.Digest)
	for number, listed := range g.servers.Snapshot().Servers {
		if server := g.servers.Server(int32(number)); listed.Pool == pool && server.Address() != "" {
			g.known.loadNotes(noteRefused, s.Digest, server.Conn(2, 0))
		}
	}
}

func (sh *Shared) refuse(d Digest) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.refused = remember(sh.refused, d)
}

func (sh *Shared) wasRefused(d Digest) bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.refused[d]
}

// readNotes are the notes on a script whose text is unknown. expires is by Loop.Elapsed.
type readNotes struct {
	notes   notes
	expires time.Duration
}

// noteReading asks a server for a script and its notes. It implements backend.Receiver.
type noteReading struct {
	known           *Known
	digest          Digest
	asked           time.Duration // by Loop.Elapsed
	reply           []byte
	ended, isFailed bool
	then            func() // may be nil
}

// NotesReady is called before an EVALSHA whose text no loop has is executed or queued. It returns false if the session has to wait for the
// notes. These are read before each call that may search, because another proxy may just have refused one. key is nil without keys.
func (g *Planner) NotesReady(s Session, call *Call, d Digest, key []byte, args [][]byte) bool {
	c, k := s.Checker(), g.known
	if call.notes == nil || call.notes.digest != d {
		last, now := k.noted[d], g.loop.Elapsed()
		if now < last.expires && last.notes&^(noteLeavesDatabase|noteOnlyKEYS) == 0 && !spellsSearch(args[3:]) || !g.mayRefuse(s, key) {
			return true
		}
		place, request := c.Snapshot.Pick(c.Scope, key), notesRequest(d)
		if !s.Admits(place, len(request)) {
			return false
		}
		call.notes = &noteReading{known: k, digest: d, asked: now}
		s.ConnTo(place).Send(call.notes, 0, request, false, true) // it may take as long as the call
		call.notes.then = s.Writable
	}
	reading := call.notes
	switch {
	case !reading.ended:
		s.AwaitWritable()
	case reading.isFailed: // the call fails, too, or waits for the server and asks again
		call.notes = nil
	}
	return reading.ended
}

// notesRequest asks whether a server has a script, and each note on it.
func notesRequest(d Digest) []byte {
	words := []string{"SCRIPT", "EXISTS", string(d[:])}
	for _, text := range (^notes(0)).scripts(d) {
		note := DigestOf([]byte(text))
		words = append(words, string(note[:]))
	}
	return resp.AppendCommand(nil, words...)
}

// Reply implements backend.Receiver.
func (r *noteReading) Reply(_ uint64, b []byte, last bool) {
	const maxReply = 64
	if r.reply = append(r.reply, b[:min(len(b), maxReply-len(r.reply))]...); !last {
		return
	}
	var found notes
	_, rest, _ := resp.Array(r.reply)
	for bit := 0; len(rest) > 0; bit++ { // the first is for the script itself
		var element []byte
		element, rest, _ = resp.Element(rest)
		if n, _ := resp.Integer(element); n == 1 {
			found |= 1 << bit
		}
	}
	k := r.known
	if k.noted == nil || len(k.noted) >= maxRemembered {
		k.noted = map[Digest]readNotes{}
	}
	k.noted[r.digest] = readNotes{found >> 1, r.asked + notesFor}
	if found&1 == 0 && !resp.IsError(r.reply) { // the script may arrive at any moment
		delete(k.noted, r.digest)
	}
	r.end()
}

// Failed implements backend.Receiver.
func (r *noteReading) Failed(uint64, *backend.Failure) {
	r.isFailed = true
	r.end()
}

func (r *noteReading) end() {
	if r.ended = true; r.then != nil {
		r.then()
	}
}

// refusesSearches reports whether the guard of a call with this first key would check its searches.
func (g *Planner) refusesSearches(c Checker, key []byte) bool {
	pool := c.Snapshot.PoolOf(c.Scope, key)
	return pool.Servers > 1 && !g.codeFor(c, pool.Name, key).isWhole
}

// mayRefuse reports whether the guard of a call with this first key would refuse keys, searches or flushes.
func (g *Planner) mayRefuse(s Session, key []byte) bool {
	c := s.Checker()
	return key != nil && (g.refusesSearches(c, key) || !c.Lenient && g.codeFor(c, c.PoolName(key), key).routes != "") || barredFor(s) != 0
}

// needsText reports whether a call of a script with these notes must not run without a guard: one has refused the script, or would
// refuse this call, whose search no hash tag narrows. args are its keys and further arguments.
func (g *Planner) needsText(s Session, set notes, keys *locate.Keys, args [][]byte) bool {
	if set&noteRefused != 0 {
		return g.mayRefuse(s, keys.First)
	}
	c := s.Checker()
	hasTag := func(arg []byte) bool { return len(c.Snapshot.HashedPart(c.Scope, arg)) < len(arg) }
	isWide := set&noteAlwaysWide != 0 || set&noteAlwaysSearches != 0 && !slices.ContainsFunc(args, hasTag)
	return isWide && keys.Found && g.refusesSearches(c, keys.First) && !c.Snapshot.IsAnchored(c.Scope, keys.First)
}

// spellsSearch reports whether a script that takes its commands from these arguments may search.
func spellsSearch(args [][]byte) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool {
		return len(arg) <= len("randomkey") && slices.ContainsFunc(searchNames, func(name string) bool { return command.IsWord(arg, name) })
	})
}

// quotesSearch reports whether a text has the name of a command that searches in quotes.
func quotesSearch(text string) bool {
	return slices.ContainsFunc(searchNames, func(name string) bool { return isQuotedIn(text, name) })
}
