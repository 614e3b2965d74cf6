package voting

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

// SharedSettings has hashes of everything that must be equal in all proxies of a quorum: the list of servers, and some
// settings.
type SharedSettings struct{ Nodes, Hash string }

// ErrOtherSettings means that Change cannot change a server, because the server has neither the old nor the new
// configuration.
var ErrOtherSettings = errors.New("uses neither the old nor the new configuration")

// ErrNoIdentity means that a server is new, or has lost its data.
var ErrNoIdentity = errors.New(noIdentity)

// Change makes a server accept proxies with a new configuration: it replaces the hashes that the server stores. The
// server must have the same index in both configurations. After the change, the server still has its data, but refuses
// proxies that have the old configuration. Clients can still hold locks that they got from these proxies. So Change
// also puts the server into quarantine for the given time.
//
// If the server already uses the new configuration, the result changed is false.
func Change(ask Ask, server int, from, to SharedSettings, quarantine time.Duration) (changed bool, err error) {
	own, err := askTexts(ask, 2, "MGET", IdentityKey, SettingsKey)
	switch {
	case err != nil:
		return false, err
	case own[0] == nil:
		return false, ErrNoIdentity
	case own[1] == nil:
		return false, ErrOtherSettings
	}
	id, ok := ParseIdentity(*own[0])
	has := SharedSettings{id.Nodes, *own[1]}
	switch {
	case !ok || id.Index != server:
		return false, ErrOtherSettings
	case has == to:
		return false, nil
	case has != from:
		return false, ErrOtherSettings
	}
	if id.Set == id.Nodes { // the quorum initialises itself, so its name is the hash of its servers
		id.Set = to.Nodes
	}
	id.Nodes = to.Nodes
	done, err := ask("EVAL", change, 3, IdentityKey, SettingsKey, QuarantineKey,
		*own[0], *own[1], id.String(), to.Hash, strconv.FormatInt(quarantine.Milliseconds(), 10))
	if err == nil && done != int64(1) {
		err = errors.New("was changed by another program at the same time")
	}
	if err != nil {
		return false, fmt.Errorf("EVAL: %w", err)
	}
	return true, nil
}

// change is the script for Change. It replaces the identity and the settings if they are still the expected ones. It also
// begins a quarantine, unless the server already has a quarantine that ends later.
const change = `local known = redis.call('MGET', KEYS[1], KEYS[2])
if known[1] ~= ARGV[1] or known[2] ~= ARGV[2] then return 0 end
redis.call('MSET', KEYS[1], ARGV[3], KEYS[2], ARGV[4])
local ms = tonumber(ARGV[5])
if ms > 0 and ms > redis.call('PTTL', KEYS[3]) then redis.call('SET', KEYS[3], '1', 'PX', ms) end
return 1
`

// If a server may have lost locks, it must not vote on locks for some time. Quarantine returns this time. At its end, all
// lost locks have expired. maxTTL is the longest TTL of a lock. If maxTTL is 0, there are no locks, and the result is 0.
// drift is the maximum difference in speed between clocks: 0.01 is 1 %.
func Quarantine(maxTTL time.Duration, drift float64) time.Duration {
	if maxTTL == 0 {
		return 0
	}
	return maxTTL + time.Duration(float64(maxTTL)*drift) + margin
}
