package direct

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/redisconn"
	"ringmain/internal/remote"
	"ringmain/internal/servererr"
	"ringmain/internal/state"
	"ringmain/internal/wording"
)

const (
	// trialTimeout is the least time that a server gets for each step of a trial.
	trialTimeout = 2 * time.Second
	// maxLost is how many servers the error of a trial names.
	maxLost = 10
)

// TryAccess returns nil unless one of the addresses works with before, and the login or TLS settings of after would lose it. The error has
// a line for each such server, with the cause and the fix. Silence alone is no loss. A server that hangs takes a few seconds.
func TryAccess(ctx context.Context, before, after *Access, addresses []string) error {
	return Trial{Before: before, After: after}.Run(ctx, addresses)
}

// Trial is TryAccess with what only a running proxy knows.
type Trial struct {
	Before, After *Access
	// Config is the configuration of After. If it is nil, the pool has the needs of a fleet.
	Config *config.Config
	// Serving has the addresses of nodes that serve now, and need new connections after the change. They count as working even if Before
	// cannot connect there.
	Serving map[string]bool
}

// Run returns the result of TryAccess.
func (t Trial) Run(ctx context.Context, addresses []string) error {
	return t.After.tryEach(ctx, addresses, t.try)
}

// TryNew is TryAccess for servers that are about to be used, so it does not matter whether they work today.
func (a *Access) TryNew(ctx context.Context, addresses []string) error {
	return a.tryEach(ctx, addresses, func(ctx context.Context, address string) error {
		if o := a.Obstacle(ctx, address); o != nil {
			return fmt.Errorf("%s: the new server at %s could not be used: %s. %s", o.Path, address, o.Cause, o.Fix)
		}
		return nil
	})
}

// tryEach calls try for all addresses at once, and joins the first errors.
func (a *Access) tryEach(ctx context.Context, addresses []string, try func(ctx context.Context, address string) error) error {
	addresses = slices.Compact(slices.Sorted(slices.Values(addresses)))
	errs := make([]error, len(addresses))
	Each(a.World, addresses, func(i int) { errs[i] = try(ctx, addresses[i]) })
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if more := len(errs) - maxLost; more > 0 {
		errs = append(errs[:maxLost], fmt.Errorf("pools.%s: %s would fail, too", a.pool, wording.Count(more, "other server")))
	}
	return cmp.Or(errors.Join(errs...), ctx.Err())
}

// try is Run for one address.
func (t Trial) try(ctx context.Context, address string) error {
	before, after := t.Before, t.After
	worksToday := func() bool { return t.Serving[address] || before.logIn(ctx, address) == nil }
	was, is := before.At(address), after.At(address)
	if was.OwnAuth && !is.OwnAuth && !after.lists(address) && !sameLogin(was.Auth, is.Auth) { // it must not get the pool's password
		if !worksToday() {
			return nil
		}
		return fmt.Errorf("pools.%s.addresses: the server at %s is still in use, and would be lost without its own auth. "+
			"Keep its entry until ringmain status no longer lists the server", after.pool, address)
	}
	err := after.logIn(ctx, address)
	if err == nil {
		return t.tryAccount(ctx, address)
	}
	if !worksToday() {
		return nil
	}
	o := after.explain(ctx, address, err)
	if o == nil && health.Silent(health.ReasonOf(err)) { // it may only have been busy
		o = after.Obstacle(ctx, address)
	}
	if o == nil {
		return nil
	}
	return fmt.Errorf("%s: the server at %s is in use, and would be lost: %s. %s", o.Path, address, o.Cause, o.Fix)
}

// SameAt reports whether a and other have the same login and TLS settings for an address.
func (a *Access) SameAt(other *Access, address string) bool {
	one, two := a.At(address), other.At(address)
	return one.OwnAuth == two.OwnAuth && one.IsLike(two)
}

// IsLike reports whether two endpoints have the same login and TLS settings.
func (e Endpoint) IsLike(other Endpoint) bool {
	return e.Secure == other.Secure && sameLogin(e.Auth, other.Auth)
}

func sameLogin(a, b config.Auth) bool {
	return a.Username == b.Username && a.Password.Reveal() == b.Password.Reveal() && a.PreviousPassword.Reveal() == b.PreviousPassword.Reveal()
}

func (a *Access) trialTarget(address string) health.Target {
	t := a.Target(address)
	t.Timeout = max(t.Timeout, time.Duration(a.Config.Timeouts.Connect), trialTimeout)
	t.ClientName = peers.ReaderName // so that no rerouter takes this for a proxy
	return t
}

// logIn returns an error unless a new connection gets past TLS and the login. The server's state, such as LOADING, does not matter.
func (a *Access) logIn(ctx context.Context, address string) error {
	client := redisconn.New(a.trialTarget(address))
	end := func() { _ = client.Close() }
	defer end()
	defer a.World.AfterFunc(ctx, end)()
	var err error
	if a.Config.IsManaged() { // such a pool cannot do without INFO
		err = client.Info(ctx, "server").Err()
	} else {
		err = client.Ping(ctx).Err()
	}
	if isRefusal(err) && a.explainReply(address, err) == nil {
		return nil
	}
	return err
}

// Obstacle is a setting that keeps Ringmain from a running server. Its texts contain no secret.
type Obstacle struct {
	// Path is that of the setting, Cause a clause about the server, and Fix a sentence without its full stop.
	Path, Cause, Fix string
}

// Obstacle connects to an address. It returns nil if this works, or if nothing shows that the login or the TLS settings are to blame.
func (a *Access) Obstacle(ctx context.Context, address string) *Obstacle {
	return a.explain(ctx, address, a.logIn(ctx, address))
}

// explain is Obstacle for a result of logIn.
func (a *Access) explain(ctx context.Context, address string, err error) (o *Obstacle) {
	switch {
	case err == nil:
	case isRefusal(err):
		o = a.explainReply(address, err)
	default:
		o = a.explainTLS(ctx, address, err)
	}
	e := a.At(address)
	if o == nil || a.Config.Discovery != "static" || a.lists(address) || e.OwnAuth && e.OwnTLS {
		return o
	}
	setting := "auth: {ITS LOGIN}"
	if o.Cause == lacksTLS {
		setting = "tls: false"
	} else if o.Path == a.tlsPath(e) {
		setting = "tls: {ITS SETTINGS}"
	}
	o.Fix = fmt.Sprintf("It is not in nodes, but the pool needs it until it has left. Until then, add to pools.%s: addresses: [{address: %q, %s}]",
		a.pool, address, setting)
	return o
}

// explainReply is explain for an error reply, which it does not quote: that could repeat the password.
func (a *Access) explainReply(address string, err error) *Obstacle {
	path, kind := a.loginPath(a.At(address)), servererr.KindOf(err.Error())
	switch {
	case kind == servererr.NeedsPassword:
		return &Obstacle{path, "it asks for a password", "Add its password to this section"}
	case kind.RejectsPassword():
		return &Obstacle{path, "it rejects the user or the password",
			"Correct them, or give the server this login first. During a rotation, keep the old password as previous_password"}
	case servererr.HasNoPassword(err):
		return &Obstacle{path, "it has no password, and rejects a login", "Give the server this password first"}
	case kind == servererr.NoPermission && a.Config.IsManaged():
		return &Obstacle{path, "it refuses INFO to this account", "Give the account the permissions that ringmain check --acl prints"}
	}
	return nil
}

// explainTLS is explain for an error of the connection.
func (a *Access) explainTLS(ctx context.Context, address string, err error) *Obstacle {
	if ConditionOf(health.ReasonOf(err)).Code == state.RefusesConnections {
		return nil
	}
	path := a.tlsPath(a.At(address))
	switch cause := TLSMismatch(ctx, a.trialTarget(address)); {
	case cause != "" && (a.Config.ByCluster() || a.ofSentinels):
		return &Obstacle{path, cause, "Correct this setting, or the port"}
	case cause != "":
		return &Obstacle{path, cause, "Use tls with optional: true until all servers have switched"}
	case remote.IsTLSFailure(err.Error()):
		return &Obstacle{path, fmt.Sprintf("TLS fails (%.200s)", err),
			"Put the authority of the server's certificate into ca_file, and check server_name, cert_file and key_file"}
	}
	return nil
}

// OfSentinels returns an Access to the pool's sentinels instead of its servers, for a trial. It has no Login.
func (a *Access) OfSentinels() *Access {
	cfg := &config.Pool{Auth: a.Config.Sentinel.Auth, Secure: a.Config.Sentinel.Secure, Health: a.Config.Health}
	return &Access{World: a.World, Config: cfg, Certificates: a.Sentinels, pool: a.pool + ".sentinel", ofSentinels: true}
}
