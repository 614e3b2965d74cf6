package preflight

import (
	"context"
	"errors"
	"slices"

	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/topology/coordination"
)

// This file searches for direct clients on a server that forbids MONITOR, or is too busy for it. In doubt, a connection counts.

// orHealthChecks continues the description of such connections.
const orHealthChecks = ", which may also be health checks: without MONITOR, the server does not tell"

// runWithoutMonitor is run by the server's statistics. These cannot tell short connections with a name from Ringmain's own. But nearly
// all of those last long enough to be listed, so it looks for a watchTime without any other new connection.
func (w *clientWatch) runWithoutMonitor(ctx context.Context, client redisconn.Client) (string, error) {
	world := w.access.World
	began := world.Clock()
	const quietLooks = int(watchTime / watchInterval)
	var counts []visitCount // one for each look
	own, wasQuiet := map[string]bool{}, false
	for look := 0; ctx.Err() == nil; look++ {
		list, found, err := w.look(ctx, client)
		if found != "" || err != nil {
			return found, err
		}
		count, err := countVisits(ctx, client, list, own)
		if err != nil {
			return "", err
		}
		now := world.Clock()
		counts = append(counts, count)
		wasQuiet = wasQuiet || look >= quietLooks && count.unknown <= counts[look-quietLooks].unknown
		unnamed, isOver := count.unnamed-counts[0].unnamed, now-began >= w.length()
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

// visitCount has numbers of which only the growth matters.
type visitCount struct {
	unknown int64 // connections that were not seen to be Ringmain's own, or a replica's
	unnamed int64 // connections that have ended without a name; 0 if the server does not count names
}

// countVisits asks a server that has the connections in open. It adds the ids of those that are not from applications to own.
func countVisits(ctx context.Context, client redisconn.Client, open []serverinfo.Client, own map[string]bool) (count visitCount, _ error) {
	text, err := client.Info(ctx, "all").Result()
	if err != nil {
		return count, err
	}
	info := serverinfo.Info(text)
	received, named := info.Number("total_connections_received"), info.Calls("client|setname")
	if received <= 0 {
		return count, errors.New("the account of Ringmain needs MONITOR, because INFO does not count connections")
	}
	for _, c := range open {
		if coordination.IsInfrastructure(c) {
			own[c.ID] = true
		}
	}
	count.unknown = received - int64(len(own))
	if named > 0 {
		count.unnamed = received - named
		for _, c := range open {
			if c.Name == "" {
				count.unnamed--
			}
		}
	}
	return count, nil
}
