package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/follow"
	"ringmain/resp"
	"ringmain/router"
)

// This file lets package quorums find ordinary keys that clients took as locks before these keys moved to a quorum.

// PTTL implements quorums.Pools.
func (all *Pools) PTTL(loop ioloop.Loop, key []byte, done func(ms int64, err error)) {
	set := all.loops[slices.IndexFunc(all.loops, func(l Loop) bool { return l.Loop == loop })].Core.Servers
	var places []router.Place
	for _, scope := range scopesOf(set.Snapshot(), all.cfg()) {
		if at := set.Snapshot().Pick(scope, key); !slices.Contains(places, at) {
			places = append(places, at)
		}
	}
	l := &lookup{replies: make([][]byte, len(places)), pending: len(places) + 1, ms: -2, done: done}
	request := resp.AppendCommand(nil, "PTTL", string(key))
	for i, at := range places {
		if server := set.Server(at.Server); server.Admits(len(request)) {
			server.Conn(2, int(at.Database)).Send(l, uint64(i), request, false, false)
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
	if text := string(reply); strings.HasPrefix(text, "-NOPERM") && strings.Contains(text, "permissions to access") {
		ms, ok = -2, true // clients cannot have used a key that Ringmain's account must not access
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
	l.end(fmt.Errorf("server %s %s", f.Node, f.Reason))
}

func (l *lookup) end(err error) {
	if err != nil {
		l.err = err
	}
	if l.pending--; l.pending == 0 {
		l.done(l.ms, l.err)
	}
}

// maxSearched is the size of the largest database that FindKeys searches, in keys.
const maxSearched = 1_000_000

// FindKeys implements quorums.Pools.
func (all *Pools) FindKeys(ctx context.Context, match string, wanted func(key []byte) bool, found func(key string, ms int64)) (complete, alone bool) {
	list := all.health.list()
	addresses, s, cfg := all.health.serverAddresses(), all.servers(), all.cfg()
	var incomplete, shared atomic.Bool
	for name := range cfg.Pools {
		if !slices.ContainsFunc(list, func(server listedServer) bool { return server.pool == name && server.name != "" }) {
			incomplete.Store(true) // discovery has found no server yet
		}
	}
	placement := follow.PlacementOf(cfg)
	eachServer(list, func(i int) {
		pool, p := list[i].pool, cfg.Pools[list[i].pool]
		switch {
		case list[i].name == "" || i < len(s.replicas) && s.isReplica(i):
			return
		case p == nil || addresses[i] == "":
			incomplete.Store(true)
			return
		}
		withClient(ctx, all.directTarget(pool, p, s.certificates[pool], addresses[i]), func(client *redis.Client) {
			if p.Embedded == 0 { // before the search, which then finds the last writes of proxies that are gone
				if others, err := all.otherProxiesOn(ctx, client, p); err != nil || others.unknown || others.differFrom(placement) {
					shared.Store(true)
				}
			}
			if findKeys(ctx, client, p, match, wanted, found) != nil {
				incomplete.Store(true)
			}
		})
	})
	return !incomplete.Load(), !shared.Load()
}

// findKeys does the work of FindKeys on one server of the pool p.
func findKeys(ctx context.Context, client *redis.Client, p *config.Pool, match string, wanted func([]byte) bool, found func(string, int64)) error {
	databases := []int{p.Database}
	if p.Reroutes() {
		databases = append(databases, p.RefugeDatabase)
	}
	info := client.Info(ctx, "keyspace").Val() // without it, the number of pages is the limit
	for _, database := range databases {
		count, _, _ := strings.Cut(strings.TrimPrefix(infoField(info, "db"+strconv.Itoa(database)), "keys="), ",")
		size, _ := strconv.Atoi(count)
		for cursor, pages := uint64(0), 0; pages == 0 || cursor != 0; pages++ {
			if max(size, pages*copyPage) > maxSearched {
				return errors.New("too many keys")
			}
			keys, next, err := scanPage(ctx, client, database, cursor, match)
			if err != nil {
				return err
			}
			cursor, keys = next, slices.DeleteFunc(keys, func(key string) bool { return !wanted([]byte(key)) })
			if len(keys) == 0 {
				continue
			}
			var replies []*redis.Cmd
			if err := inDatabase(ctx, client, database, func(pipe redis.Pipeliner) {
				for _, key := range keys {
					replies = append(replies, pipe.Do(ctx, "PTTL", key))
				}
			}); err != nil {
				return err
			}
			for i, reply := range replies {
				ms, err := reply.Int64()
				if err != nil {
					return err
				}
				found(keys[i], ms)
			}
		}
	}
	return nil
}
