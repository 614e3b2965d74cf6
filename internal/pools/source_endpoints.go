package pools

import (
	"context"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/discovery"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/layout"
	"ringmain/proxy"
)

// endpoints is the source of a managed pool with Sentinel. The pool's addresses are names that stay, see config.Node.Endpoint, and
// each connection goes to the primary of its time. It implements topology.Sentinels.
type endpoints struct {
	file
	pool      *pool
	directory *discovery.Directory
}

// openDirectory gives the Access of a new managed pool with Sentinel a directory whose passwords can change.
func (p *pool) openDirectory(a *direct.Access) {
	var settings discovery.Settings
	settings, p.sentinelLogin = p.sentinelSettings(a)
	a.Primaries = discovery.NewDirectory(settings)
}

// sentinelSettings returns how the pool asks its sentinels, and the login that is to come into force.
func (p *pool) sentinelSettings(a *direct.Access) (discovery.Settings, *credentials.Login) {
	login := p.all.passwords.Draft(sentinelLoginPath(p.name), a.Config.Sentinel.Auth.Password)
	settings := a.SentinelSettings(p.log)
	settings.ClientName = p.connName
	settings.Password = login.Password
	settings.NextPassword = login.NextInFile
	return settings, login
}

// findEndpoints is findServers for such a pool.
func (p *pool) findEndpoints(ctx context.Context) source {
	a := p.access.Load()
	nodes := a.Config.Nodes
	direct.Each(p.all.world, nodes, func(i int) {
		_, _ = a.Locate(ctx, nodes[i].Address) // the directory tries again when it runs
	})
	return &endpoints{file: file(layout.FromFile(a.Config)), pool: p, directory: a.Primaries}
}

func (e *endpoints) soon() { e.directory.Soon() }

func (e *endpoints) complete(opt *backend.Options, replica bool) {
	e.file.complete(opt, replica)
	opt.Primary = true
}

// run also makes the login to the sentinels the one in force.
func (e *endpoints) run(ctx context.Context, _ func()) error {
	p := e.pool
	p.sentinelLogin.Use()
	p.sentinelLogin.OnChange(e.soon)
	e.directory.Run(ctx, func(master, from string, to discovery.Answer) {
		for slot, s := range p.Layout().Slots {
			if own, _ := config.MasterAt(s.Address); own == master {
				p.logPrimary(s.Name, from, to)
				e.reconnect(ctx, slot, s.Address, from != "")
			}
		}
	})
	return nil
}

// reconnect forgets all that the health checks have found about the former primary in a slot, and closes the connections to it if
// there was one. The rerouter then finds another process, as after a restart.
func (e *endpoints) reconnect(ctx context.Context, slot int, address string, hadPrimary bool) {
	const noProcess = "none"
	p := e.pool
	if hadPrimary {
		number := p.Layout().First + slot
		p.all.loops.post(ctx, func(c *proxy.Core) { c.Servers.ProcessChanged(number, address, noProcess, true) })
		p.rerouter.Reached(ctx, slot, address, noProcess)
	}
	p.checks.monitor.Replace(ctx, slot, "has another primary", func(health.Verdict) {
		p.checks.setProber(slot, p.checks.newProber(slot, p.Layout().Slots[slot]))
		p.rerouter.HealthChanged(ctx, slot, state.Condition{})
	})
}

// Watches implements topology.Sentinels.
func (*endpoints) Watches(address string) bool {
	_, ok := config.MasterAt(address)
	return ok
}

// Heirs implements topology.Sentinels.
func (e *endpoints) Heirs(address string) (int, bool) {
	master, _ := config.MasterAt(address)
	return e.directory.Heirs(master)
}

// sentinels returns nil unless the pool is managed, and has Sentinel.
func (p *pool) sentinels() topology.Sentinels {
	found, _ := p.source.(topology.Sentinels)
	return found
}

// locatePoll is how often a connection looks whether the sentinels have named a new node's primary.
const locatePoll = 20 * time.Millisecond

// throughSentinels returns a function that calls dial with the present primary.
func throughSentinels(a *direct.Access, dial backend.DialFunc) backend.DialFunc {
	return func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler) {
		var try func(waited time.Duration)
		try = func(waited time.Duration) {
			switch at, err := a.Located(address); {
			case err == nil:
				dial(loop, at, timeout-waited, h)
			case waited > 0 && waited >= timeout/2: // Opened must not be called within Dial
				h.Opened(nil, err)
			default:
				loop.After(locatePoll, func() { try(waited + locatePoll) })
			}
		}
		try(0)
	}
}
