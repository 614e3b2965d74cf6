package pools

import (
	"context"
	"errors"
	"slices"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/pools/coordination"
	"ringmain/internal/serverinfo"
)

// This file searches for direct clients on a server that forbids MONITOR, or is too busy for it. In doubt, a connection counts.

// orHealthChecks continues the description of such connections.
const orHealthChecks = ", which may also be health checks: without MONITOR, the server does not tell"

// runWithoutMonitor is run by the server's statistics. These cannot tell short connections with a name from Ringmain's own. But those
// are rare, so it looks for a watchTime in which no connection ends.
func (w *clientWatch) runWithoutMonitor(ctx context.Context, client *redis.Client) (string, error) {
	world := w.access.World
	began := world.Clock()
	quietSince, wasQuiet := began, false
	var first, latest endedConnections
	for look := 0; ctx.Err() == nil; look++ {
		list, found, err := w.look(ctx, client)
		if found != "" || err != nil {
			return found, err
		}
		ended, err := countEnded(ctx, client, list)
		if err != nil {
			return "", err
		}
		now := world.Clock()
		if look == 0 {
			first = ended
		} else if ended.all != latest.all {
			quietSince = now
		}
		latest, wasQuiet = ended, wasQuiet || now-quietSince >= watchTime
		unnamed, isOver := ended.unnamed-first.unnamed, now-began >= w.length()
		pinging := slices.DeleteFunc(list, func(c serverinfo.Client) bool { return !coordination.MayHideUse(c) })
		switch {
		case len(pinging) > 0:
			return w.describe(describeClients(pinging) + orHealthChecks), nil
		case unnamed > 1, unnamed > 0 && isOver && w.hadVisits, // a single one can be Ringmain's own, in its handshake
			!wasQuiet && now-began >= longWatchTime:
			w.hadVisits = true
			return w.describe("short connections" + orHealthChecks), nil
		case isOver && wasQuiet:
			return "", nil
		}
		world.Wait(ctx, now+watchInterval, nil)
	}
	return "", ctx.Err()
}

// endedConnections has numbers that grow with each connection that ends. unnamed stays 0 if the server does not count names.
type endedConnections struct{ all, unnamed int64 }

// countEnded asks a server that has the connections in open.
func countEnded(ctx context.Context, client *redis.Client, open []serverinfo.Client) (ended endedConnections, _ error) {
	text, err := client.Info(ctx, "all").Result()
	if err != nil {
		return ended, err
	}
	info := serverinfo.Info(text)
	received, named := info.Number("total_connections_received"), info.Calls("client|setname")
	if received <= 0 {
		return ended, errors.New("the account of Ringmain needs MONITOR, because INFO does not count connections")
	}
	ended.all = received - int64(len(open))
	if named > 0 {
		ended.unnamed = received - named
		for _, c := range open {
			if c.Name == "" {
				ended.unnamed--
			}
		}
	}
	return ended, nil
}
