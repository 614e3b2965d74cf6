package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/internal/testkit/redistest"
)

// sidecarSize is a row of runSidecars.
type sidecarSize struct{ real, imitated int }

// name is the row's name in -only.
func (s sidecarSize) name() string {
	if s.imitated > 0 {
		return "imitated"
	}
	return fmt.Sprint(s.real)
}

// runSidecars prints what fleets of identical sidecars cost while they are idle, and how fast they reroute.
func runSidecars(ctx context.Context, o options) error {
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	follower, err := startFollower(o, binary)
	defer follower.close()
	if err != nil {
		return fmt.Errorf("the follower: %w", err)
	}
	sizes := []sidecarSize{{5, 0}, {30, 0}, {5, followers}}
	if o.quick {
		sizes = []sidecarSize{{5, 0}, {5, 20}}
	}
	if sizes, err = chosen("-only", o.only, sizes, sidecarSize.name); err != nil {
		return err
	}
	fmt.Printf("%s\n\nLoads are for one sidecar and one server: commands, round trips, writes, bytes and CPU time per second. "+
		"CPU is in %% of a core. The last column is for all sidecars and one server of the cache, per minute.\n\n", machine())
	fmt.Println("| sidecars | load on the cache | load on the quorum | CPU of a member | of a standby | of a follower | ratio | rerouted after | CLIENT LIST, dials |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|")
	for _, size := range sizes {
		if err := measureSidecars(ctx, o, binary, size, follower.proxies[1].Server); err != nil {
			return fmt.Errorf("%+v: %w", size, err)
		}
	}
	return nil
}

// sidecarSite has the processes of one fleet. The quorum's servers are its members.
type sidecarSite struct {
	quorumFleet
	cache   []*redistest.Server
	proxies []sidecar
}

type sidecar struct {
	*redistest.Server
	admin string
}

// startServers starts three servers, and also returns their addresses for a file.
func (s *sidecarSite) startServers(o options, settings ...string) (list []*redistest.Server, nodes string, err error) {
	var addresses []string
	for range servers {
		server, err := s.redis(o, settings...)
		if err != nil {
			return nil, "", err
		}
		list, addresses = append(list, server), append(addresses, server.Addr())
	}
	return list, "[" + strings.Join(quoted(addresses), ", ") + "]", nil
}

// startCache returns the section pools.
func (s *sidecarSite) startCache(o options) (text string, err error) {
	s.cache, text, err = s.startServers(o)
	return "pools: {main: {on_node_down: reroute, nodes: " + text + "}}\n", err
}

// startProxy starts a proxy, and waits until it serves. text is its file without addresses of its own, with DIR for its folder.
func (s *sidecarSite) startProxy(o options, binary, text string) error {
	admin, err := redistest.UnusedAddress()
	if err != nil {
		return err
	}
	args := func(port int, dir string) ([]string, error) {
		file := filepath.Join(dir, "config.yaml")
		own := fmt.Sprintf("listeners: [{address: '127.0.0.1:%d'}]\nadmin: {address: %q}\nloops: %d\n", port, admin, o.loops)
		return []string{"--config", file}, os.WriteFile(file, []byte(own+strings.ReplaceAll(text, "DIR", dir)), 0o600)
	}
	server, err := s.launch(redistest.Program{Name: "ringmain", Path: binary, Args: args, Ready: getWorks}, o)
	if err == nil {
		s.proxies = append(s.proxies, sidecar{server, admin})
	}
	return err
}

// startFollower starts a fleet of a member and a follower, without a quorum. The caller must close it even after an error.
func startFollower(o options, binary string) (*sidecarSite, error) {
	if o.follower != "" {
		binary = o.follower
	}
	s := &sidecarSite{}
	pools, err := s.startCache(o)
	for _, topology := range []string{"{store: raft, raft: {data: DIR/raft}}", "{store: follow}"} {
		if err == nil {
			err = s.startProxy(o, binary, pools+"topology: "+topology+"\n")
		}
	}
	return s, err
}

// startSidecars starts the set-up of docs/sidecar.md.
func (s *sidecarSite) startSidecars(ctx context.Context, o options, binary string, n int) error {
	text, err := s.startCache(o)
	if err != nil {
		return err
	}
	var nodes string
	if s.members, nodes, err = s.startServers(o, durable...); err != nil {
		return err
	}
	text += "topology: {store: quorum, quorum: safe, max_members: 3}\ndatabases: [0, 1]\nquorums: {safe: {node_timeout: 400ms, nodes: " + nodes + "}}\n" +
		"locks: [{keys: 'lock:*', quorum: safe, max_ttl: 2m}]\ncounters: [{keys: 'counter:*', quorum: safe}]\n"
	file := filepath.Join(s.members[0].Dir(), "ringmain.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, binary, "quorum", "init", "--at-once", "--config", file, "safe").CombinedOutput(); err != nil {
		return fmt.Errorf("creating the quorum: %w\n%s", err, out)
	}
	for range n {
		if err := s.startProxy(o, binary, text); err != nil {
			return err
		}
	}
	return nil
}

// measureSidecars prints one row. The fleet settles for ten slices, and is watched for twenty, together with the follower.
func measureSidecars(ctx context.Context, o options, binary string, size sidecarSize, follower *redistest.Server) error {
	s := &sidecarSite{}
	defer s.close()
	if err := s.startSidecars(ctx, o, binary, size.real); err != nil {
		return err
	}
	if err := s.awaitStandbys(ctx, size.real-3); err != nil { // by then, the rosters exist
		return err
	}
	crowd := imitateStandbys(ctx, s, size.imitated)
	defer crowd.stop()
	if err := s.awaitStandbys(ctx, size.real+size.imitated-3); err != nil {
		return err
	}
	pauseFor(ctx, 10*o.slice)
	members, standbys, err := s.roles(ctx)
	if err != nil {
		return err
	}
	loads, cpu, err := watchIdle(ctx, 20*o.slice, [][]*redistest.Server{s.cache, s.members}, [][]*redistest.Server{members, standbys, {follower}})
	if err != nil {
		return err
	}
	if failure := crowd.failure.Load(); failure != nil {
		return fmt.Errorf("an imitated standby: %w", *failure)
	}
	if n := rosterEntries(s.cache[0]) - 1; n >= 0 && n != size.real+size.imitated {
		return fmt.Errorf("a roster has %d entries", n)
	}
	var pauses []float64
	for round := range min(o.rounds, 5) {
		pause, err := s.timeReroute(ctx, s.cache[round%servers])
		if err != nil {
			return err
		}
		pauses = append(pauses, pause.Seconds())
	}
	row, n := fmt.Sprintf("| %d", size.real), float64(size.real+size.imitated)
	if size.imitated > 0 {
		row += fmt.Sprintf(", and %d imitated", size.imitated)
	}
	for _, u := range loads {
		row += fmt.Sprintf(" | %.1f, %.1f, %.2f, %.0f B, %.0f µs", u.commands/n, u.roundTrips/n, max(0, u.writes/n), u.bytes/n, 1e6*u.cpuSeconds/n)
	}
	fmt.Printf("%s | %.2f | %.2f | %.2f | %.2f | %.2f s | %.1f, %.1f |\n", row, 100*cpu[0], 100*cpu[1], 100*cpu[2], cpu[1]/cpu[2], median(pauses),
		60*loads[0].lists, 60*loads[0].dials)
	return nil
}

// watchIdle returns the mean usage of each group of servers, and the mean CPU time of each group of proxies, per second.
func watchIdle(ctx context.Context, d time.Duration, servers, proxies [][]*redistest.Server) (loads []usage, cpu []float64, err error) {
	loads, cpu = make([]usage, len(servers)), make([]float64, len(proxies))
	add := func(factor float64) {
		for i, group := range servers {
			for _, server := range group {
				u, failed := usageOf(server)
				share := factor / float64(len(group))
				loads[i].commands += share * u.commands
				loads[i].roundTrips += share * u.roundTrips
				loads[i].writes += share * u.writes
				loads[i].lists += share * u.lists
				loads[i].dials += share * u.dials
				loads[i].bytes += share * u.bytes
				loads[i].cpuSeconds += share * u.cpuSeconds
				err = errors.Join(err, failed)
			}
		}
		for i, group := range proxies {
			for _, proxy := range group {
				used, failed := cpuTime(proxy.Pid())
				cpu[i] += factor * used.Seconds() / float64(len(group))
				err = errors.Join(err, failed)
			}
		}
	}
	add(-1 / d.Seconds())
	pauseFor(ctx, d)
	add(1 / d.Seconds())
	return loads, cpu, errors.Join(err, context.Cause(ctx))
}

// sidecarPool is a part of a pool in /api/pools.
type sidecarPool struct {
	Servers []sidecarServer
	Fleet   *struct {
		Standby  bool
		Standbys int
	}
}

type sidecarServer struct{ State string }

// pool returns the state of the sidecar's pool.
func (p sidecar) pool(ctx context.Context) (*sidecarPool, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.admin+"/api/pools", nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	var list struct{ Pools []sidecarPool }
	if err := json.NewDecoder(response.Body).Decode(&list); err != nil || len(list.Pools) != 1 || list.Pools[0].Fleet == nil {
		return nil, errors.Join(fmt.Errorf("the sidecar at %s shows no fleet", p.admin), err)
	}
	return &list.Pools[0], nil
}

// awaitStandbys waits until the fleet has counted n standbys, because their pauses depend on that.
func (s *sidecarSite) awaitStandbys(ctx context.Context, n int) error {
	return s.awaitEach(ctx, time.Second, func(p sidecar) error {
		pool, err := p.pool(ctx)
		if err == nil && pool.Fleet.Standbys != n {
			err = fmt.Errorf("the fleet counts %d standbys, not %d", pool.Fleet.Standbys, n)
		}
		return err
	})
}

func (s *sidecarSite) roles(ctx context.Context) (members, standbys []*redistest.Server, err error) {
	for _, p := range s.proxies {
		switch pool, err := p.pool(ctx); {
		case err != nil:
			return nil, nil, err
		case pool.Fleet.Standby:
			standbys = append(standbys, p.Server)
		default:
			members = append(members, p.Server)
		}
	}
	if len(members) != 3 {
		err = fmt.Errorf("%d sidecars are members", len(members))
	}
	return members, standbys, err
}

// timeReroute kills a server, and returns the time until each sidecar has taken a write for all keys. It then brings the server back.
// All sidecars get that write at once, because one with waiting commands is quicker than an idle one.
func (s *sidecarSite) timeReroute(ctx context.Context, victim *redistest.Server) (time.Duration, error) {
	conns, errs := make([]*redistest.Conn, len(s.proxies)), make([]error, len(s.proxies))
	for i, p := range s.proxies {
		if conns[i], errs[i] = redistest.Dial(p.Addr(), sidecarPatience); errs[i] != nil {
			return 0, errs[i]
		}
		defer conns[i].Close()
	}
	killed := time.Now()
	victim.Kill()
	var writers sync.WaitGroup
	for i, conn := range conns {
		writers.Go(func() { errs[i] = writeToAllServers(ctx, conn) })
	}
	writers.Wait()
	took := time.Since(killed)
	if err := errors.Join(errors.Join(errs...), victim.Restart()); err != nil {
		return 0, err
	}
	return took, s.awaitWholeCache(ctx)
}

// writeToAllServers repeats a write after each error reply, as releases before 0.8.0 give until they have rerouted.
func writeToAllServers(ctx context.Context, conn *redistest.Conn) error {
	write := []any{"MSET"}
	for i := range 50 {
		write = append(write, fmt.Sprint("key:", i), i)
	}
	ctx, cancel := context.WithTimeout(ctx, sidecarPatience)
	defer cancel()
	for ; ; pauseFor(ctx, 20*time.Millisecond) {
		if _, err := conn.Do(write...); !errors.As(err, new(redistest.Error)) || ctx.Err() != nil {
			return err
		}
	}
}

// awaitWholeCache waits until each sidecar uses all servers.
func (s *sidecarSite) awaitWholeCache(ctx context.Context) error {
	return s.awaitEach(ctx, 250*time.Millisecond, func(p sidecar) error {
		pool, err := p.pool(ctx)
		if err == nil && slices.ContainsFunc(pool.Servers, func(s sidecarServer) bool { return s.State != "up" }) {
			err = errors.New("a server stays out")
		}
		return err
	})
}

// sidecarPatience limits each wait for sidecars.
const sidecarPatience = 2 * time.Minute

// awaitEach repeats a check until it has passed for each sidecar.
func (s *sidecarSite) awaitEach(ctx context.Context, pause time.Duration, check func(sidecar) error) error {
	ctx, cancel := context.WithTimeout(ctx, sidecarPatience)
	defer cancel()
	for _, p := range s.proxies {
		for err := check(p); err != nil; err = check(p) {
			if pauseFor(ctx, pause); ctx.Err() != nil {
				return err
			}
		}
	}
	return nil
}
