package presence

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/proxy/tenure"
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
	// Agree is their setting of that name.
	Agree bool `json:"agree,omitempty"`
	// Variants has the further listeners of the names, by VariantKey, and Secure the positions of the Sentinels with TLS. A restart may
	// add some, so neither tells two proxies apart.
	Variants map[string]string `json:"variants,omitempty"`
	Secure   []int             `json:"secure,omitempty"`
	// OnlyTLS is set if all these listeners require TLS, and OnlyPlain if none has it.
	OnlyTLS   bool `json:"only_tls,omitempty"`
	OnlyPlain bool `json:"only_plain,omitempty"`
}

// VariantKey returns a key of Listeners.Variants. Names have no spaces.
func VariantKey(name string, v config.Variant) string { return name + " " + string(v) }

// equal compares the addresses by which a proxy is known.
func (l Listeners) equal(other Listeners) bool {
	return maps.Equal(l.Masters, other.Masters) && slices.Equal(l.Sentinels, other.Sentinels)
}

// includes is like equal, but l may have further names.
func (l Listeners) includes(other Listeners) bool {
	for name, address := range other.Masters {
		if l.Masters[name] != address {
			return false
		}
	}
	return slices.Equal(l.Sentinels, other.Sentinels)
}

// on returns a copy in which host replaces the missing hosts.
func (l Listeners) on(host string) Listeners {
	complete := func(address string) string {
		given, port, _ := net.SplitHostPort(address)
		return net.JoinHostPort(cmp.Or(given, host), port)
	}
	made := Listeners{Masters: map[string]string{}, Agree: l.Agree, Variants: maps.Clone(l.Variants), Secure: l.Secure,
		OnlyTLS: l.OnlyTLS, OnlyPlain: l.OnlyPlain}
	for key, address := range l.Variants {
		made.Variants[key] = complete(address)
	}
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
	all = slices.AppendSeq(all, maps.Values(l.Variants))
	isBounded := max(len(l.Masters), len(l.Sentinels), len(l.Secure)) <= maxNames && len(l.Variants) <= len(config.Variants)*maxNames
	return isBounded && !slices.ContainsFunc(all, func(address string) bool {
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
	promise
	// Host is the result of Pool.Host.
	Host string `json:"host,omitempty"`
	// Machine has the result of Settings.Addresses. GroupsLocal is always set. It is a frozen spelling: without it, running
	// members would stop grouping local clients during an upgrade.
	Machine     []netip.Addr `json:"machine,omitempty"`
	GroupsLocal bool         `json:"groups_local,omitempty"`
	// Serves is set while it can serve keys, and Away while it sends its clients to others.
	Serves bool `json:"serves,omitempty"`
	Away   bool `json:"away,omitempty"`
	// Leaving is set once it has said that it will fall silent.
	Leaving bool `json:"leaving,omitempty"`
	// Gone is set by another member, when this one has been silent for goneAfter.
	Gone bool `json:"gone,omitempty"`

	// Agreed is set while it answers from the rosters, and Patient while it may use the longer limits.
	Agreed  bool `json:"agreed,omitempty"`
	Patient bool `json:"patient,omitempty"`
	// Stint and Ceded are those of tenure.Member.
	Stint string   `json:"stint,omitempty"`
	Ceded []string `json:"ceded,omitempty"`
	// LivenessNumber is the number of its own register, or 0.
	LivenessNumber int `json:"pulse,omitempty"`
}

// isValid reports whether the entry of another member is within all bounds.
func (e entry) isValid() bool {
	return e.usable() && len(e.Host) <= maxAddress && len(e.Stint) <= maxAddress && len(e.Ceded) <= maxEntries &&
		len(e.Machine) <= maxMachineAddresses && e.LivenessNumber >= 0 && e.LivenessNumber <= maxEntries+1
}

// isPresent reports whether the member is in the rosters.
func (e entry) isPresent() bool { return e.Stint != "" && !e.Away && !e.Gone }

// isElsewhere reports whether the member is known to be on another machine than a host.
func (e entry) isElsewhere(host string) bool { return e.Host != "" && host != "" && e.Host != host }

// isSameProxy reports whether two entries can be from successive processes of one proxy. Only members with `agree` tell equal loopback
// addresses apart, because only they keep these from clients.
func (e entry) isSameProxy(other entry) bool {
	areTwins := e.isElsewhere(other.Host) && slices.ContainsFunc(e.Sentinels, tenure.IsLoopback)
	if e.Agree && other.Agree { // a further name needs a new stint
		return e.equal(other.Listeners) && !areTwins
	}
	return e.includes(other.Listeners) || other.includes(e.Listeners) // a restart may add or remove names
}

// place is the same for the processes of a proxy that get the same clients.
func (e entry) place() string { return fmt.Sprint(e.Host, e.Masters) }

// seenFrom returns the listeners without those that mean something else on another host.
func (e entry) seenFrom(host string) Listeners {
	l := e.Listeners
	if e.isElsewhere(host) {
		l.Masters, l.Variants = maps.Clone(l.Masters), maps.Clone(l.Variants)
		for _, addresses := range []map[string]string{l.Masters, l.Variants} {
			maps.DeleteFunc(addresses, func(_, address string) bool { return tenure.IsLoopback(address) })
		}
		if i := slices.IndexFunc(l.Sentinels, tenure.IsLoopback); i >= 0 {
			l.Sentinels = l.Sentinels[:i] // their positions matter
		}
	}
	return l
}

func (e entry) takesClients() bool { return e.Serves && !e.Away && !e.Gone }

// member is the latest entry of another member. The times are those of this proxy's clock.
type member struct {
	entry
	id        string
	changed   time.Duration // when this proxy first saw the entry
	madeAfter time.Duration // when it last asked for the register without getting the entry
	serving   time.Duration // since when all its entries take clients

	// With `agree`, it may be silent for credit after the time counted. livenessCount is the Count of its latest liveness entry.
	credit, counted time.Duration
	livenessCount   uint64
}

// roll is what this proxy knows of the register in which the members with Sentinel listeners have their entries, by incarnation.
type roll struct {
	own    string
	others map[string]*member
	stored map[string]json.RawMessage // the latest text, so that the fields of later releases survive

	read   time.Duration // when the store last answered
	steady time.Duration // since when it has done so without a gap or a failure
	reign  uint64        // Settings.Reign after the last read; only the method exchange uses it

	// lastPresent has, for each place of a member, the latest time at which it is known to have had its clients.
	lastPresent map[string]time.Duration

	self      entry // this proxy's addresses
	written   entry // its latest entry in the store
	writtenAt time.Duration
	pledges   pledges
}

// observe takes the text of the register, which this proxy has asked for at one time and got at another. It returns this proxy's
// entry, if there is one. An invalid text counts as empty.
func (r *roll) observe(text string, asked, now time.Duration) (own entry) {
	if r.read == 0 || now-r.read > blindAfter {
		r.steady = now
	}
	before := r.read
	r.read = asked
	for _, m := range r.others {
		m.spend(asked)
	}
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
			own = e
			r.pledges.count = max(r.pledges.count, e.Count) // a reload can have ended an earlier Watch
		} else if len(r.others) < maxEntries && e.isValid() {
			r.stored[id] = stored[id]
			r.others[id] = known[id].with(id, e, before, now)
		}
	}
	for id, m := range known { // a store that has lost its data says nothing about the members
		if r.others[id] == nil && !m.Gone && !r.isSilent(m) && len(r.others) < maxEntries {
			r.others[id] = m
		}
	}
	if len(r.lastPresent) > 2*maxEntries {
		clear(r.lastPresent) // so more clients than necessary are dropped
	}
	return own
}

// inheritedStint returns the stint of this proxy's earlier process if that still has its clients. own is the result of observe.
func (r *roll) inheritedStint(own entry) string {
	earlier := []entry{own}
	for _, id := range slices.Sorted(maps.Keys(r.others)) {
		earlier = append(earlier, r.others[id].entry)
	}
	if i := slices.IndexFunc(earlier, func(e entry) bool { return e.isPresent() && e.isSameProxy(r.self) }); i >= 0 {
		return earlier[i].Stint
	}
	return ""
}

// with returns the member after it has shown an entry, which a read at the time before did not necessarily have. m is nil if it was unknown.
func (m *member) with(id string, e entry, before, now time.Duration) *member {
	next := member{id: id}
	if m != nil {
		next = *m
	}
	if m == nil || e.Count != m.Count {
		next.changed, next.madeAfter = now, before
		next.renew(e.wait(), now)
	}
	if !next.takesClients() {
		next.serving = now
	}
	next.entry = e
	return &next
}

// hasWrittenSince reports whether the other members can have sent clients to this proxy since a time.
func (r *roll) hasWrittenSince(at time.Duration) bool {
	return r.written.Count > 0 && at <= r.writtenAt
}

func (r *roll) isSilent(m *member) bool {
	if m.Agree {
		return m.credit < 0
	}
	return r.read-max(m.changed, r.steady) > goneAfter
}

// silent returns the members that should be given up now.
func (r *roll) silent() (list []*member) {
	for _, id := range slices.Sorted(maps.Keys(r.stored)) {
		if m := r.others[id]; !m.Gone && r.isSilent(m) {
			list = append(list, m)
		}
	}
	return list
}

// isNews reports whether an entry of this proxy says something that the store must not lose.
func (r *roll) isNews(e entry) bool {
	was := r.written
	return was.Count == 0 || !e.equal(was.Listeners) || e.Host != was.Host || e.Away != was.Away || e.Leaving != was.Leaving ||
		e.Agree != was.Agree || e.Agreed != was.Agreed || e.Patient != was.Patient || e.Stint != was.Stint || !slices.Equal(e.Ceded, was.Ceded) ||
		e.LivenessNumber != was.LivenessNumber || !maps.Equal(e.Variants, was.Variants) || !slices.Equal(e.Secure, was.Secure) ||
		e.OnlyTLS != was.OnlyTLS || e.OnlyPlain != was.OnlyPlain || !slices.Equal(e.Machine, was.Machine)
}

// isDue reports whether this proxy should write an entry although it is no news.
func (r *roll) isDue(e entry, now time.Duration) bool {
	return now-r.writtenAt >= beatInterval-readInterval/2 || e.Serves != r.written.Serves
}

// text returns the next text of the register, with this proxy's entry, and with the members in gone given up.
func (r *roll) text(own entry, gone []*member) string {
	all := maps.Clone(r.stored)
	for _, m := range gone {
		e := m.entry
		e.Gone = true
		all[m.id], _ = json.Marshal(e) // cannot fail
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

// anyTakesClients reports whether another member says that it serves.
func (r *roll) anyTakesClients() bool {
	for _, m := range r.others {
		if m.takesClients() {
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

// listed returns the other members without their earlier processes, those first that should get this proxy's clients. Among equals,
// each member prefers the next incarnation after its own, which spreads the clients.
func (r *roll) listed() (list []string) {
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
		sameProxy := func(other string) bool { return m.isSameProxy(r.others[other].entry) }
		if !m.isSameProxy(r.self) && !slices.ContainsFunc(list, sameProxy) {
			list = append(list, id)
		}
	}
	return list
}

// peers takes the result of listed.
func (r *roll) peers(listed []string) (list []Peer) {
	for _, id := range listed {
		m := r.others[id]
		p := Peer{Listeners: m.Listeners, Incarnation: id, Away: m.Away || m.Gone}
		if r.self.Agree {
			p.Listeners = m.seenFrom(r.self.Host)
		}
		list = append(list, p)
	}
	return list
}
