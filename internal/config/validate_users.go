package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/command"
)

const (
	maxUsers     = 1000
	maxUserName  = 64
	maxKeyPrefix = 256
)

// users checks all accounts.
func (v *validator) users(c *Config) {
	if len(c.Users) > maxUsers {
		v.problem("users", "must be at most %d, are %d", maxUsers, len(c.Users))
		return
	}
	for i := range c.Users {
		u, path := &c.Users[i], fmt.Sprintf("users[%d]", i)
		v.userName(path+".name", u.Name)
		first := slices.IndexFunc(c.Users[:i], func(o User) bool {
			return o.Name == u.Name && (o.ValidFor(u.Pool) || u.ValidFor(o.Pool))
		})
		if first >= 0 && u.Name != "" {
			v.problem(path+".name", "%q is also the name of users[%d]", clip(u.Name), first)
		}
		v.userPasswords(path, u)
		v.oneOf(path+".access", &u.Access, "read", "write", "admin")
		v.allowCommands(path+".allow_commands", u.AllowCommands)
		v.keyPrefix(path+".key_prefix", u.KeyPrefix, c.Pools)
	}
	v.nestedKeyPrefixes(c.Users)
	v.userPools(c)
}

// userPasswords checks the passwords of one account.
func (v *validator) userPasswords(path string, u *User) {
	switch given := u.source().given(); {
	case given == 0:
		v.problem(path, "must have password_file, password_env or password")
	case given > 1:
		v.problem(path, "give only one of password, password_file and password_env")
	}
	if u.previousSource().given() > 1 {
		v.problem(path, "give only one of previous_password, previous_password_file and previous_password_env")
	}
	for _, s := range []source{u.source(), u.previousSource()} {
		if Size(len(s.secret.Reveal())) > maxSecret {
			v.problem(path+"."+s.key, "must be at most %v", maxSecret)
		}
	}
}

// allowCommands checks the further commands of one account.
func (v *validator) allowCommands(path string, names []string) {
	if len(names) > command.Len() {
		v.problem(path, "must be at most %d, are %d", command.Len(), len(names))
		return
	}
	for i, name := range names {
		path := fmt.Sprintf("%s[%d]", path, i)
		switch cmd := command.Named(name); {
		case cmd == nil:
			v.problem(path, "%q is no command: %s", clip(name), commandInsteadOf(name))
		case cmd.Policy == command.Refused && !cmd.IsContainer():
			v.problem(path, "no account can use %s, so leave it out: %s", cmd.Written(), cmd.Reason)
		}
	}
}

// commandInsteadOf returns advice for a word that should have been the name of a command.
func commandInsteadOf(word string) string {
	var names []string
	for cmd := range command.All() {
		names = append(names, cmd.Name)
		for sub := range cmd.Subcommands() {
			names = append(names, sub.Written())
		}
	}
	if meant := similar(strings.ToLower(strings.TrimPrefix(clip(word), "+")), names); meant != "" {
		return fmt.Sprintf("did you mean %q?", meant)
	}
	return "list single names from docs/reference/commands.md, as in [keys, client list]"
}

// userPools checks the accounts that are limited to one pool. They can only log in on a listener that is bound to this
// pool, so there must be one. If there are such accounts, each listener without a pool must require a login. Otherwise,
// everybody could reach all pools through it.
func (v *validator) userPools(c *Config) {
	limited := -1
	for i, u := range c.Users {
		path := fmt.Sprintf("users[%d].pool", i)
		switch {
		case u.Pool == "":
			continue
		case c.Pools[u.Pool] == nil:
			v.poolName(path, u.Pool, c.Pools)
		case !slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Pool == u.Pool }):
			v.problem(path, "no listener has pool %q, so nobody could log in: set the pool of a listener, or leave this out", clip(u.Pool))
		}
		limited = i
	}
	for i, l := range c.Listeners {
		if limited >= 0 && l.Pool == "" && !l.IsSentinel() && !c.RequiresLogin(l) {
			v.problem(fmt.Sprintf("listeners[%d]", i), "has no pool, so its clients could reach all keys without a login, although users[%d] is limited to one pool: set the pool of the listener, or add a user without a pool", limited)
		}
	}
}

// userName checks the name of one account.
func (v *validator) userName(path, name string) {
	if name == "" || len(name) > maxUserName || strings.ContainsFunc(name, notVisible) {
		v.problem(path, "must be 1 to %d visible ASCII characters, is %q", maxUserName, clip(name))
	}
}

// keyPrefix checks the key_prefix of a user. It must not begin like the keys and channels that are reserved for Redis
// and Ringmain. And if the user's keys contain hash tags, these must still work after Ringmain has added the
// key_prefix.
func (v *validator) keyPrefix(path, prefix string, pools map[string]*Pool) {
	switch {
	case prefix == "":
		return
	case len(prefix) > maxKeyPrefix || strings.ContainsFunc(prefix, notVisible):
		v.problem(path, "must be at most %d visible ASCII characters, is %q", maxKeyPrefix, clip(prefix))
	case prefix == "_" || strings.HasPrefix(prefix, "__"):
		v.problem(path, "keys and channels that begin with __ are reserved for Redis and Ringmain")
	}
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		if p := pools[name]; p != nil && len(p.HashTag) == 2 && !wholeTag(prefix, p.HashTag) {
			v.problem(path, "%q has no %q for its first %q, or nothing between them, so the hash tags of keys would not work (pool %s)",
				clip(prefix), p.HashTag[1:], p.HashTag[:1], clip(name))
			return
		}
	}
}

// wholeTag returns false if prefix contains the beginning of a hash tag, but not its end. tag has the two characters
// that enclose a hash tag, such as {}.
func wholeTag(prefix, tag string) bool {
	_, afterOpening, opened := strings.Cut(prefix, tag[:1])
	return !opened || strings.Index(afterOpening, tag[1:]) > 0
}

// nestedKeyPrefixes adds an error for each key_prefix that begins with the shorter key_prefix of another user. Otherwise, the
// other user would see all keys with the longer prefix.
func (v *validator) nestedKeyPrefixes(users []User) {
	order := make([]int, 0, len(users))
	for i := range users {
		if users[i].KeyPrefix != "" {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(users[a].KeyPrefix, users[b].KeyPrefix) })
	// The prefixes are now in alphabetical order. So each prefix comes directly before all longer prefixes that begin
	// with it. outer has the indexes of the users whose prefixes are the beginning of the current prefix.
	var outer []int
	for _, i := range order {
		prefix := users[i].KeyPrefix
		for len(outer) > 0 && !strings.HasPrefix(prefix, users[outer[len(outer)-1]].KeyPrefix) {
			outer = outer[:len(outer)-1]
		}
		if n := len(outer); n > 0 && users[outer[n-1]].KeyPrefix != prefix {
			o := outer[n-1]
			v.problem(fmt.Sprintf("users[%d].key_prefix", i), "%q begins with the key_prefix of users[%d], %q, so that user would see these keys",
				clip(prefix), o, clip(users[o].KeyPrefix))
			continue
		}
		outer = append(outer, i)
	}
}

// userWarnings adds warnings about accounts.
func (v *validator) userWarnings(c *Config, d *decoder) {
	for i := range c.Users {
		u, path := &c.Users[i], fmt.Sprintf("users[%d]", i)
		v.passwordWarning(path+".password", u.Password, d)
		v.passwordWarning(path+".previous_password", u.PreviousPassword, d)
		for n, r := range c.Routes {
			if u.KeyPrefix != "" && len(r.Prefix) > len(u.KeyPrefix) && strings.HasPrefix(r.Prefix, u.KeyPrefix) {
				v.problem(path+".key_prefix", "routes[%d] sends some of this user's keys to another pool: SCAN and KEYS do not return them", n)
				break
			}
		}
	}
}
