package preview

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/wording"
)

// sentences describe the effects of changes. If several settings have the same effect, there is one sentence for all of
// them.
type sentences struct {
	texts []string // in order, with %s for the names of the settings that have changed
	names map[string][]string
	kinds map[string]string // of api.Cost, for the texts that say what clients lose
}

func newSentences() *sentences {
	return &sentences{names: map[string][]string{}, kinds: map[string]string{}}
}

// add adds a sentence about a setting. In the sentence, %s stands for the names of all settings with this effect.
func (s *sentences) add(sentence, name string) {
	if s.names[sentence] == nil {
		s.texts = append(s.texts, sentence)
	}
	if !slices.Contains(s.names[sentence], name) {
		s.names[sentence] = append(s.names[sentence], name)
	}
}

// list returns the complete sentences.
func (s *sentences) list() (list []string) {
	for _, text := range s.texts {
		if names := s.names[text]; names[0] != "" {
			text = fmt.Sprintf(text, Enumerate(names, "and"))
		}
		list = append(list, text)
	}
	return list
}

// elementOf finds the name of a list's element in the path of a change. For example, elementOf("users[app].access", "users",
// ".access") returns "app". If key is "", the path must end after the element, as in users[app]. If the path is about
// another list or another key, elementOf returns false.
func elementOf(path, list, key string) (string, bool) {
	rest, inList := strings.CutPrefix(path, list+"[")
	name, found := strings.CutSuffix(rest, "]"+key)
	return name, inList && found && !strings.Contains(name, "].") // that would be an element of a list within the element
}

// effectsOf returns sentences about what clients would notice after these changes. It leaves out keys that move, see
// keysThatMove.
func effectsOf(current, next *config.Config, changes []config.Change) []string {
	s := accessEffects(current, next, changes)
	s.patterns(current, next)
	s.limits(current, next)
	for _, c := range changes {
		s.pool(current, next, c)
	}
	return s.list()
}

// listener adds sentences about a change of a listener.
func (s *sentences) listener(c config.Change) {
	if address, ok := elementOf(c.Path, "listeners", ""); ok {
		if c.After == "" {
			s.lose(api.CostListener, "Ringmain no longer listens on %s, and disconnects the clients there.", address)
		} else if c.Before == "" {
			s.add("Ringmain also listens on %s.", address)
		}
	}
	if address, ok := elementOf(c.Path, "listeners", ".pool"); ok {
		s.lose(api.CostListener, "Clients of %s are disconnected, because they use another pool from now on.", address)
	}
	if address, ok := elementOf(c.Path, "listeners", ".mode"); ok && c.Before == "" && (c.After == config.ModeStandalone || c.After == config.ModeReplica) {
		s.lose(api.CostListener, "Cluster clients can no longer use %s.", address)
	}
	if address, ok := elementOf(c.Path, "listeners", ".mode"); ok && strings.Contains(c.Before+c.After, config.ModeSentinel) {
		s.lose(api.CostListener, "Clients of %s are disconnected, because a Sentinel serves no keys.", address)
	}
}

// user adds sentences about a change of an account, except for its passwords.
func (s *sentences) user(next *config.Config, c config.Change) {
	if name, ok := elementOf(c.Path, "users", ""); ok && c.After == "" && !hasUser(next, strings.Fields(name)[0]) {
		s.lose(api.CostLogin, "Clients that are logged in as %s are disconnected.", name)
	}
	if name, ok := elementOf(c.Path, "users", ".key_prefix"); ok {
		s.lose(api.CostLogin, "Clients that are logged in as %s are disconnected. They see other keys after their next login.", name)
	}
	name, ok := elementOf(c.Path, "users", ".access")
	if account, _, isAllowance := strings.Cut(c.Path, ".allow_commands"); isAllowance {
		name, ok = elementOf(account, "users", "")
	}
	if ok {
		s.add("Clients that are logged in as %s have the new permissions at once.", name)
	}
}

// passwords adds a sentence about an account whose passwords change. During a rotation, an account has two valid passwords.
func (s *sentences) passwords(current, next *config.Config, c config.Change) {
	name, ok := elementOf(c.Path, "users", ".password")
	if !ok {
		name, ok = elementOf(c.Path, "users", ".previous_password")
	}
	// If an account belongs to a pool, the path of a change contains the account's name and then the pool.
	named := func(u config.User) bool { return u.Name == name || u.Name+" pool="+u.Pool == name }
	before, after := slices.IndexFunc(current.Users, named), slices.IndexFunc(next.Users, named)
	if !ok || before < 0 || after < 0 {
		return
	}
	s.changedPasswords(name, current.Users[before], next.Users[after])
}

// changedPasswords adds a sentence about two versions of an account. name is what the sentence calls it.
func (s *sentences) changedPasswords(name string, was, is config.User) {
	if was.Password.Reveal() == is.Password.Reveal() && was.PreviousPassword.Reveal() == is.PreviousPassword.Reveal() {
		return
	}
	valid := func(password config.Secret) bool {
		return password.Reveal() == "" || password.Reveal() == is.Password.Reveal() || password.Reveal() == is.PreviousPassword.Reveal()
	}
	switch {
	case !valid(was.Password):
		s.lose(api.CostLogin, "To log in as %s, clients need the new password. Those that are logged in stay connected.", name)
	case !valid(was.PreviousPassword):
		s.lose(api.CostLogin, "The previous password of %s is no longer valid. Clients that are logged in stay connected.", name)
	case is.PreviousPassword.Reveal() != "" && is.PreviousPassword.Reveal() != is.Password.Reveal():
		s.add("Clients can log in as %s with the new or the previous password.", name)
	}
}

// patternKey identifies a pattern of locks or counters. If two configurations have a pattern with the same patternKey, it is
// the same pattern.
type patternKey struct{ kind, keys string }

// quorumsByPattern returns the name of the quorum that stores the keys of each pattern, or "" if a pool stores them.
func quorumsByPattern(c *config.Config) map[patternKey]string {
	quorums := map[patternKey]string{}
	for _, p := range c.Patterns() {
		quorums[patternKey{p.Kind, p.Keys}] = p.Quorum
	}
	return quorums
}

// patterns adds sentences about locks and counters that move to another quorum, or between a quorum and a pool. Keys without
// a pattern are in a pool.
func (s *sentences) patterns(current, next *config.Config) {
	before, after := quorumsByPattern(current), quorumsByPattern(next)
	for _, p := range slices.Concat(current.Patterns(), next.Patterns()) {
		key := patternKey{p.Kind, p.Keys}
		switch {
		case before[key] == after[key]: // the keys stay where they are
		case p.Kind == "lock":
			s.add("Locks on keys that match %s get another place, which does not know the locks that clients hold. After a reload, clients cannot use these keys until these locks have ended. After a restart, other clients can take them.", quote(p.Keys))
		default:
			s.add("Counters on keys that match %s get another place. Their values are not copied.", quote(p.Keys))
		}
	}
}

// quote returns a key or pattern in quotes, shortened if it is long.
func quote(text string) string { return fmt.Sprintf("%.70q", text) }

// limits adds sentences about limits that become stricter.
func (s *sentences) limits(current, next *config.Config) {
	if limit := next.Limits.Clients; limit < current.Limits.Clients {
		s.add(fmt.Sprintf("Ringmain accepts at most %s at a time. Those that are connected now stay connected.", wording.Count(limit, "client")), "")
	}
	if limit := next.Limits.Request; limit < current.Limits.Request {
		s.add(fmt.Sprintf("Requests of more than %v return an error.", limit), "")
	}
	if idle := next.Timeouts.ClientIdle; idle != 0 && (idle < current.Timeouts.ClientIdle || current.Timeouts.ClientIdle == 0) {
		s.add(fmt.Sprintf("Clients that send nothing for %v are disconnected.", idle), "")
	}
}

// pool adds a sentence about a change of a pool.
func (s *sentences) pool(current, next *config.Config, c config.Change) {
	rest, ok := strings.CutPrefix(c.Path, "pools.")
	name, key, inPool := strings.Cut(rest, ".")
	before, after := current.Pools[name], next.Pools[name]
	if !ok || after == nil || !after.Reroutes() && !inPool {
		return
	}
	switch {
	case after.Reroutes() && !next.Topology.Shared() && before != nil && key == "on_node_down":
		s.add("Pool %s begins to reroute: from then on, no other program may use its servers. If a server is down during the reload, Ringmain deletes its data when it is back.", name)
	case after.Reroutes() && (before == nil || !before.Reroutes() && next.Topology.Shared()):
		s.add("Pool %s begins to reroute: Ringmain deletes data on its servers. Until you run `ringmain adopt`, it does not use servers that already have data.", name)
	case key == "managed" && after.IsManaged() && !before.IsManaged():
		s.add("Pool %s is managed from then on: no other program may use its servers, and Ringmain deletes keys on them that belong elsewhere.", name)
	case key == "strict_keys" && after.StrictKeys && after.Spread != nil:
		s.add("Pool %s refuses commands, transactions and scripts that use spread keys together with keys that have another hash tag.", name)
	case key == "strict_keys" && after.StrictKeys:
		s.add("Pool %s refuses commands, transactions and scripts that use keys with different hash tags together.", name)
	case key == "split_transactions" && after.SplitTransactions == config.True:
		s.add("Pool %s accepts transactions with keys on several servers. They are atomic only for each server.", name)
	case key == "split_transactions" && after.SplitTransactions == config.Plain:
		s.add("Pool %s accepts transactions with keys on several servers only if they have nothing but GET, SET, DEL and the like on spread keys. These are atomic only for each server.", name)
	case key == "split_transactions" && after.SplitTransactions == config.Unset && after.Reroutes():
		s.add("Pool %s accepts transactions with keys on several servers only if they have nothing but GET, SET, DEL and the like. These are atomic only for each server.", name)
	case key == "split_transactions" && after.Reroutes():
		s.add("Pool %s refuses all transactions with keys on several servers, also the batches of cache libraries.", name)
	case key == "reads" && c.Before == "primary":
		s.add("Clients may read older values in pool %s, because replicas lag behind.", name)
	}
}
