package voting

import (
	"strconv"
	"strings"
	"time"

	"ringmain/internal/consensus/terms"
)

// This file lets a proxy go on while servers store other settings than its own, as during a rolling deployment.

const (
	// TermsKey has the text whose hash is under SettingsKey.
	TermsKey = "__ringmain:terms"
	// DissentKey names a proxy that has lately had other settings or servers.
	DissentKey = "__ringmain:dissent"
	// dissentLife is the TTL of DissentKey. A proxy that still differs writes it again with its next examination after that.
	dissentLife = 5 * time.Second
	// maxDissenter limits the length of that name, in bytes.
	maxDissenter = 128
)

// stored is what a server has under IdentityKey, SettingsKey, TermsKey, SeatsKey and RepairsKey. A missing key is "".
type stored struct{ identity, settings, terms, seats, repairs string }

// useSettings takes the settings that were found on the server. It returns false, and changes nothing, if they differ from those of this
// proxy in an unknown way.
func (s *server) useSettings(found stored) bool {
	q := s.q
	own, hasOwn := terms.Parse(q.Terms, q.Hash)
	theirs, hasTheirs := terms.Parse(found.terms, found.settings)
	switch {
	case found.settings == q.Hash:
		s.terms, s.differs, s.bound, s.isOnlyLonger = terms.Terms{}, nil, lockBound{}, false
	case !hasOwn || !hasTheirs || own.Persistent != theirs.Persistent:
		return false
	default:
		s.terms, s.differs, s.bound, s.isOnlyLonger = theirs, own.Differences(theirs), boundOf(own, theirs), theirs.OnlyLengthens(own)
	}
	s.settings = found.settings
	q.reviewBound()
	return true
}

// use makes scripts expect what was found on the server, whose identity is id. It returns false, and changes nothing, if the server's
// settings cannot be compared with those of this proxy. The caller must then call reviewSeats.
func (s *server) use(id Identity, found stored) bool {
	if found.settings != s.settings && !s.useSettings(found) {
		return false
	}
	s.identity, s.expected, s.seats, s.repairs = id, found.identity, parseSeats(found.seats, id.Nodes), found.repairs
	return true
}

// follow takes what a guard has found on the server. It reports whether that is the result of `ringmain quorum change` or of another server's
// repair, and the server can still be used without an examination.
func (s *server) follow(found stored) bool {
	id, ok := ParseIdentity(found.identity)
	before, wasOther := s.terms, s.differs != nil && s.settings != found.settings
	if !ok || s.problem != "" || !id.continues(s.identity) || !s.use(id, found) {
		return false
	}
	if wasOther {
		s.followFormer(before)
	}
	s.q.reviewSeats()
	s.q.reviewClaim()
	return true
}

// agrees reports whether the server takes part, and has exactly this proxy's list of servers and settings.
func (s *server) agrees() bool { return s.whyBarred(Register) == "" && !s.isDifferent() }

func (s *server) isDifferent() bool { return s.differs != nil || s.identity.Nodes != s.q.Nodes }

// disputes reports whether one of a script's keys has other settings on the server than in this proxy, or is new there.
func (s *server) disputes(keys []string) bool {
	if !s.hasNewKeys() && s.differs == nil {
		return false
	}
	for _, name := range keys {
		if key, ok := s.q.ClientKey(name); ok && (s.differs != nil && s.differs([]byte(key)) || s.newKeys.has([]byte(key))) {
			return true
		}
	}
	return false
}

// disputed is the Reason for a call with such a key.
const disputed = "has other settings for this key, or has only just got them"

// Dispute returns the error reply for a command if most servers have other settings for one of its keys or have just got it, and otherwise "".
func (q *Set) Dispute(c *Command) string {
	disputing, differing := 0, 0
	for _, s := range q.servers {
		for i := 0; (s.differs != nil || s.hasNewKeys()) && i < len(c.Keys); i++ {
			if s.disputes([]string{string(c.Args[c.Keys[i]])}) {
				if disputing++; s.differs != nil {
					differing++
				}
				break
			}
		}
	}
	if disputing <= q.Len()-q.majority() {
		return ""
	}
	if differing <= q.Len()-q.majority() {
		return q.newKeyRefusal()
	}
	return "LOCKSET the servers of quorum " + strconv.Quote(q.Name) + " have other settings for this key than this proxy" + giveSameConfiguration
}

const giveSameConfiguration = "; give all proxies the same configuration (to change that of the servers: ringmain quorum change)"

// Difference says in what most servers of a quorum differ from a proxy that can still use them.
type Difference string

const (
	// OtherPatterns means that the proxy refuses the keys whose settings differ.
	OtherPatterns Difference = "patterns"
	// LongerTTL means that the servers only have a longer max_ttl. The proxy goes on with its own, and repairs no server.
	LongerTTL Difference = "max_ttl"
	// OtherList means that the proxy does without the servers that only one of the lists has.
	OtherList Difference = "servers"
)

// difference returns "" if the servers agree with this proxy, or if it cannot use them at all.
func (q *Set) difference() Difference {
	patterns, list, longer := 0, 0, 0
	for _, s := range q.servers {
		switch {
		case s.currentProblem() != "":
		case s.identity.Nodes != q.Nodes:
			list++
		case s.isOnlyLonger:
			longer++
		case s.differs != nil:
			patterns++
		}
	}
	switch {
	case list >= q.majority():
		return OtherList
	case longer >= q.majority():
		return LongerTTL
	case list+patterns+longer >= q.majority():
		return OtherPatterns
	}
	return ""
}

// lagging returns the names of the servers that vote although they differ from this proxy, unless most do.
func (q *Set) lagging() (names []string) {
	for _, s := range q.servers {
		if s.currentProblem() == "" && s.isDifferent() && q.difference() == "" {
			names = append(names, s.name)
		}
	}
	return names
}

// dissenter returns the name of another proxy that has lately had other settings than this one and most servers, or "".
func (q *Set) dissenter() string {
	for _, s := range q.servers {
		if s.now() < s.dissentUntil && s.agrees() && q.Usable() {
			return s.dissenter
		}
	}
	return ""
}

// publish adds to a server what other proxies need to know. It is called after each examination, and rarely finds anything missing.
func (s *server) publish(f *facts) {
	q, found := s.q, f.stored()
	if q.Terms == "" || found.identity == "" || s.configProblem != "" {
		return
	}
	ignore := func([]byte, string) {} // the next examination tries again
	if s.otherConfig || s.problem == "" && s.isDifferent() {
		if f.dissenter == "" {
			q.send(s.index, ignore, "SET", DissentKey, q.Proxy, "PX", strconv.FormatInt(dissentLife.Milliseconds(), 10))
		}
		return
	}
	if f.dissenter != "" && f.dissenter != q.Proxy {
		s.dissenter = strings.ToValidUTF8(f.dissenter[:min(len(f.dissenter), maxDissenter)], "?")
		s.dissentUntil = s.now() + 2*examineEvery*beat
	}
	if s.problem != "" || !s.isInQuorum() {
		return
	}
	seatsText, quarantine := "", time.Duration(0)
	if !s.seats.exist() && q.seats.exist() && (s.seatProblem == "" || q.isVacated(s.index)) {
		seatsText = q.seats.String()
		if s.seatProblem != "" && q.initialisesItself() { // the server that it replaces may have granted locks until now
			quarantine = q.quarantineTime()
		}
	}
	if found.terms != q.Terms || seatsText != "" {
		q.send(s.index, ignore, "EVAL", publishScript, "5", IdentityKey, SettingsKey, QuarantineKey, TermsKey, SeatsKey,
			found.identity, q.Hash, strconv.FormatInt(quarantine.Milliseconds(), 10), q.Terms, seatsText)
	}
}

// publishScript stores the terms and the seats, unless the server has been changed meanwhile. ARGV: the identity; the hash of the settings;
// a quarantine in milliseconds; the terms; the seats, or "".
const publishScript = `local known = redis.call('MGET', KEYS[1], KEYS[2])
if known[1] ~= ARGV[1] or known[2] ~= ARGV[2] then return 0 end
redis.call('SET', KEYS[4], ARGV[4])
` + lengthenQuarantine + `if ARGV[5] ~= '' then redis.call('SET', KEYS[5], ARGV[5]) end
return 1
`

// lengthenQuarantine is Lua code that makes the quarantine in KEYS[3] last for at least ARGV[3] milliseconds.
const lengthenQuarantine = `if tonumber(ARGV[3]) > math.max(0, redis.call('PTTL', KEYS[3])) then redis.call('SET', KEYS[3], '1', 'PX', ARGV[3]) end
`
