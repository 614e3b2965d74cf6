package quorums

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
)

// ruled returns rules for keys that begin with "k". If place is "", they are ordinary keys. If it is "lock a" or
// "counter a", they are locks or counters on the quorum a. Locks expire after 10 s, and the request timeout of the
// pools is 1 s.
func ruled(place string) *rules {
	r := &rules{poolTimeout: time.Second}
	if kind, quorum, isQuorum := strings.Cut(place, " "); isQuorum {
		made := rule{pattern: "k*", servers: storage{quorum: quorum}, lock: kind == "lock", matches: func(key []byte) bool { return key[0] == 'k' }}
		if made.lock {
			made.lockLife = 10 * time.Second
		}
		r.list = append(r.list, made)
	}
	return r
}

func TestKeysWaitUntilLocksAtTheirEarlierPlaceHaveEnded(t *testing.T) {
	start := time.Now()
	for _, c := range []struct {
		name   string
		places []string // one after the other
		ends   []int    // when each of them but the last one ended, in seconds; -1 if it has not ended yet
		want   int      // how long the key must wait at second 100
	}{
		{"nothing moves", []string{"lock a"}, nil, 0},
		{"an ordinary key becomes a lock", []string{"", "lock a"}, []int{100}, 11},
		{"some time has passed", []string{"", "lock a"}, []int{94}, 5},
		{"enough time has passed", []string{"", "lock a"}, []int{89}, 0},
		{"some event loops still use the earlier place", []string{"", "lock a"}, []int{-1}, 11},
		{"a lock becomes an ordinary key", []string{"lock a", ""}, []int{98}, 8},
		{"a lock moves to another quorum", []string{"lock a", "lock b"}, []int{98}, 8},
		{"a lock becomes a counter elsewhere", []string{"lock a", "counter b"}, []int{98}, 8},
		{"an ordinary key becomes a counter", []string{"", "counter a"}, []int{100}, 0},
		{"a counter becomes an ordinary key", []string{"counter a", ""}, []int{100}, 0},
		{"a change is undone before any lock is granted", []string{"", "lock a", ""}, []int{95, 99}, 6},
		{"a move is undone before any lock is granted", []string{"lock a", "", "lock a"}, []int{95, 99}, 5},
		{"a change is undone, and another reload follows", []string{"", "lock a", "", ""}, []int{95, 97, 99}, 6},
		{"a change is undone after the earlier locks have ended", []string{"", "lock a", ""}, []int{80, 85}, 0},
		{"a change is undone after locks were granted", []string{"", "lock a", ""}, []int{50, 99}, 9},
		{"a lock returns while the earlier place may have locks", []string{"lock a", "lock b", "lock a"}, []int{80, 99}, 9},
		{"a lock moves on before the second place could grant any", []string{"lock a", "lock b", "lock c"}, []int{98, 99}, 8},
	} {
		m := &moves{current: ruled(c.places[len(c.places)-1])}
		for i, end := range c.ends {
			r := ruled(c.places[i])
			if end >= 0 {
				at := start.Add(time.Duration(end) * time.Second)
				r.ended.Store(&at)
			}
			m.past = append(m.past, r)
		}
		now := start.Add(100 * time.Second)
		if got := max(0, m.remainingWait([]byte("key"), now)); got != time.Duration(c.want)*time.Second {
			t.Errorf("%s: wait %v, want %d s", c.name, got, c.want)
		}
		if got := m.remainingWait([]byte("other"), now); got > 0 {
			t.Errorf("%s: other keys wait %v", c.name, got)
		}
		if got := m.longestWait(now); got < time.Duration(c.want)*time.Second || m.longestWait(now.Add(12*time.Second)) > 0 && !slices.Contains(c.ends, -1) {
			t.Errorf("%s: an upgrade waits %v, want at least %d s, and nothing 12 s later", c.name, got, c.want)
		}
		if len(c.ends) > 0 && c.ends[len(c.ends)-1] >= 0 {
			m.end(now)
			if m.allExpired(now) != (c.want == 0) && c.want > 0 || !m.allExpired(now.Add(12*time.Second)) {
				t.Errorf("%s: expired now: %v, later: %v", c.name, m.allExpired(now), m.allExpired(now.Add(12*time.Second)))
			}
		}
	}
}

func TestReloadThatEndsWhileACommandIsCheckedRefusesNoOtherKey(t *testing.T) {
	now := time.Now()
	m := &moves{current: ruled("lock a"), past: []*rules{ruled("")}}
	m.end(now.Add(time.Microsecond))
	if wait := m.remainingWait([]byte("other"), now); wait > 0 {
		t.Errorf("an ordinary key waits %v", wait)
	}
	if wait := m.remainingWait([]byte("key"), now); wait != 11*time.Second {
		t.Errorf("the lock waits %v, want 11 s", wait)
	}
}

func TestUpgradeWaitsOnlyForLocksThatMove(t *testing.T) {
	now := time.Now()
	earlier := ruled("lock a")
	earlier.ended.Store(&now)
	next := ruled("lock a")
	next.list = append(next.list, rule{pattern: "c*", servers: storage{quorum: "b"}})
	if wait := (&moves{current: next, past: []*rules{earlier}}).longestWait(now); wait != 0 {
		t.Errorf("after new counters, an upgrade waits %v", wait)
	}
	if wait := (&moves{current: ruled(""), past: []*rules{earlier}}).longestWait(now); wait != 10*time.Second {
		t.Errorf("after the removal of locks, an upgrade waits %v, want 10 s", wait)
	}
}

// keyModel is a simple model of one key, for comparison with moves.
type keyModel struct {
	current      ruling
	lockEnds     time.Duration // when all locks have expired that clients took on a quorum
	ordinaryUses time.Duration // when clients last used the ordinary key; -1 if they never did, or if a lock was granted since then
	refusedUntil time.Duration
}

// ruling says how a configuration uses the key.
type ruling struct {
	place string // as for the function ruled
	life  time.Duration
}

const modelTimeout = time.Second // the request timeout of the pools

// reload is called when the key gets another rule. Until then, clients have used the key all the time if Ringmain permitted it.
func (k *keyModel) reload(now time.Duration, next ruling) {
	kind, quorum, _ := strings.Cut(k.current.place, " ")
	if now >= k.refusedUntil {
		switch kind {
		case "lock":
			k.lockEnds, k.ordinaryUses = max(k.lockEnds, now+k.current.life), -1
		case "":
			k.ordinaryUses = now
		}
	}
	nextKind, nextQuorum, _ := strings.Cut(next.place, " ")
	if quorum != nextQuorum {
		k.refusedUntil = max(k.refusedUntil, k.lockEnds)
	}
	if nextKind == "lock" && k.ordinaryUses >= 0 {
		k.refusedUntil = max(k.refusedUntil, k.ordinaryUses+next.life+modelTimeout)
	}
	k.current = next
}

func TestEarlierLocksAreKnownAfterAnyReloads(t *testing.T) {
	lives := []time.Duration{time.Second, time.Minute, 10 * time.Minute, longestLockLife}
	refused, granted := 0, 0
	for seed := range uint64(1000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		random := func() (ruling, *rules) {
			u := ruling{place: []string{"", "", "lock a", "lock b", "counter a", "counter b"}[rng.IntN(6)]}
			r := ruled(u.place)
			if len(r.list) > 0 && r.list[0].lock {
				u.life = lives[rng.IntN(len(lives))]
				r.list[0].lockLife = u.life
			}
			return u, r
		}
		start := time.Now()
		first, current := random()
		model, m := &keyModel{current: first, ordinaryUses: -1}, &moves{current: current}
		history, now := []ruling{first}, time.Duration(0)
		for range 8 {
			now += time.Duration(rng.Int64N(int64(lives[rng.IntN(len(lives))])))
			next, changed := random()
			after, err := m.next(changed, start.Add(now))
			if err != nil {
				t.Fatal(err)
			}
			m = after
			m.end(start.Add(now))
			model.reload(now, next)
			history = append(history, next)
			for range 3 {
				later := now + time.Duration(rng.Int64N(int64(lives[rng.IntN(len(lives))])))
				at := start.Add(later)
				want, got := max(0, model.refusedUntil-later), max(0, m.remainingWait([]byte("key"), at))
				// Without the oldest rules, moves no longer knows that Ringmain has refused some commands, so the key can wait longer.
				complete := m.forgottenUntil.IsZero()
				if got < want || got > want && complete || want > 0 && (m.allExpired(at) || m.longestWait(at) < want) {
					t.Fatalf("seed %d, after %v: wait %v, want %v; all expired: %v, an upgrade waits %v", seed, history, got, want, m.allExpired(at), m.longestWait(at))
				}
				if want > 0 {
					refused++
				} else {
					granted++
				}
			}
		}
	}
	if refused < granted/10 || granted < refused/10 {
		t.Errorf("clients could not use the key %d times, and could use it %d times", refused, granted)
	}
}

func TestNumberOfRememberedRulesIsLimited(t *testing.T) {
	m, now := &moves{current: ruled("")}, time.Now()
	for i := range maxPast {
		next, err := m.next(ruled([]string{"lock a", ""}[i%2]), now)
		if err != nil {
			t.Fatal(err)
		}
		m = next
		m.end(now)
	}
	if _, err := m.next(ruled("lock a"), now); err == nil || !strings.Contains(err.Error(), "try again in 39") {
		t.Errorf("after %d changes, the error is %v", maxPast, err)
	}
	if _, err := m.next(ruled(""), now); err != nil {
		t.Errorf("a reload without changes is refused: %v", err)
	}
	if after, err := m.next(ruled("lock a"), now.Add(longestLockLife+2*time.Second)); err != nil || len(after.past) != 1 {
		t.Errorf("later, the error is %v, with %d remembered rules", err, len(after.past))
	}
}

func TestNoConfigurationHasLongerLocks(t *testing.T) {
	for _, c := range []struct {
		settings string
		valid    bool
	}{{"max_ttl: 1h, drift_factor: 0.1", true}, {"max_ttl: 3601s", false}, {"drift_factor: 0.11", false}} {
		_, err := config.Parse("test", []byte("pools: {main: {embedded: 1}}\nquorums: {q: {embedded: 3}}\nlocks: [{keys: 'l:*', quorum: q, "+c.settings+"}]\n"))
		if (err == nil) != c.valid {
			t.Errorf("%s: %v", c.settings, err)
		}
	}
}
