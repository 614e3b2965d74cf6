package voting

import (
	"fmt"
	"time"

	"ringmain/internal/consensus/terms"
)

// Reasons why a server must not take part in the quorum.
const (
	notExamined = "has not been checked yet"
	noIdentity  = "has no identity: it is new, or has lost its data"
	unconfirmed = "is not used before a majority confirms which quorum it belongs to"
)

// OtherQuorum is the Reason of a server whose identity is not that of this quorum.
const OtherQuorum = "belongs to another quorum, or the quorum was initialised again: then restart Ringmain"

// server has everything that a Set knows about one server.
type server struct {
	q     *Set
	index int
	name  string

	// runID is the run id of the process that was examined last. Ringmain sends requests only to this process. If runID
	// is "", Ringmain examines the next process that answers.
	runID string
	// epoch increases each time the server's process changes, so that answers from earlier processes are recognised.
	epoch uint64
	// known has the scripts that the current process has loaded.
	known  map[*Script]bool
	calls  int          // number of calls in progress, of which a batch is one
	queued []queuedCall // see enqueue
	// replyTime is how long the latest script took that the server has answered.
	replyTime time.Duration

	// problem is why the server must not take part, or "". otherConfig is set if the server belongs to another quorum, or
	// if its settings differ from those of this proxy.
	problem     string
	otherConfig bool
	// configProblem is what the latest examination has found wrong with the server's own configuration, or "".
	configProblem string
	// deniesConfig is set if the latest examination has failed for lack of CONFIG GET.
	deniesConfig bool
	// unknownData is set if the server has data that possibly belongs to another application.
	unknownData bool
	// restoring is as in facts.
	restoring bool
	// identity is the server's identity at the last examination. expected is the encoded form of identity. Except during
	// a repair, scripts only have an effect if the server still has exactly this identity (see guard.go).
	identity Identity
	expected string
	// settings is the hash that scripts expect. differs is nil if it is this proxy's, and otherwise finds the keys that it concerns.
	settings string
	differs  func(key []byte) bool
	terms    terms.Terms // the server's, unless differs is nil
	newKeys  newKeys
	// bound is the result of boundOf for terms. isOnlyLonger is set if they differ from this proxy's in nothing else.
	bound        lockBound
	isOnlyLonger bool
	// seats belongs to identity. seatProblem is why the server must not take part according to the seats of all servers, or "".
	seats       seats
	seatProblem string
	// repairs is the value of RepairsKey that scripts expect. repairedBy is the number of the repair that has given the server its identity, or 0.
	repairs    string
	repairedBy int
	// dissenter is the latest value of DissentKey, which counts until the monotonic time dissentUntil.
	dissenter    string
	dissentUntil time.Duration
	// lastIdentity is the last valid identity that this proxy has seen on the server. When the server loses its
	// identity, lastIdentity stays the same, but expected becomes "".
	lastIdentity Identity
	// revoked has earlier identities of the server that are no longer valid.
	revoked revokedIdentities
	// hasFile is set if the process has a complete append-only file, or needs none.
	hasFile bool
	// promotion is the value of facts.promotion at the last examination. If it has changed since then, the server was a
	// replica in the meantime, and may lack locks.
	promotion string

	// examined is set when this proxy has completed at least one examination of the server. newProcess is set until this
	// proxy has examined the server's current process. uptime is how long the current process had run when its first
	// examination began.
	examined, newProcess bool
	uptime               time.Duration

	// A server can have two quarantines at the same time. Only this proxy knows about the first one. It ends at the
	// monotonic time quarantineEnd, and quarantineReason says why the server may have lost locks. The second one is
	// stored on the server under QuarantineKey, for all proxies. It ends at the monotonic time storedQuarantineEnd.
	quarantineEnd       time.Duration
	quarantineReason    string
	storedQuarantineEnd time.Duration
	// loss is the latest monotonic time at which the server may have lost locks, and why. The reason is "" if there is none.
	loss struct {
		at     time.Duration
		reason string
	}
	// When the process changes, clockWatch is not reset. So Ringmain notices if the server's clock was changed during the
	// restart.
	clockWatch clockWatch

	// nextRepair is the earliest monotonic time at which this proxy may try to repair the server again. failedRepairs is
	// the number of repairs that have failed since the last successful one.
	nextRepair    time.Duration
	failedRepairs int

	// lastError is the reason why the last call or examination has failed, or "" if it was successful.
	lastError string
	// These four are only for the Status.
	refusal refusal
	usage   Usage
	lag     lagWatch
	past    past
	// beatsSinceVote is the number of calls of beat since the last answer to a Vote script. beatsSinceExamination is
	// the number of such calls since the last examination began.
	beatsSinceVote, beatsSinceExamination int
	beatsBarred                           int // since the server could last take part, or was dialled anew
	examining                             bool
	examineAgain                          bool // another examination must follow the current one

	// currentState is one of the states in status.go, and stateSince is the monotonic time at which it began. logged has
	// the state and reason that were logged last.
	currentState        string
	stateSince          time.Duration
	logged              struct{ state, reason string }
	loggedQuarantineEnd time.Duration       // monotonic end of the quarantine that was logged last
	counts              [Unknown + 1]uint64 // number of answers with each Outcome
	jumps               uint64              // number of jumps of the server's clock
}

func (s *server) now() time.Duration { return s.q.Clock.Now().Monotonic }

func (s *server) wallTime() time.Time { return time.Unix(0, int64(s.q.Clock.Now().Wall)) }

// quarantineLeft returns how much longer the server is in quarantine, and why.
func (s *server) quarantineLeft(now time.Duration) (time.Duration, string) {
	if s.storedQuarantineEnd > s.quarantineEnd {
		return max(0, s.storedQuarantineEnd-now), "was recently initialised, changed or repaired"
	}
	return max(0, s.quarantineEnd-now), s.quarantineReason
}

// quarantine puts the server into quarantine, because it may have lost locks some time ago. A quarantine that ends later stays.
func (s *server) quarantine(ago time.Duration, why string) {
	if at := s.now() - ago; s.loss.reason == "" || at > s.loss.at {
		s.loss.at, s.loss.reason = at, why
	}
	d := s.q.quarantineTime() - ago
	if until := s.now() + d; d > 0 && until > s.quarantineEnd {
		s.quarantineEnd, s.quarantineReason = until, why
	}
}

// whyBarred returns why the server must not execute scripts of the given kind, or "" if it may.
func (s *server) whyBarred(kind Kind) string {
	if s.q.ended {
		return "is no longer used by this proxy"
	}
	if why := s.q.Link.Down(s.index); why != "" {
		return why
	}
	if kind == Refill && s.problem != notExamined { // during a repair, the server always has a problem
		return ""
	}
	if why := s.currentProblem(); why != "" {
		return why
	}
	if kind != Vote || s.quarantineEnd == 0 && s.storedQuarantineEnd == 0 {
		return ""
	}
	if left, why := s.quarantineLeft(s.now()); left > 0 {
		return fmt.Sprintf("does not vote on locks for another %d s: it %s", (left+time.Second-1)/time.Second, why)
	}
	return ""
}

// currentProblem returns why the server must not take part, or "". Unlike s.problem, the result also depends on the other
// servers and on a repair in progress.
func (s *server) currentProblem() string {
	switch {
	case s.repairing():
		return underRepair
	case s.problem == notExamined && s.lastError != "":
		return s.lastError
	case s.problem != "":
		return s.problem
	case s.seatProblem == otherServers:
		return otherServers
	case s.q.set == "":
		return unconfirmed
	case !s.isInQuorum():
		return OtherQuorum
	}
	return s.seatProblem
}

// beat is called at regular intervals. When an examination or a probe of the server is due, beat starts it.
func (s *server) beat() {
	s.beatsSinceVote++
	s.beatsSinceExamination++
	switch {
	case s.examining:
	case s.runID == "" || s.problem == notExamined || s.beatsSinceExamination >= examineEvery:
		s.examine()
	case s.problem != "" || s.seatProblem == awaitsSeat: // somebody may have solved the problem
		if s.beatsSinceExamination >= examineEvery/2 {
			s.examine()
		}
	case s.beatsSinceVote > 1:
		s.probe()
	}
	s.logState()
}

// redialIfBarred is called with each beat, and reports whether it has dialled. A name may have led to another server for a while, and open
// connections would stay there.
func (s *server) redialIfBarred() bool {
	q := s.q
	if s.currentProblem() == "" || q.repair != nil && q.repair.s == s {
		s.beatsBarred = 0
		return false
	}
	if s.beatsBarred++; s.beatsBarred < redialEvery || s.examining || q.Redial == nil {
		return false
	}
	s.beatsBarred = 0
	q.Redial(s.index)
	return true
}

// probe runs a Vote script with an empty body, to check the server's identity and clock.
func (s *server) probe() {
	s.q.call(s, Call{Server: s.index, Script: probe}, func(Answer) {})
}

var probe = NewScript("probe", Vote, "return {}")

// processChanged must be called when the server's process has changed. It examines the new process.
func (s *server) processChanged() {
	s.forget()
	s.examine()
}

// forget resets everything that this proxy knows about the server's current process.
func (s *server) forget() {
	if s.runID == "" {
		return
	}
	if r := s.q.repair; r != nil && r.s == s {
		r.fail(restarted)
	}
	s.runID = ""
	s.epoch++
	clear(s.known)
	s.problem, s.otherConfig, s.unknownData, s.hasFile = notExamined, false, false, false
	s.q.Link.Expect(s.index, "")
}

// exclude stores a problem that the guard of a script has found (see guard.go). The server is not used until an
// examination finds that the problem is solved. exclude starts the first examination at once.
func (s *server) exclude(problem string, otherConfig bool) {
	s.problem, s.otherConfig = problem, otherConfig
	s.examine()
	s.logState()
}

// checkClock compares a new reading of the server's clock with earlier ones. If the clock has jumped, the server may have
// dropped locks too early, so checkClock puts it into quarantine.
func (s *server) checkClock(reading sample) (jumped bool) {
	jump := s.clockWatch.add(reading)
	if jump == 0 || s.q.Persistence == Embedded {
		return false
	}
	s.q.Log.Warn("the clock of a server of a quorum has jumped, or this machine's", "quorum", s.q.Name, "server", s.name,
		"by", jump.Round(time.Millisecond))
	s.jumps++
	s.quarantine(0, "had a clock jump")
	return true
}

// If a server is unreachable for longer than logDownAfter, Ringmain logs this. Usually, it replaces a lost connection
// sooner.
const logDownAfter = time.Second

// logState logs changes of the server's state.
func (s *server) logState() {
	state, reason := s.state()
	if state != s.currentState {
		s.currentState, s.stateSince = state, s.now()
	}
	until := max(s.storedQuarantineEnd, s.quarantineEnd)
	switch {
	case state == s.logged.state && reason == s.logged.reason:
		return
	case state == StateDown && s.now()-s.stateSince < logDownAfter:
		return
	case state == StateQuarantine && state == s.logged.state && until < s.loggedQuarantineEnd+time.Second:
		return // the quarantine is already logged, with another reason
	}
	s.loggedQuarantineEnd = until
	before := s.logged
	s.logged.state, s.logged.reason = state, reason
	log := s.q.Log.With("quorum", s.q.Name, "server", s.name)
	switch {
	case reason == notExamined && before.state == "", reason == unconfirmed, reason == noIdentity && s.lastIdentity == Identity{} && s.q.initialisesItself():
		// Log nothing: a more useful message follows as soon as the server has been examined or has got its identity.
	case state == StateVotes:
		log.Info("server of a quorum may vote")
	case state == StateQuarantine:
		left, _ := s.quarantineLeft(s.now())
		log.Warn("server of a quorum casts no vote for a time", "seconds", int64((left+time.Second-1)/time.Second), "because", "it "+reason)
	default:
		log.Warn("server of a quorum may not vote", "because", "it "+reason)
	}
}
