package quorums

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/api"
	"ringmain/internal/command"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/dbkey"
	"ringmain/internal/ioloop"
	"ringmain/proxy"
	"ringmain/resp"
)

// lockList has all quorums that store locks. It implements proxy.LockLister.
type lockList []*runner

// Locks returns the implementation of RINGMAIN LOCKS, or nil if no quorum has locks.
func (all *Quorums) Locks() proxy.LockLister {
	var list lockList
	current := all.current.Load()
	for _, q := range current.runners {
		if maxTTL, _ := current.cfg.MaxTTL(q.name); maxTTL > 0 {
			list = append(list, q)
		}
	}
	if list == nil {
		return nil
	}
	return list
}

// maxShown is the maximum number of locks in the result of List.
const maxShown = 500

// List returns the locks of all quorums, sorted by key. If there are more than maxShown, it returns only the first
// maxShown of them. The admin API uses this method as api.Activity.Locks.
func (all *Quorums) List(ctx context.Context) (*api.LockList, error) {
	found, err := all.findLocks(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(found, compareLocks)
	made := &api.LockList{Held: len(found), Locks: []api.Lock{}}
	for _, l := range found[:min(len(found), maxShown)] {
		database, key := dbkey.Split(l.Key)
		made.Locks = append(made.Locks, api.Lock{Quorum: l.quorum, Key: key, Database: database, Left: l.Left.Seconds(),
			Fence: l.Fence, Servers: l.Servers, Waiting: l.Waiting})
	}
	return made, nil
}

// findLocks asks all quorums at the same time for their locks.
func (all *Quorums) findLocks(ctx context.Context) ([]quorumLock, error) {
	type result struct {
		locks []quorumLock
		fault string
	}
	list, _ := all.Locks().(lockList)
	results := make(chan result, len(list))
	for _, q := range list {
		find := func() {
			q.locks.List(func(string) bool { return true }, func(found []lock.Listed, text string) {
				r := result{fault: text}
				for _, l := range found {
					r.locks = append(r.locks, quorumLock{l, q.name})
				}
				results <- r
			})
		}
		if !q.loop.Post(find) {
			return nil, errors.New("an event loop is too busy")
		}
	}
	var found []quorumLock
	for range list {
		select {
		case r := <-results:
			if r.fault != "" {
				return nil, errors.New(strings.TrimPrefix(r.fault, "ERR "))
			}
			found = append(found, r.locks...)
		case <-ctx.Done():
			return nil, errors.New("the servers of a quorum have not answered in time")
		}
	}
	return found, nil
}

// Locks implements proxy.LockLister.
func (list lockList) Locks(from ioloop.Loop, pattern []byte, protocol int, done func(reply []byte)) {
	r := &lockListReply{loop: from, missing: len(list), protocol: protocol, done: done}
	match := func(key string) bool {
		return pattern == nil || command.MatchGlob(pattern, []byte(dbkey.Key(key)), false)
	}
	for _, q := range list {
		q.listFor(r, match)
	}
}

// listFor adds the quorum's locks to r. It must be called on the client's event loop, r.loop.
func (q *runner) listFor(r *lockListReply, match func(key string) bool) {
	if r.loop == ioloop.Loop(q.loop) {
		q.locks.List(match, func(all []lock.Listed, text string) { r.add(q, all, text) })
		return
	}
	asked := q.loop.Post(func() {
		q.locks.List(match, func(all []lock.Listed, text string) {
			q.postTo(r.loop, func() { r.add(q, all, text) })
		})
	})
	if !asked {
		r.add(q, nil, busy)
	}
}

// postTo calls f on another event loop. If that loop does not accept the call, postTo tries again a little later. It
// must be called on the quorum's loop.
func (q *runner) postTo(loop ioloop.Loop, f func()) {
	if !loop.Post(f) {
		q.loop.After(ioloop.PostRetryInterval, func() { q.postTo(loop, f) })
	}
}

// lockListReply collects the locks of all quorums for the reply to RINGMAIN LOCKS. It is only used on the
// client's event loop.
type lockListReply struct {
	loop     ioloop.Loop
	missing  int // number of quorums that have not answered yet
	all      []quorumLock
	fault    string // first error, or ""
	protocol int
	reply    []byte
	done     func(reply []byte)
}

// listedAtOnce is the maximum number of locks that lockListReply.write encodes in one iteration of the event loop.
const listedAtOnce = 500

type quorumLock struct {
	lock.Listed
	quorum string
}

// compareLocks orders locks by key, and then by database.
func compareLocks(a, b quorumLock) int {
	databaseA, keyA := dbkey.Split(a.Key)
	databaseB, keyB := dbkey.Split(b.Key)
	return cmp.Or(cmp.Compare(keyA, keyB), cmp.Compare(databaseA, databaseB))
}

// add stores the locks of one quorum, or its error. When all quorums have answered, it starts to write the reply.
func (r *lockListReply) add(q *runner, all []lock.Listed, text string) {
	for _, l := range all {
		r.all = append(r.all, quorumLock{l, q.name})
	}
	r.fault = cmp.Or(r.fault, text)
	if r.missing--; r.missing > 0 {
		return
	}
	if r.fault != "" {
		r.done(redcon.AppendError(nil, r.fault))
		return
	}
	slices.SortStableFunc(r.all, compareLocks)
	r.reply = redcon.AppendArray(nil, len(r.all))
	r.write()
}

// write encodes the next locks. If there are more than listedAtOnce, it continues in the next iteration of the
// event loop. At the end, it passes the reply to done.
func (r *lockListReply) write() {
	n := min(len(r.all), listedAtOnce)
	for _, l := range r.all[:n] {
		r.reply = l.append(r.reply, r.protocol)
	}
	if r.all = r.all[n:]; len(r.all) > 0 {
		r.loop.After(0, r.write)
		return
	}
	r.done(r.reply)
}

// append appends the lock to dst in the form that RINGMAIN LOCKS returns.
func (l quorumLock) append(dst []byte, protocol int) []byte {
	number := func(name string, n int64) { dst = redcon.AppendInt(redcon.AppendBulkString(dst, name), n) }
	text := func(name, value string) {
		dst = redcon.AppendBulkString(redcon.AppendBulkString(dst, name), value)
	}
	database, key := dbkey.Split(l.Key)
	fields := 7
	if database != 0 {
		fields++
	}
	dst = resp.AppendMap(dst, protocol, fields)
	text("key", key)
	text("token", l.Token)
	number("milliseconds-left", l.Left.Milliseconds())
	number("fence", l.Fence)
	text("quorum", l.quorum)
	number("servers", int64(l.Servers))
	number("waiting-here", int64(l.Waiting))
	if database != 0 {
		number("database", int64(database))
	}
	return dst
}
