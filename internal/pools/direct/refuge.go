package direct

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/redisconn"
	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
	"ringmain/router"
)

// CheckRefuge checks the refuges on a server of a pool that reroutes. If Ringmain could not use one, the
// result says why, for example "has 3 keys in database 15, …". Otherwise, it is "". CheckRefuge only reads.
func (a *Access) CheckRefuge(ctx context.Context, pool, address string) (problem string) {
	client := redisconn.New(a.Target(address))
	defer func() { _ = client.Close() }() // an error does not matter, because no request is pending
	conn := client.Conn()                 // all commands need the same connection, because of SELECT
	defer func() { _ = conn.Close() }()
	refuge := a.Config.RefugeDatabase
	if err := conn.Select(ctx, refuge).Err(); err != nil {
		return fmt.Sprintf("does not let Ringmain select database %d, the refuge_database: %v. With only one database, use managed: true instead of on_node_down: reroute", refuge, err)
	}
	foreign, _, err := foreignKeys(ctx, conn, pool)
	switch {
	case err != nil:
		return fmt.Sprintf("does not let Ringmain read database %d, the refuge_database: %v", refuge, err)
	case foreign > 0:
		return fmt.Sprintf("has %s in database %d, the refuge_database, but no marker of this pool there: choose a database that no other program uses",
			wording.Count(int(foreign), "key"), refuge)
	}
	databases, _ := Databases(ctx, conn) // none if the server does not tell
	m, marked := state.ReadMarker(conn.Get(ctx, state.MarkerKey).Val(), pool)
	problem = OccupiedRefuge(a.Config.Refuges(), router.Refuges{Main: refuge, Databases: m.Databases}, databases)
	if unlisted := UnlistedDatabase(a.Config.Refuges(), databases); problem == "" && unlisted != "" && !marked {
		return unlisted + ". Otherwise, run ringmain adopt after the start"
	}
	return problem
}

// UnlistedDatabase returns a clause about a server that is new to a cache, if it has keys in a database that the cache does not cover.
// Otherwise, it returns "".
func UnlistedDatabase(cache router.Refuges, withKeys []int) (problem string) {
	for _, n := range withKeys {
		if !cache.Covers(n) {
			return advice.UnlistedDatabase(strconv.Itoa(n))
		}
	}
	return ""
}

// OccupiedRefuge returns a clause about a server if a further refuge that it needs is not claimed yet, and is among the databases
// that have keys. Otherwise, it returns "".
func OccupiedRefuge(needed, claimed router.Refuges, withKeys []int) (problem string) {
	for _, n := range withKeys {
		if needed.Has(n) && n != needed.Main && !claimed.Has(n) {
			return fmt.Sprintf("has keys in database %d, which would become the refuge of database %d: move or delete them", n, needed.SeenAs(n))
		}
	}
	return ""
}

// foreignKeys returns the number of keys in a refuge, except for Ringmain's own keys. If the refuge has a marker of the pool,
// all keys are Ringmain's, and marked is true. The connection must have selected the refuge.
func foreignKeys(ctx context.Context, conn redisconn.Conn, pool string) (n int64, marked bool, err error) {
	marker, err := conn.Get(ctx, state.MarkerKey).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		return 0, false, err
	}
	if state.IsMarker(marker, pool) {
		return 0, true, nil
	}
	all, err := conn.DBSize(ctx).Result()
	if err != nil || marker != "" { // another pool or another program has written this marker
		return all, false, err
	}
	own, err := conn.Exists(ctx, state.NoticeKey, state.RosterKey, state.CounterKey, state.FormatKey).Result()
	return all - own, false, err
}

// TryRefuge returns the number of keys in a refuge, except for Ringmain's own keys. If the refuge is empty, it also executes the commands
// that a rerouter needs when it takes over a server. It returns an error if the server refuses one of them.
func TryRefuge(ctx context.Context, client redisconn.Client, refuge int, pool string) (int64, error) {
	conn := client.Conn() // all commands need the same connection, because of SELECT
	defer func() { _ = conn.Close() }()
	if err := conn.Select(ctx, refuge).Err(); err != nil {
		return 0, err
	}
	foreign, marked, err := foreignKeys(ctx, conn, pool)
	if err != nil || foreign > 0 || marked {
		return foreign, err
	}
	if err := conn.Do(ctx, "CLIENT", "LIST").Err(); err != nil {
		return 0, err
	}
	eraser := Eraser(ctx, conn)
	eraser.Durable = refuge == 0
	return 0, eraser.Refuge(erase.Rerouted, erase.Kept{MarkerKey: state.MarkerKey})
}

// HasOnlyANotice reports whether a fleet's notice, with its roster, is all that a database has. A fleet writes them to a new server before
// the marker. The result is false if the server does not tell.
func HasOnlyANotice(ctx context.Context, client redisconn.Client, database int) bool {
	var all, notices, rosters *redis.IntCmd
	err := InDatabase(ctx, client, database, func(p redis.Pipeliner) {
		all = p.DBSize(ctx)
		notices = p.Exists(ctx, state.NoticeKey)
		rosters = p.Exists(ctx, state.RosterKey)
	})
	return err == nil && all.Val() == notices.Val()+rosters.Val()
}

// Marker returns the value of a server's marker, or "" if it has none or does not tell.
func Marker(ctx context.Context, client redisconn.Client, refuge int) string {
	marker, _ := ReadMarker(ctx, client, refuge) // it is "" after an error
	return marker
}

// ReadMarker is Marker for callers that must tell an error from a missing marker.
func ReadMarker(ctx context.Context, client redisconn.Client, database int) (string, error) {
	var marker *redis.StringCmd
	err := InDatabase(ctx, client, database, func(p redis.Pipeliner) { marker = p.Get(ctx, state.MarkerKey) })
	switch {
	case errors.Is(err, redis.Nil):
		return "", nil
	case err != nil:
		return "", err
	}
	return marker.Val(), nil
}
