package installer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/pools/direct"
)

// checkHarm returns an error if a valid folder would lock clients or proxies out, or put data at risk. It names all causes at once,
// because Force accepts them all.
func (c *change) checkHarm(ctx context.Context) error {
	var proxy *Proxy
	var harms []error
	if c.before.config != nil {
		var err error
		if proxy, err = c.Ask(ctx, c.before.config.Admin); err != nil {
			harms = append(harms, fmt.Errorf("the running proxy does not say what it uses (%w): try again", err))
		}
	}
	if err := c.checkMovedIn(proxy); err != nil {
		return err
	}
	toQuorum := errors.Join(c.planQuorumUpdate(ctx), c.checkCounters(ctx))
	if errors.Is(toQuorum, voting.ErrCopy) {
		return toQuorum
	}
	if c.Force {
		if toQuorum != nil { // Force may have been meant for something else
			c.printf("warning: %v", toQuorum)
		}
		return nil
	}
	if c.before.config == nil {
		harms = append(harms, c.checkServersElsewhere(ctx))
	} else if err := c.checkSteps(proxy != nil); err != nil {
		return err // all else follows from it
	}
	harms = append(harms, c.checkRestart(ctx), toQuorum)
	for _, u := range c.updates {
		harms = append(harms, u.harms...)
	}
	if proxy != nil {
		harms = append(harms, c.checkLogins(proxy), c.checkEncryption(proxy))
		for _, pool := range slices.Sorted(maps.Keys(proxy.Servers)) {
			harms = append(harms, c.checkServersInUse(ctx, pool, proxy.Servers[pool]))
		}
	}
	if err := errors.Join(harms...); err != nil {
		return fmt.Errorf("%s\nIf you accept that, add --force", c.after.unstage(err.Error()))
	}
	return nil
}

// checkMovedIn returns an error if the folder forgets the server that a pool still has to move in from. proxy can be nil.
func (c *change) checkMovedIn(proxy *Proxy) error {
	if proxy == nil {
		return nil
	}
	for name, is := range c.before.config.Pools {
		wanted := c.after.config.Pools[name]
		for _, kept := range is.Moves.KeepData {
			if wanted != nil && slices.Contains(proxy.Servers[name], kept) && hasOwnAccess(is, kept) && !hasOwnAccess(wanted, kept) {
				return fmt.Errorf("pool %s still uses %s, whose login the folder no longer has. Take this step back with --back in place of "+
					"--continue, apply that, and go on when the keys have moved", name, kept)
			}
		}
	}
	return nil
}

// hasOwnAccess reports whether a server is in a pool's addresses.
func hasOwnAccess(pool *config.Pool, address string) bool {
	for _, own := range pool.Addresses {
		if own.Address == address {
			return true
		}
	}
	return false
}

// checkSteps returns an error unless the folder is at most a step from the machine. One whose proxy is off may catch up at once.
func (c *change) checkSteps(isRunning bool) error {
	switch is, wanted := c.before.steps(), c.after.steps(); {
	case wanted < is-1:
		return errors.New("the folder is older than this machine's passwords or certificates: use the one that was applied last. " + production.IfFolderIsLost)
	case wanted > is+1 && isRunning:
		return fmt.Errorf("this machine has missed a step of a change. If all have, first run %s/%d/%s in the set-up's folder. "+
			"If only this one has, because it was down, add --force", production.EarlierFolder, is+1, production.ApplyScript)
	}
	return nil
}

// checkServersElsewhere returns an error if a new machine cannot use a server with a login of its own, such as the one to move in from.
func (c *change) checkServersElsewhere(ctx context.Context) error {
	for _, pool := range c.after.config.Pools {
		for _, own := range pool.Addresses {
			if !slices.ContainsFunc(pool.Nodes, func(n config.Node) bool { return n.Address == own.Address }) {
				continue
			}
			client, err := connect(ctx, pool, own.Address, own.Address)
			if err != nil {
				return fmt.Errorf("this machine cannot use %s (%w). If its URL was wrong, and no machine is installed yet, delete the set-up's "+
					"folder, and generate it again. If it does not answer, let this machine through its firewall", own.Address, err)
			}
			_ = client.Close()
		}
	}
	return nil
}

// checkServersInUse returns an error if the proxy would lose one of the servers that a pool uses now.
func (c *change) checkServersInUse(ctx context.Context, pool string, addresses []string) error {
	is, wanted := c.before.config.Pools[pool], c.after.config.Pools[pool]
	if is == nil || wanted == nil {
		return nil
	}
	before, errBefore := direct.Of(c.before.config, pool)
	after, errAfter := direct.Of(c.after.config, pool)
	if err := errors.Join(errBefore, errAfter); err != nil {
		return err
	}
	return direct.TryAccess(ctx, before, after, addresses)
}

// passwords are those that a login accepts. Both are the same if it has only one.
type passwords struct{ present, previous string }

func (p passwords) accept(password string) bool {
	return password == p.present || password == p.previous
}

// loginsOf returns the logins of clients, by a name for messages.
func loginsOf(cfg *config.Config) map[string]passwords {
	logins := map[string]passwords{}
	add := func(name string, present, previous config.Secret) {
		if previous.Reveal() == "" {
			previous = present
		}
		logins[name] = passwords{present.Reveal(), previous.Reveal()}
	}
	for _, u := range cfg.Users {
		name := "user " + u.Name
		if u.Pool != "" {
			name += " of pool " + u.Pool
		}
		add(name, u.Password, u.PreviousPassword)
	}
	for _, l := range cfg.Listeners {
		if l.HasOwnLogin() {
			add("listener "+l.Address, l.Auth.Password, l.Auth.PreviousPassword)
		}
	}
	return logins
}

// checkLogins returns an error if clients could not log in again as they do now. It allows the removal of a login.
func (c *change) checkLogins(proxy *Proxy) error {
	before, after := loginsOf(c.before.config), loginsOf(c.after.config)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		is := before[name]
		switch wanted, stays := after[name]; {
		case !stays:
		case !wanted.accept(is.present) && !is.accept(wanted.present):
			return fmt.Errorf("%s would refuse its present password at once: put that back, and use --rotate of ringmain generate production", name)
		case !wanted.accept(is.present) && c.after.steps() < c.before.steps():
			return fmt.Errorf("the folder is from before the latest rotation, so %s would refuse clients that have its new password", name)
		case !wanted.accept(is.previous) && proxy.PreviousPassword != "":
			return fmt.Errorf("%s would refuse its previous password. %s Restart these clients with the new one, and try again 10 s later", name, proxy.PreviousPassword)
		case wanted.present != is.present && wanted.previous == is.present && c.after.steps() == c.before.steps():
			c.printf("warning: %s accepts its old password, too, until previous_password_file has the new one", name)
		}
	}
	return nil
}

// checkEncryption returns an error if clients could not connect again with or without TLS, as they do now. It allows the removal of a listener.
func (c *change) checkEncryption(proxy *Proxy) error {
	for _, is := range c.before.config.Listeners {
		i := slices.IndexFunc(c.after.config.Listeners, func(l config.Listener) bool { return l.Address == is.Address })
		if i < 0 {
			continue
		}
		wanted := c.after.config.Listeners[i].Secure
		switch requiresTLS := wanted.On && !wanted.Optional; {
		case is.Secure.On && !wanted.On:
			return fmt.Errorf("listener %s would refuse clients that use TLS", is.Address)
		case requiresTLS && !is.Secure.On:
			return fmt.Errorf("listener %s would refuse all its present clients: first give its tls the setting optional: true, "+
				"as --tls of ringmain generate production does", is.Address)
		case requiresTLS && is.Secure.Optional && proxy.PlainClients != "":
			return fmt.Errorf("the listeners would require TLS. %s Turn it on in these clients, and try again 10 s later", proxy.PlainClients)
		}
	}
	return nil
}
