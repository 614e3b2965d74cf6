package preview

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools/sample"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
	"ringmain/router"
)

const (
	// To calculate shares, Ringmain places sampleKeys sample keys on the servers. `ringmain servers` uses the same keys.
	sampleKeys = 100_000
	// MaxMoves is the maximum length of Pool.Moves.
	MaxMoves = 100
)

// Pool says which keys of a pool would move. Shares are from 0 to 1.
type Pool struct {
	Pool string `json:"pool"`
	// Moved is the share of the keys that would have another server, or another database. If the pool gets another database,
	// Moved is 1, and there are no Moves and no Servers.
	Moved float64 `json:"moved"`
	// Moves are the largest moves from one server to another, at most MaxMoves.
	Moves   []api.Move `json:"moves"`
	Servers []Server   `json:"servers"`
}

// Server has a server's share of the keys in both configurations, and the shares that the server would lose and get.
type Server struct {
	Name    string  `json:"name"`
	Address string  `json:"address"`
	Before  float64 `json:"before"`
	After   float64 `json:"after"`
	Lost    float64 `json:"lost"`
	Gained  float64 `json:"gained"`
}

// movingKeys says which keys would move. pools has figures for each pool, and notes has sentences for people.
type movingKeys struct {
	pools []Pool
	notes []string
	some  bool // whether any note is about keys that move
}

// placement finds the servers of a pool's keys.
type placement struct {
	cfg      *config.Pool
	snapshot *router.Snapshot
	servers  []placedServer
}

// placedServer is a server in a placement.
type placedServer struct {
	name string
	// where is the address, or the name of the primary in Sentinel.
	where string
	// id identifies the server. It does not change when the server gets another name.
	id string
}

// routerPool converts a pool of the configuration to a router.Pool.
func routerPool(name string, p *config.Pool) router.Pool {
	list, _ := layout.Placement(&config.Config{Pools: map[string]*config.Pool{name: p}})
	return list[0]
}

// place prepares the placement of a pool whose servers are in the configuration.
func place(name string, p *config.Pool) (*placement, error) {
	snapshot, err := router.New(1, []router.Pool{routerPool(name, p)}, nil)
	if err != nil {
		return nil, err
	}
	masters := map[string]string{}
	for _, n := range p.Nodes {
		masters[n.Name] = n.Master
	}
	made := &placement{cfg: p, snapshot: snapshot}
	for _, s := range snapshot.Servers {
		where := cmp.Or(masters[s.Name], s.Address)
		id := config.NormalAddress(where)
		if p.Embedded > 0 {
			id = s.Name
		}
		made.servers = append(made.servers, placedServer{s.Name, where, id})
	}
	return made, nil
}

// placeBoth prepares the placements of two pools, to compare them.
func placeBoth(name string, p *config.Pool, otherName string, other *config.Pool) (from, to *placement, err error) {
	if from, err = place(name, p); err != nil {
		return nil, nil, err
	}
	to, err = place(otherName, other)
	return from, to, err
}

// owner returns the index of a key's server.
func (p *placement) owner(key []byte) int { return int(p.snapshot.Home(router.ByRoutes, key).Server) }

// The result of matching has an element for each server of p: the index of the same server in the placement next, or -1 if
// it is not there. If only one of the two placements uses Sentinel, the addresses of the servers cannot be compared. Then
// servers with the same name count as the same server.
func (p *placement) matching(next *placement) []int {
	id := func(s placedServer) string { return s.id }
	if p.cfg.BySentinel() != next.cfg.BySentinel() {
		id = func(s placedServer) string { return s.name }
	}
	index := map[string]int{}
	for i, s := range next.servers {
		index[id(s)] = i
	}
	same := make([]int, len(p.servers))
	for i, s := range p.servers {
		same[i] = -1
		if k, stays := index[id(s)]; stays {
			same[i] = k
		}
	}
	return same
}

// keysThatMove compares where two configurations place the keys.
func keysThatMove(current, next *config.Config, known Running) (*movingKeys, error) {
	made := &movingKeys{}
	for _, name := range slices.Sorted(maps.Keys(current.Pools)) {
		before, after := current.Pools[name], next.Pools[name]
		if after == nil {
			continue
		}
		made.noteReplicas(name, before, after)
		if current.Topology.Shared() && next.Topology.Shared() && before.IsManaged() && after.IsManaged() {
			before, after = made.inFleet(name, before, after, known.Fleets[name])
		}
		after = rerouting.WithAnchorOf(after, before, next.Topology.Shared())
		if current.HandsOver(next, name) {
			made.note("Pool %s: Ringmain copies all keys to the new servers, and then switches to them.", name)
		} else if err := made.compare(name, before, after.WithPrimariesOf(before), known.Contents[name].Keys); err != nil {
			return nil, err
		}
	}
	return made, made.compareRoutes(current, next)
}

// note adds a sentence to the notes.
func (k *movingKeys) note(format string, args ...any) {
	k.notes = append(k.notes, fmt.Sprintf(format, args...))
}

// noteMove adds a note about keys that move.
func (k *movingKeys) noteMove(format string, args ...any) {
	k.note(format, args...)
	k.some = true
}

// listed reports whether the servers of a pool are known from the configuration. Only then can two configurations be compared.
func listed(p *config.Pool) bool { return !p.ByDNS() && !p.ByCluster() }

// compare adds a pool to k if some of its keys would move. before and after are its current and its new configuration, and
// stored is a sample of its keys, or nil.
func (k *movingKeys) compare(name string, before, after *config.Pool, stored []sample.Key) error {
	sameNodes := slices.EqualFunc(before.Nodes, after.Nodes, func(a, b config.Node) bool { return a.Endpoint() == b.Endpoint() })
	switch {
	case sameNodes && reflect.DeepEqual(routerPool(name, before), routerPool(name, after)),
		before.ByCluster() && after.ByCluster(): // the cluster itself decides which node has a key
		return nil
	case before.Embedded != after.Embedded:
		if before.Embedded > 0 {
			k.note("Pool %s: the data of its embedded servers is lost.", name)
		}
		return nil
	case !listed(before) || !listed(after):
		k.note("Pool %s: keys may move to other servers. Which ones depends on the addresses that Ringmain finds.", name)
		return nil
	}
	from, to, err := placeBoth(name, before, name, after)
	if err != nil {
		return err
	}
	if before.Database != after.Database {
		k.pools = append(k.pools, Pool{Pool: name, Moved: 1, Moves: []api.Move{}, Servers: []Server{}})
		k.noteMove("Pool %s: all keys move, because it uses database %d instead of %d.", name, after.Database, before.Database)
		return nil
	}
	var keys sample.Sample
	if before.Spread != nil || after.Spread != nil {
		keys = sample.Sample{Real: stored, Prefixes: slices.Concat(before.Spread, after.Spread)}
	}
	k.noteAnchor(name, before, after, keys)
	if p := poolOf(name, from, to, keys); p.Moved > 0 {
		k.pools = append(k.pools, p)
		k.noteNewAddresses(name, from, to)
		movable := before.IsManaged() || before.UsesListedServers() && before.Shares == nil && before.Database == 0
		switch {
		case movable && after.IsManaged() && !after.Moves.Forgets():
			k.note("Pool %s: %s of the keys move. Ringmain copies them first, so clients still find them.", name, Percent(p.Moved))
			return nil
		case before.Reroutes() && after.Reroutes(): // Ringmain deletes old copies itself
			k.note("Pool %s: %s of the keys move. Clients do not find them at first.", name, Percent(p.Moved))
			return nil
		}
		k.noteMove("Pool %s: %s of the keys move.", name, Percent(p.Moved))
		if movable && after.UsesListedServers() {
			k.note("Pool %s: to keep these keys, add managed: true to the pool in the same reload. All keys on its servers must belong to it, "+
				"and it needs topology.sole_proxy or a topology.store.", name)
		}
	}
	if before.HashTag != after.HashTag {
		k.compareTags(name, from, to)
	}
	return nil
}

// noteNewAddresses names the servers that only change their address. The files cannot tell whether the data moves with them.
func (k *movingKeys) noteNewAddresses(pool string, from, to *placement) {
	var names []string
	for i, same := range from.matching(to) {
		name := from.servers[i].name
		if same < 0 && slices.ContainsFunc(to.servers, func(s placedServer) bool { return s.name == name }) {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		k.note("Pool %s: the keys of %s count as moved because of a new address. They stay if the server there has the same data.", pool, Enumerate(names, "and"))
	}
}

// compareTags says how many of the keys with a hash tag would move. The old and the new configuration can use different
// characters for hash tags.
func (k *movingKeys) compareTags(pool string, from, to *placement) {
	for _, tag := range []string{from.cfg.HashTag, to.cfg.HashTag} {
		if tag != "" {
			share := movedShare(from, to, func(i int) string { return fmt.Sprintf("key:%d%c%d%c", i, tag[0], i, tag[1]) })
			k.noteMove("Pool %s: of the keys with text between %c and %c, %s move.", pool, tag[0], tag[1], Percent(share))
		}
	}
}

// These sentences explain what happens to keys that move, after a restart and after a reload.
const (
	afterRestart = "Keys that move are not copied. At their new place, clients find nothing, or an old value if the server had the key before."
	afterReload  = "Keys that move are not copied, so clients do not find them at first. If their new servers already have copies of them, `ringmain reload` refuses the change and says what to do."
)

// movedShare returns the share of keys that would move, from 0 to 1. It calls key(0), key(1) and so on to get sample keys.
func movedShare(from, to *placement, key func(i int) string) float64 {
	const keys = sampleKeys / 10
	if from.cfg.Database != to.cfg.Database {
		return 1
	}
	same, moved := from.matching(to), 0
	for i := range keys {
		key := []byte(key(i))
		if same[from.owner(key)] != to.owner(key) {
			moved++
		}
	}
	return float64(moved) / keys
}

// placedSample says on which servers the sample keys are with the current configuration (from) and with the new one (to). Each
// server is represented by its index in from.servers or to.servers.
type placedSample struct {
	from, to      *placement
	same          []int // see placement.matching
	before, after []keyCount
	moves         map[[2]int]int64 // the weight of the keys that move, by old and new server
	total         int64            // the weight of all keys
}

// keyCount counts the sample keys of a server in one configuration. all is the weight of these keys. moved is that of the
// keys that the server does not have in the other configuration.
type keyCount struct{ all, moved int64 }

// share returns the share of the keys with this weight, from 0 to 1.
func (s *placedSample) share(weight int64) float64 { return float64(weight) / float64(s.total) }

// newSample places all sample keys with both configurations, and counts them.
func newSample(from, to *placement, keys sample.Sample) *placedSample {
	s := &placedSample{from: from, to: to, same: from.matching(to), before: make([]keyCount, len(from.servers)), after: make([]keyCount, len(to.servers)), moves: map[[2]int]int64{}}
	s.total = keys.EachPossible(sampleKeys, func(key []byte, weight int64) {
		a, b := from.owner(key), to.owner(key)
		s.before[a].all += weight
		s.after[b].all += weight
		if s.same[a] != b {
			s.before[a].moved += weight
			s.after[b].moved += weight
			s.moves[[2]int{a, b}] += weight
		}
	})
	return s
}

// poolOf says which keys of a pool would move.
func poolOf(name string, from, to *placement, keys sample.Sample) Pool {
	s := newSample(from, to, keys)
	p := Pool{Pool: name, Moves: s.largestMoves(), Servers: s.servers()}
	var moved int64
	for _, n := range s.moves {
		moved += n
	}
	p.Moved = s.share(moved)
	return p
}

// largestMoves returns the largest moves from one server to another, at most MaxMoves.
func (s *placedSample) largestMoves() []api.Move {
	moves, label := []api.Move{}, labels(s.from, s.to, s.same)
	for m, n := range s.moves {
		moves = append(moves, api.Move{From: label(s.from, m[0]), To: label(s.to, m[1]), Share: s.share(n)})
	}
	slices.SortFunc(moves, func(a, b api.Move) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	return slices.Clone(moves[:min(len(moves), MaxMoves)])
}

// servers returns the servers of both configurations: first the servers of the current configuration, and then the servers
// that are only in the new configuration.
func (s *placedSample) servers() (list []Server) {
	for i, old := range s.from.servers {
		one := Server{Name: old.name, Address: old.where, Before: s.share(s.before[i].all), Lost: s.share(s.before[i].moved)}
		if k := s.same[i]; k >= 0 {
			stays := s.to.servers[k]
			one.Name, one.Address, one.After, one.Gained = stays.name, stays.where, s.share(s.after[k].all), s.share(s.after[k].moved)
		}
		list = append(list, one)
	}
	for k, added := range s.to.servers {
		if !slices.Contains(s.same, k) {
			list = append(list, Server{Name: added.name, Address: added.where, After: s.share(s.after[k].all), Gained: s.share(s.after[k].moved)})
		}
	}
	return list
}

// labels returns a function that returns the name of a server. p is one of the two placements, and i is the index of the
// server there. If the two placements have different servers with this name, the function adds the address.
func labels(from, to *placement, same []int) func(p *placement, i int) string {
	ambiguous := map[string]bool{}
	for i, s := range from.servers {
		k := slices.IndexFunc(to.servers, func(other placedServer) bool { return other.name == s.name })
		ambiguous[s.name] = k >= 0 && same[i] != k
	}
	return func(p *placement, i int) string {
		if s := p.servers[i]; ambiguous[s.name] {
			return s.name + " at " + s.where
		}
		return p.servers[i].name
	}
}
