package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"ringmain/internal/config"
)

// httpServer is an HTTP server for operators and probes.
type httpServer struct {
	net.Listener
	setting    string // adminAddress or probeAddress
	configured string // the address in the configuration
	serve      func(context.Context, net.Listener) error
	stop       context.CancelFunc // ends serve when the pending requests have got their responses
}

// The keys of the addresses in the configuration.
const (
	adminAddress = "admin.address"
	probeAddress = "admin.probe_address"
)

func httpAddresses(cfg *config.Config) map[string]string {
	return map[string]string{adminAddress: cfg.Admin.Address, probeAddress: cfg.Admin.ProbeAddress}
}

// planHTTP returns the HTTP servers for a configuration. They include those of the present HTTP servers whose address stays the same.
// planHTTP opens the sockets of the others, but does not serve there yet. After an error, it closes them.
func (a *App) planHTTP(cfg *config.Config) (all []*httpServer, err error) {
	for _, s := range []*httpServer{{setting: adminAddress, serve: a.admin.Serve}, {setting: probeAddress, serve: a.admin.ServeProbes}} {
		if s.configured = httpAddresses(cfg)[s.setting]; s.configured == "" {
			continue
		}
		if i := slices.IndexFunc(a.httpServers, func(old *httpServer) bool {
			return old.setting == s.setting && config.SameAddress(old.configured, s.configured)
		}); i >= 0 {
			all = append(all, a.httpServers[i])
			continue
		}
		if s.Listener, err = a.listenHTTP(s.configured); err != nil {
			a.abandonHTTP(all)
			instead := `choose another one, or turn it off with ""`
			if len(cfg.URLs) > 0 {
				instead = "choose another one with --admin or RINGMAIN_ADMIN"
			}
			if slices.ContainsFunc(a.httpServers, func(old *httpServer) bool { return config.SamePort(old.configured, s.configured) }) {
				instead = "Ringmain itself still uses this port for HTTP: choose another port, or restart Ringmain"
			}
			return nil, fmt.Errorf("listen on %s %s (%s): %w", s.setting, s.configured, instead, err)
		}
		all = append(all, s)
	}
	return all, nil
}

// abandonHTTP closes the new sockets in the result of planHTTP.
func (a *App) abandonHTTP(all []*httpServer) {
	for _, s := range all {
		if !slices.Contains(a.httpServers, s) {
			_ = s.Close()
		}
	}
}

// useHTTP replaces the HTTP servers by the result of planHTTP for the same configuration. It does not wait until the requests on the earlier ones have got their
// responses, because one of them can be the request for this reload.
func (a *App) useHTTP(cfg *config.Config, all []*httpServer) {
	for _, s := range all {
		s.configured = httpAddresses(cfg)[s.setting] // the address can have another form, such as localhost instead of 127.0.0.1
		if !slices.Contains(a.httpServers, s) {
			a.startHTTP(s)
		}
	}
	for _, s := range a.httpServers {
		if !slices.Contains(all, s) {
			s.stop()
		}
	}
	a.httpServers = all
}

// startHTTP serves HTTP on the socket of s until s.stop is called, or until a new process takes over. If this process itself was started
// by an upgrade, it first waits until clients can connect. So /readyz never fails during an upgrade.
func (a *App) startHTTP(s *httpServer) {
	stopped, stop := context.WithCancel(a.httpCtx)
	s.stop = stop
	wait := a.takeover.takesOver
	a.background(func(ctx context.Context) error {
		defer stop()
		if wait {
			select {
			case <-a.ready:
			case <-ctx.Done():
				return s.Close()
			}
		}
		ctx, end := context.WithCancel(ctx)
		defer end()
		defer context.AfterFunc(stopped, end)()
		return s.serve(ctx, s.Listener)
	})
	a.log.Info("serving HTTP", "address", s.Addr().String(), "as", s.setting)
}

// listenHTTP returns a listener for HTTP. It uses the inherited socket for the address, or opens a new one.
func (a *App) listenHTTP(address string) (net.Listener, error) {
	file := a.inherited(forHTTP + address)
	if file == nil {
		return net.Listen(networkOf(address), address)
	}
	l, err := net.FileListener(file)
	return l, errors.Join(err, file.Close())
}

// networkOf returns the network for net.Listen. For IPv4 addresses, this is "tcp4". With "tcp", Go would also listen on
// IPv6 if the address is 0.0.0.0.
func networkOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
		return "tcp4"
	}
	return "tcp"
}
