package simtest

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"ringmain/health"
	"ringmain/internal/pace"
	"ringmain/resp"
)

// timedProber has the connections and round trips of health.Prober, which reads the real clock. It only asks for a server's role, because a
// durable pool ignores the MISCONF of PING. Only tasks of its process may use it.
type timedProber struct {
	world     *simWorld
	target    health.Target
	conn      net.Conn      // or nil
	dialled   time.Duration // when it has last tried to open a connection
	dialTook  time.Duration // how long that has taken, or 0 if the server has not answered at all
	hasFailed bool          // the latest probe
	wasSilent bool          // likewise
	opening   *timedOpening // or nil
	excused   int           // probes of the present silence
}

// timedOpening is a connection that is set up in the background.
type timedOpening struct {
	conn  *directConn
	began time.Duration
	done  <-chan struct{}
	err   error
	// These two are as in the opening of package health.
	heard, isLate bool
}

func (o *timedOpening) makesProgress() bool {
	makesProgress := o.heard && o.isLate
	o.heard, o.isLate = false, true
	return makesProgress
}

// probe is health.Prober.Probe.
func (p *timedProber) probe() health.Outcome {
	const maxExcused = 3
	var outcome health.Outcome
	makesProgress := false
	if p.wasSilent {
		if p.opening == nil {
			p.opening = p.open()
		}
		o := p.opening
		outcome = p.askAfterSilence(o)
		makesProgress = o.makesProgress()
	} else {
		outcome = p.ask()
	}
	p.hasFailed, p.wasSilent = outcome.Kind == health.Failed, health.Silent(outcome.Reason)
	switch {
	case !p.wasSilent:
		p.excused = 0
	case makesProgress && p.excused < maxExcused:
		p.excused++
		outcome.Kind = health.Busy
	}
	return outcome
}

func (p *timedProber) askAfterSilence(o *timedOpening) health.Outcome {
	if !pace.WaitForAnswer(context.Background(), p.world, p.world.Clock()+p.target.Timeout, o.done) {
		return judgeRole(nil, os.ErrDeadlineExceeded)
	}
	p.opening = nil
	outcome := judgeRole(nil, o.err)
	if o.err == nil {
		o.conn.timeout = p.target.Timeout
		outcome = judgeRole(roundTrip(o.conn, "ROLE"))
	}
	p.dialled, p.dialTook = p.world.Clock(), 0
	if outcome.Kind == health.Failed {
		_ = o.conn.Close()
	} else {
		p.conn, p.dialTook = o.conn, p.dialled-o.began
	}
	return outcome
}

func (p *timedProber) open() *timedOpening {
	const openingFactor = 6
	o := &timedOpening{conn: p.newConn(), began: p.world.Clock()}
	o.conn.heard = &o.heard
	o.done = p.world.Go(func() {
		if _, o.err = o.conn.Write(nil); o.err == nil { // only dials
			o.conn.timeout *= openingFactor
			o.err = greet(o.conn)
		}
	})
	return o
}

// grace is that of health.Prober.
func (p *timedProber) grace() time.Duration {
	const readingTime = 10 * time.Millisecond
	if p.hasFailed {
		return readingTime
	}
	return p.target.Timeout
}

// maxAge is that of health.Prober.
func (p *timedProber) maxAge() time.Duration {
	return max(2*time.Second, min(20*p.dialTook, 10*time.Second))
}

func (p *timedProber) ask() health.Outcome {
	end := p.world.Clock() + p.target.Timeout
	former := health.Outcome{Kind: health.Failed}
	if p.conn != nil {
		former = judgeRole(roundTrip(p.conn, "ROLE"))
		if former.Kind == health.Failed {
			p.close()
		}
		if now := p.world.Clock(); now >= end || former.Kind != health.Failed && now-p.dialled < p.maxAge() {
			return former
		}
	}
	began := p.world.Clock()
	fresh, outcome := p.connect()
	p.dialled, p.dialTook = p.world.Clock(), 0
	if outcome.Kind != health.Failed || former.Kind != health.Failed {
		p.dialTook = p.dialled - began
	}
	if outcome.Kind == health.Failed {
		_ = fresh.Close()
		if former.Kind != health.Failed {
			return former
		}
		return outcome
	}
	p.close()
	p.conn = fresh
	return outcome
}

// connect probes on a new connection, which the caller must close.
func (p *timedProber) connect() (net.Conn, health.Outcome) {
	conn := p.newConn()
	if err := greet(conn); err != nil {
		return conn, judgeRole(nil, err)
	}
	return conn, judgeRole(roundTrip(conn, "ROLE"))
}

func (p *timedProber) newConn() *directConn {
	return &directConn{world: p.world, address: p.target.Address, timeout: p.target.Timeout, grace: p.grace, news: make(chan struct{}, 1)}
}

// greet takes the two round trips with which a connection of package health begins.
func greet(conn net.Conn) error {
	for _, greeting := range [][]string{{"HELLO", "2"}, {"CLIENT", "GETNAME"}} {
		if _, err := roundTrip(conn, greeting...); err != nil {
			return err
		}
	}
	return nil
}

func (p *timedProber) close() {
	if p.conn != nil {
		_ = p.conn.Close()
		p.conn = nil
	}
}

// roundTrip sends a command, and returns its reply.
func roundTrip(conn net.Conn, args ...string) (reply []byte, err error) {
	_, err = conn.Write(resp.AppendCommand(nil, args...))
	for buffer, size := make([]byte, 256), 0; err == nil && size == 0; {
		var n int
		if n, err = conn.Read(buffer); err == nil {
			reply = append(reply, buffer[:n]...)
			size, err = element(reply)
		}
	}
	return reply, err
}

// judgeRole returns the outcome for the result of ROLE.
func judgeRole(reply []byte, err error) health.Outcome {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return health.Outcome{Kind: health.Failed, Reason: "refuses connections"}
	case err != nil:
		return health.Outcome{Kind: health.Failed, Reason: "does not answer"} // see health.Silent
	case !bytes.HasPrefix(reply, []byte("*3")):
		return health.Outcome{Kind: health.Failed, Reason: "is a replica, where a primary is expected"}
	}
	return health.Outcome{Kind: health.OK}
}
