package quorums

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
	"weak"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/dbkey"
	"ringmain/internal/embedded"
	"ringmain/internal/ioloop"
	"ringmain/proxy"
)

// A reload can move locks to other servers: from a pool to a quorum, from a quorum to a pool, or to another quorum. The new
// servers do not know the locks that clients still hold on the old ones. So Ringmain refuses commands on the keys of these
// locks until all locks on the old servers have expired.
//
// Another reload can move the locks back to the old servers. Ringmain then refuses the commands for the same time, because
// the locks may have been deleted there: before the reload, `ringmain clean` deletes ordinary keys that clients no longer see.
//
// Some clients use ordinary keys as locks. Ringmain does not know how long they keep such a lock. It assumes the lock's longest
// TTL (max_ttl), but only knows this setting when a reload makes the key a lock. An earlier reload may have made it a counter
// in the meantime. So Ringmain remembers all rules for as long as a lock can last with any setting.

// rule says where the keys that match a pattern are stored. The zero value means that these keys are ordinary keys in a
// pool.
type rule struct {
	pattern string
	servers storage
	lock    bool // the keys are locks
	// When a client has taken or extended a lock, the lock expires after at most lockLife. It is 0 if the keys are not
	// locks.
	lockLife time.Duration
	matches  func(key []byte) bool
}

// storage identifies the servers that store a key. The zero value stands for the servers of all pools.
type storage struct {
	quorum string // the name of the quorum and the hash of its servers, before any of them were replaced
	// embedded identifies the embedded servers of the quorum: newly started ones would not have the locks. A weak pointer is
	// enough for this, and does not keep the memory of these servers in use.
	embedded weak.Pointer[embedded.Servers]
}

// rules are the rules of a configuration, in the order in which they apply.
type rules struct {
	list []rule
	// poolTimeout is the longest request timeout of all pools. Some clients use ordinary keys as locks, and a server
	// can take this long to grant such a lock.
	poolTimeout time.Duration
	// inherited is set for the rules of the process that this one has replaced. Its commands have ended, so ordinaryHolders
	// finds all ordinary keys that its clients hold.
	inherited bool
	// ended is the time when the last event loop or quorum stopped using these rules. It is nil while the rules may still
	// be in use.
	ended atomic.Pointer[time.Time]
}

// rulesOf returns the rules of a configuration.
func rulesOf(s *setup) *rules {
	r := &rules{}
	for _, p := range s.cfg.Pools {
		r.poolTimeout = max(r.poolTimeout, time.Duration(p.Timeouts.Request))
	}
	for _, p := range s.cfg.Patterns() {
		made := rule{pattern: p.Keys, matches: command.NewGlob(p.Keys).Matches}
		if !p.Owner() {
			made.servers, made.lock = serversOf(s.findRunner(p.Quorum)), p.Kind == proxy.KindLock
		}
		if made.lock {
			l := s.cfg.Locks[p.Index]
			made.lockLife = voting.Quarantine(time.Duration(l.MaxTTL), l.DriftFactor)
		}
		r.list = append(r.list, made)
	}
	return r
}

// serversOf returns the value of rule.servers for the keys of a quorum.
func serversOf(q *runner) storage {
	if q.embedded != nil {
		return storage{embedded: weak.Make(q.embedded)}
	}
	return storage{quorum: cmp.Or(q.place, q.name+" "+q.cfg.SetHash())}
}

// keepsData reports whether a quorum with the addresses after has the locks of one with the addresses before. A majority must have stayed.
// These servers only accept the new list after `ringmain quorum change`, or after an initialisation, which begins with a quarantine.
func keepsData(before, after []string) bool {
	return len(before) > 0 && len(before) == len(after) && len(voting.Replaced(before, after)) <= len(before)/2
}

// ruleFor returns the rule for a key, or for its dbkey.Name.
func (r *rules) ruleFor(key []byte) rule {
	for _, one := range r.list {
		if one.matches(dbkey.Key(key)) {
			return one
		}
	}
	return rule{}
}

func (r *rules) equal(other *rules) bool {
	return slices.EqualFunc(r.list, other.list, func(a, b rule) bool {
		return a.pattern == b.pattern && a.servers == b.servers && a.lock == b.lock && a.lockLife == b.lockLife
	})
}

// moves has the current rules, and the rules from before recent reloads. It finds the keys that clients must not use yet,
// because another client may still hold the lock on the old servers. Any goroutine may use it.
type moves struct {
	current *rules
	// past has the rules from before recent reloads, the oldest first. See the method relevantUntil.
	past []*rules
	// forgottenUntil is the last time at which Ringmain may have refused commands because of rules that are no longer in past.
	forgottenUntil time.Time
	// lastExpiry is the time at which all locks on the old servers have expired, with the rules in past and current. It is nil
	// until the method end sets it.
	lastExpiry atomic.Pointer[time.Time]
	// strays has the expiry of each lock that was on the wrong quorum at the start, see findStrays. straysUntil is the latest.
	strays      map[string]time.Time
	straysUntil time.Time
	reloaded    bool // past has rules from before a reload
}

// longestLockLife is the maximum of rule.lockLife, with the largest max_ttl and drift_factor that a configuration can have.
var longestLockLife = voting.Quarantine(time.Hour, 0.1)

// maxPast is the maximum length of moves.past.
const maxPast = 256

// replace sets s.moves and s.epoch. former is the setup that s replaces. If too many reloads have changed the rules recently,
// replace returns an error.
func (s *setup) replace(former *setup, now time.Time) error {
	m, err := former.moves.next(rulesOf(s), now)
	if err != nil {
		return err
	}
	s.moves, s.epoch, s.ordinary = m, former.epoch, former.ordinary
	addsDatabase := s.cfg.DatabaseSet()&^former.cfg.DatabaseSet() != 0 // the last search may have left it out
	if !m.current.equal(former.moves.current) || addsDatabase {
		s.epoch++
		s.ordinary = newOrdinaryHolders(m.current, former.ordinary, now)
	}
	return nil
}

// next returns the moves after a reload. current are the new rules.
func (m *moves) next(current *rules, now time.Time) (*moves, error) {
	next := &moves{current: current, past: slices.Clone(m.past), forgottenUntil: m.forgottenUntil, reloaded: m.reloaded}
	if now.Before(m.straysUntil) {
		next.strays, next.straysUntil = m.strays, m.straysUntil
	}
	for len(next.past) > 0 && now.After(next.past[0].relevantUntil()) {
		next.forgottenUntil = next.past[0].relevantUntil()
		next.past = next.past[1:]
	}
	if m.current.equal(current) {
		current.poolTimeout = max(current.poolTimeout, m.current.poolTimeout) // some requests may still have the earlier timeout
		return next, nil
	}
	if len(next.past) == maxPast {
		wait := next.past[0].relevantUntil().Sub(now)
		return nil, fmt.Errorf("locks, counters and quorums have changed %d times in about an hour, and clients may still hold locks from before these changes: try again in %d s", maxPast, wait/time.Second+1)
	}
	next.past, next.reloaded = append(next.past, m.current), true
	return next, nil
}

// relevantUntil returns the time at which all locks have expired that clients took under these rules. This holds for any
// configuration that can follow. The rules must no longer be in use.
func (r *rules) relevantUntil() time.Time {
	return r.ended.Load().Add(longestLockLife + r.poolTimeout)
}

// lastUse returns the last time, up to now, at which the rules may have been in use. A reload can end them after the caller has
// read the clock.
func (r *rules) lastUse(now time.Time) time.Time {
	if at := r.ended.Load(); at != nil && at.Before(now) {
		return *at
	}
	return now
}

// end must be called when all event loops and quorums have stopped using the earlier rules. stopped is the time when
// the last of them did so.
func (m *moves) end(stopped time.Time) {
	lastExpiry := stopped
	for i, r := range m.past {
		r.ended.CompareAndSwap(nil, &stopped)
		for _, other := range append(slices.Clip(m.past[i:]), m.current) {
			for _, one := range other.list { // the result of waitAfter is at most lockLife + poolTimeout
				if t := r.ended.Load().Add(one.lockLife + r.poolTimeout); t.After(lastExpiry) {
					lastExpiry = t
				}
			}
		}
	}
	m.lastExpiry.Store(&lastExpiry)
}

// allExpired reports whether all locks on old servers have expired.
func (m *moves) allExpired(now time.Time) bool {
	lastExpiry := m.lastExpiry.Load()
	return now.After(m.straysUntil) && (len(m.past) == 0 || lastExpiry != nil && now.After(*lastExpiry))
}

// LocksMoving returns how much longer clients can hold locks on servers that stored these locks before a reload. A new process
// would not know about them. It returns 0 if there are no such locks. Any goroutine may call it.
func (all *Quorums) LocksMoving() time.Duration {
	return all.current.Load().moves.longestWait(all.World.Now())
}

// longestWait returns an upper bound for the results of remainingWait, for all keys.
func (m *moves) longestWait(now time.Time) (wait time.Duration) {
	for n, r := range m.past {
		end := r.lastUse(now)
		for _, later := range append(slices.Clip(m.past[n+1:]), m.current) {
			wait = max(wait, r.longestWaitAfter(later)-now.Sub(end))
		}
	}
	return wait
}

// longestWaitAfter returns an upper bound for the results of waitAfter, for all keys. later are the rules after a reload.
func (r *rules) longestWaitAfter(later *rules) (wait time.Duration) {
	for i, old := range r.withOrdinary() {
		for k, next := range later.withOrdinary() {
			// The first pattern that matches a key determines its rule. So no key has these two rules if a pattern of one
			// list comes earlier in the other list.
			if !later.hasBefore(k, old.pattern) && !r.hasBefore(i, next.pattern) {
				wait = max(wait, r.waitAfter(old, next))
			}
		}
	}
	return wait
}

// withOrdinary returns the list of rules, followed by the rule for keys that match no pattern.
func (r *rules) withOrdinary() []rule { return append(slices.Clip(r.list), rule{}) }

// hasBefore reports whether one of the first n rules has this pattern.
func (r *rules) hasBefore(n int, pattern string) bool {
	return slices.ContainsFunc(r.list[:n], func(one rule) bool { return one.pattern == pattern })
}

// waitAfter returns how long Ringmain must refuse commands on a key, counted from the time r.ended. old is the key's rule in r,
// and next is its rule after a later reload.
func (r *rules) waitAfter(old, next rule) time.Duration {
	switch {
	case old.servers == next.servers:
	case old.lock:
		return old.lockLife
	case next.lock && old.servers == storage{} && !r.inherited: // clients may have used the ordinary key as a lock
		return next.lockLife + r.poolTimeout
	}
	return 0
}

// use is a time in which clients could use a key, and so take a lock.
type use struct {
	rules *rules // the rules at this time
	rule  rule   // the key's rule
	ended time.Time
	wait  time.Duration // how long Ringmain must refuse commands on the key, counted from ended
	// certain is set if Ringmain is certain to wait this long. It is not set if Ringmain may have refused all commands on the
	// key, because of rules that it no longer remembers.
	certain bool
}

// remainingWait returns how much longer Ringmain must refuse commands on a key, because a client may still hold the
// lock that it got before a reload.
func (m *moves) remainingWait(key []byte, now time.Time) (wait time.Duration) {
	var uses []use
	for _, r := range append(slices.Clip(m.past), m.current) {
		one, end := r.ruleFor(key), r.lastUse(now)
		wait = 0 // how much longer commands on the key must be refused, counted from end
		refused := false
		for i := range uses {
			u := &uses[i]
			u.wait = max(u.wait, u.rules.waitAfter(u.rule, one))
			remaining := u.wait - end.Sub(u.ended)
			wait, refused = max(wait, remaining), refused || u.certain && remaining > 0
		}
		if refused {
			continue // Ringmain has refused all commands on the key, so no client has got a lock under these rules
		}
		certain := wait <= 0 && end.After(m.forgottenUntil)
		if one.lock { // if Ringmain has granted the lock, clients no longer use the ordinary key as a lock
			uses = endOrdinary(uses, certain)
		}
		uses = append(uses, use{rules: r, rule: one, ended: end, certain: certain})
	}
	if until, found := m.strays[string(dbkey.Key(key))]; found {
		return max(wait, until.Sub(now))
	}
	return wait
}

// endOrdinary removes the uses of a key as an ordinary key. If certain is not set, it only marks them as uncertain.
func endOrdinary(uses []use, certain bool) []use {
	if certain {
		return slices.DeleteFunc(uses, func(u use) bool { return u.rule.servers == storage{} })
	}
	for i := range uses {
		uses[i].certain = uses[i].certain && uses[i].rule.servers != storage{}
	}
	return uses
}

// quorumKeys returns a pattern that matches all keys that clients must not use yet. It must be the first pattern in
// setup.quorumKeys.
func (m *moves) quorumKeys(world World) proxy.QuorumKeys {
	return proxy.QuorumKeys{
		Name: "moved by a reload", Kind: proxy.KindLock, Executor: refusal{m, world},
		Matches: func(key []byte) bool {
			now := world.Now()
			return !m.allExpired(now) && m.remainingWait(key, now) > 0
		},
	}
}

// refusal refuses commands on keys that clients must not use yet. It implements proxy.Executor.
type refusal struct {
	moves *moves
	world World
}

// Execute implements proxy.Executor.
func (r refusal) Execute(_ ioloop.Loop, call proxy.QuorumCall, done misfit.ReplyFunc) (cancel func()) {
	seconds := int64(1)
	for _, i := range call.Keys {
		seconds = max(seconds, int64((r.moves.remainingWait(call.Args[i], r.world.Now())+time.Second-1)/time.Second))
	}
	lead, event := "NOQUORUM the configuration has changed", "change"
	if r.moves.reloaded {
		lead, event = "NOQUORUM the configuration was reloaded", "reload"
	}
	done.Fail(misfit.Failure(fmt.Sprintf("%s, and this key is now stored on other servers. Clients may still hold its lock "+
		"from before the %s, so the key can be used in %d s", lead, event, seconds)))
	return nil
}
