package health

import "time"

// Detector decides which servers of a pool are up. It has no clock and starts no goroutines, so its
// decisions depend only on the arguments of its methods. Only one goroutine may use it.
type Detector struct {
	settings Settings
	random   func() float64
	servers  []server
	origin   time.Time // see nextProbe
}

// server is what the Detector knows about a server.
type server struct {
	verdict Verdict
	// next is the time of the next probe, and started is the time when the latest probe began. probing is set while a
	// probe is in progress.
	next, started time.Time
	probing       bool
	// regular is zero, or the time of the next regular probe while the server is asked once more, see askOnceMore.
	regular time.Time
	// failures is the number of failed probes since the last successful one. successes is the number of successful
	// probes since the last failed one. So one of these two numbers is always 0.
	failures, successes int
	// If the latest probes have found the server busy, busy is the time of the first of these probes. Otherwise, it is
	// zero.
	busy time.Time
	// heard is when a probe has last found the server well or busy, or when its checks have begun.
	heard time.Time
	// paused is when the first probe has begun that has found writes paused, or zero if one has succeeded since.
	paused time.Time
	// refused is set if Ringmain could not open a connection to the server, and no probe has succeeded since. In this
	// case, a single failed probe is enough to mark the server as down.
	refused bool
	// unproven is set if the server counts as down only because no probe of it has ended yet. The result of the first
	// probe then decides whether the server is up.
	unproven bool
	// loginRejected is set if the server is down only because it rejects Ringmain's login, and the latest probe has
	// failed for the same reason. In this case, the server is up as soon as a login succeeds.
	loginRejected bool
	// retired is set if there is no server at this index any more.
	retired bool
	// hold is the minimum time for which the server stays down after a failure.
	hold time.Duration
}

// suspectDelay is the time from a problem with a connection to the next probe of the server. It is also the minimum
// pause between two probes.
const suspectDelay = 50 * time.Millisecond

// When a server has been up for stableFactor times hold, it counts as stable. After the next failure of a stable
// server, hold is Settings.Hold again.
const stableFactor = 10

// maxPause is how long a server may pause writes. That is enough for a FAILOVER whose replica keeps up.
const maxPause = 6 * time.Second

// NewDetector returns a Detector for n servers, which have the indexes 0 to n-1. random returns numbers in [0,1).
func NewDetector(n int, settings Settings, now time.Time, random func() float64) *Detector {
	d := &Detector{settings: settings, random: random, servers: make([]server, n), origin: now}
	for i := range d.servers {
		s := &d.servers[i]
		s.verdict.Since = now
		s.heard = now
		// The first probe is at a random time. Otherwise, all proxies could probe all servers at the same moments.
		s.next = now.Add(time.Duration(random() * float64(settings.Interval)))
	}
	return d
}

// Configure replaces the settings.
func (d *Detector) Configure(now time.Time, settings Settings) {
	d.settings = settings
	for i := range d.servers {
		if s := &d.servers[i]; s.next.After(now.Add(settings.Interval)) {
			s.next = now.Add(time.Duration(d.random() * float64(settings.Interval)))
		}
	}
}

// StartDown marks a server as down until its first probe. reason says why. StartDown must be called before all other
// methods.
func (d *Detector) StartDown(server int, reason string) {
	s := &d.servers[server]
	s.verdict.State, s.verdict.Reason = Down, reason
	s.unproven, s.next = true, s.verdict.Since
}

// Verdict returns the current state of a server.
func (d *Detector) Verdict(server int) Verdict { return d.servers[server].verdict }

// Silence returns for how long all probes of a server have failed. One that finds it busy with a script or pausing writes
// has not failed.
func (d *Detector) Silence(now time.Time, server int) time.Duration {
	return now.Sub(d.servers[server].heard)
}

// Due returns the servers that the caller must probe now. At the end of each probe, the caller must call Probed.
func (d *Detector) Due(now time.Time) (due []int) {
	for i := range d.servers {
		if s := &d.servers[i]; !s.probing && !s.retired && !now.Before(s.next) {
			s.probing, s.started = true, now
			due = append(due, i)
		}
	}
	return due
}

// Next returns the time when the caller must call Due again. ok is false if there is no such time, because all servers
// are being probed or are retired.
func (d *Detector) Next() (at time.Time, ok bool) {
	for i := range d.servers {
		s := &d.servers[i]
		if s.probing || s.retired {
			continue
		}
		if !ok || s.next.Before(at) {
			at, ok = s.next, true
		}
	}
	return at, ok
}

// Suspect reports a problem with a connection for clients' commands: Ringmain could not open the connection, the
// connection was lost, or a reply is late. The next probe of the server then begins soon. refused is true if Ringmain
// could not open the connection.
func (d *Detector) Suspect(now time.Time, server int, refused bool) {
	s := &d.servers[server]
	s.refused = s.refused || refused
	if soon := now.Add(suspectDelay); soon.Before(s.next) {
		s.next = soon
	}
}

// Distrust reports that a server has been silent for too long, so that it counts as down without further probes. The results are those of
// Probed.
func (d *Detector) Distrust(now time.Time, server int) (Change, bool) {
	s := &d.servers[server]
	if s.successes = 0; s.retired || s.verdict.State == Down {
		return Change{}, false
	}
	s.loginRejected = false
	d.markDown(now, s, isSilent)
	return Change{server, s.verdict}, true
}

// Trust reports that others have just found the server well, so that its failed probes are outdated. It counts as up, and is probed at
// once if any had failed. Unlike Replaced, Trust remembers how often it has fallen. The results are those of Probed.
func (d *Detector) Trust(now time.Time, server int) (Change, bool) {
	s := &d.servers[server]
	isDown := s.verdict.State == Down
	if s.retired || s.unproven || !isDown && s.failures == 0 && !s.refused {
		return Change{}, false
	}
	s.next, s.regular, s.paused = now, time.Time{}, time.Time{}
	s.failures, s.refused, s.heard = 0, false, now
	if !isDown {
		return Change{}, false
	}
	s.verdict.State, s.verdict.Since, s.verdict.Reason = Up, now, "answers again"
	return Change{server, s.verdict}, true
}

// Retire reports that there is no server at this index any more. Due does not return this index again until Replaced is
// called. If a probe of the old server is still in progress, the caller must not call Probed for it.
func (d *Detector) Retire(server int) {
	d.servers[server].retired = true
}

// Replaced reports that there is another server at this index now. The new server counts as up, and Due returns it at
// once. If a probe of the old server is still in progress, the caller must not call Probed for it.
func (d *Detector) Replaced(now time.Time, server int, reason string) Verdict {
	s := &d.servers[server]
	s.verdict = Verdict{Since: now, Reason: reason}
	s.next, s.probing, s.refused, s.unproven, s.retired = now, false, false, false, false
	s.failures, s.successes, s.busy, s.heard = 0, 0, time.Time{}, now
	s.regular, s.paused = time.Time{}, time.Time{}
	return s.verdict
}

// ReplacedByUnproven is like Replaced, but the new server counts as down until its first probe.
func (d *Detector) ReplacedByUnproven(now time.Time, server int, reason string) Verdict {
	d.Replaced(now, server, reason)
	s := &d.servers[server]
	s.verdict.State, s.unproven = Down, true
	return s.verdict
}

// Probed is called at the end of a probe, with its outcome. slow is true if the server may be executing a slow command,
// which can delay the reply to a probe. If the outcome changes the state of the server, Probed returns the new state
// and true.
func (d *Detector) Probed(now time.Time, server int, o Outcome, slow bool) (Change, bool) {
	s := &d.servers[server]
	s.probing = false
	if o.Kind != Failed {
		s.heard = now
	}
	regular := s.regular
	s.regular = time.Time{}
	if !regular.IsZero() && isSilence(o) && !s.refused {
		s.next = regular
		return Change{}, false
	}
	// The interval begins at the start of a probe, not at its end. So a probe that ends with a timeout does not delay
	// the next one.
	s.next = d.nextProbe(s.started)
	if soon := now.Add(suspectDelay); s.next.Before(soon) {
		s.next = soon
	}
	if o.Reason == pausesWrites && !s.unproven {
		return d.notePause(now, server)
	}
	switch d.effectiveKind(now, s, o, slow) {
	case OK:
		s.failures, s.refused, s.paused = 0, false, time.Time{}
		s.successes++
	case Failed:
		// If the server is down for another reason, a successful login is not enough to mark it as up.
		s.loginRejected = rejectsLogin(o.Reason) && (s.verdict.State == Up || rejectsLogin(s.verdict.Reason))
		s.successes = 0
		s.failures++
	default: // Busy: this probe does not show whether the server works
		return Change{}, false
	}
	if d.decide(now, s, o.Reason) {
		return Change{server, s.verdict}, true
	}
	if isSilence(o) && s.failures == 1 && s.verdict.State == Up {
		d.askOnceMore(now, s)
	}
	return Change{}, false
}

// notePause takes a probe that has found writes paused. The server goes down once that has lasted for maxPause, and no slow command excuses
// it, because it answers. One that is down gets the pause as its reason, because its answers would refute a silence.
func (d *Detector) notePause(now time.Time, server int) (Change, bool) {
	s := &d.servers[server]
	s.successes, s.failures, s.refused, s.loginRejected, s.heard = 0, 0, false, false, now
	if s.paused.IsZero() {
		s.paused = s.started
	}
	switch {
	case now.Sub(s.paused) < maxPause || s.verdict.Reason == pausesWrites:
		return Change{}, false
	case s.verdict.State == Up:
		d.markDown(now, s, pausesWrites)
	default:
		s.verdict.Reason = pausesWrites
	}
	return Change{server, s.verdict}, true
}

func isSilence(o Outcome) bool { return o.Kind == Failed && Silent(o.Reason) }

// askOnceMore follows the first probe without an answer by another one at once, if that ends about when the next is due. Otherwise, a
// server that stalls again and again could miss each probe, and answer in between. The silence of this probe does not count.
func (d *Detector) askOnceMore(now time.Time, s *server) {
	took := now.Sub(s.started)
	if took > 0 && s.next.Sub(now) >= took*3/4 {
		s.regular, s.next = s.next, now
	}
}

// decide changes the state of a server if the results of its latest probes require it. changed says whether the state
// has changed. failure is the reason if the latest probe has failed.
func (d *Detector) decide(now time.Time, s *server, failure string) (changed bool) {
	failed := s.failures > 0
	if s.unproven {
		s.unproven = false
		if failed {
			d.markDown(now, s, failure)
		} else {
			s.verdict = Verdict{State: Up, Since: now, Reason: "answers as it should"}
		}
		return true
	}
	if s.verdict.State == Up {
		enoughFailures := s.failures >= d.settings.Fall || failed && s.refused
		if enoughFailures {
			d.markDown(now, s, failure)
		}
		return enoughFailures
	}
	downLongEnough := !now.Before(s.verdict.Since.Add(s.hold))
	enoughSuccesses := s.successes >= d.settings.Rise && downLongEnough
	if enoughSuccesses || !failed && s.loginRejected {
		s.verdict.State, s.verdict.Since, s.verdict.Reason = Up, now, "answers again"
		return true
	}
	return false
}

// effectiveKind returns the kind of an outcome, with two exceptions. If the server has been busy for too long, the
// result is Failed, and not Busy. If a probe has failed, but the server may be executing a slow command and has not
// refused connections, the result is Busy, and not Failed.
func (d *Detector) effectiveKind(now time.Time, s *server, o Outcome, slow bool) Kind {
	switch {
	case o.Kind == Busy && s.busy.IsZero():
		s.busy = now
		return Busy
	case o.Kind == Busy && now.Sub(s.busy) < d.settings.Slow:
		return Busy
	case o.Kind == Busy:
		return Failed
	}
	s.busy = time.Time{}
	if o.Kind == Failed && slow && !s.refused {
		return Busy
	}
	return o.Kind
}

// markDown marks a server as down. If the server fails again soon after it was marked as up, it stays down longer each
// time. So clients notice fewer of its failures.
func (d *Detector) markDown(now time.Time, s *server, reason string) {
	wasStable := now.Sub(s.verdict.Since) >= stableFactor*max(s.hold, d.settings.Hold)
	if s.verdict.Falls == 0 || wasStable {
		s.hold = d.settings.Hold
	} else { // partly random, so that not all proxies use the server again at the same moment
		s.hold = min(2*s.hold+time.Duration(d.random()*float64(s.hold)/2), d.settings.HoldMax)
	}
	s.failures = 0
	s.verdict = Verdict{State: Down, Since: now, Reason: reason, Falls: s.verdict.Falls + 1}
}

// batches is how many times in each interval a Detector with many servers begins probes.
const batches = 5

// nextProbe returns when to probe a server again: the setting Interval after the start of the last probe, give or take 10 %.
// With few servers, the difference is random. With many, it moves the probe into a batch, because waking the process costs
// more than a probe.
func (d *Detector) nextProbe(started time.Time) time.Time {
	if len(d.servers) > batches {
		return d.origin.Add((started.Sub(d.origin) + d.settings.Interval).Round(d.settings.Interval / batches))
	}
	jitter := 0.9 + 0.2*d.random()
	return started.Add(time.Duration(jitter * float64(d.settings.Interval)))
}
