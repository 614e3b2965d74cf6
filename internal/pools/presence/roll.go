package presence

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/config"
)

const (
	// beatInterval is how often a member writes its entry even if nothing has changed.
	beatInterval = time.Second
	// goneAfter is the silence after which the others give a member up. It exceeds storeGrace, so that member has stopped by then.
	goneAfter = 4 * time.Second
	// A member that has not read the store for blindAfter does not know who was silent meanwhile.
	blindAfter = 2 * time.Second
	// forgetAfter is how long a member stays listed when it is gone. Some clients demand a minimum of known sentinels.
	forgetAfter = time.Hour
	// maxEntries bounds the register, and maxAddress each address in it.
	maxEntries = 64
	maxAddress = 300
)

// Listeners has the addresses that a proxy tells Sentinel clients, each as host:port. It is immutable.
type Listeners struct {
	// Masters has the listener for each name.
	Masters map[string]string `json:"masters"`
	// Sentinels is in the order of the configuration.
	Sentinels []string `json:"sentinels"`
}

func (l Listeners) equal(other Listeners) bool {
	return maps.Equal(l.Masters, other.Masters) && slices.Equal(l.Sentinels, other.Sentinels)
}

// on returns a copy in which host replaces the missing hosts.
func (l Listeners) on(host string) Listeners {
	complete := func(address string) string {
		given, port, _ := net.SplitHostPort(address)
		return net.JoinHostPort(cmp.Or(given, host), port)
	}
	made := Listeners{Masters: map[string]string{}}
	for name, address := range l.Masters {
		made.Masters[name] = complete(address)
	}
	for _, address := range l.Sentinels {
		made.Sentinels = append(made.Sentinels, complete(address))
	}
	return made
}

// usable reports whether the addresses can be passed on to clients.
func (l Listeners) usable() bool {
	const maxNames = 2*config.MaxSentinelNames + 1 // with the default names
	all := slices.AppendSeq(slices.Clone(l.Sentinels), maps.Values(l.Masters))
	return len(l.Masters) <= maxNames && len(l.Sentinels) <= maxNames && !slices.ContainsFunc(all, func(address string) bool {
		host, port, _ := net.SplitHostPort(address)
		_, err := strconv.ParseUint(port, 10, 16)
		return err != nil || host == "" || !isWord(address)
	})
}

func isWord(text string) bool {
	return text != "" && len(text) <= maxAddress && !strings.ContainsFunc(text, func(r rune) bool { return r < '!' || r > '~' })
}

// entry is what one member says about itself in the store.
type entry struct {
	Listeners
	// Count grows with each entry of the member.
	Count uint64 `json:"count"`
	// Serves is set while it can serve keys, and Away while it sends its clients to others.
	Serves bool `json:"serves,omitempty"`
	Away   bool `json:"away,omitempty"`
	// Leaving is set once it has said that it will fall silent.
	Leaving bool `json:"leaving,omitempty"`
	// Gone is set by another member, when this one has been silent for goneAfter.
	Gone bool `json:"gone,omitempty"`
}

func (e entry) takesClients() bool { return e.Serves && !e.Away && !e.Gone }

// member is the latest entry of another member. The times are those of this proxy's clock.
type member struct {
	entry
	changed time.Duration // when this proxy first saw the entry
	serving time.Duration // since when all its entries take clients
}

// roll is what this proxy knows of the register in which the members with Sentinel listeners have their entries, by incarnation.
type roll struct {
	own    string
	others map[string]*member
	stored map[string]json.RawMessage // the latest text, so that the fields of later releases survive

	read   time.Duration // when the store last answered
	steady time.Duration // since when it has done so without a gap or a failure

	written   entry // this proxy's latest entry in the store
	writtenAt time.Duration
}

// observe takes the text of the register, which this proxy has asked for at one time and got at another. It reports whether the
// others have given this proxy up. An invalid text counts as empty.
func (r *roll) observe(text string, asked, now time.Duration) (isGone bool) {
	if r.read == 0 || now-r.read > blindAfter {
		r.steady = now
	}
	r.read = asked
	var stored map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &stored) != nil {
		stored = nil
	}
	r.stored = map[string]json.RawMessage{}
	known := r.others
	r.others = map[string]*member{}
	for _, id := range slices.Sorted(maps.Keys(stored)) {
		var e entry
		if json.Unmarshal(stored[id], &e) != nil || !isWord(id) {
			continue
		}
		if id == r.own {
			isGone = e.Gone
		} else if len(r.others) < maxEntries && e.usable() {
			r.stored[id] = stored[id]
			r.others[id] = known[id].with(e, now)
		}
	}
	for id, m := range known { // a store that has lost its data says nothing about the members
		if r.others[id] == nil && !m.Gone && !r.isSilent(m) && len(r.others) < maxEntries {
			r.others[id] = m
		}
	}
	return isGone
}

// with returns the member after it has shown an entry. m is nil if it was unknown.
func (m *member) with(e entry, now time.Duration) *member {
	if m == nil {
		return &member{entry: e, changed: now, serving: now}
	}
	next := &member{entry: e, changed: m.changed, serving: m.serving}
	if e.Count != m.Count {
		next.changed = now
	}
	if !m.takesClients() {
		next.serving = now
	}
	return next
}

// hasWrittenSince reports whether the other members can have sent clients to this proxy since a time.
func (r *roll) hasWrittenSince(at time.Duration) bool {
	return r.written.Count > 0 && at <= r.writtenAt
}

func (r *roll) isSilent(m *member) bool { return r.read-max(m.changed, r.steady) > goneAfter }

// silent returns the members that should be given up now.
func (r *roll) silent() (ids []string) {
	for _, id := range slices.Sorted(maps.Keys(r.stored)) {
		if m := r.others[id]; !m.Gone && r.isSilent(m) {
			ids = append(ids, id)
		}
	}
	return ids
}

// isDue reports whether this proxy should write an entry, whose Count does not matter.
func (r *roll) isDue(e entry, now time.Duration) bool {
	was := r.written
	return was.Count == 0 || now-r.writtenAt >= beatInterval-readInterval/2 || e.Serves != was.Serves || e.Away != was.Away || e.Leaving != was.Leaving ||
		!e.equal(was.Listeners)
}

// text returns the next text of the register, with this proxy's entry, and with the members in gone given up.
func (r *roll) text(own entry, gone []string) string {
	all := maps.Clone(r.stored)
	for _, id := range gone {
		e := r.others[id].entry
		e.Gone = true
		all[id], _ = json.Marshal(e) // cannot fail
	}
	oldestFirst := slices.SortedFunc(maps.Keys(all), func(a, b string) int {
		return cmp.Or(cmp.Compare(r.others[a].changed, r.others[b].changed), cmp.Compare(a, b))
	})
	for _, id := range oldestFirst {
		if m := r.others[id]; m.Gone && (r.read-m.changed > forgetAfter || len(all) >= maxEntries/2) {
			delete(all, id)
		}
	}
	all[r.own], _ = json.Marshal(own) // cannot fail
	b, _ := json.Marshal(all)         // its parts are valid
	return string(b)
}

// outdoes reports whether another member has shown that it served throughout a period which began at since or later. The last
// entry of a dead member shows nothing.
func (r *roll) outdoes(since, period time.Duration) bool {
	for _, m := range r.others {
		if m.takesClients() && !r.isSilent(m) && m.changed-max(m.serving, since) >= period {
			return true
		}
	}
	return false
}

// Peer is another member with Sentinel listeners.
type Peer struct {
	Listeners
	Incarnation string
	// Away is set if it is stopping, cut off or gone.
	Away bool
}

// peers returns the other members, those first that should get this proxy's clients. Among equals, each member prefers the next
// incarnation after its own, which spreads the clients.
func (r *roll) peers() (list []Peer) {
	rank := func(id string) (n int) {
		m := r.others[id]
		for _, isWorse := range []bool{m.Gone, m.Away, r.read-m.changed > 2*beatInterval, !m.Serves, id < r.own} {
			if n *= 2; isWorse {
				n++
			}
		}
		return n
	}
	ids := slices.SortedFunc(maps.Keys(r.others), func(a, b string) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b)) })
	for _, id := range ids {
		m := r.others[id]
		sameProxy := func(p Peer) bool { return p.equal(m.Listeners) }
		if !m.equal(r.written.Listeners) && !slices.ContainsFunc(list, sameProxy) { // or it is an earlier process
			list = append(list, Peer{Listeners: m.Listeners, Incarnation: id, Away: m.Away || m.Gone})
		}
	}
	return list
}
