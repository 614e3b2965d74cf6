package pools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/fleet"
	"ringmain/internal/hostname"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/foreign"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/store"
	"ringmain/internal/topology/rerouting"
)

// This file tries the servers and the store of a configuration for ringmain check, without a running proxy.

// Examined is what a server of a pool can do.
type Examined struct {
	// Path is the setting that leads to the server. Address is "" if it was not found.
	Path, Pool, Address string
	IsReplica           bool // Ringmain only reads there
	Version             string
	// Problem is a sentence that says why the pool cannot use the server, or "". Otherwise, the other fields are set.
	Problem string
	Works   []string
	Lacks   []direct.Lack
	// Notes has sentences about what the operator must still do. Each begins with a setting.
	Notes []string
}

// offline returns a Pools that can only make pools and open its store.
func offline() *Pools {
	log := slog.New(slog.DiscardHandler)
	return &Pools{world: Real{}, log: log, passwords: credentials.NewPasswords(log), incarnation: peers.FollowerName} // so that no rerouter takes this for a proxy
}

// Examine finds the servers of all pools like a proxy, and tries them. It changes no data.
func Examine(ctx context.Context, cfg *config.Config) []Examined {
	loop, _ := foreign.New() // the error is always nil
	running, stop := context.WithCancel(context.Background())
	var runs sync.WaitGroup
	runs.Go(func() { _ = loop.Run(running) })
	defer runs.Wait()
	defer stop()

	all, names := offline(), slices.Sorted(maps.Keys(cfg.Pools))
	found := make([][]Examined, len(names))
	direct.Each(all.world, names, func(i int) {
		p, err := all.newPool(names[i], cfg)
		if err != nil {
			found[i] = []Examined{{Path: "pools." + names[i], Pool: names[i], Problem: err.Error()}}
			return
		}
		list := p.locateAll(ctx)
		direct.Each(all.world, list, func(k int) {
			if e := &list[k]; e.Problem == "" {
				if problem := p.examine(ctx, cfg, loop, e); problem != "" {
					e.Problem = "the server at " + e.Address + " " + problem
				} else {
					p.noteClock(ctx, e)
				}
			}
		})
		if !slices.ContainsFunc(list, func(e Examined) bool { return e.Problem != "" }) {
			p.noteDumps(ctx, list)
		}
		p.noteRisks(ctx, list)
		if cfg.Topology.Shared() && p.Config().IsManaged() {
			list = append(list, p.examinePlanned(ctx)...)
		}
		found[i] = list
	})
	return slices.Concat(found...)
}

// locateAll returns the servers of a pool, and an entry with a Problem for each that cannot be found.
func (p *pool) locateAll(ctx context.Context) (list []Examined) {
	cfg, path := p.Config(), "pools."+p.name+".nodes"
	add := func(path, address string, isReplica bool, unknown string) {
		if e := (Examined{Path: path, Pool: p.name, Address: address, IsReplica: isReplica}); address == "" {
			e.Problem = "the server " + unknown
			list = append(list, e)
		} else if !slices.ContainsFunc(list, func(other Examined) bool { return other.Address == address }) {
			list = append(list, e)
		}
	}
	if !cfg.FollowsSentinel() && !cfg.ByDNS() {
		for i, n := range cfg.Nodes {
			add(fmt.Sprintf("%s[%d]", path, i), n.Address, false, "")
			for k, address := range n.Replicas {
				add(fmt.Sprintf("%s[%d].replicas[%d]", path, i, k), address, !cfg.Replicates(), "")
			}
		}
		if !cfg.ByCluster() {
			return list
		}
	}
	source := p.findServers(ctx)
	defer source.close()
	wanted := source.wanted()
	for i, s := range wanted.Servers {
		if found, ok := source.(*sentinels); ok {
			unknown := found.watcher.Unknown(i)
			if err := found.watcher.Failure(); err != nil {
				unknown += fmt.Sprintf(" (%v); check sentinel.addresses, sentinel.auth and sentinel.tls", err)
			}
			add(fmt.Sprintf("%s[%d]", path, i), s.Address, false, unknown)
		} else {
			add(path, s.Address, false, s.Name+" has no known address")
		}
	}
	for _, r := range wanted.Replicas {
		if cfg.Reads != "primary" {
			add(path, r.Address, true, "")
		}
	}
	if found, ok := source.(*dns); ok && found.names.Fails() {
		add(path, "", false, found.names.Unknown())
	}
	return list
}

// examine completes e, and returns a clause that says why the pool cannot use the server, or "".
func (p *pool) examine(ctx context.Context, cfg *config.Config, loop ioloop.Loop, e *Examined) (problem string) {
	a := p.access.Load()
	problem, isReplica := a.CheckServer(ctx, e.Address, e.IsReplica)
	failsOver := a.Config.HasReplicated(e.Address)
	switch {
	case problem != "":
		return problem
	case isReplica && !e.IsReplica && !failsOver:
		return "is a replica: it answers reads, but refuses writes (READONLY)"
	}
	var err error
	if e.Version, err = shakeHands(ctx, loop, a, e); err != nil {
		return err.Error()
	}
	if e.Works, e.Lacks, err = a.TryFeatures(ctx, cfg, e.Address); err != nil {
		return "fails during the check: " + err.Error()
	}
	noteLimits(ctx, a, e)
	if !e.IsReplica && hasSeveralProcesses(ctx, a, e.Address) {
		return "has a host name whose addresses lead to different servers: name one of them, or set discovery: dns"
	}
	if !e.IsReplica && a.Config.Reroutes() {
		return cmp.Or(examinePolicy(ctx, a, e.Address), a.CheckRefuge(ctx, p.name, e.Address))
	}
	if failsOver {
		return examineFailover(ctx, a, e)
	}
	return ""
}

// examineFailover is the part of examine for a server of a node with replicas.
func examineFailover(ctx context.Context, a *direct.Access, e *Examined) (problem string) {
	problem, err := a.Unfit(ctx, e.Address)
	if err != nil {
		return "fails during the check: " + err.Error()
	}
	for _, n := range a.Config.Nodes {
		if problem == "" && slices.Contains(n.Replicas, e.Address) {
			problem, _ = a.ForeignData(ctx, e.Address, n.Address) // that server has a row of its own
			problem = cmp.Or(problem, a.Misreading(ctx, e.Address, n.Address))
		}
	}
	if reason, isNew := a.SavedRole(ctx, e.Address); isNew {
		problem = cmp.Or(problem, reason)
	}
	e.Works = append(e.Works, "failover")
	return problem
}

// shakeHands connects like an event loop, and returns the server's version. The text of an error is a clause about the server.
func shakeHands(ctx context.Context, loop ioloop.Loop, a *direct.Access, e *Examined) (version string, _ error) {
	cfg, account := a.Config, a.At(e.Address).Account()
	opt := &backend.Options{
		Pool: e.Pool, Name: e.Address, Address: e.Address, Dial: dialer(a), ClientName: a.ClientName,
		Username: account.Username, Password: account.Password, NextPassword: account.NextPassword,
		Cluster: cfg.ByCluster(), Replica: cfg.ByCluster() && e.IsReplica, Primary: cfg.BySentinel() && !e.IsReplica, FailAtOnce: true,
		Connect: time.Duration(cfg.Timeouts.Connect), Request: time.Duration(max(cfg.Timeouts.Connect, cfg.Timeouts.Request)),
		Facts: &backend.Facts{}, Fence: &backend.Fence{}, Rand: rand.Float64, Log: slog.New(slog.DiscardHandler),
	}
	c := rerouting.Control{World: pace.Real{}, Loop: loop}
	c.Open(ctx, []*backend.Options{opt})
	defer c.Close()
	if _, err := c.Call(ctx, 0, cfg.Database, "PING"); ctx.Err() != nil {
		return "", errors.New("does not answer")
	} else if err != nil {
		return "", err
	}
	return opt.Facts.Version(), nil
}

// hasSeveralProcesses reports whether the addresses of a host name lead to different servers.
func hasSeveralProcesses(ctx context.Context, a *direct.Access, address string) bool {
	host, port, err := net.SplitHostPort(address)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP == nil || host == "unix" {
		return false
	}
	ips, _ := hostname.System.LookUp(ctx, host) // the handshake has succeeded
	var others []string
	for _, ip := range hostname.Order(ips) {
		others = append(others, net.JoinHostPort(ip.String(), port))
	}
	return len(others) > 1 && len(a.ProcessesAt(ctx, address, others, time.Duration(a.Config.Health.Timeout))) > 1
}

// ExamineStore reads from etcd or ZooKeeper, and sends a write that cannot take effect. tried is false for all other stores: a quorum has
// checks of its own, and only a running member can use Raft.
func ExamineStore(ctx context.Context, cfg *config.Config) (tried bool, _ error) {
	if !cfg.Topology.InEtcd() && !cfg.Topology.InZooKeeper() {
		return false, nil
	}
	s, err := offline().openStore(&Settings{Config: cfg})
	if err != nil {
		return true, err
	}
	var plans []store.Register // ZooKeeper accepts any password, and only refuses it the nodes that exist
	for name, p := range cfg.Pools {
		if p.IsManaged() {
			plans = append(plans, s.Register(fleet.PlanRegister(name)))
		}
	}
	register := s.Register("check")
	try := func() error {
		for _, plan := range plans {
			if _, _, err := plan.Load(ctx); err != nil {
				return err
			}
		}
		_, revision, err := register.Load(ctx)
		if err == nil {
			_, _, err = register.Swap(ctx, revision+1, "")
		}
		return err
	}
	// As for a running proxy, neither a member that is down nor a slow first reply is a failure. Each failure leads to the next member.
	const triesPerMember = 4
	err = try()
	for retries := triesPerMember*max(1, len(cfg.Topology.Etcd.Endpoints)) - 1; err != nil && retries > 0 && ctx.Err() == nil; retries-- {
		err = try()
	}
	return true, cmp.Or(err, s.Close())
}
