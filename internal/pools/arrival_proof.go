package pools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology"
	"ringmain/internal/topology/layout"
)

// During a move to a Redis Cluster, keys exist on both sides, and in the end one side is deleted. A durable pool does this only if the
// other side still has the keys. A process that has run all the time has them, unless clients have deleted them. Any other process is
// asked for each key. Its marker would prove nothing, because the pool writes a new one as soon as a server returns.

// lookupPatience is how long a lookup in a cluster is repeated after errors, which are usual after the restart of a node.
const lookupPatience = 30 * time.Second

// onlyCopies is the error for keys that are kept because the other side may lack them. Its text says what an operator can do.
type onlyCopies string

func (e onlyCopies) Error() string { return string(e) }

// side is a group of servers.
type side struct {
	access    *direct.Access
	addresses []string
}

// absences counts keys by the address of the server that should have them.
type absences map[string]int

func (a absences) total() (n int) {
	for _, keys := range a {
		n += keys
	}
	return n
}

func (a absences) servers() string { return strings.Join(slices.Sorted(maps.Keys(a)), ", ") }

// eachPage calls f with the clients' keys in database 0 of all servers, page by page, until it returns an error.
func (s side) eachPage(ctx context.Context, f func(keys []string) error) error {
	isOwn := func(key string) bool { return strings.HasPrefix(key, config.Reserved) }
	for _, address := range s.addresses {
		err := s.access.Do(ctx, address, func(client redisconn.Client) error {
			for page, err := range direct.Scan(ctx, client, 0, "") {
				if err == nil {
					err = f(slices.DeleteFunc(page.Keys, isOwn))
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// absentFrom counts the keys of s that the servers of doubted lack. home returns the address of the server that should have a key. A
// server that cannot be asked lacks all its keys, and silence is the first such error. err is an error of s.
func (s side) absentFrom(ctx context.Context, doubted side, home func(key []byte) string) (absent absences, silence, err error) {
	absent = absences{}
	if len(doubted.addresses) == 0 {
		return absent, nil, nil
	}
	silent := map[string]bool{}
	err = s.eachPage(ctx, func(keys []string) error {
		byHome := map[string][]string{}
		for _, key := range keys {
			address := home([]byte(key))
			byHome[address] = append(byHome[address], key)
		}
		for _, address := range doubted.addresses {
			n := len(byHome[address])
			if n > 0 && !silent[address] {
				var failure error
				n, failure = countAbsent(ctx, doubted.access, address, byHome[address])
				silent[address] = failure != nil
				if silence == nil {
					silence = failure
				}
			}
			if n > 0 {
				absent[address] += n
			}
		}
		return ctx.Err()
	})
	return absent, silence, err
}

// countAbsent returns how many of the keys a server lacks. After an error, that is all of them.
func countAbsent(ctx context.Context, a *direct.Access, address string, keys []string) (absent int, err error) {
	var types []*redis.StatusCmd
	err = a.Do(ctx, address, func(client redisconn.Client) error {
		return direct.InDatabase(ctx, client, 0, func(p redis.Pipeliner) {
			for _, key := range keys {
				types = append(types, p.Type(ctx, key))
			}
		})
	})
	if err != nil {
		return len(keys), err
	}
	for _, kind := range types {
		if kind.Val() == "none" {
			absent++
		}
	}
	return absent, nil
}

// homesIn returns a function that finds the address of a key's server in a layout. That is "" if the key has none.
func homesIn(l *layout.Layout) func(key []byte) string {
	snapshot := l.Snapshot()
	return func(key []byte) string {
		if slot := int(snapshot.Home(l.Scope, key).Server) - l.First; slot >= 0 && slot < l.Primaries {
			return l.Slots[slot].Address
		}
		return ""
	}
}

// primariesIn returns the addresses of the servers with keys in a layout.
func primariesIn(l *layout.Layout) (addresses []string) {
	for _, s := range l.Slots[:l.Primaries] {
		if s.Address != "" && s.Weight > 0 {
			addresses = append(addresses, s.Address)
		}
	}
	return addresses
}

// hasRestartedPrimary reports whether a process that has got copies is gone.
func (r *arrival) hasRestartedPrimary(ctx context.Context, a *direct.Access) bool {
	for _, address := range slices.Sorted(maps.Keys(r.Primaries)) {
		info, err := a.Words(ctx, address, "INFO", "server")
		if err != nil || serverinfo.Info(info).RunID() != r.Primaries[address] {
			return true
		}
	}
	return false
}

// checkOriginals returns onlyCopies unless the copies in a cluster can be deleted. from is the pool that serves the former servers.
func (r *arrival) checkOriginals(ctx context.Context, from *pool, cluster side) error {
	if r.Refuge != 0 {
		return nil
	}
	l := from.Layout()
	served := from.rerouter.Layout()
	hasChanged := served.Hashing != r.Layout.Hashing || !slices.Equal(served.WithKeys(), r.Layout.Servers)
	doubted := side{access: from.access.Load()}
	for _, address := range primariesIn(l) {
		info, err := doubted.access.Words(ctx, address, "INFO", "server")
		if hasChanged || r.mayBeOld || err != nil || serverinfo.Info(info).RunID() != r.RunIDs[address] {
			doubted.addresses = append(doubted.addresses, address)
		}
	}
	absent, silence, err := cluster.absentFrom(ctx, doubted, homesIn(l))
	if err != nil {
		return fmt.Errorf("the copies of an earlier attempt cannot be read in the Redis Cluster: %w", err)
	}
	if len(absent) == 0 {
		return nil
	}
	cause := fmt.Sprintf("the server at %s has been restarted or replaced, and lacks them. Restore its data", absent.servers())
	if r.mayBeOld {
		cause = fmt.Sprintf("a node of the cluster has been restarted, and the server at %s lacks them. Copy them there", absent.servers())
	}
	if silence != nil {
		cause = fmt.Sprintf("the server at %s cannot be asked (%v). Bring it back", absent.servers(), silence)
	}
	return state.Forcible(onlyCopies(fmt.Sprintf("the Redis Cluster may have the only copies of %d keys, because %s and reload, or serve the cluster "+
		"with ringmain reload --force: its keys can be outdated, and those that were not copied stay behind. "+
		"To delete these %[1]d keys and move the others, run FLUSHALL on each primary of the cluster, and reload", absent.total(), cause)))
}

// secureCluster waits until the replicas and disks of all primaries have the keys that these have now. It returns the addresses of those
// that are not the processes that got the copies, or ok is false if ctx ends. report gets what it waits for.
func (p *pool) secureCluster(ctx context.Context, report func(move.Phase, string, state.Condition)) (restarted []string, ok bool) {
	a := p.access.Load()
	// If the stored arrival names no processes, those that answer first count.
	learns := len(p.arrival.Primaries) == 0
	takers := slices.Collect(maps.Values(p.arrival.Primaries))
	securings := map[string]*topology.Securing{}
	secured := map[string]bool{}
	for tick := pace.Every(a.World, handoverPause); ; {
		primaries := primariesIn(p.Layout())
		var awaited state.Condition
		if len(primaries) == 0 {
			awaited.Code = state.AwaitsCluster
		}
		for _, address := range primaries {
			if secured[address] {
				continue
			}
			if securings[address] == nil {
				securings[address] = &topology.Securing{Log: p.log.With("address", address)}
			}
			securing := securings[address]
			waits, err := securing.Step(a.World.Now(), func(args ...string) (string, error) { return a.Words(ctx, address, args...) })
			if errors.Is(err, topology.ErrRestarted) {
				delete(securings, address)
				learns = false
			}
			if learns && securing.RunID != "" && !slices.Contains(takers, securing.RunID) {
				takers = append(takers, securing.RunID)
			}
			if err != nil {
				waits = state.Condition{Code: state.AwaitsAnswer, Detail: err.Error()}
			}
			secured[address] = waits.IsZero()
			if !waits.IsZero() {
				awaited = waits
				awaited.Node = address
			}
		}
		if awaited.IsZero() {
			return slices.DeleteFunc(primaries, func(address string) bool { return slices.Contains(takers, securings[address].RunID) }), true
		}
		report(move.Securing, advice.ArrivalWaits(awaited), awaited)
		if !tick.Wait(ctx, nil) {
			return nil, false
		}
	}
}

// checkArrived waits until the former servers can be emptied. It returns onlyCopies if they cannot, or the error of ctx.
func (p *pool) checkArrived(ctx context.Context, report func(move.Phase, string, state.Condition)) error {
	r, a := p.arrival, p.access.Load()
	if r.Refuge != 0 {
		return nil
	}
	restarted, ok := p.secureCluster(ctx, report)
	if !ok {
		return ctx.Err()
	}
	former := side{r.former, slices.Sorted(maps.Keys(r.RunIDs))}
	kept := "the former servers at " + strings.Join(former.addresses, ", ") + " keep their keys, because "
	end := a.World.Clock() + lookupPatience
	for tick := pace.Every(a.World, handoverPause); ; {
		absent, silence, err := former.absentFrom(ctx, side{a, restarted}, homesIn(p.Layout()))
		failure := errors.Join(err, silence)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case failure == nil && len(absent) == 0 && r.Unsaved && len(restarted) > 0:
			return onlyCopies(kept + fmt.Sprintf("node %s has been restarted or replaced since the switch, and may have older values. "+
				"Compare them before you empty the former servers", strings.Join(restarted, ", ")))
		case failure == nil && len(absent) == 0:
			return nil
		case failure == nil:
			return onlyCopies(kept + fmt.Sprintf("node %s has been restarted or replaced since the switch, and lacks %d of them. "+
				"Copy those that clients have not deleted to the cluster before you empty the former servers", absent.servers(), absent.total()))
		case a.World.Clock() >= end:
			return onlyCopies(kept + fmt.Sprintf("node %s has been restarted or replaced since the switch, and they cannot be compared (%v). "+
				"Check that the cluster has them before you empty the former servers", strings.Join(restarted, ", "), failure))
		}
		if !tick.Wait(ctx, nil) {
			return ctx.Err()
		}
	}
}
