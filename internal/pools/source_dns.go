package pools

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/discovery"
	"ringmain/internal/pools/direct"
	"ringmain/internal/topology/layout"
)

// dns is the source of a pool whose servers are the addresses of DNS names.
type dns struct {
	names *discovery.Names
	log   *slog.Logger
}

// lookUpTimeout limits the look-up of a name.
const lookUpTimeout = 5 * time.Second

// lookUp is findServers for DNS.
func (p *pool) lookUp(ctx context.Context) source {
	cfg := p.Config()
	settings := discovery.NameSettings{Resolver: resolver(cfg.DNS.Server), Interval: time.Duration(cfg.DNS.Interval), Timeout: lookUpTimeout, Log: p.log}
	settings.Identify = func(ctx context.Context, address string) string { return p.access.Load().Process(ctx, address).RunID }
	for _, n := range cfg.Nodes {
		settings.Names = append(settings.Names, n.Address)
	}
	d := &dns{discovery.NewNames(settings), p.log}
	ctx, cancel := context.WithTimeout(ctx, direct.FirstAnswer)
	defer cancel()
	d.names.Ask(ctx)
	return d
}

func (d *dns) wanted() (w layout.Wanted) {
	for _, address := range d.names.Addresses() {
		w.Servers = append(w.Servers, layout.Server{Name: address, Address: address, Weight: 1})
	}
	return w
}

func (d *dns) unknown(int) string                    { return d.names.Unknown() }
func (d *dns) soon()                                 { d.names.Soon() }
func (d *dns) complete(opt *backend.Options, _ bool) { opt.NoAddress = d.names.Unknown() }
func (d *dns) close()                                {}

func (d *dns) run(ctx context.Context, changed func()) error {
	if found := d.names.Addresses(); len(found) > 0 {
		d.log.Info("servers found in DNS", "servers", strings.Join(found, " "))
	}
	d.names.Changed = func(context.Context, []string) { changed() }
	return d.names.Run(ctx)
}

// resolver returns a resolver that asks the DNS server at this address. If server is "", the resolver asks the DNS
// servers of the operating system.
func resolver(server string) *net.Resolver {
	if server == "" {
		return &net.Resolver{}
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, server)
	}}
}
