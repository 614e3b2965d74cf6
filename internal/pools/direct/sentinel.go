package direct

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/discovery"
	"ringmain/internal/hostname"
)

// SentinelSettings returns how to ask the pool's sentinels, with the password in Config.
func (a *Access) SentinelSettings(log *slog.Logger) discovery.Settings {
	cfg := &a.Config.Sentinel
	s := discovery.Settings{
		Sentinels: cfg.Addresses, Username: cfg.Auth.Username, Password: cfg.Auth.Password.Reveal, NextPassword: cfg.Auth.NextPassword,
		ClientName: a.ClientName, Timeout: time.Duration(a.Config.Health.Timeout), Log: log,
	}
	if certificates := a.Sentinels; certificates != nil {
		s.TLS = func(address string) *tls.Config { return certificates.For(address, &cfg.Secure) }
	}
	return s
}

var errNoSentinels = errors.New("only a managed pool with discovery: sentinel can find it")

// Locate returns the host and port to which an address leads now. It asks the sentinels if it has to.
func (a *Access) Locate(ctx context.Context, address string) (string, error) {
	master, ok := config.MasterAt(address)
	switch {
	case !ok:
		return address, nil
	case a.Primaries == nil:
		return "", errNoSentinels
	}
	return a.Primaries.Find(ctx, master)
}

// Located is like Locate, but does not block.
func (a *Access) Located(address string) (string, error) {
	master, ok := config.MasterAt(address)
	switch {
	case !ok:
		return address, nil
	case a.Primaries == nil:
		return "", errNoSentinels
	}
	return a.Primaries.Address(master)
}

// throughSentinels makes each new connection of a target go to the present primary.
func (a *Access) throughSentinels(t *health.Target, address string) {
	t.Dial = func(ctx context.Context) (net.Conn, error) {
		at, err := a.Locate(ctx, address)
		if err != nil {
			return nil, err
		}
		return hostname.System.Connect(ctx, cmp.Or(a.Config.Through[at], at), 0, nil)
	}
	if a.Certificates != nil {
		t.TLS = func() *tls.Config {
			at, _ := a.Located(address) // Dial has found it
			return a.Certificates.For(at, &a.Config.Secure)
		}
	}
}
