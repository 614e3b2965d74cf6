package cost

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/proxy/scripts"
)

// Note is a fact that proxies leave on the servers of a pool, for the other proxies of their fleet and for their own next process.
// It is a comment in a script that nobody calls, with the day on which it held. Unlike a key, it is no data, and
// followers can write it, too. A server forgets it in a restart.
type Note string

// UsedTogether says that clients of a pool use keys with different hash tags together.
func UsedTogether(pool string) Note {
	return Note(fmt.Sprintf("pool %q: keys are used together", pool))
}

// ScriptSite says that a node is a scripts.Site. Only its own servers have this note.
func ScriptSite(pool, node string) Note {
	return Note(fmt.Sprintf("pool %q: scripts use undeclared keys on node %q", pool, node))
}

// Refused says that a reload has refused the configuration with this follow.PlacementOf, because keys would be missing.
func Refused(placement string) Note { return Note("configuration " + placement + " is refused") }

// Accepted overrides Refused.
func Accepted(placement string) Note { return Note("configuration " + placement + " is accepted") }

// LeftForCluster says that the keys of a pool move from this server to a Redis Cluster.
func LeftForCluster(pool string) Note {
	return Note(fmt.Sprintf("pool %q: keys move to a Redis Cluster", pool))
}

// SwitchedToCluster says that the move of LeftForCluster has switched, so that the keys on this server are leftovers.
func SwitchedToCluster(pool string) Note {
	return Note(fmt.Sprintf("pool %q: keys have moved to a Redis Cluster", pool))
}

// HasCounters says that a proxy keeps some keys of a pool as counters on a quorum.
func HasCounters(pool string, database int) Note {
	return Note(fmt.Sprintf("pool %q, database %d: counters are on a quorum", pool, database))
}

const (
	day = 24 * time.Hour
	// RecentDays is the number of days on which a Recent note can have been written.
	RecentDays = 1 + int(Recent/day)
)

// Day returns the day that a note of this time has.
func Day(at time.Time) string { return at.UTC().Format(time.DateOnly) }

func (n Note) script(at time.Time) string {
	return "-- Ringmain, " + Day(at) + ", " + string(n) + "\nreturn"
}

// Digests returns the digests of the note for the latest days.
func (n Note) Digests(now time.Time, days int) (list []string) {
	for i := range days {
		digest := scripts.DigestOf([]byte(n.script(now.Add(-time.Duration(i) * day))))
		list = append(list, string(digest[:]))
	}
	return list
}

// Write leaves the note on the servers at these addresses.
func (n Note) Write(ctx context.Context, a *direct.Access, addresses []string, at time.Time) error {
	return WriteNotes(ctx, a, addresses, at, []Note{n})
}

// WriteNotes is Note.Write for several notes.
func WriteNotes(ctx context.Context, a *direct.Access, addresses []string, at time.Time, notes []Note) error {
	return errors.Join(onEach(ctx, a, addresses, func(ctx context.Context, _ int, client redisconn.Client) error {
		_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for _, n := range notes {
				p.ScriptLoad(ctx, n.script(at))
			}
			return nil
		})
		return err
	})...)
}

// Read reports whether any of the servers has the note for one of the latest days. A server that refuses the question has none.
// The error is set if none has answered.
func (n Note) Read(ctx context.Context, a *direct.Access, addresses []string, now time.Time, days int) (bool, error) {
	found, err := ReadNotes(ctx, a, addresses, now, days, []Note{n})
	return found[n], err
}

// ReadNotes is Note.Read for several notes. The result has those that it has found.
func ReadNotes(ctx context.Context, a *direct.Access, addresses []string, now time.Time, days int, notes []Note) (map[Note]bool, error) {
	var digests []string
	for _, n := range notes {
		digests = append(digests, n.Digests(now, days)...)
	}
	replies := make([][]bool, len(addresses))
	errs := onEach(ctx, a, addresses, func(ctx context.Context, i int, client redisconn.Client) (err error) {
		if replies[i], err = client.ScriptExists(ctx, digests...).Result(); direct.IsUnsupported(err) {
			return nil
		}
		return err
	})
	if len(errs) > 0 && !slices.Contains(errs, nil) {
		return nil, errs[0]
	}
	found := map[Note]bool{}
	for _, reply := range replies {
		for i, exists := range reply[:min(len(reply), len(digests))] {
			if exists {
				found[notes[i/days]] = true
			}
		}
	}
	return found, nil
}

// Glance reports whether all servers are known to have no key at all, and returns those that have any scripts.
func Glance(ctx context.Context, a *direct.Access, addresses []string) (empty bool, withScripts []string) {
	infos := make([]serverinfo.Info, len(addresses))
	onEach(ctx, a, addresses, func(ctx context.Context, i int, client redisconn.Client) error {
		infos[i] = serverinfo.Info(client.Info(ctx).Val())
		return nil
	})
	empty = true
	for i, info := range infos {
		empty = empty && info.AllKeys() == 0
		if info.Number("number_of_cached_scripts") > 0 {
			withScripts = append(withScripts, addresses[i])
		}
	}
	return empty, withScripts
}

// onEach calls f for each address, and returns the results.
func onEach(ctx context.Context, a *direct.Access, addresses []string, f func(context.Context, int, redisconn.Client) error) []error {
	errs := make([]error, len(addresses))
	direct.Each(a.World, addresses, func(i int) {
		ctx, cancel := a.World.WithTimeout(ctx, askTimeout)
		defer cancel()
		errs[i] = a.Do(ctx, addresses[i], func(client redisconn.Client) error { return f(ctx, i, client) })
	})
	return errs
}
