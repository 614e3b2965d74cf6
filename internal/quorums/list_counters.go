package quorums

import (
	"cmp"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/dbkey"
	"ringmain/internal/ioloop"
	"ringmain/proxy"
	"ringmain/resp"
)

// counterList has all quorums that store counters. It implements proxy.CounterLister.
type counterList []*runner

// Counters returns the implementation of RINGMAIN COUNTERS, or nil if no quorum has counters.
func (all *Quorums) Counters() proxy.CounterLister {
	var list counterList
	current := all.current.Load()
	for _, q := range current.runners {
		if slices.ContainsFunc(current.cfg.Counters, func(c config.Counter) bool { return c.Quorum == q.name }) {
			list = append(list, q)
		}
	}
	if list == nil {
		return nil
	}
	return list
}

// listedCounter is an element of the reply to RINGMAIN COUNTERS.
type listedCounter struct {
	key, quorum string
	database    int
	value       int64
}

// Counters implements proxy.CounterLister.
func (list counterList) Counters(from ioloop.Loop, pattern []byte, protocol int, done func(reply []byte)) {
	match := func(name string) bool {
		return pattern == nil || command.MatchGlob(pattern, []byte(dbkey.Key(name)), false)
	}
	var all []listedCounter
	var fault string
	missing := len(list)
	for _, q := range list {
		q.listCounters(from, match, func(found []counter.Listed, text string) {
			for _, c := range found {
				database, key := dbkey.Split(c.Name)
				all = append(all, listedCounter{key, q.name, database, c.Value})
			}
			fault = cmp.Or(fault, text)
			switch missing--; {
			case missing > 0:
			case fault != "":
				done(redcon.AppendError(nil, fault))
			default:
				done(encodeCounters(all, protocol))
			}
		})
	}
}

// listCounters is counter.Engine.List for a client. It is called on the client's event loop, and so is done.
func (q *runner) listCounters(from ioloop.Loop, match func(name string) bool, done func([]counter.Listed, string)) {
	asked := q.loop.Post(func() {
		q.counters.List(match, func(all []counter.Listed, text string) {
			q.postTo(from, func() { done(all, text) })
		})
	})
	if !asked {
		done(nil, busy)
	}
}

// encodeCounters sorts the counters by key, and returns the reply.
func encodeCounters(all []listedCounter, protocol int) []byte {
	slices.SortFunc(all, func(a, b listedCounter) int {
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.database, b.database), cmp.Compare(a.quorum, b.quorum))
	})
	dst := redcon.AppendArray(nil, len(all))
	for _, c := range all {
		fields := 3
		if c.database != 0 {
			fields++
		}
		dst = resp.AppendMap(dst, protocol, fields)
		dst = redcon.AppendBulkString(redcon.AppendBulkString(dst, "key"), c.key)
		dst = redcon.AppendInt(redcon.AppendBulkString(dst, "value"), c.value)
		dst = redcon.AppendBulkString(redcon.AppendBulkString(dst, "quorum"), c.quorum)
		if c.database != 0 {
			dst = redcon.AppendInt(redcon.AppendBulkString(dst, "database"), int64(c.database))
		}
	}
	return dst
}
