package proxy

import (
	"bytes"
	"fmt"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/mixed"
	"ringmain/proxy/scripts"
)

// Keys are mixed if one command, transaction or script uses them together although their hash tags differ. A pool with
// strict_keys refuses this. Other pools count it.

// errMixedKeys is the error of a Redis Cluster, without the hint in resp.TextCrossSlot: the keys may share a server.
const errMixedKeys = "CROSSSLOT Keys in request don't hash to the same slot"

// sameTag reports whether two keys have the same hash tag.
func (s *Session) sameTag(a, b []byte) bool {
	snapshot := s.core.Servers.Snapshot()
	return bytes.Equal(snapshot.HashedPart(s.scope, a), snapshot.HashedPart(s.scope, b))
}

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

// checkKeys is like findKeys, but also sets the errors for strict_keys and for the options of a command. Afterwards,
// keys.mixed says whether the request must be counted.
func (s *Session) checkKeys(keys *requestKeys, cmd *command.Command, args [][]byte) {
	if s.findKeys(keys, cmd, args); !keys.found || keys.text == errReserved {
		return
	}
	refusal := errMixedKeys
	if !keys.mixed && (cmd.ID() == sortID || cmd.ID() == sortROID) {
		var option string
		option, keys.other = findPattern(args, func(pattern []byte) bool { return !s.patternHasTag(pattern, keys.first) })
		keys.mixed, refusal = option != "", "ERR "+option+scripts.SortDenied
	}
	switch {
	case keys.mixed && (s.isStrict(keys.first) || s.isProbe(keys, cmd, args)):
		keys.mixed, keys.text = false, refusal
	case keys.text == "":
		keys.text = s.placeError(cmd, args, keys.place)
	}
}

// patternHasTag reports whether all keys that SORT forms from a pattern have the hash tag of key.
func (s *Session) patternHasTag(pattern, key []byte) bool {
	prefix, _, formsKeys := bytes.Cut(pattern, []byte("*"))
	return !formsKeys || len(s.core.Servers.Snapshot().HashedPart(s.scope, prefix)) < len(prefix) && s.sameTag(prefix, key)
}

// isProbe reports whether a request with mixed keys is a script on test1 and test2 in a pool of several servers. Redisson
// asks in this way whether keys are spread. Unless it gets CROSSSLOT, it renews all its locks with a single script.
func (s *Session) isProbe(keys *requestKeys, cmd *command.Command, args [][]byte) bool {
	a, b := string(keys.first), string(keys.other)
	return callsScript(cmd) && string(args[2]) == "2" && (a == "test1" && b == "test2" || a == "test2" && b == "test1") &&
		s.core.Servers.Snapshot().PoolOf(s.scope, keys.first).Servers > 1
}

// joinsOtherTag reports whether the keys of a request have another hash tag than those of the transaction.
func (s *Session) joinsOtherTag(keys *requestKeys) bool {
	return keys.found && s.tx.FirstKey != nil && !s.sameTag(s.tx.FirstKey, keys.first)
}

// refusesInTransaction reports whether strict_keys forbids the transaction to watch or use these keys, too.
func (s *Session) refusesInTransaction(keys *requestKeys) bool {
	return len(s.core.StrictKeys) > 0 && s.joinsOtherTag(keys) && s.isStrict(s.tx.FirstKey)
}

// addToTransaction is called once for WATCH and for each command with keys after MULTI, even if it fails. It counts mixed
// keys, at most once for a transaction.
func (s *Session) addToTransaction(keys *requestKeys, cmd *command.Command, args [][]byte) {
	tx := s.tx
	switch {
	case tx == nil: // a WATCH has failed
		if keys.mixed {
			s.countKeys(keys, cmd, args)
		}
		return
	case tx.Mixed:
	case keys.mixed:
		tx.Mixed = true
		s.countMixed(s.poolName(keys.first), metric.MixedTransaction, []byte(cmd.Name), keys.describe)
	case s.joinsOtherTag(keys) && !s.isStrict(tx.FirstKey):
		tx.Mixed = true
		both := requestKeys{first: tx.FirstKey, other: keys.first}
		s.countMixed(s.poolName(tx.FirstKey), metric.MixedTransaction, []byte(cmd.Name), both.describe)
	}
	if tx.FirstKey == nil && keys.found && keys.text == "" {
		tx.FirstKey = append([]byte{}, keys.first...)
	}
}

// describe names two mixed keys, for the operator.
func (keys *requestKeys) describe() string {
	return fmt.Sprintf("uses %.64q with %.64q", keys.first, keys.other)
}

// countKeys counts a request that names mixed keys.
func (s *Session) countKeys(keys *requestKeys, cmd *command.Command, args [][]byte) {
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
	s.countMixed(s.poolName(keys.first), kind, name, keys.describe)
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
