package pools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// While the keys of a sole proxy move to a Redis Cluster, its configuration already names the cluster alone. So a key in the cluster says
// where a restarted proxy finds them.

// arrivalKey is the name of that key.
const arrivalKey = config.Reserved + "arrival"

// arrival is the value of arrivalKey.
type arrival struct {
	Pool string `json:"pool"`
	// Stage is one of the next constants.
	Stage string `json:"stage"`
	// Layout and Refuge are those of the former servers, and RunIDs has their processes by address.
	Layout state.Layout      `json:"layout"`
	Refuge int               `json:"refuge"`
	RunIDs map[string]string `json:"run_ids"`
	// Primaries has the processes of the cluster that get the copies, by address. A stored arrival may lack it.
	Primaries map[string]string `json:"primaries,omitempty"`
	// Proxy is the incarnation of the process that has moved the keys. A stored arrival may lack it.
	Proxy string `json:"proxy,omitempty"`
	// Unsaved is set if the snapshots from before the switch lack changes. A primary may have loaded one, although it has all keys.
	Unsaved bool `json:"unsaved,omitempty"`

	// mayBeOld is set if the cluster may have loaded this value from a snapshot, so that clients may have used it after all.
	mayBeOld bool
	former   *direct.Access // to those servers
	swept    chan struct{}  // closed when finishArrival has ended
}

const (
	stageEmpty    = "empty"    // the former servers have the keys
	stageCopying  = "copying"  // so they do, and all keys in the cluster are copies
	stageSwitched = "switched" // the cluster has the keys, and the former servers have leftovers
)

// onNode calls f with a client for a node of the cluster. First, it closes all other connections of moves there, also those of
// former processes. Otherwise, a late copy, deletion or stage could undo a later one. A node that refuses to close them is used all
// the same.
func onNode(ctx context.Context, a *direct.Access, address string, f func(redisconn.Client) error) error {
	moving := *a
	moving.ClientName = peers.CopierName(peers.FollowerName)
	return moving.Do(ctx, address, func(client redisconn.Client) error {
		if err := closeMoves(ctx, client); err != nil && !direct.IsUnsupported(err) {
			return err
		}
		return f(client)
	})
}

// closeMoves closes the connections with the name of a copier on a node, except for that of the client.
func closeMoves(ctx context.Context, client redisconn.Client) error {
	list, err := client.ClientList(ctx).Result()
	for _, c := range peers.ConnsIn(list) {
		if err == nil && c.Copies {
			err = client.ClientKillByFilter(ctx, "ID", c.ID).Err()
		}
	}
	return err
}

// onArrivalKey executes a command whose second word is arrivalKey on the node of a cluster that has this key.
func onArrivalKey(ctx context.Context, a *direct.Access, args ...any) (reply any, err error) {
	const redirects = 3
	var addresses []string
	for _, n := range a.Config.Nodes {
		addresses = append(addresses, n.Address)
	}
	for i := 0; i < len(addresses) && i < len(a.Config.Nodes)+redirects; i++ {
		err = onNode(ctx, a, addresses[i], func(client redisconn.Client) (err error) {
			reply, err = client.Do(ctx, args...).Result()
			return err
		})
		if err == nil || errors.Is(err, redis.Nil) {
			return reply, nil
		}
		if owner, moved := redis.IsMovedError(err); moved {
			addresses = slices.Insert(addresses, i+1, owner)
		}
	}
	return nil, err
}

// readArrival returns the arrival of a pool, or nil if its cluster has none.
func readArrival(ctx context.Context, a *direct.Access, pool string) (*arrival, error) {
	reply, err := onArrivalKey(ctx, a, "GET", arrivalKey)
	text, _ := reply.(string)
	found := &arrival{}
	if json.Unmarshal([]byte(text), found) != nil || found.Pool != pool || !found.Layout.IsValid() || len(found.Layout.WithKeys()) == 0 {
		return nil, err
	}
	if found.Stage == stageCopying && found.hasLeftFormer(ctx, a) { // the node has loaded its snapshot from before the switch
		found.Stage, found.Unsaved = stageSwitched, true
	}
	return found, nil
}

// hasLeftFormer reports whether the former servers know that the move has switched.
func (r *arrival) hasLeftFormer(ctx context.Context, a *direct.Access) bool {
	addresses := slices.Sorted(maps.Keys(r.RunIDs))
	noted, _ := cost.SwitchedToCluster(r.Pool).Read(ctx, a, addresses, a.World.Now(), noteDays) // a silent server knows nothing
	return noted && lackMarkers(ctx, a, addresses)
}

// deleteArrival deletes arrivalKey.
func deleteArrival(ctx context.Context, a *direct.Access) error {
	send := func(args ...string) error {
		_, err := onArrivalKey(ctx, a, args[0], args[1])
		return err
	}
	return erase.Server{Send: send}.Own(arrivalKey)
}

// enter stores the arrival with another stage.
func (r *arrival) enter(ctx context.Context, a *direct.Access, stage string) error {
	r.Stage = stage
	text, _ := json.Marshal(r) // cannot fail: it has only strings and numbers
	if _, err := onArrivalKey(ctx, a, "SET", arrivalKey, text); err != nil {
		return fmt.Errorf("the Redis Cluster does not store the state of the move: %w", err)
	}
	return nil
}

// Unmoved returns the configuration with which a process must start. It is cfg, unless the keys of a pool have not reached its Redis
// Cluster yet. The pool then has its former servers, and a reload moves the keys.
func Unmoved(ctx context.Context, w World, cfg *config.Config, log *slog.Logger) (*config.Config, error) {
	start := cfg
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		p := cfg.Pools[name]
		if !p.ByCluster() || !p.Managed || !cfg.Topology.SoleProxy {
			continue
		}
		a, err := direct.Read(w, name, p, log)
		if err != nil {
			return nil, err
		}
		r, err := readArrival(ctx, a, name)
		if err != nil {
			return nil, fmt.Errorf("pool %s: the Redis Cluster cannot tell whether the keys have moved there (%w): start it, or remove managed: true if they have", name, err)
		}
		if r == nil || r.Stage == stageSwitched {
			continue
		}
		former := rerouting.WithLayout(p, r.Layout).Static(r.Refuge)
		changed := *start
		changed.Pools = maps.Clone(start.Pools)
		changed.Pools[name], start = former, &changed
		log.Info("the keys have not moved to the Redis Cluster yet, so the pool begins with its former servers", "pool", name)
	}
	return start, nil
}

// clearCopies deletes the copies that an interrupted move has left in the cluster to which a pool hands over its keys.
func (c *Change) clearCopies(ctx context.Context, pool string) error {
	a := c.Access[pool]
	r, err := readArrival(ctx, a, pool)
	if err != nil || r == nil || r.Stage != stageCopying {
		return nil // the search for old copies reports a cluster that does not answer
	}
	var addresses []string
	for _, s := range c.locate(ctx, pool) {
		addresses = append(addresses, s.Address)
	}
	from := c.from.pools[pool]
	r.mayBeOld = r.hasRestartedPrimary(ctx, a)
	err = r.clear(ctx, from, a, addresses)
	if c.forced && errors.As(err, new(onlyCopies)) {
		from.log.Warn("the Redis Cluster keeps the copies of an unfinished move, because they may be the only ones: they can be outdated")
		return nil
	}
	return err
}

// clear deletes all copies on the primaries at these addresses, or none if it returns onlyCopies. from serves the former servers.
func (r *arrival) clear(ctx context.Context, from *pool, a *direct.Access, primaries []string) error {
	if err := r.checkOriginals(ctx, from, side{a, primaries}); err != nil {
		return err
	}
	errs := make([]error, len(primaries))
	direct.Each(a.World, primaries, func(i int) {
		errs[i] = onNode(ctx, a, primaries[i], func(client redisconn.Client) error { return clearNode(ctx, client) })
	})
	if err := errors.Join(errs...); err != nil || len(primaries) == 0 {
		return fmt.Errorf("the copies of an earlier attempt cannot be deleted in the Redis Cluster: %w", errors.Join(err, errNoCluster(primaries)))
	}
	return r.enter(ctx, a, stageEmpty)
}

func errNoCluster(primaries []string) error {
	if len(primaries) > 0 {
		return nil
	}
	return errors.New("no node answers")
}

// clearNode deletes all keys on a node but Ringmain's own.
func clearNode(ctx context.Context, client redisconn.Client) error {
	if err := closeMoves(ctx, client); err != nil { // unlike in onNode, a refusal counts, because late copies would stay
		return err
	}
	for page, err := range direct.Scan(ctx, client, 0, "") {
		if err == nil {
			err = direct.InDatabase(ctx, client, 0, func(p redis.Pipeliner) {
				for _, key := range slices.DeleteFunc(page.Keys, func(key string) bool { return strings.HasPrefix(key, config.Reserved) }) {
					_ = direct.Eraser(ctx, p).Keys(erase.Copied, key) // the pipeline has the error
				}
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// toCluster is the part of handover.run for a Redis Cluster.
func (h *handover) toCluster(ctx context.Context) error {
	a, served := h.to.access.Load(), h.from.rerouter.Layout()
	r := &arrival{Pool: h.from.name, Layout: state.Layout{Hashing: served.Hashing, Servers: served.WithKeys(), Anchor: served.AnchorName()}, Refuge: h.from.Config().Refuge(), RunIDs: map[string]string{}}
	var primaries []string
	for _, s := range h.job.Servers {
		if s.Gives {
			r.RunIDs[s.Way.Address] = s.RunID
		} else if s.Takes {
			primaries = append(primaries, s.Way.Address)
		}
	}
	takers, err := checkEmpty(ctx, a, primaries, r.RunIDs)
	if err != nil {
		return err
	}
	r.Primaries = takers
	r.Proxy = h.from.all.incarnation
	for i := range h.job.Servers {
		if s := &h.job.Servers[i]; s.Takes {
			s.RunID = takers[s.Way.Address]
		}
	}
	err = r.enter(ctx, a, stageCopying)
	if err == nil {
		err = h.copy(ctx, h.fence)
	}
	if err == nil {
		r.Unsaved = h.unsaved
		// A restart believes the cluster, so no command may continue while it is unknown whether the cluster has stored this.
		for tick := pace.Every(a.World, handoverPause); r.enter(ctx, a, stageSwitched) != nil; {
			if !tick.Wait(ctx, nil) {
				h.held = nil // the process stops
				return ctx.Err()
			}
		}
		h.from.noteSwitch(ctx, slices.Sorted(maps.Keys(r.RunIDs))) // before a client can write in the cluster
		r.former, r.swept, h.to.arrival = h.from.access.Load(), make(chan struct{}), r
		return nil
	}
	h.resume()
	switch failed := r.clear(ctx, h.from, a, primaries); {
	case failed == nil || ctx.Err() != nil:
	case errors.As(failed, new(onlyCopies)):
		h.from.log.Warn(failed.Error())
		return fmt.Errorf("%w; %w", err, failed)
	default:
		h.from.log.Warn("the next attempt deletes the copies in the Redis Cluster", "cause", failed)
	}
	return err
}

// checkEmpty returns an error if a primary of a cluster has keys of clients, or is one of the givers, whose run ids are given. A move
// deletes all keys there. Otherwise, it returns the run ids of the primaries, by address.
func checkEmpty(ctx context.Context, a *direct.Access, primaries []string, givers map[string]string) (map[string]string, error) {
	runIDs := make([]string, len(primaries))
	errs := make([]error, len(primaries))
	direct.Each(a.World, primaries, func(i int) {
		errs[i] = onNode(ctx, a, primaries[i], func(client redisconn.Client) error {
			info, err := client.Info(ctx, "server").Result()
			runIDs[i] = health.RunIDIn(info)
			inUse := slices.Contains(slices.Collect(maps.Values(givers)), runIDs[i])
			if err == nil && !inUse {
				var isEmpty bool
				isEmpty, err = direct.HasOnlyOwnKeys(ctx, client, 0)
				inUse = err == nil && !isEmpty
			}
			if inUse {
				return state.Forcible(fmt.Errorf("the node at %s of the Redis Cluster is in use already: to move the pool's keys, use an empty cluster. "+
					"To serve only the keys that are there, without a move, run ringmain reload --force", primaries[i]))
			}
			return err
		})
	})
	byAddress := map[string]string{}
	for i, address := range primaries {
		byAddress[address] = runIDs[i]
	}
	return byAddress, cmp.Or(errs...)
}

// dropArrival is called before a pool serves its cluster without a move. The record of an unfinished one would make the next process
// return to the former servers. skipsMove is set if the pool has served other servers until now. The record of an earlier switch would
// then make the next process delete what clients have written there since.
func (p *pool) dropArrival(ctx context.Context, skipsMove bool) error {
	a := p.access.Load()
	r, err := readArrival(ctx, a, p.name)
	if r != nil && (r.Stage != stageSwitched || skipsMove) {
		p.log.Warn("the pool uses its Redis Cluster although its keys have not moved there")
		err = deleteArrival(ctx, a)
	}
	if err != nil && a.Config.Managed {
		return fmt.Errorf("pool %s: the Redis Cluster cannot tell whether keys were moving there (%w): start it, or remove managed: true", p.name, err)
	}
	return nil
}

// findArrival lets a starting pool finish a move to its cluster that has switched.
func (p *pool) findArrival(ctx context.Context) {
	if a := p.access.Load(); a.Config.ByCluster() && a.Config.Managed {
		var r *arrival
		_ = askAgain(ctx, a.World, func() (err error) { // after an error, the next start finds it
			r, err = readArrival(ctx, a, p.name)
			return err
		})
		if r != nil && r.Stage == stageSwitched {
			r.former, r.swept, p.arrival = a, make(chan struct{}), r
		}
	}
}

// finishArrival empties the former servers as soon as the cluster's replicas and disks have the keys, and then deletes arrivalKey. It
// gives up when ctx ends, and the next process continues.
func (p *pool) finishArrival(ctx context.Context) {
	r, a := p.arrival, p.access.Load()
	defer close(r.swept)
	report := func(phase move.Phase, note string, awaited state.Condition) {
		if b := p.handovers.Load(); b != nil {
			b.Update(func(s *move.Status) { s.Phase, s.Note, s.Condition = phase, note, awaited })
		}
	}
	note := ""
	switch err := p.checkArrived(ctx, report); {
	case errors.As(err, new(onlyCopies)):
		note = err.Error()
		r.RunIDs = nil
		p.log.Warn(note)
	case err != nil:
		return
	}
	for _, address := range slices.Sorted(maps.Keys(r.RunIDs)) {
		err := askAgain(ctx, a.World, func() error {
			return r.former.Do(ctx, address, func(client redisconn.Client) error { return r.emptyFormer(ctx, client, address) })
		})
		if err != nil {
			note = fmt.Sprintf("the former server at %s has not been emptied (%v): check that nobody needs its keys. "+
				"Before it is used again, delete them all with FLUSHALL", address, err)
			p.log.Warn(note)
		}
	}
	if err := askAgain(ctx, a.World, func() error { return deleteArrival(ctx, a) }); err == nil {
		p.log.Info("the keys have moved to the Redis Cluster: managed: true is no longer needed")
	}
	report(move.Done, note, state.Condition{})
}

// askAgain calls ask a few times, until it succeeds or ctx ends, and returns the last error. It is for steps that nothing else repeats.
func askAgain(ctx context.Context, w pace.World, ask func() error) error {
	const repeats = 2
	err := ask()
	for tick, n := pace.Every(w, handoverPause), 0; err != nil && n < repeats && tick.Wait(ctx, nil); n++ {
		err = ask()
	}
	return err
}

// emptyFormer empties the former server at an address if it still is the same process, and no other proxy has managed it since, as after
// a rollback of the file.
func (r *arrival) emptyFormer(ctx context.Context, client redisconn.Client, address string) error {
	info, err := client.Info(ctx, "server").Result()
	if err != nil {
		return err
	}
	if health.RunIDIn(info) != r.RunIDs[address] {
		return errors.New("it has been restarted")
	}
	databases, err := direct.Databases(ctx, client)
	if err != nil {
		return err
	}
	for _, database := range databases {
		marker, err := direct.ReadMarker(ctx, client, database)
		if err != nil {
			return err
		}
		if r.Proxy != "" && state.IsMarkerOfOther(marker, r.Proxy) {
			return errors.New("a pool has used it since the switch")
		}
	}
	return direct.Eraser(ctx, client).All(erase.HandedOver)
}
