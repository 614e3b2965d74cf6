package installer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"ringmain/health"
	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
)

// update gives a running server the settings that have changed in its files. Those that Ringmain or an operator has set meanwhile stay.
type update struct {
	server *server
	client redisconn.Client // its connection outlasts a change of the login or of TLS
	// wanted is what the server gets, and present what it has instead.
	wanted, present state
	// needRestart has the changed directives that a running server cannot take.
	needRestart []string
	// admitsOthers is set if the server accepts proxies with the installed files.
	admitsOthers bool
	// hasEnded is set if its present certificate or that one's authority has ended.
	hasEnded bool
	// harms say why the update needs Force.
	harms     []error
	isApplied bool
}

// state is a part of a server's settings.
type state struct {
	values map[string]string // as in CONFIG GET
	hashes []string          // of the default user's passwords
}

// planUpdate adds the update for a server, or returns nil if it does not run. model is connected to a server with the new settings, whose
// values also stand for directives that were removed, or have several lines.
func (c *change) planUpdate(ctx context.Context, s *server, model redisconn.Client) (*update, error) {
	before := c.before.serverOn(s.port)
	if before == nil {
		return nil, nil
	}
	u := &update{server: s}
	err := c.reach(ctx, u)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, nil
	}
	if err == nil {
		c.updates = append(c.updates, u)
		err = u.plan(ctx, before, model, c.after.stage)
	} else if c.Force {
		c.printf("warning: restart the server on port %s, which cannot be reached: %v", s.port, err)
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the running server on port %s cannot get its settings (%w): try again, or add --force, and then restart it", s.port, err)
	}
	return u, nil
}

// reach connects an update to its server. That has the new login if an earlier run was killed.
func (c *change) reach(ctx context.Context, u *update) (err error) {
	addresses := []string{net.JoinHostPort("127.0.0.1", u.server.port)}
	if bound, _, _ := strings.Cut(c.before.serverOn(u.server.port).last("bind"), " "); net.ParseIP(bound).IsGlobalUnicast() {
		addresses = append(addresses, net.JoinHostPort(bound, u.server.port))
	}
	for _, at := range addresses {
		for _, set := range []*fileSet{c.before, c.after} {
			u.client, err = set.connect(ctx, u.server, at)
			if u.hasEnded = mayHaveEnded(err); u.hasEnded {
				u.client, err = set.connectDespiteEnd(ctx, u.server, at)
			}
			if err == nil {
				u.admitsOthers = set == c.before
				return nil
			}
		}
	}
	return err
}

func (c *change) disconnect() {
	for _, u := range c.updates {
		_ = u.client.Close()
	}
}

// plan finds out what the server needs. stage is the folder of the model's files.
func (u *update) plan(ctx context.Context, before *server, model redisconn.Client, stage string) (err error) {
	s := u.server
	u.wanted.values, u.present.values = map[string]string{}, map[string]string{}
	names := s.changedSince(before)
	if s.hasTLS() {
		names = append(names, "tls-cert-file") // makes the server read all its certificates again
	}
	if s.program != before.program {
		u.needRestart = append(u.needRestart, s.program)
	}
	for _, name := range names {
		if name == "requirepass" || name == "user" && s.hasOnlyDefaultUser() && before.hasOnlyDefaultUser() {
			continue
		}
		present, err := u.client.ConfigGet(ctx, name).Result()
		if err != nil {
			return err
		}
		value, canChange := s.valueOf(ctx, model, name)
		if _, isKnown := present[name]; !isKnown || !canChange {
			u.needRestart = append(u.needRestart, name)
			continue
		}
		u.wanted.values[name], u.present.values[name] = strings.ReplaceAll(value, stage, production.Installed), present[name]
	}
	if u.wanted.hashes, err = passwordsOf(ctx, model); err != nil {
		return err
	}
	if u.present.hashes, err = passwordsOf(ctx, u.client); err != nil {
		return err
	}
	u.checkDurability()
	return u.checkRoom(ctx)
}

func (s *server) hasOnlyDefaultUser() bool {
	return !slices.ContainsFunc(s.settings["user"], func(rules string) bool {
		return !strings.HasPrefix(rules, "default on ") || !strings.HasSuffix(rules, " ~* &* +@all")
	})
}

// valueOf returns the argument of CONFIG SET for a directive, and whether a running server takes it.
func (s *server) valueOf(ctx context.Context, model redisconn.Client, name string) (value string, canChange bool) {
	switch _, isOfTrial := ofTrial[name]; {
	case name == "port", name == "tls-port":
		port, _ := strconv.Atoi(s.last(name))
		return strconv.Itoa(port), true
	case name == "loglevel" && s.last(name) != "":
		return s.last(name), true
	case isOfTrial && name != "loglevel", name == "dir":
		return "", false
	}
	value, isKnown := model.ConfigGet(ctx, name).Val()[name]
	return value, isKnown && model.ConfigSet(ctx, name, value).Err() == nil
}

// passwordsOf returns the hashes of the default user's passwords.
func passwordsOf(ctx context.Context, client redisconn.Client) (hashes []string, _ error) {
	fields, err := client.Do(ctx, "ACL", "GETUSER", "default").Slice()
	for i := 0; i+1 < len(fields); i += 2 {
		if list, isList := fields[i+1].([]any); isList && fields[i] == "passwords" {
			for _, hash := range list {
				hashes = append(hashes, fmt.Sprint(hash))
			}
		}
	}
	slices.Sort(hashes)
	return hashes, err
}

// checkDurability adds harms if the update lets a server lose keys that it keeps now.
func (u *update) checkDurability() {
	for _, rule := range []struct{ name, safe, effect string }{
		{"appendonly", "yes", "lose writes in a restart"},
		{"maxmemory-policy", "noeviction", "evict keys: for such keys, use --cache of ringmain generate production"},
	} {
		if wanted := u.wanted.values[rule.name]; u.present.values[rule.name] == rule.safe && wanted != rule.safe {
			u.harms = append(u.harms, fmt.Errorf("with %s %s, the server on port %s would %s", rule.name, wanted, u.server.port, rule.effect))
		}
	}
}

// checkRoom adds a harm if the update would make a server of a durable pool refuse writes.
func (u *update) checkRoom(ctx context.Context) error {
	limit, _ := strconv.ParseInt(u.wanted.values["maxmemory"], 10, 64)
	present, _ := strconv.ParseInt(u.present.values["maxmemory"], 10, 64)
	if limit == 0 || present != 0 && limit >= present {
		return nil
	}
	text, err := u.client.Info(ctx, "memory").Result()
	if info := serverinfo.Info(text); info.Text("maxmemory_policy") == "noeviction" && info.Number("used_memory") > limit {
		u.harms = append(u.harms, fmt.Errorf("the server on port %s uses %s, so it would refuse writes with a maxmemory of %v: choose a larger one",
			u.server.port, info.Text("used_memory_human"), config.Size(limit)))
	}
	return err
}

func (u *update) apply(ctx context.Context) error {
	u.isApplied = true // also if only the reply is lost
	return u.set(ctx, u.wanted)
}

func (u *update) takeBack(ctx context.Context) error {
	if !u.isApplied {
		return nil
	}
	return u.set(ctx, u.present)
}

// set gives the server a state. Its clients stay connected.
func (u *update) set(ctx context.Context, to state) (err error) {
	// A server closes and opens its ports in the order of the arguments, and both kinds have the same number.
	var closing, others []any
	for _, name := range slices.Sorted(maps.Keys(to.values)) {
		if value := to.values[name]; value == "0" && strings.HasSuffix(name, "port") {
			closing = append(closing, name, value)
		} else if value != "" || !strings.HasPrefix(name, "tls-") { // a server that has used TLS cannot do without its files
			others = append(others, name, value)
		}
	}
	if len(closing)+len(others) > 0 {
		err = u.client.Do(ctx, slices.Concat([]any{"CONFIG", "SET"}, closing, others)...).Err()
	}
	if err == nil && u.changesPasswords() {
		command := []any{"ACL", "SETUSER", "default", "nopass"} // the first hash ends nopass, within the same command
		for _, hash := range to.hashes {
			command = append(command, "#"+hash)
		}
		err = u.client.Do(ctx, command...).Err()
	}
	if err != nil {
		return fmt.Errorf("the server on port %s: %w", u.server.port, err)
	}
	return nil
}

func (u *update) changesPasswords() bool { return !slices.Equal(u.wanted.hashes, u.present.hashes) }

// finish says what an update has done, and what is left.
func (c *change) finish(ctx context.Context, u *update) {
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(u.wanted.values)), func(name string) bool { return u.wanted.values[name] == u.present.values[name] })
	if u.changesPasswords() {
		changed = append(changed, "passwords")
	}
	if len(changed) > 0 {
		c.printf("changed in the running server on port %s: %s", u.server.port, strings.Join(changed, ", "))
	}
	if u.wanted.values["tls-replication"] == "yes" {
		if err := c.renewLinks(ctx, u); err != nil {
			u.needRestart = append(u.needRestart, fmt.Sprintf("TLS on its replication links (%v)", err))
		}
	}
	if len(u.needRestart) > 0 {
		c.printf(`warning: the server on port %s needs a restart for %s: see "Reboot the machines" in docs/machines.md`, u.server.port, strings.Join(u.needRestart, ", "))
	}
}

// renewLinks ends the replication links of a server that has just changed to TLS, because these would stay unencrypted. They come back at
// once, without a full copy. That needs TLS on both ends, so it is left to the node's last server.
func (c *change) renewLinks(ctx context.Context, u *update) error {
	pool, peers := c.after.poolOf(u.server)
	isPlain := func(peer string) bool {
		return direct.AnswersPlainText(ctx, health.Target{Network: "tcp", Address: peer, Timeout: patience})
	}
	if slices.ContainsFunc(peers, isPlain) {
		return nil
	}
	if len(peers) > 1 { // the primary can be elsewhere, with links that this server has no part in
		for _, peer := range peers {
			if client, err := connect(ctx, pool, peer, peer); err == nil {
				_ = errors.Join(client.ClientKillByFilter(ctx, "TYPE", "master").Err(), client.Close())
			}
		}
	}
	return errors.Join(u.client.ClientKillByFilter(ctx, "TYPE", "master").Err(), u.client.ClientKillByFilter(ctx, "TYPE", "replica").Err())
}
