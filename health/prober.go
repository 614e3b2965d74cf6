package health

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/hostname"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"

	"github.com/redis/go-redis/v9"
)

const (
	// maxAge is the time after which the Prober replaces its connection by a new one. This is
	// necessary because the address may lead to another server by then, but the old connection still
	// leads to the old server. It does so earlier if the next probe would come after latestAge, which
	// leaves half a second of the 5 s that the manual promises.
	maxAge, latestAge = 3 * time.Second, 4500 * time.Millisecond
	// If a new connection is slow, the server gets the next one after slowAgeFactor times as long, but after maxSlowAge at the latest.
	slowAgeFactor, maxSlowAge = 20, 10 * time.Second
	// unknownIdleTimeout is the idle timeout that Ringmain assumes if the server does not report its
	// own. Few servers have a shorter one.
	unknownIdleTimeout = 5 * time.Second
	// When a primary has become a replica, it counts as failed for demotionTime. After that, Ringmain
	// assumes that the server is meant to be a replica.
	demotionTime = 30 * time.Second
)

// Found has the facts that a server has reported about itself.
type Found struct {
	// RunID is the run id of the server. It is empty if the server does not report it.
	RunID string
	// New is set if the latest probe has opened a new connection, and the facts come from this
	// connection. So the address leads to this server now.
	New bool
	// Moved is set if the address now leads to another server. It is not set after a restart of the
	// same server. The Prober distinguishes these cases by the uptime: if the server was already
	// running when the old one last replied, it is another server. If several replicas have the same
	// address, Moved is only set if the previous replica cannot be used any more.
	Moved bool
	// Replica is set if the server is a replica.
	Replica bool
	// Cluster is set if the server is a node of a Redis Cluster.
	Cluster bool
	// IdleTimeout is the time after which the server closes idle connections, or 0 if it never does.
	IdleTimeout time.Duration
	// CannotSave is set if the server refuses writes with MISCONF. That only fails the probe of a Writable target.
	CannotSave bool
	// ClockError is how far the server's clock is ahead of this machine's. It is 0 if that is unknown, or at most five seconds either way.
	ClockError time.Duration

	uptime time.Duration
}

// Uptime returns for how long the server had been running, in whole seconds.
func (f Found) Uptime() time.Duration { return f.uptime }

// Prober checks one server, on its own connections. Calls of Probe must not overlap. Close may be
// called at any time.
type Prober struct {
	world  World
	target Target

	mu     sync.Mutex
	client probeClient // the client with the current connection; nil before the first probe
	// opening is nil unless a connection is being set up in the background.
	opening *opening
	closed  bool

	dialled time.Time // time when the Prober last tried to open a connection
	// dialTook is how long that has taken, or 0 if the server has not answered at all.
	dialTook time.Duration
	found    Found     // facts from the latest successful probe
	seen     time.Time // when the server last replied to a probe
	primary  time.Time // time of the last probe in which the server was a primary; zero if there was none
	// noConfig is set if the server has refused CONFIG GET. Later probes then do not send this
	// command.
	noConfig bool
	// noRole is set while the server refuses ROLE. Probes then read INFO replication, too.
	noRole bool
	// hasFailed is set if the latest probe has failed, and wasSilent if it has got no answer.
	hasFailed atomic.Bool
	wasSilent bool
	// excused counts the probes of the present silence that a slow handshake has excused.
	excused int

	usage         Usage
	usageAnswered time.Time // when the server last replied to askUsage, even with an error
}

// NewProber returns a Prober. It opens no connection before the first call of Probe. The caller must
// close the Prober.
func NewProber(w World, t Target) *Prober {
	p := &Prober{world: w, target: t}
	p.target.probing = probing{world: w, grace: p.grace, timeout: func() time.Duration { return t.Timeout }}
	return p
}

// since is time.Since on the World's clock.
func (p *Prober) since(t time.Time) time.Duration { return p.world.Now().Sub(t) }

// grace returns how much longer a probe waits after this process has stood still. Only the first probe that may fail gets its whole time
// again, so that a starved process still notices a dead server soon.
func (p *Prober) grace() time.Duration {
	if p.hasFailed.Load() {
		return readingTime
	}
	return p.target.Timeout
}

// Close closes the connection. After that, the Prober opens no new connection.
func (p *Prober) Close() error {
	err := p.use(nil, true)
	if o := p.takeOpening(); o != nil {
		o.close()
	}
	return err
}

// keepOpening returns the connection that is being set up, and begins one if there is none. It returns nil after Close.
func (p *Prober) keepOpening() *opening {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.opening == nil && !p.closed {
		p.opening = open(p.target)
	}
	return p.opening
}

// takeOpening makes the caller the owner of the connection that is being set up, if there is one.
func (p *Prober) takeOpening() *opening {
	p.mu.Lock()
	defer p.mu.Unlock()
	o := p.opening
	p.opening = nil
	return o
}

// use replaces the client, and closes the old one. If final is true, the Prober can no longer be used
// afterwards.
func (p *Prober) use(client probeClient, final bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.client
	p.client, p.closed = client, p.closed || final
	if p.closed && client != nil {
		old, p.client = client, nil
	}
	if old == nil {
		return nil
	}
	return old.Close()
}

// Found returns the facts from the latest successful probe. It must not be called during a probe.
func (p *Prober) Found() Found { return p.found }

// Probe checks the server. A silent one takes the target's Timeout, unless this process stands still meanwhile. Probe returns at once if
// ctx is cancelled.
func (p *Prober) Probe(ctx context.Context) Outcome {
	limited, cancel := p.world.WithTimeout(ctx, p.target.Timeout)
	defer cancel()
	var outcome Outcome
	var o *opening
	if p.wasSilent {
		o = p.keepOpening()
		outcome = p.probeAfterSilence(ctx, limited, o)
	} else {
		outcome = p.probe(limited)
	}
	p.hasFailed.Store(outcome.Kind == Failed)
	p.wasSilent = isSilence(outcome)
	return p.excuse(outcome, o != nil && o.makesProgress())
}

// probeAfterSilence waits for the new connection o, which may be nil, for as long as limited lasts. If it is open by then, the probe itself
// gets its whole time.
func (p *Prober) probeAfterSilence(ctx, limited context.Context, o *opening) Outcome {
	if o != nil && !o.await(ctx, p.target.Timeout) {
		return Outcome{Failed, isSilent}
	}
	if o = p.takeOpening(); o == nil {
		return p.probe(limited)
	}
	if !o.isOpen {
		o.close()
		return p.probe(limited) // it tells why
	}
	return p.probeAnew(ctx, o.client, o.began, Outcome{Kind: Failed})
}

func (p *Prober) probe(ctx context.Context) Outcome {
	client := p.current()
	former := Outcome{Kind: Failed} // the outcome on the existing connection, if there is one
	if client != nil {
		var found Found
		if former, found = p.ask(ctx, client, false); former.Kind != Failed {
			pause := p.since(p.seen)
			p.learn(found, false)
			if !p.isOld(p.since(p.dialled), pause) {
				return former
			}
		}
		if former.Reason == pausesWrites { // no time is left, so a new connection would only seem silent
			return former
		}
	}
	// The connection is old, or the server at its other end cannot be used. The address may lead to
	// another server now, so try a new connection.
	return p.probeAnew(ctx, NewClient(p.target), p.world.Now(), former)
}

// probeAnew probes with a new client, which has existed since the time began, and takes it over. former is the outcome on the earlier one.
func (p *Prober) probeAnew(ctx context.Context, fresh probeClient, began time.Time, former Outcome) Outcome {
	outcome, found := p.ask(ctx, fresh, true)
	p.dialled, p.dialTook = p.world.Now(), 0
	if outcome.Kind != Failed || former.Kind != Failed {
		p.dialTook = p.dialled.Sub(began)
	}
	if outcome.Kind == OK || found.RunID != "" {
		if err := hostname.System.Admit(p.target.Address, found.RunID); err != nil {
			outcome = Outcome{Failed, clip(err.Error())}
		}
	}
	// If only the new connection has failed, keep the old one. The server works, but perhaps it has too many clients, or
	// requires a new password.
	if outcome.Kind == Failed && former.Kind != Failed {
		_ = fresh.Close()
		return former
	}
	_ = p.use(fresh, false) // closes the old connection, which has no pending request
	if outcome.Kind != Failed {
		p.learn(found, former.Kind == Failed)
	}
	return outcome
}

// Refusal sends a harmless command on the connection of the latest probe. It returns the server's error if the server lacks or forbids
// the command, and otherwise "". It must not be called during a probe.
func (p *Prober) Refusal(ctx context.Context, args ...any) string {
	if client := p.current(); client != nil {
		defer p.closeOnCancel(ctx, client)()
		// Commands outside a pipeline would get another connection.
		if _, err := client.Pipelined(ctx, func(pipe redis.Pipeliner) error { return pipe.Do(ctx, args...).Err() }); isUnsupported(err) {
			return clip(err.Error())
		}
	}
	return ""
}

// closeOnCancel closes the client if ctx is cancelled before stop is called, because go-redis does not interrupt a read.
// A deadline is left to the client's own timeout, whose error says that the server does not answer.
func (p *Prober) closeOnCancel(ctx context.Context, client probeClient) (stop func() bool) {
	return p.world.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			_ = client.Close()
		}
	})
}

// isOld reports whether a connection of this age must be replaced. pause is the time since the previous probe.
func (p *Prober) isOld(age, pause time.Duration) bool {
	return age >= min(slowAgeFactor*p.dialTook, maxSlowAge) && (age >= maxAge || age+pause > latestAge)
}

// learn stores the facts from a successful probe, and sets Found.Moved. previousFailed is true if the
// probe on the previous connection has failed.
func (p *Prober) learn(f Found, previousFailed bool) {
	now := p.world.Now()
	otherProcess := f.RunID != p.found.RunID && p.found.RunID != ""
	if otherProcess && (previousFailed || !f.Replica) {
		f.Moved = f.uptime > now.Sub(p.seen)+time.Second // one second more, because the server reports its uptime in whole seconds
	}
	p.found, p.seen = f, now
}

// ask sends the commands of a probe on one connection, and evaluates the replies. If isNew is true, it
// also reads the server's idle timeout.
func (p *Prober) ask(ctx context.Context, client probeClient, isNew bool) (Outcome, Found) {
	defer p.closeOnCancel(ctx, client)()
	var ping *redis.StatusCmd
	var roleReply, timeout, write *redis.Cmd
	var info, replication *redis.StringCmd
	var usage *usageReplies
	asked := p.world.Now()
	_, err := client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		ping, roleReply, info = pipe.Ping(ctx), pipe.Do(ctx, "ROLE"), pipe.Info(ctx, "server")
		if p.noRole {
			replication = pipe.Info(ctx, "replication")
		}
		if isNew && !p.noConfig {
			timeout = pipe.Do(ctx, "CONFIG", "GET", "timeout")
		}
		usage = p.askUsage(ctx, pipe)
		if p.target.UnusedKey != "" { // last, because a pause also holds up all that follows; any error is an answer
			write = pipe.Do(ctx, "HDEL", p.target.UnusedKey, "0")
		}
		return nil
	})
	p.learnUsage(usage)
	if write != nil && info.Val() != "" && isTimeout(write.Err()) {
		return Outcome{Failed, pausesWrites}, Found{}
	}
	found := readInfo(info.Val())
	found.New = isNew
	found.ClockError = serverinfo.Info(info.Val()).ClockError(asked, p.world.Now())
	found.IdleTimeout = p.found.IdleTimeout
	if timeout != nil {
		p.noConfig = isReply(timeout.Err())
		found.IdleTimeout = timeoutOf(timeout)
	}
	unsaved := !p.target.Writable && ping.Err() != nil && servererr.KindOf(ping.Err().Error()) == servererr.CannotSave
	switch {
	case unsaved: // the server refuses writes, but Ringmain uses it only for reads
		found.CannotSave = true
	case refusesPing(ping.Err()) && isReply(info.Err()) && !isUnsupported(info.Err()): // INFO shows the state instead
		return judgeError(info.Err()), found
	case refusesPing(ping.Err()):
	case ping.Err() != nil:
		return judgeError(ping.Err()), found
	case ping.Val() == "": // PING was not sent, because there is no connection
		return judgeError(err), found
	}
	role, link := roleOf(roleReply)
	if p.noRole = isUnsupported(roleReply.Err()); p.noRole && replication == nil {
		_, _ = client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
			replication = pipe.Info(ctx, "replication")
			return nil
		})
	}
	if p.noRole {
		role, link = roleIn(replication.Val())
	}
	outcome := p.judgeRole(role, link, &found)
	return outcome, found
}

// judgeRole decides whether Ringmain can use a server with this result of roleOf. It also sets
// found.Replica.
func (p *Prober) judgeRole(role, link string, found *Found) Outcome {
	found.Replica = role == "slave"
	switch {
	case role == "sentinel":
		return Outcome{Failed, isSentinel}
	case p.target.Replica:
		return judgeReplica(role, link)
	}
	return p.judgePrimary(found.Replica)
}

// judgePrimary decides whether Ringmain can use the server as a primary. replica is true if the server
// is a replica. If the role is unknown, the server counts as a primary.
func (p *Prober) judgePrimary(replica bool) Outcome {
	switch {
	case p.target.AnyRole:
	case !replica:
		p.primary = p.world.Now()
	case !p.target.ReadOnly, !p.primary.IsZero() && p.since(p.primary) < demotionTime:
		return Outcome{Failed, isReplica}
	}
	return Outcome{Kind: OK}
}

// timeoutOf returns the idle timeout in the reply to CONFIG GET timeout.
func timeoutOf(reply *redis.Cmd) time.Duration {
	pair, err := reply.StringSlice()
	if err != nil || len(pair) != 2 {
		return unknownIdleTimeout
	}
	seconds, err := strconv.Atoi(pair[1])
	if err != nil || seconds < 0 {
		return unknownIdleTimeout
	}
	return time.Duration(seconds) * time.Second
}

// RunIDIn returns the run id in the reply to INFO server, or "" if there is none.
func RunIDIn(info string) string { return serverinfo.Info(info).RunID() }

// readInfo reads the facts in the reply to INFO server.
func readInfo(text string) Found {
	info := serverinfo.Info(text)
	uptime := time.Duration(info.Number("uptime_in_seconds")) * time.Second
	return Found{RunID: info.RunID(), Cluster: info.Mode() == "cluster", uptime: uptime}
}
