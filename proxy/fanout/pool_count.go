package fanout

import (
	"bytes"
	"math/rand/v2"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/scan"
	"ringmain/proxy/session"
	"ringmain/proxy/tenant"
	"ringmain/resp"
	"ringmain/router"
)

// keyCount executes DBSIZE or RANDOMKEY by reading the names of all keys with SCAN. This is necessary if the servers' own commands would
// include keys that the client must not see: those of other accounts, or copies of keys that move. keyCount
// implements backend.Receiver. Requests to places.Place(i) have the sequence number i.
type keyCount struct {
	s        *session.Session
	seq      uint64
	cmd      *command.Command
	snapshot *router.Snapshot
	places   router.PoolPlaces // the places that are scanned, from snapshot
	deadline time.Duration     // the value of loop.Elapsed() at which the scan times out
	pending  int               // the number of places that may have more keys
	buffer   tenant.Buffer
	pages    heldReplies // for each place, the reply that is arriving
	found    keyTally
	failure  []byte // the first error, as a reply
}

// keyTally computes the reply to DBSIZE or RANDOMKEY from the names of all keys.
type keyTally struct {
	count  int64
	chosen []byte // one of the counted keys, chosen at random, for RANDOMKEY
}

// add counts a key. It does not keep key.
func (k *keyTally) add(cmd *command.Command, key []byte) {
	if k.count++; cmd.Policy == command.PoolRandom && rand.Int64N(k.count) == 0 {
		k.chosen = append(k.chosen[:0], key...)
	}
}

func (k *keyTally) reply(cmd *command.Command, protocol int) []byte {
	switch {
	case cmd.Policy == command.PoolSum:
		return redcon.AppendInt(nil, k.count)
	case k.count == 0:
		return resp.AppendNull(nil, protocol)
	}
	return redcon.AppendBulk(nil, k.chosen)
}

// countPage is the COUNT of each SCAN: roughly how many keys the server looks at.
const countPage = "1000"

// ErrTenantScan is the reply if a keyCount times out.
const ErrTenantScan = "-ERR the servers have too many keys to find those of this user in time (timeouts.slow)\r\n"

// errCount takes its place for an account without a key_prefix.
const errCount = "-ERR keys are moving, and the servers have too many to count them in time (timeouts.slow): try again after the move\r\n"

// ErrTenantScanMoved is the reply if keys move during the keyCount of an account with a key_prefix. Other counts begin again.
const ErrTenantScanMoved = "-TRYAGAIN the servers in use have changed\r\n"

// beginCount begins a keyCount. The session executes nothing else until the scan ends, so each client has only one
// scan at a time.
func beginCount(s *session.Session, cmd *command.Command, size int) (done bool) {
	places := KeyPlaces(s)
	switch {
	case places.Count == 0:
		FailNoServers(s, places)
		return true
	case !s.AdmitsAll(places.Count, places.Place, size):
		return false
	case s.FailIfDown(places.Count, places.Place):
		return true
	}
	t := &keyCount{s: s, cmd: cmd, seq: s.OpenSlot(size), deadline: s.Loop.Elapsed() + s.Options(places.First).Slow}
	s.Suspend()
	t.scan(places)
	return true
}

// scan asks each place for its first page.
func (t *keyCount) scan(places router.PoolPlaces) {
	t.snapshot, t.places, t.pending, t.pages, t.found = t.s.Servers().Snapshot(), places, places.Count, newHeldReplies(t.s, places.Count), keyTally{}
	for part := range places.Count {
		t.requestPage(part, []byte("0"))
	}
}

var scanCommand = command.ByName([]byte("scan"))

// requestPage asks the server of a place for the next page of keys. part is the index of this place.
func (t *keyCount) requestPage(part int, cursor []byte) {
	s := t.s
	args := [][]byte{[]byte("SCAN"), cursor, []byte("COUNT"), []byte(countPage)}
	if s.Tenant() != nil {
		args, _, _ = s.Tenant().Request(&t.buffer, scanCommand, args)
	}
	request := resp.AppendCommand(nil, args...)
	s.ConnTo(t.places.Place(part)).Send(t, uint64(part), request, false, true)
}

// Reply implements backend.Receiver.
func (t *keyCount) Reply(part uint64, b []byte, last bool) {
	s := t.s
	if !s.Gone() {
		t.pages.Add(int(part), b)
	}
	if last {
		t.pageDone(int(part))
	}
	t.pages.Received(len(b))
}

// Failed implements backend.Receiver.
func (t *keyCount) Failed(part uint64, f *backend.Failure) {
	t.fail(f.AppendReply(nil))
	t.pages.Release(int(part))
	t.serverDone()
}

// fail makes the scan end with an error. If there are several errors, the client gets the first one. reply is the
// complete error reply.
func (t *keyCount) fail(reply []byte) {
	if t.failure == nil {
		t.failure = reply
	}
}

// pageDone is called when a page of keys is complete. It counts these keys, and requests the next page from the same
// place.
func (t *keyCount) pageDone(part int) {
	s := t.s
	page := bytes.Join(t.pages.Chunks(part, nil), nil)
	t.pages.Release(part)
	if s.Gone() {
		t.serverDone()
		return
	}
	cursor, n, rest, ok := scan.Header(page)
	for range n {
		var element []byte
		element, rest, _ = resp.Element(rest) // the connection has framed the page
		key, _ := resp.Bulk(element)
		t.countKey(part, key)
	}
	switch {
	case !ok && resp.IsError(page):
		t.fail(page)
	case !ok:
		t.fail([]byte("-ERR a server's reply to SCAN is of the wrong type\r\n"))
	case string(cursor) == "0":
	case t.outdated() && s.Tenant() != nil:
		t.fail([]byte(ErrTenantScanMoved))
	case t.outdated(): // serverDone begins again
	case s.Loop.Elapsed() > t.deadline && s.Tenant() == nil:
		t.fail([]byte(errCount))
	case s.Loop.Elapsed() > t.deadline:
		t.fail([]byte(ErrTenantScan))
	case t.failure == nil:
		t.requestPage(part, cursor)
		return
	}
	t.serverDone()
}

func (t *keyCount) outdated() bool { return t.s.Servers().Snapshot().Epoch != t.snapshot.Epoch }

// countKey counts a key if it belongs to the account, and if the account's commands on this key go to the place where
// it was found.
func (t *keyCount) countKey(part int, key []byte) {
	own, belongs := key, true
	if t.s.Tenant() != nil {
		own, belongs = t.s.Tenant().Key(key)
	}
	f := t.s.Finder()
	f.Snapshot = t.snapshot
	if belongs && isAt(f, key, t.places.Place(part)) {
		t.found.add(t.cmd, own)
	}
}

// serverDone is called when a place has no more keys, or the scan of this place has failed. After the last place,
// serverDone sends the reply.
func (t *keyCount) serverDone() {
	s := t.s
	if t.pending--; t.pending > 0 || s.Gone() {
		return
	}
	if places := KeyPlaces(s); t.outdated() && s.Tenant() == nil && s.Loop.Elapsed() <= t.deadline && places.Count > 0 {
		t.failure = nil
		t.scan(places)
		return
	} else if t.outdated() && s.Tenant() == nil {
		t.fail([]byte(errCount))
	}
	reply := t.failure
	if reply == nil {
		reply = t.found.reply(t.cmd, s.Client().Protocol)
	}
	s.Reply(t.seq, reply, true)
}
