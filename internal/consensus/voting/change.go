package voting

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/consensus/terms"
)

// earlierKey exists while locks of removed or changed patterns can outlast the quarantine of the present settings.
const earlierKey = "__ringmain:earlier"

// ErrOtherSettings means that Change cannot change a server, because the server has neither the old nor the new
// configuration.
var ErrOtherSettings = errors.New("uses neither the old nor the new configuration")

// ErrNoIdentity means that a server is new, or has lost its data.
var ErrNoIdentity = errors.New(noIdentity)

// Change changes what the servers of a quorum store about its configuration. They keep their data. Proxies with the old configuration go on
// with the keys and the servers that the change does not concern.
type Change struct {
	// From needs no Text, because servers usually have it.
	From, To terms.Shared
	// OrFrom has the hashes of further settings that servers may have. From.LockLife must cover their locks.
	OrFrom []string
	// AtLeast is the shortest pause.
	AtLeast time.Duration
}

func (c Change) isFrom(hash string) bool {
	return hash == c.From.Hash || slices.Contains(c.OrFrom, hash)
}

// Apply changes one server, which must have the same index in both configurations. changed is false if it has the new one already.
// Otherwise, it casts no vote on locks for the time pause. It checks no other server: begin with Plan.
func (c Change) Apply(ask Ask, server int) (changed bool, pause time.Duration, err error) {
	var f facts
	if err := f.askStored(ask); err != nil {
		return false, 0, err
	}
	found := f.stored()
	id, ok := ParseIdentity(found.identity)
	has := terms.Shared{Nodes: id.Nodes, Hash: found.settings}
	switch {
	case f.identity == nil:
		return false, 0, ErrNoIdentity
	case !ok || id.Index != server:
		return false, 0, ErrOtherSettings
	case has.Equal(c.To):
		return false, 0, nil
	case has.Nodes != c.From.Nodes || !c.isFrom(has.Hash):
		return false, 0, ErrOtherSettings
	}
	if c.From.Text == "" || c.From.Hash != has.Hash {
		c.From.Hash, c.From.Text = has.Hash, found.terms
	}
	earlier, err := askTTL(ask, earlierKey)
	if err != nil {
		return false, 0, err
	}
	pause = c.pause(earlier)
	if c.From.LockLife > c.To.LockLife {
		earlier = max(earlier, c.From.LockLife)
	}
	places := parseSeats(found.seats, id.Nodes)
	if c.From.Nodes != c.To.Nodes {
		places = places.after(c.From.Nodes, c.To.Nodes, len(c.To.Addresses), Replaced(c.From.Addresses, c.To.Addresses))
		id = id.withList(c.To.Nodes)
	}
	done, err := ask("EVAL", change, 7, IdentityKey, SettingsKey, QuarantineKey, TermsKey, SeatsKey, earlierKey, formerKey,
		found.identity, found.settings, strconv.FormatInt(pause.Milliseconds(), 10), id.String(), c.To.Hash, c.To.Text, places.String(),
		strconv.FormatInt(earlier.Milliseconds(), 10), c.former(), strconv.FormatInt(ReadingTime.Milliseconds(), 10))
	if err == nil && done != int64(1) {
		err = errors.New("was changed by another program at the same time")
	}
	if err != nil {
		return false, 0, fmt.Errorf("EVAL: %w", err)
	}
	return true, pause, nil
}

// former returns what the change adds to formerKey, or "" if the quorum gets no further keys.
func (c Change) former() string {
	before, isKnown := terms.Parse(c.From.Text, c.From.Hash)
	after, _ := terms.Parse(c.To.Text, c.To.Hash)
	switch {
	case c.From.Hash == c.To.Hash, isKnown && !after.MayAddTo(before):
		return ""
	case !isKnown:
		return "unknown\n\n"
	}
	return c.From.Text + "\n"
}

// AddsKeys reports whether the quorum may get further keys, which are refused for ReadingTime.
func (c Change) AddsKeys() bool { return c.former() != "" }

// OnlyLengthens reports whether the change only raises max_ttl, so that proxies with the old configuration go on with all keys.
func (c Change) OnlyLengthens() bool {
	before, isKnown := terms.Parse(c.From.Text, c.From.Hash)
	after, _ := terms.Parse(c.To.Text, c.To.Hash)
	return isKnown && c.From.Nodes == c.To.Nodes && after.OnlyLengthens(before)
}

// Pause returns for how long the change stops all locks, unless a recent change adds to that.
func (c Change) Pause() time.Duration { return c.pause(0) }

// pause is only needed if a key stays or becomes a lock while a client can hold it for longer than the new quarantine. A server that
// lost this lock would vote too early. earlier is the remaining time of earlierKey.
func (c Change) pause(earlier time.Duration) time.Duration {
	before, isKnown := terms.Parse(c.From.Text, c.From.Hash)
	after, _ := terms.Parse(c.To.Text, c.To.Hash)
	pause := c.AtLeast
	for _, next := range after.Locks() {
		outlastsAndOverlaps := func(p terms.Pattern) bool {
			return terms.LockLife(p.MaxTTL, p.Drift) > c.To.LockLife && terms.MayOverlap(p.Keys, next.Keys)
		}
		if c.From.LockLife > c.To.LockLife && (!isKnown || slices.ContainsFunc(before.Locks(), outlastsAndOverlaps)) {
			pause = max(pause, c.From.LockLife)
		}
		if earlier > c.To.LockLife && !slices.Contains(before.Patterns, next) {
			pause = max(pause, earlier)
		}
	}
	return pause
}

// change is the script for Change. ARGV: the expected identity and hash of the settings; the quarantine in milliseconds; the new
// identity, hash, terms and seats; the TTL of earlierKey in milliseconds; what to add to formerKey, and its TTL.
const change = `local known = redis.call('MGET', KEYS[1], KEYS[2])
if known[1] ~= ARGV[1] or known[2] ~= ARGV[2] then return 0 end
redis.call('MSET', KEYS[1], ARGV[4], KEYS[2], ARGV[5], KEYS[4], ARGV[6])
` + lengthenQuarantine + `if ARGV[7] ~= '' then redis.call('SET', KEYS[5], ARGV[7]) else redis.call('DEL', KEYS[5]) end
if tonumber(ARGV[8]) > 0 then redis.call('SET', KEYS[6], '1', 'PX', ARGV[8]) end
if ARGV[9] ~= '' then redis.call('SET', KEYS[7], (redis.call('GET', KEYS[7]) or '') .. ARGV[9], 'PX', ARGV[10]) end
return 1
`

// Quarantine returns for how long a server that may have lost locks must not vote on locks. The arguments are those of terms.LockLife.
func Quarantine(maxTTL time.Duration, drift float64) time.Duration {
	return terms.LockLife(maxTTL, drift)
}
