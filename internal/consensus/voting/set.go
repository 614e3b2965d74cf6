package voting

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/resp"
)

// Persistence is what the servers of a quorum persist.
type Persistence uint8

const (
	// None means that a server may lose all its data when it restarts. This is sufficient for locks without fencing
	// numbers. The quorum initialises itself.
	None Persistence = iota
	// FsyncAlways means that the servers persist every write before they acknowledge it. Ringmain checks that they are
	// configured for this. An operator must initialise the quorum with `ringmain quorum init`.
	FsyncAlways
	// Embedded means that the servers are part of this process, so nothing is lost while this process runs. The quorum
	// initialises itself, and its servers are never in quarantine.
	Embedded
)

// Settings are the settings of a Set. All fields are required unless their comment says otherwise.
type Settings struct {
	// Name is the name of the quorum in the configuration.
	Name string
	// Servers are the configured addresses. In messages, they are also the names of the servers. Their number is odd.
	Servers     []string
	Persistence Persistence
	// Nodes is the hash of the ordered list of servers. Hash is the hash of all settings that the proxies of this quorum
	// must share. Both hashes are stored on the servers, and contain no spaces.
	Nodes, Hash string
	// Terms is the text of which Hash is the hash. If it is "", this proxy only uses servers with its own settings.
	Terms string
	// ClientKey returns the client's key that a key of a call stands for, if any. Proxy names this process to others. Both are only needed
	// with Terms.
	ClientKey func(name string) (key string, ok bool)
	Proxy     string
	// Claims gets each new Claim. KeysAreNew is told for how much longer other proxies may take some of this proxy's keys for ordinary
	// ones. Both may be nil.
	Claims     func(Claim)
	KeysAreNew func(left time.Duration)
	// MaxTTL is the longest TTL that this proxy grants on the quorum, or 0 if it has no locks there.
	MaxTTL time.Duration
	// Drift is the maximum difference in speed between clocks: 0.01 is 1 %.
	Drift float64
	// Timeout is node_timeout. The Link enforces it.
	Timeout time.Duration
	Clock   Clock
	Link    Link
	// AtEnd calls f at the end of the event loop's iteration. If it is nil, calls are sent at once, and form no batches.
	AtEnd func(f func())
	// Random returns a new random number of 64 bits in hexadecimal.
	Random func() string
	Log    *slog.Logger
	// LearnIdleTimeout, if not nil, gets a server's setting `timeout` after each examination of a persistent quorum. 0 means none.
	LearnIdleTimeout func(server int, d time.Duration)
	// Redial, if not nil, replaces the connections to a server, whose name may lead elsewhere by now. The Link's rules for a lost
	// connection apply.
	Redial func(server int)
	// Refill copies the data of the other servers to a server under repair, and then calls done once. It uses scripts of
	// the kind Refill. mark is the random value that identifies the repair on the server. If the field Refill is nil, this
	// proxy repairs no servers.
	Refill func(server int, mark string, done func(error)) RefillTask
}

const (
	// beat is the time between two calls of Set.beat. Each call checks all servers.
	beat = 250 * time.Millisecond
	// Each server is examined again after examineEvery beats, because the configuration of a running server can change.
	examineEvery = 8
	// A barred server is dialled anew after every redialEvery beats.
	redialEvery = 20
	// minStragglerWait is the least time for which a request waits for a server, unless its timeout is shorter.
	minStragglerWait = 50 * time.Millisecond
	// maxCalls limits the calls in progress on one server.
	maxCalls = 10_000
)

// Set has the servers of a quorum. It implements Servers.
type Set struct {
	Settings
	servers []*server
	// set is the random name that the quorum got when it was initialised (Identity.Set). It is "" until this proxy has
	// seen the same name on a majority of the servers. If the quorum initialises itself, set is always Nodes.
	set   string
	timer Timer
	free  []*call // finished calls for reuse
	out   []byte  // buffer for requests
	ended bool
	// seats has the latest turns on any server, and the former lists of those that have this proxy's list. repairs has the number of each
	// seat's latest repair. era grows when the turns or these numbers change.
	seats   seats
	repairs turns
	era     uint64
	repair  *repair // the repair in progress, or nil
	// claimed has the hashes of the terms behind the latest Claim.
	claimed string
	// bound covers the locks of this proxy, and those that the servers allow others. It does not fall before the monotonic time boundUntil.
	bound      lockBound
	boundUntil time.Duration
	// Repaired is the number of repairs that this proxy has completed.
	Repaired uint64
}

// New returns a Set. It sends nothing before Start.
func New(settings Settings) *Set {
	q := &Set{Settings: settings, era: 1}
	if q.initialisesItself() {
		q.set = q.Nodes
	}
	for i, name := range settings.Servers {
		s := &server{q: q, index: i, name: name, known: map[*Script]bool{}, problem: notExamined, settings: q.Hash, stateSince: settings.Clock.Now().Monotonic}
		s.clockWatch.drift = settings.Drift
		s.clockWatch.cover(settings.MaxTTL)
		q.servers = append(q.servers, s)
	}
	q.reviewBound()
	return q
}

// Start begins to examine the servers. It must be called once, on the event loop.
func (q *Set) Start() { q.beat() }

// Close ends the examinations. Calls in progress still get their answers from the Link, and new calls are refused.
func (q *Set) Close() {
	q.ended = true
	if q.repair != nil {
		q.repair.end()
	}
	if q.timer != nil {
		q.timer.Stop()
	}
}

func (q *Set) beat() {
	if q.ended {
		return
	}
	q.timer = q.Clock.After(beat, q.beat)
	q.reviewBound()
	for _, s := range q.servers {
		if !s.redialIfBarred() { // a request would fail with the old connection
			s.beat()
		}
	}
	q.reviewClaim()
	q.startRepair()
}

// UseLog replaces Settings.Log, and logs the state of each server there.
func (q *Set) UseLog(log *slog.Logger) {
	q.Log = log
	for _, s := range q.servers {
		s.logged.state, s.logged.reason = "", ""
		s.logState()
	}
}

// Connected tells the Set that there is a new connection to a server.
func (q *Set) Connected(server int) {
	if s := q.servers[server]; !q.ended {
		s.beatsSinceVote = max(s.beatsSinceVote, 1) // makes beat start a probe, because earlier votes do not show the server's current state
		s.beat()
	}
}

// Changed tells the Set that the server was restarted or replaced: a connection has reached a process whose run id
// differs from the one that the Set has passed to Link.Expect.
func (q *Set) Changed(server int) {
	if !q.ended {
		q.servers[server].processChanged()
	}
}

// Len implements Servers.
func (q *Set) Len() int { return len(q.servers) }

func (q *Set) majority() int { return len(q.servers)/2 + 1 }

// Persistent implements Servers.
func (q *Set) Persistent() bool { return q.Persistence != None }

// StragglerWait implements Servers. It allows for a server that is known to be slow.
func (q *Set) StragglerWait(took time.Duration) time.Duration {
	limit := max(minStragglerWait, 4*took)
	for _, s := range q.servers {
		limit = max(limit, 2*s.replyTime)
	}
	return limit - took
}

// initialisesItself reports whether Ringmain gives the servers their identities by itself, without `ringmain quorum init`.
func (q *Set) initialisesItself() bool { return q.Persistence != FsyncAlways }

// quarantineTime returns how long the quarantine of a server lasts.
func (q *Set) quarantineTime() time.Duration {
	if q.Persistence == Embedded {
		return 0
	}
	return q.bound.life
}

// RandomName returns Identity.Set of a majority of the servers, or "" until that is known.
func (q *Set) RandomName() string { return q.set }

// Usable reports whether a majority of the servers may execute scripts, and has exactly this proxy's list of servers and settings. Servers
// in quarantine count, too, although they do not vote on locks yet.
func (q *Set) Usable() bool { return q.count((*server).agrees) >= q.majority() }

// Works is Usable, but also counts servers with whose other list or settings this proxy can go on.
func (q *Set) Works() bool {
	return q.count(func(s *server) bool { return s.whyBarred(Register) == "" }) >= q.majority()
}

func (q *Set) count(matches func(*server) bool) (n int) {
	for _, s := range q.servers {
		if matches(s) {
			n++
		}
	}
	return n
}

// Barred implements Servers.
func (q *Set) Barred(server int, kind Kind) string { return q.servers[server].whyBarred(kind) }

// Missing implements Servers.
func (q *Set) Missing(kind Kind) string {
	canVote, withoutIdentity := 0, 0
	var reasons []string
	names := map[string][]string{} // the names of the servers, by the reason why they cannot vote
	for _, s := range q.servers {
		why := s.whyBarred(kind)
		if why == "" {
			why = s.lastError // the server may vote, but did not answer
		}
		if why == "" {
			canVote++
		} else {
			if names[why] == nil {
				reasons = append(reasons, why)
			}
			names[why] = append(names[why], s.name)
		}
		if s.problem == noIdentity {
			withoutIdentity++
		}
	}
	text := strconv.Itoa(canVote) + "/" + strconv.Itoa(q.Len()) + " servers of quorum " + strconv.Quote(q.Name) + " can vote"
	for i, why := range reasons {
		who := strings.Join(names[why], ", ")
		if len(names[why]) > 1 {
			who += ": each"
		}
		reasons[i] = who + " " + why
	}
	if len(reasons) > 0 {
		text += ": " + strings.Join(reasons, "; ")
	}
	switch {
	case withoutIdentity < q.majority():
	case q.awaitsRestore():
		text += "; a restore is unfinished: wait for its end, or run ringmain restore --only-counters again"
	case slices.ContainsFunc(q.servers, func(s *server) bool { return s.past.identified }): // an initialisation would repeat numbers
		text += "; the quorum has been in use, so see ringmain status"
	default:
		text += "; run: ringmain quorum init " + q.Name
	}
	return text
}

// Refusal returns the error reply for a command on this quorum if there is no majority. If the reason is that proxies or
// servers have different configurations, the reply begins with LOCKSET. Otherwise, it begins with NOQUORUM.
func (q *Set) Refusal(kind Kind) string {
	// otherConfig counts the servers that do not match the configuration of this proxy, and otherSet counts the servers of
	// other quorums.
	otherConfig, otherSet := 0, 0
	for _, s := range q.servers {
		switch {
		case s.otherConfig:
			otherConfig++
		case q.set != "" && s.identity.Set != "" && !s.isInQuorum():
			otherSet++
		}
	}
	spare := q.Len() - q.majority() // how many servers can fail while the others are still a majority
	switch {
	case otherConfig > spare:
		return "LOCKSET " + q.Missing(kind) + giveSameConfiguration
	case otherConfig+otherSet > spare:
		return "LOCKSET " + q.Missing(kind)
	}
	return "NOQUORUM " + q.Missing(kind)
}

// Refusal returns the error reply for a command that finds no majority.
func Refusal(s Servers, kind Kind) string {
	if q, ok := s.(interface{ Refusal(Kind) string }); ok {
		return q.Refusal(kind)
	}
	return "NOQUORUM " + s.Missing(kind)
}

// findSetName finds the random name of the quorum. If a majority of the servers has the same name in their identities,
// it stores this name in q.set.
func (q *Set) findSetName() {
	for _, s := range q.servers {
		same := 0
		for _, other := range q.servers {
			if s.identity.Set != "" && s.identity.Set == other.identity.Set {
				same++
			}
		}
		if q.set == "" && same >= q.majority() {
			q.set = s.identity.Set
		}
	}
}

// send sends an ordinary command, and calls done with the reply. Unlike a script, the command does not check the
// server's identity first. If there is no reply, failed is the reason. The bytes of the reply are only valid until done
// returns.
func (q *Set) send(server int, done func(reply []byte, failed string), args ...string) {
	q.Link.Send(server, resp.AppendCommand(nil, args...), &ownRequest{done: done})
}

// ownRequest receives the reply for Set.send.
type ownRequest struct {
	done func(reply []byte, failed string)
}

// Replied implements Receiver.
func (a *ownRequest) Replied(reply []byte) { a.done(reply, "") }

// Failed implements Receiver.
func (a *ownRequest) Failed(_ bool, reason string) { a.done(nil, reason) }
