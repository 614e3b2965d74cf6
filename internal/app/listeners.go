package app

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/proxy/local"
	"ringmain/proxy/tenure"
)

// listener accepts clients at one address.
type listener struct {
	*netListener
	cfg config.Listener
	// shared has the settings that the sessions of this listener use. A reload can change them.
	shared *local.Listener
	// certificates is nil without TLS.
	certificates atomic.Pointer[credentials.Certificates]
	// stopped is created by serve, and closed when the listener accepts no more clients.
	stopped chan struct{}
}

// openListener opens a listener, but accepts no clients yet. path is where the listener is in the configuration, such as
// listeners[0].
func (a *App) openListener(l config.Listener, path string) (*listener, error) {
	certificates, err := a.readCertificates(l, path)
	if err != nil {
		return nil, err
	}
	opened, err := a.listen(l.Address)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", l.Address, err)
	}
	made := &listener{netListener: opened, cfg: l}
	made.certificates.Store(certificates)
	return made, nil
}

// readCertificates returns the certificates of a listener, or nil without TLS.
func (a *App) readCertificates(l config.Listener, path string) (*credentials.Certificates, error) {
	if !l.Secure.On {
		return nil, nil
	}
	return credentials.ReadCertificates(path+".tls", l.Secure.Files(), a.log, credentials.ForClients)
}

// listenerPath returns the path of a listener in the configuration, such as listeners[0]. Errors show this path.
func listenerPath(i int) string { return fmt.Sprintf("listeners[%d]", i) }

// buildListeners opens all listeners, but accepts no clients yet. If an address is already in use, it returns an error. So
// Ringmain never serves clients on only some of its listeners.
func (a *App) buildListeners() error {
	a.onStop(func() error {
		for _, l := range a.listeners {
			_ = l.Close() // already closed, unless the start has failed
		}
		return nil
	})
	for i, l := range a.cfg().Listeners {
		opened, err := a.openListener(l, listenerPath(i))
		if errors.Is(err, syscall.EADDRINUSE) && len(a.cfg().URLs) > 0 {
			return fmt.Errorf("%w: stop the program that uses it, or choose another address with --listen or RINGMAIN_LISTEN", err)
		}
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("%w: stop the program that uses it, or choose another address", err)
		}
		if err != nil {
			return err
		}
		a.listeners = append(a.listeners, opened)
	}
	a.handshakes = newHandshakes(a.handshakeLimit(), (&handshakeLog{app: a, logged: map[string]time.Time{}}).refused)
	return nil
}

// serveListeners starts to accept clients.
func (a *App) serveListeners() {
	a.admission = a.newAdmission()
	a.onStop(a.handshakes.stop)
	a.onStop(func() error { // runs first when the App stops, so that no clients connect while the other parts stop
		var errs []error
		for _, l := range a.listeners {
			errs = append(errs, l.Close())
		}
		return errors.Join(errs...)
	})
	a.background(a.watchVitals)
	for i, settings := range a.settingsOfAll(a.cfg(), a.listeners) {
		a.listeners[i].shared = local.NewListener(settings)
		a.serve(a.listeners[i])
	}
}

// settingsOfAll returns the settings for each listener of a configuration, and gives them their Sentinel names. list has these listeners.
func (a *App) settingsOfAll(cfg *config.Config, list []*listener) (all []local.ListenerSettings) {
	offices, rank := a.nameListeners(cfg, list), 0
	names := map[int]string{}
	for name, i := range cfg.SentinelNames() {
		names[i] = max(names[i], name)
	}
	masters := map[int]int{} // by replica
	for i, variants := range cfg.SentinelVariants() {
		for v, k := range variants {
			names[k], masters[k] = names[i], i
			if v == config.VariantTLSReplica {
				masters[k] = variants[config.VariantTLS]
			}
		}
	}
	for i, l := range cfg.Listeners {
		if l.IsSentinel() {
			all = append(all, local.ListenerSettings{Sentinel: true, SentinelRank: rank, TLS: l.Secure.On, OptionalTLS: l.Secure.Optional,
				Users: a.users[accountsKey(i, l)], Announce: l.Announce})
			rank++
			continue
		}
		settings := a.listenerSettings(cfg, l)
		settings.Office, settings.SentinelName = offices[i], names[i]
		if l.IsReplica() {
			k, isListed := masters[i]
			if !isListed {
				k = i
			}
			settings.ReplicaOf = announced(cfg.Listeners[k], list[k].Addr())
		}
		all = append(all, settings)
	}
	return all
}

// listenerSettings returns those settings of the listener l that its sessions use.
func (a *App) listenerSettings(cfg *config.Config, l config.Listener) local.ListenerSettings {
	scope, ok := a.pools.ScopeOf(l.Pool)
	if !ok { // impossible, because the configuration has been checked
		panic("unknown pool of listener " + l.Address)
	}
	return local.ListenerSettings{Scope: scope, Users: a.users[l.Pool], Guarded: len(cfg.Users) > 0, Announce: l.Announce,
		Standalone: l.Mode == config.ModeStandalone || l.IsReplica(), TLS: l.Secure.On, OptionalTLS: l.Secure.Optional}
}

// serve accepts clients on a listener until it is stopped or closed.
func (a *App) serve(l *listener) {
	l.stopped = make(chan struct{})
	accepted := func(c *netClient) { a.accept(l, c) }
	a.work.Go(func() {
		defer close(l.stopped)
		if err := l.Serve(accepted, a.admission.pausing); err != nil {
			a.fail(err)
		}
	})
	if l.cfg.IsSentinel() {
		a.log.Info("listening as a Sentinel", "address", l.Addr(), "tls", l.cfg.Secure.On)
		return
	}
	pool := l.cfg.Pool
	if pool == "" && len(a.cfg().Routes) == 0 {
		pool = a.cfg().PoolFor("") // the only pool
	}
	a.log.Info("listening", "address", l.Addr(), "pool", cmp.Or(pool, "by routes"), "tls", l.cfg.Secure.On, "loops", len(a.loops))
}

// accept passes a new client of l to an event loop, after its handshake if it has one. It does not block.
func (a *App) accept(l *listener, c *netClient) {
	certificates := l.certificates.Load() // first, because a reload stores them after the settings
	settings := l.shared.Settings()
	var t *tenure.Tenure
	if settings.Office != nil {
		if t = settings.Office.Current(); t == nil { // the connection may have waited in the kernel's queue during a freeze
			c.Refuse(nil)
			return
		}
	}
	if certificates == nil || !settings.TLS {
		a.admission.assign(c, l.shared, t)
		return
	}
	assign := func(c *netClient) {
		if t != nil && !t.Valid() { // the loop would end this tenure again, and reset the server connections of later clients
			c.Refuse(nil)
			return
		}
		a.admission.assign(c, l.shared, t)
	}
	secure := func(c *netClient) { a.handshakes.begin(c, l.Addr(), settings.Sentinel, certificates.Config, assign) }
	if settings.OptionalTLS {
		a.handshakes.undecided.await(c, secure, assign)
	} else {
		secure(c)
	}
}

// stopAccepting closes a listener. Some new connections may still be waiting in the kernel's queue. The kernel would
// reset these connections, so this process accepts them first. In an upgrade, the new process accepts them instead.
func (a *App) stopAccepting(l *listener) {
	if err := a.endAccepting(l.netListener); err != nil {
		a.log.Warn("connections that are just being opened may be reset", "address", l.Addr(), "cause", err)
	} else {
		<-l.stopped
	}
	if err := l.Close(); err != nil {
		a.log.Warn("cannot close a listener", "address", l.Addr(), "cause", err)
	}
}

// port returns the port that INFO shows. This is the port of the first TCP listener for keys, or 0 if there is no TCP
// listener.
func (a *App) port() int {
	for _, l := range a.listeners {
		_, port, _ := net.SplitHostPort(l.Addr())
		if n, err := strconv.Atoi(port); err == nil && !l.cfg.IsSentinel() { // Unix sockets have no port
			return n
		}
	}
	return 0
}
