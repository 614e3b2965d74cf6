package pools

import (
	"context"

	"ringmain/internal/backend"
	"ringmain/internal/topology/layout"
)

// source says which servers a pool should have.
type source interface {
	// wanted returns the latest servers. Any goroutine may call it, and the next two methods.
	wanted() layout.Wanted
	// unknown says why the server in a slot has no address.
	unknown(slot int) string
	// soon makes run look for changes soon. It does not block.
	soon()
	// complete sets the options of a server slot that depend on the source.
	complete(opt *backend.Options, replica bool)
	// run calls changed whenever the result of wanted has changed, until ctx ends.
	run(ctx context.Context, changed func()) error
	// close takes the place of run if the source is not used.
	close()
}

// findServers returns a new source for the pool, which has looked for its servers once. If it gets no answer in time, it asks again
// when it runs.
func (p *pool) findServers(ctx context.Context) source {
	switch cfg := p.Config(); {
	case cfg.ByDNS():
		return p.lookUp(ctx)
	case cfg.FollowsSentinel():
		return p.askSentinels(ctx)
	case cfg.BySentinel():
		return p.findEndpoints(ctx)
	case cfg.ByCluster():
		return p.askCluster(ctx)
	}
	w := layout.FromFile(p.Config())
	if p.embedded != nil {
		for i, address := range p.embedded.Addrs() {
			w.Servers[i].Address = address
		}
	}
	return file(w)
}

// file has the servers in the configuration with which a pool begins. Later lists come from a reload, or from the plan of a fleet.
type file layout.Wanted

func (f file) wanted() layout.Wanted                 { return layout.Wanted(f) }
func (file) unknown(int) string                      { return "is not in the configuration" }
func (file) soon()                                   {}
func (f file) complete(opt *backend.Options, _ bool) { opt.NoAddress = f.unknown(0) }
func (file) run(context.Context, func()) error       { return nil }
func (file) close()                                  {}
