package scripts

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/proxy/locate"
)

// Keys are mixed if one command, transaction or script uses them together although their hash tags differ, and they are not
// all anchored. A pool with strict_keys refuses this. Other pools count it.

// Checker checks and counts the keys of one client. It is only valid while the client's current command is executed.
type Checker struct {
	locate.Finder
	Strict  map[string]bool      // the names of the pools with strict_keys
	Split   map[string]Splitting // the value of split_transactions, for the pools that set it
	Lenient bool                 // session.Config.UndeclaredKeys
	Counter *MixedCounter
	Client  interface{ RemoteAddr() string }
}

// ErrMixedKeys is the error of a Redis Cluster, without the hints in locate.ErrCrossSlot: the keys may share a server.
const ErrMixedKeys = "CROSSSLOT Keys in request don't hash to the same slot"

// PoolName returns the name of a key's pool.
func (c Checker) PoolName(key []byte) string {
	return c.Snapshot.PoolOf(c.Scope, key).Name
}

// IsStrict reports whether the pool of a key has strict_keys.
func (c Checker) IsStrict(key []byte) bool { return c.Strict[c.PoolName(key)] }

// ReachesStrictPool reports whether the client may have keys in a pool with strict_keys.
func (c Checker) ReachesStrictPool() bool {
	places := c.Snapshot.AllPlaces(c.Scope)
	return c.Strict[places.Pool] || places.OtherPools && len(c.Strict) > 0
}

// Check is like locate.Finder.Find, but also sets the errors for strict_keys and for the options of a command. Afterwards,
// keys.Mixed says whether the request must be counted.
func (c Checker) Check(keys *locate.Keys, cmd *command.Command, args [][]byte) {
	if c.Find(keys, cmd, args); !keys.Found && !keys.Invalid && c.needsAnchor(cmd, args) {
		*keys = locate.Keys{Found: true, Implied: true, First: []byte{}, Place: c.Place(nil)}
	}
	if !keys.Found || keys.Implied || keys.Text == locate.ErrReserved {
		return
	}
	refusal := ErrMixedKeys
	if !keys.Mixed && locate.IsSort(cmd) {
		var option string
		option, keys.Other = locate.FindPattern(args, func(pattern []byte) bool { return !c.patternHasTag(pattern, keys.First) })
		keys.Mixed, refusal = option != "", "ERR "+option+sortDenied.text()
	}
	switch {
	case keys.Mixed && c.IsStrict(keys.First), c.isProbe(keys, cmd, args):
		keys.Mixed, keys.Text = false, refusal
	case keys.Text == "":
		keys.Text = c.OptionError(cmd, args, keys.Place)
	}
}

// needsAnchor reports whether a request without keys is a call of a script or function that may use the anchored keys of the default
// pool. The empty key is one of these.
func (c Checker) needsAnchor(cmd *command.Command, args [][]byte) bool {
	if !Runs(cmd.ID()) || !c.Snapshot.IsAnchored(c.Scope, nil) {
		return false
	}
	var script *Script
	switch {
	case ByText(cmd):
		script = c.Counter.Scripts.Keep(args[1])
	case ByDigest(cmd):
		script = c.Counter.Scripts.FindText(args[1])
	}
	return script == nil || !script.proven(true)
}

// patternHasTag reports whether all keys that SORT forms from a pattern are together with key.
func (c Checker) patternHasTag(pattern, key []byte) bool {
	prefix, _, formsKeys := bytes.Cut(pattern, []byte("*"))
	return !formsKeys || c.Snapshot.ExtensionsTogether(c.Scope, prefix) && c.Together(prefix, key)
}

// isProbe reports whether a request is a script on test1 and test2 in a pool that spreads any keys over several servers. Redisson
// asks in this way whether keys are spread. Unless it gets CROSSSLOT, it renews all its locks with a single script.
func (c Checker) isProbe(keys *locate.Keys, cmd *command.Command, args [][]byte) bool {
	if !isRedissonProbe(cmd, args) {
		return false
	}
	spread, isSet := c.Snapshot.SpreadOf(c.Scope, keys.First)
	return (!isSet || len(spread.Prefixes) > 0) && c.Snapshot.PoolOf(c.Scope, keys.First).Servers > 1
}

// isRedissonProbe is isProbe for a pool of any size.
func isRedissonProbe(cmd *command.Command, args [][]byte) bool {
	if !ByText(cmd) && !ByDigest(cmd) || len(args) < 5 || string(args[2]) != "2" {
		return false
	}
	a, b := args[3], args[4]
	return string(a) == "test1" && string(b) == "test2" || string(a) == "test2" && string(b) == "test1"
}

// isSharded reports whether a script with this first key could miss other keys of its pool without an error. A Redis Cluster refuses
// them itself.
func (c Checker) isSharded(key []byte) bool {
	if c.Snapshot.PoolOf(c.Scope, key).Servers < 2 || c.Snapshot.Pick(c.Scope, key).HashSlot != 0 {
		return false
	}
	spread, isSet := c.Snapshot.SpreadOf(c.Scope, key)
	return !isSet || len(spread.Prefixes) > 0
}

// DigestToAsk returns the digest whose presence on the servers shows that the client can call a script that no loop has.
func (c Checker) DigestToAsk(digest []byte) []byte {
	d, isValid := ParseDigest(digest)
	switch {
	case c.ReachesStrictPool():
		return []byte(UnknownDigest)
	case !isValid, c.Lenient, isLockDigest(digest), !c.isSharded(nil) && !c.Snapshot.AllPlaces(c.Scope).OtherPools:
		return digest
	}
	note := DigestOf([]byte(noteOnlyKEYS.scripts(d)[0]))
	return note[:]
}
