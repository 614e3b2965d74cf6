// Package scripts stores the Lua scripts that clients have sent, so that EVALSHA works on every server. It also finds
// out which scripts may use keys that they do not declare, and adds a guard to them.
// A Planner decides whether a call gets one. See "Guards" in proxy/DESIGN.md.
//
// A Checker finds the commands, transactions and scripts that use keys with different hash tags together, and a MixedList records
// them. They work only while these keys share a server, and fail in a pool with strict_keys.
package scripts

import (
	"container/list"
	"crypto/sha1"
	"encoding/hex"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/backend"
)

// Limits for a store of scripts. Each loop has its own store, and there is one that all loops share. If a store exceeds a
// limit, it drops the scripts that were not used for the longest time.
const (
	maxScripts = 1000
	maxBytes   = 8 << 20
	// MaxBody is the maximum size of a stored script, in bytes.
	MaxBody = 1 << 20
)

// Digest names a script: its SHA-1 in lower-case hexadecimal digits.
type Digest [2 * sha1.Size]byte

// DigestOf computes the digest of a script.
func DigestOf(body []byte) (d Digest) {
	sum := sha1.Sum(body)
	hex.Encode(d[:], sum[:])
	return d
}

// ParseDigest reads a digest that a client sent. The digits can be in upper or lower case. If ok is false, text does
// not have the length of a digest.
func ParseDigest(text []byte) (d Digest, ok bool) {
	if len(text) != len(d) {
		return d, false
	}
	for i, b := range text {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		d[i] = b
	}
	return d, true
}

// Script is a script whose body is known.
type Script struct {
	Digest Digest
	Body   string
	// loaded has the connections on which SCRIPT LOAD was sent for this script, each with the result of Conn.Epoch at that
	// time. If Conn.Epoch now returns another value, the connection was lost in the meantime. The server may then have
	// been restarted, and have lost the script.
	loaded map[*backend.Conn]uint64
	// analysis is nil until it is needed.
	analysis                  *analysis
	guards                    []guard
	reused                    bool          // Keep has found the script in the store
	pinned                    bool          // a client has loaded it or called it by its digest, and may never send the text again
	isDerived                 bool          // it is a guarded form
	nextFlushLog              time.Duration // see flushesToLog
	nextRefusalNote           time.Duration // see noteRefusal
	provenLock                bool          // isLock has returned true
	lockUse                   Use           // is valid with recognised
	recognised, ofLockLibrary bool          // see IsOfLockLibrary
	searched, movesJobs       bool          // see use
	loads                     uint32        // for a guarded form: Shared.loadsOf its original when it was last used
}

// LoadedOn reports whether Ringmain has already sent SCRIPT LOAD on this connection. If so, the server knows the script
// when it executes the next command on the connection.
func (s *Script) LoadedOn(c *backend.Conn) bool {
	epoch, ok := s.loaded[c]
	return ok && epoch == c.Epoch()
}

// Loading records that SCRIPT LOAD is being sent on a connection.
func (s *Script) Loading(c *backend.Conn) {
	if s.loaded == nil {
		s.loaded = map[*backend.Conn]uint64{}
	}
	s.loaded[c] = c.Epoch()
	dropGone(s.loaded)
}

// NotLoaded records that the server of a connection lacks the script.
func (s *Script) NotLoaded(c *backend.Conn) { delete(s.loaded, c) }

// loadAgain makes Ringmain load the script again on every connection.
func (s *Script) loadAgain() { clear(s.loaded) }

// minGone is the number of connections below which dropGone does nothing.
const minGone = 64

// dropGone removes connections that are closed for good, such as former dedicated connections. To save time, it only does
// this when the number of connections is a power of two.
func dropGone[K connection, V any](m map[K]V) {
	if n := len(m); n >= minGone && n&(n-1) == 0 {
		maps.DeleteFunc(m, func(c K, _ V) bool { return c.Gone() })
	}
}

// connection is implemented by *backend.Conn, and by a type that only tests use.
type connection interface {
	comparable
	Gone() bool
}

// store keeps scripts within the limits above. The zero value is ready.
type store struct {
	byDigest map[Digest]*list.Element
	byBody   map[string]*list.Element // avoids computing the digest of a known body again
	recent   list.List                // of *Script, beginning with the most recently used
	bytes    int                      // of the bodies
}

// find returns the script with a digest, or nil.
func (st *store) find(d Digest) *Script { return st.touch(st.byDigest[d]) }

// findBody returns the script with a body, or nil.
func (st *store) findBody(body []byte) *Script { return st.touch(st.byBody[string(body)]) }

// touch returns the script of an element of st.recent, and records that it was used now. If e is nil, the result is nil.
func (st *store) touch(e *list.Element) *Script {
	if e == nil {
		return nil
	}
	st.recent.MoveToFront(e)
	return e.Value.(*Script)
}

// add stores a script that the store does not have yet.
func (st *store) add(d Digest, body string) *Script {
	if st.byDigest == nil {
		st.byDigest, st.byBody = map[Digest]*list.Element{}, map[string]*list.Element{}
	}
	s := &Script{Digest: d, Body: body}
	e := st.recent.PushFront(s)
	st.byDigest[d], st.byBody[body] = e, e
	st.bytes += len(body)
	for st.recent.Len() > maxScripts || st.bytes > maxBytes {
		st.drop(st.spare())
	}
	return s
}

// spare returns the script to drop next: the least recently used one that is not pinned, if the older half has any.
func (st *store) spare() *list.Element {
	e := st.recent.Back()
	for range st.recent.Len() / 2 {
		if !e.Value.(*Script).pinned {
			return e
		}
		e = e.Prev()
	}
	return st.recent.Back()
}

// drop removes a script. e may be nil.
func (st *store) drop(e *list.Element) {
	if e == nil {
		return
	}
	s := st.recent.Remove(e).(*Script)
	delete(st.byDigest, s.Digest)
	delete(st.byBody, s.Body)
	st.bytes -= len(s.Body)
}

// Shared has the scripts of all loops. A loop uses it to find scripts that it does not have itself. The zero value is
// ready. Any goroutine may use it.
type Shared struct {
	// flushes counts the calls of Flush and Flushed. After each call, all loops forget their scripts, see Known.current.
	flushes atomic.Uint64
	// libraryChanges counts the commands that may have replaced a library of functions.
	libraryChanges atomic.Uint64
	loads          [256]atomic.Uint32 // see loadsOf
	mu             sync.Mutex
	store          store
	// supplied has the servers that have got the pinned scripts, see Supply. derived has the guarded forms and notes of all loops.
	supplied map[string]bool
	derived  map[Digest]bool
	refused  map[Digest]bool // see noteRefused
}

// loadsOf returns the counter of ClientLoads for a script. Many scripts share one.
func (sh *Shared) loadsOf(d Digest) *atomic.Uint32 { return &sh.loads[d[0]*31+d[1]*7+d[2]] }

// ClientLoads is called when a client sends SCRIPT LOAD. The servers may have been flushed through another proxy, so all
// loops load the guarded forms of the script again.
func (sh *Shared) ClientLoads(s *Script) {
	sh.loadsOf(s.Digest).Add(1)
	sh.pin(s)
}

func (sh *Shared) find(d Digest) (body string, ok bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.store.find(d); s != nil {
		return s.Body, true
	}
	return "", false
}

// Has reports whether the store has the script with this digest.
func (sh *Shared) Has(digest string) bool {
	d, ok := ParseDigest([]byte(digest))
	if ok {
		_, ok = sh.find(d)
	}
	return ok
}

func (sh *Shared) add(d Digest, body string) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.store.find(d) == nil {
		sh.store.add(d, body)
	}
}

func (sh *Shared) remove(d Digest) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.store.drop(sh.store.byDigest[d])
}

// Flush makes all loops forget all scripts, and forgets those in Shared.
func (sh *Shared) Flush() {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.store, sh.refused = store{}, nil
	sh.flushes.Add(1)
}

// Flushed is called when the servers have executed SCRIPT FLUSH. After the call of Flush, loops may already have loaded
// scripts again, and SCRIPT FLUSH has removed these scripts, too. So Flushed makes all loops load their scripts once more.
func (sh *Shared) Flushed() { sh.flushes.Add(1) }

// Known has the scripts of one event loop. Only this event loop may use it.
type Known struct {
	Shared *Shared
	// Lenient is Checker.Lenient. Such proxies call any script without its text, so they need no note that this is safe.
	Lenient bool
	store   store
	seen    uint64 // the value of Shared.flushes when store was last emptied
	// For each connection, misses has the value of loop.Elapsed() when Missed last made Ringmain load all scripts again.
	misses map[*backend.Conn]time.Duration
	// refusesShow has the run ids of servers, and tooLarge the scripts, for which a Recall would delay each EVALSHA in vain.
	refusesShow map[string]bool
	tooLarge    map[Digest]bool
	// noted has the notes that were last read for scripts whose text is unknown.
	noted map[Digest]readNotes
}

// current returns the loop's scripts. If a client of any loop has sent SCRIPT FLUSH since the last call, current first
// forgets these scripts.
func (k *Known) current() *store {
	if flushes := k.Shared.flushes.Load(); flushes != k.seen {
		k.store, k.seen = store{}, flushes
	}
	return &k.store
}

// Find returns the script with a digest, or nil if no loop knows it.
func (k *Known) Find(d Digest) *Script {
	st := k.current()
	if s := st.find(d); s != nil {
		return s
	}
	if body, ok := k.Shared.find(d); ok {
		return st.add(d, body)
	}
	return nil
}

// FindText returns the script with a digest that a client sent. The result is nil if no loop knows the script, or if
// digest is invalid.
func (k *Known) FindText(digest []byte) *Script {
	if e := k.current().recent.Front(); e != nil { // clients often call one script many times in a row
		if latest := e.Value.(*Script); string(digest) == string(latest.Digest[:]) {
			return latest
		}
	}
	if d, ok := ParseDigest(digest); ok {
		return k.Find(d)
	}
	return nil
}

// Peek returns the script with this body from the store of this loop, or else without storing it.
func (k *Known) Peek(body []byte) *Script {
	if known := k.current().findBody(body); known != nil {
		return known
	}
	return unstored(body)
}

// Keep stores a copy of a script, and returns it. If the script is larger than MaxBody, the result is nil.
func (k *Known) Keep(body []byte) *Script {
	if len(body) > MaxBody {
		return nil
	}
	st := k.current()
	if known := st.findBody(body); known != nil {
		known.reused = true
		return known
	}
	d, text := DigestOf(body), string(body)
	k.Shared.add(d, text)
	return st.add(d, text)
}

// keepHere is like Keep, but for a text that no client knows as a script, so other loops do not need it. If the text is
// larger than MaxBody, the result is not stored.
func (k *Known) keepHere(body []byte) *Script {
	st := k.current()
	if known := st.findBody(body); known != nil {
		return known
	}
	if len(body) > MaxBody {
		return unstored(body)
	}
	return st.add(DigestOf(body), string(body))
}

// unstored returns a copy of a script that is too large for Keep.
func unstored(body []byte) *Script { return &Script{Digest: DigestOf(body), Body: string(body)} }

// generated reports whether a script that Keep has returned is probably used only once, because a client generates scripts:
// the script is new, and the store is more than half full.
func (k *Known) generated(s *Script) bool {
	return !s.reused && (k.store.recent.Len() > maxScripts/2 || k.store.bytes > maxBytes/2)
}

// Refused forgets a script that a server does not accept.
func (k *Known) Refused(d Digest) {
	st := k.current()
	st.drop(st.byDigest[d])
	k.Shared.remove(d)
}

// Ringmain loads all scripts on a connection again at most once per minReload. A client's script can itself return the
// error NOSCRIPT. Without this limit, a client could call such a script again and again, and each call would make
// Ringmain load all scripts.
const minReload = time.Second

// Missed is called when a server does not know a script that Ringmain has loaded there. This happens if somebody has sent
// SCRIPT FLUSH directly to the server. The server has then lost all scripts. So Missed makes Ringmain load each script
// again before its next use on this connection, but at most once per minReload.
func (k *Known) Missed(c *backend.Conn, now time.Duration) {
	if last, ok := k.misses[c]; ok && now-last < minReload {
		return
	}
	if k.misses == nil {
		k.misses = map[*backend.Conn]time.Duration{}
	}
	k.misses[c] = now
	dropGone(k.misses)
	for e := k.store.recent.Front(); e != nil; e = e.Next() {
		e.Value.(*Script).NotLoaded(c)
	}
}

// For returns the script with this text, and stores it unless it is too large.
func (k *Known) For(body []byte) *Script {
	if script := k.Keep(body); script != nil {
		return script
	}
	return unstored(body)
}
