package copies

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/backend"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
)

// abandoned has the connections on which a deletion has got no reply. The network can still deliver it after a reload has given the
// key to the server, so the server must close them first. Any goroutine may call the methods.
type abandoned struct {
	mu    sync.Mutex
	conns []deleter
}

// deleter is a connection that deletes old copies.
type deleter struct {
	backend.PendingKill
	access  *direct.Access
	address string
}

// maxAbandoned limits the connections that are remembered for servers that never answer again.
const maxAbandoned = 1024

func (a *abandoned) add(d deleter) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns = append(a.conns[max(0, len(a.conns)-maxAbandoned):], d)
}

func (a *abandoned) list() []deleter {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.conns)
}

func (a *abandoned) forget(k backend.PendingKill) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns = slices.DeleteFunc(a.conns, func(d deleter) bool { return d.PendingKill == k })
}

// pendingKills returns all closed connections from which writes may still arrive at servers.
func (g *Guard) pendingKills(ctx context.Context) []backend.PendingKill {
	kills := g.Proxy.PendingKills(ctx)
	for _, d := range g.abandoned.list() {
		kills = append(kills, d.PendingKill)
	}
	return kills
}

// endLateWrites makes a server close its connections among kills. Otherwise, it could still execute a late write after a search.
// process is the server's run id. A refusal of CLIENT KILL is no error, because nothing prevents late writes on such a server.
func (g *Guard) endLateWrites(ctx context.Context, server redisconn.Commands, process string, kills []backend.PendingKill) error {
	for _, k := range kills {
		if k.RunID != process {
			continue
		}
		if err := server.ClientKillByFilter(ctx, "ID", strconv.FormatInt(k.ID, 10)).Err(); err != nil && !isReply(err) {
			return err
		}
		g.abandoned.forget(k)
	}
	return nil
}

// endLateDeletions closes the abandoned connections on all servers that answer.
func (g *Guard) endLateDeletions(ctx context.Context) {
	conns := g.abandoned.list()
	direct.Each(g.World, conns, func(i int) {
		_ = conns[i].access.Do(ctx, conns[i].address, func(client redisconn.Client) error { // the next reload tries again
			process, err := processOf(ctx, client)
			if err != nil {
				return err
			}
			return g.endLateWrites(ctx, client, process, []backend.PendingKill{conns[i].PendingKill})
		})
	})
}

// isReply reports whether a server has answered with this error.
func isReply(err error) bool {
	var reply redis.Error
	return errors.As(err, &reply)
}
