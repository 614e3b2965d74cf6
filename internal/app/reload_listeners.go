package app

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/proxy/local"
)

// listenerChanges says how a new configuration changes the listeners.
type listenerChanges struct {
	all    []*listener // in the order of the new configuration
	opened []*listener
	// removed has the listeners that will be closed, because they are not in the new configuration. At first, removed has
	// all current listeners. Then planListeners deletes each listener that it finds in the new configuration.
	removed []*listener
	// renewed has the listeners that stay open, but have new TLS settings. The value is the new certificates, or nil if the
	// listener no longer uses TLS.
	renewed map[*listener]*credentials.Certificates
}

// planListeners opens the new listeners of a configuration. It changes nothing else. If there is an error, it closes the
// new listeners again.
func (a *App) planListeners(next *config.Config) (*listenerChanges, error) {
	p := &listenerChanges{removed: slices.Clone(a.listeners), renewed: map[*listener]*credentials.Certificates{}}
	for i, l := range next.Listeners {
		if err := p.add(a, l, listenerPath(i)); err != nil {
			p.abandon()
			return nil, err
		}
	}
	return p, nil
}

// add plans the listener l of the new configuration. If the App already has a listener at the address of l, this
// listener stays open. Otherwise, add opens a new listener. path is where l is in the configuration, such as
// listeners[0].
func (p *listenerChanges) add(a *App, l config.Listener, path string) error {
	i := slices.IndexFunc(p.removed, func(old *listener) bool { return config.SameAddress(old.cfg.Address, l.Address) })
	if i < 0 {
		opened, err := a.openListener(l, path)
		if err != nil {
			return p.explain(l, err)
		}
		p.all, p.opened = append(p.all, opened), append(p.opened, opened)
		return nil
	}
	existing := p.removed[i]
	if existing.cfg.Secure != l.Secure {
		certificates, err := a.readCertificates(l, path)
		if err != nil {
			return err
		}
		p.renewed[existing] = certificates
	}
	p.all, p.removed = append(p.all, existing), slices.Delete(p.removed, i, i+1)
	return nil
}

// abandon closes the new listeners, which have not accepted any clients yet.
func (p *listenerChanges) abandon() {
	for _, l := range p.opened {
		_ = l.Close()
	}
}

// explain returns the error for the listener l, which could not be opened. If the port of l is still in use by a
// listener that this reload will close, explain adds advice to the error.
func (p *listenerChanges) explain(l config.Listener, err error) error {
	_, port, _ := net.SplitHostPort(l.Address)
	if !errors.Is(err, syscall.EADDRINUSE) || !slices.ContainsFunc(p.removed, func(old *listener) bool {
		_, other, _ := net.SplitHostPort(old.cfg.Address)
		return port != "" && other == port
	}) {
		return err
	}
	return fmt.Errorf("%w (by another listener of this Ringmain: remove that one first, reload, and then add the new one)", err)
}

// announce gives the listeners their new settings. Clients that are already connected get these settings when the event
// loops are reconfigured.
func (p *listenerChanges) announce(a *App, next *config.Config) {
	for i, settings := range a.settingsOfAll(next, p.all) {
		l := p.all[i]
		if l.shared == nil {
			l.shared = local.NewListener(settings)
		} else {
			l.shared.Use(settings)
		}
		if certificates, changed := p.renewed[l]; changed {
			l.certificates.Store(certificates)
		}
		l.cfg = next.Listeners[i]
	}
	for _, l := range p.removed {
		l.shared.Use(local.ListenerSettings{Closed: true})
	}
}

// finish begins to accept clients on the new listeners, and closes the removed ones.
func (p *listenerChanges) finish(a *App) {
	a.listeners = p.all
	for _, l := range p.opened {
		a.serve(l)
	}
	for _, l := range p.removed {
		a.stopAccepting(l)
		a.log.Info("no longer listening", "address", l.Addr())
	}
}
