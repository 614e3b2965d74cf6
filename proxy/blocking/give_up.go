package blocking

import (
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
)

// A null says that the queue was empty, which only a server can know. This file decides how a call ends that no server takes.

// obstacle is why an attempt has not brought a reply for the client.
type obstacle struct {
	kind obstacleKind
	text string // for the log, or for the client if the kind is full
}

type obstacleKind uint8

const (
	failing obstacleKind = iota // the server has failed or cannot execute commands, but counts as up
	down                        // the status shows that the server is down, or that its node lacks copies
	held                        // all commands wait, as in a planned change
	moving                      // a Redis Cluster redirects the command
	denied                      // the server works, but refuses another connection
	full                        // like denied, with an error that clients know
)

// obstacleOf returns the obstacle for a failure that has changed nothing.
func obstacleOf(f *backend.Failure) obstacle {
	switch r := f.Redirect; {
	case f.Full:
		return obstacle{full, f.Text}
	case f.Denied:
		return obstacle{denied, f.Text}
	case r != nil && (r.Kind != backend.Later || r.Scattered):
		return obstacle{moving, f.Text}
	}
	return obstacle{failing, f.Text}
}

// shutsOut reports whether other clients are served meanwhile, so that nothing else would show the trouble.
func (k obstacleKind) shutsOut() bool { return k == denied || k == full }

// patience is what a Call remembers of its obstacles. Times are by the loop's Elapsed.
type patience struct {
	latest obstacle
	// since is when the call was last held, or when it began or ceased to be shut out.
	since time.Duration
	// unasked is set for a pop until a server has found nothing for it.
	unasked bool
}

// meet notes the obstacle of an attempt.
func (p *patience) meet(o obstacle, now time.Duration) {
	if p.latest.kind == held || p.latest.kind.shutsOut() != o.kind.shutsOut() {
		p.since = now
	}
	p.latest = o
}

type verdict uint8

const (
	tryAgain verdict = iota
	returnNull
	reportTrouble
)

// judge decides what follows the latest obstacle. expired is when the command's own timeout has ended, or 0 if it has time left.
// An obstacle is only reported once it has lasted, because planned changes cause brief ones.
func (p *patience) judge(now, expired time.Duration, opt *backend.Options) verdict {
	var end time.Duration
	switch kind := p.latest.kind; {
	case kind.shutsOut():
		end = p.since + opt.Request
	case expired == 0:
		return tryAgain
	case kind == down || !p.unasked:
		return returnNull
	case kind == held:
		return tryAgain
	case kind == moving:
		end = expired + opt.Slow
	default:
		end = min(max(expired, p.since)+opt.Request, expired+opt.Slow)
	}
	if now < end {
		return tryAgain
	}
	return reportTrouble
}

// givesUp ends the call unless it should try again after an obstacle, and reports whether it has. tried is the time of the attempt.
func (c *Call) givesUp(o obstacle, tried time.Duration) bool {
	var expired time.Duration
	if tried >= c.until {
		expired = c.until
	}
	now := c.s.Loop.Elapsed()
	c.patience.meet(o, now)
	switch v := c.patience.judge(now, expired, c.s.Options(c.home.Server)); {
	case v == tryAgain:
		return false
	case v == returnNull:
		c.timeOut()
	case o.kind == full:
		c.answer(redcon.AppendError(nil, o.text))
	default:
		c.hangUp("no server takes its blocking command: " + o.text)
	}
	return true
}
