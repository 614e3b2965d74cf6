package proxy

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
	"ringmain/proxy/mixed"
	"ringmain/proxy/scripts"
)

// Keys are mixed if one command, transaction or script uses them together although their hash tags differ. A pool with
// strict_keys refuses this. Other pools count it.

// errMixedKeys is the error of a Redis Cluster, without the hint in resp.TextCrossSlot: the keys may share a server.
const errMixedKeys = "CROSSSLOT Keys in request don't hash to the same slot"

// poolName returns the name of a key's pool.
func (s *Session) poolName(key []byte) string {
	return s.core.Servers.Snapshot().PoolOf(s.scope, key).Name
}

// isStrict reports whether the pool of a key has strict_keys.
func (s *Session) isStrict(key []byte) bool { return s.core.StrictKeys[s.poolName(key)] }

// reachesStrictPool reports whether the client may have keys in a pool with strict_keys.
func (s *Session) reachesStrictPool() bool {
	places := s.core.Servers.Snapshot().AllPlaces(s.scope)
	return s.core.StrictKeys[places.Pool] || places.OtherPools && len(s.core.StrictKeys) > 0
}

// checkKeys is like locate.Finder.Find, but also sets the errors for strict_keys and for the options of a command. Afterwards,
// keys.Mixed says whether the request must be counted.
func (s *Session) checkKeys(keys *locate.Keys, cmd *command.Command, args [][]byte) {
	if s.finder().Find(keys, cmd, args); !keys.Found || keys.Text == errReserved {
		return
	}
	refusal := errMixedKeys
	if !keys.Mixed && locate.IsSort(cmd) {
		var option string
		option, keys.Other = locate.FindPattern(args, func(pattern []byte) bool { return !s.patternHasTag(pattern, keys.First) })
		keys.Mixed, refusal = option != "", "ERR "+option+scripts.SortDenied
	}
	switch {
	case keys.Mixed && (s.isStrict(keys.First) || s.isProbe(keys, cmd, args)):
		keys.Mixed, keys.Text = false, refusal
	case keys.Text == "":
		keys.Text = s.finder().OptionError(cmd, args, keys.Place)
	}
}

// patternHasTag reports whether all keys that SORT forms from a pattern have the hash tag of key.
func (s *Session) patternHasTag(pattern, key []byte) bool {
	prefix, _, formsKeys := bytes.Cut(pattern, []byte("*"))
	return !formsKeys || len(s.core.Servers.Snapshot().HashedPart(s.scope, prefix)) < len(prefix) && s.finder().SameTag(prefix, key)
}

// isProbe reports whether a request with mixed keys is a script on test1 and test2 in a pool of several servers. Redisson
// asks in this way whether keys are spread. Unless it gets CROSSSLOT, it renews all its locks with a single script.
func (s *Session) isProbe(keys *locate.Keys, cmd *command.Command, args [][]byte) bool {
	a, b := string(keys.First), string(keys.Other)
	return callsScript(cmd) && string(args[2]) == "2" && (a == "test1" && b == "test2" || a == "test2" && b == "test1") &&
		s.core.Servers.Snapshot().PoolOf(s.scope, keys.First).Servers > 1
}

// joinsOtherTag reports whether the keys of a request have another hash tag than those of the transaction.
func (s *Session) joinsOtherTag(keys *locate.Keys) bool {
	return keys.Found && s.tx.FirstKey != nil && !s.finder().SameTag(s.tx.FirstKey, keys.First)
}

// refusesInTransaction reports whether strict_keys forbids the transaction to watch or use these keys, too.
func (s *Session) refusesInTransaction(keys *locate.Keys) bool {
	return len(s.core.StrictKeys) > 0 && s.joinsOtherTag(keys) && s.isStrict(s.tx.FirstKey)
}

// addToTransaction is called once for WATCH and for each command with keys after MULTI, even if it fails. It counts mixed
// keys, at most once for a transaction.
func (s *Session) addToTransaction(keys *locate.Keys, cmd *command.Command, args [][]byte) {
	tx := s.tx
	switch {
	case tx == nil: // a WATCH has failed
		if keys.Mixed {
			s.countKeys(keys, cmd, args)
		}
		return
	case tx.Mixed:
	case keys.Mixed:
		tx.Mixed = true
		s.countMixed(s.poolName(keys.First), metric.MixedTransaction, []byte(cmd.Name), keys.Describe)
	case s.joinsOtherTag(keys) && !s.isStrict(tx.FirstKey):
		tx.Mixed = true
		both := locate.Keys{First: tx.FirstKey, Other: keys.First}
		s.countMixed(s.poolName(tx.FirstKey), metric.MixedTransaction, []byte(cmd.Name), both.Describe)
	}
	if tx.FirstKey == nil && keys.Found && keys.Text == "" {
		tx.FirstKey = append([]byte{}, keys.First...)
	}
}

// countKeys counts a request that names mixed keys.
func (s *Session) countKeys(keys *locate.Keys, cmd *command.Command, args [][]byte) {
	kind, name := metric.MixedScript, args[1]
	switch cmd.ID() {
	case evalID, evalROID:
		digest := s.scriptFor(args[1]).Digest
		name = digest[:]
	case evalshaID, evalshaROID:
		name = loggedName(name)
	case fcallID, fcallROID:
		kind, name = metric.MixedFunction, loggedName(name)
	default:
		kind, name = metric.MixedCommand, []byte(cmd.Name)
	}
	s.countMixed(s.poolName(keys.First), kind, name, keys.Describe)
}

// loggedName returns a client's name for a script or function in lower case, and shortens it if it is long.
func loggedName(name []byte) []byte { return bytes.ToLower(name[:min(len(name), 64)]) }

// countMixed counts a use of mixed keys. For the first use by a command or script, it also logs the result of describe.
func (s *Session) countMixed(pool string, kind metric.Mixed, name []byte, describe func() string) {
	c := s.core
	c.stats.MixedKeys[kind]++
	if !c.Peers.mixedKeys.Count(pool, kind, name) {
		return
	}
	if use := describe(); c.Peers.mixedKeys.Add(mixed.Source{Pool: pool, Kind: kind, Name: string(name)}, use) {
		c.Log.Warn("keys that are used together may be on different servers: give them one hash tag, and declare them in scripts",
			"pool", pool, kind.String(), string(name), "use", use, "client", s.conn.RemoteAddr())
	}
}

// MixedKeys returns the requests since the start that strict_keys would have refused. unchecked has the scripts and
// functions for which this is not known. Any goroutine may call MixedKeys.
func (p *Peers) MixedKeys() (found, unchecked []mixed.Finding) {
	for _, f := range p.unchecked.Findings() {
		if f.Detail == whyUnseen && p.scripts.Has(f.Name) {
			p.unchecked.Remove(f.Kind, f.Name)
		}
	}
	return p.mixedKeys.Findings(), p.unchecked.Findings()
}
