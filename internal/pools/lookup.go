package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"ringmain/internal/backend"
	"ringmain/internal/dbkey"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/copies"
	"ringmain/resp"
	"ringmain/router"
)

// This file lets package quorums find ordinary keys that clients took as locks before these keys moved to a quorum.

// PTTL implements quorums.Pools. name is a result of dbkey.Name.
func (all *Pools) PTTL(loop ioloop.Loop, name []byte, done func(ms int64, err error)) {
	database, key := dbkey.Split(name)
	set := all.coreOf(loop).Servers
	var places []router.Place
	for _, scope := range copies.Scopes(set.Snapshot(), all.cfg()) {
		if all.patterns.IsSettled(set.Snapshot().PoolOf(scope, key).Name, key) {
			continue
		}
		if at := set.Snapshot().PickIn(scope, database, key); set.Snapshot().MaySelect(scope, database) && !slices.Contains(places, at) {
			places = append(places, at)
		}
	}
	l := &lookup{replies: make([][]byte, len(places)), pending: len(places) + 1, ms: -2, done: done}
	request := resp.AppendCommand(nil, "PTTL", string(key))
	for i, at := range places {
		if server := set.Server(at.Server); server.Admits(len(request)) {
			server.Conn(2, set.Snapshot().DatabaseAt(at, database)).Send(l, uint64(i), request, false, false)
		} else {
			l.end(errors.New("its server is busy"))
		}
	}
	l.end(nil)
}

// lookup collects the replies to PTTL. It implements backend.Receiver.
type lookup struct {
	replies [][]byte // by the number of the request
	pending int
	ms      int64 // the longest time so far
	err     error
	done    func(ms int64, err error)
}

// maxLookupReply is how many bytes of a reply a lookup keeps.
const maxLookupReply = 256

// Reply implements backend.Receiver.
func (l *lookup) Reply(seq uint64, b []byte, last bool) {
	reply := append(l.replies[seq], b[:min(len(b), maxLookupReply-len(l.replies[seq]))]...)
	if l.replies[seq] = reply; !last {
		return
	}
	ms, ok := resp.Integer(reply)
	if isForbiddenKey(reply) {
		ms, ok = -2, true
	}
	if !ok {
		l.end(fmt.Errorf("its server answers PTTL with %q", strings.TrimSpace(string(reply))))
		return
	}
	l.ms = max(l.ms, ms)
	l.end(nil)
}

// Failed implements backend.Receiver.
func (l *lookup) Failed(_ uint64, f *backend.Failure) {
	if errors.Is(f.Cause, syscall.ECONNREFUSED) { // an ordinary lock ends with its server, so a dead cache need not stop a quorum
		l.end(nil)
		return
	}
	l.end(fmt.Errorf("node %s %s", f.Node, f.Reason))
}

func (l *lookup) end(err error) {
	if err != nil {
		l.err = err
	}
	if l.pending--; l.pending == 0 {
		l.done(l.ms, l.err)
	}
}

// FindKeys implements quorums.Pools.
func (all *Pools) FindKeys(ctx context.Context, match string, wanted func(key []byte) bool, found func(key string, ms int64)) (complete, alone bool) {
	var own []string
	current, awaitsPlan, hasFleet := all.current.Load(), false, false
	for name, p := range inOrder(current.pools) {
		switch {
		case all.patterns.FleetSearches(name):
			hasFleet = true
		case p.awaitsPlan():
			awaitsPlan, hasFleet = true, true
		default:
			own = append(own, name)
		}
	}
	if hasFleet { // otherwise, this start may have changed the routes together with the patterns
		own = slices.DeleteFunc(own, func(pool string) bool { return !current.Config.MayRouteLocksTo(pool) })
	}
	complete, alone = all.guard.FindKeys(ctx, own, match, wanted, found)
	return complete && !awaitsPlan, alone
}
