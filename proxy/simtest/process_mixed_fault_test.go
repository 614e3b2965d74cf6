package simtest

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/topology/rerouting"
	"ringmain/resp"
)

// The kinds of faults. A kind whose name ends in Again is the same fault once more, so that it is
// chosen more often.
const (
	faultCrash = iota
	faultCrashAgain
	faultDieBeforeCommand
	faultDieAfterCommand
	faultQuickRestart
	faultReset
	faultResetInReply
	faultCutToServer
	faultCutFromServer
	faultHang
	faultHangAgain
	faultSlowLink
	faultClientReset
	faultKillProxy
	faultKillProxyAgain
	faultFlap
	faultEviction
	faultLostMarker
	faultClock
	faultDrain
	faultForeignKey
	faultSecondProxy
	faultKillProxyInCut
	faultKillProxyInHang
	faultKillProxyInCrash
	faultKillProxyAtMarker
	faultLostReply
	faultLostReplyAndKill
	faultLostOwnReplyAndKill
	faultKinds
)

// scheduleFaults schedules faults for the next d.
func (f *mixedRun) scheduleFaults(d time.Duration, faults int) {
	rng := f.w.Rand()
	for range faults {
		host := f.listed[rng.IntN(len(f.listed))]
		kind := rng.IntN(faultKinds)
		if frequentFaults := f.frequentFaults; len(frequentFaults) > 0 && rng.IntN(2) == 0 {
			kind = frequentFaults[rng.IntN(len(frequentFaults))]
		}
		at, lasts := f.between(0, d), f.between(time.Millisecond, 200*time.Millisecond)
		if rng.IntN(2) == 0 {
			lasts = f.between(100*time.Millisecond, 1500*time.Millisecond)
		}
		f.chaos.After(at, func() { f.injectFault(kind, host, lasts) })
	}
}

// injectFault causes a fault. lasts is the duration of faults such as a hang.
func (f *mixedRun) injectFault(kind int, host *server, lasts time.Duration) {
	if f.closing {
		return
	}
	rng := f.w.Rand()
	name := host.Loop.Host()
	after := func(do func()) { f.chaos.After(lasts, do) }
	switch kind {
	case faultCrash, faultCrashAgain: // and restarts with all its data, with older data, or empty
		f.crashServer(host, lasts)
	case faultDieBeforeCommand: // the server dies before it executes its next command
		host.before = func() { f.crashServer(host, lasts) }
	case faultDieAfterCommand: // the server dies after it has executed a command, before it replies
		host.after = func() { f.crashServer(host, lasts) }
	case faultQuickRestart: // restarts before the proxy notices
		f.crashServer(host, f.between(0, 2*time.Millisecond))
	case faultReset:
		f.w.ResetOne(proxyHost, name)
	case faultResetInReply: // a connection breaks while a reply is on its way
		host.after = func() {
			f.chaos.After(f.between(0, time.Millisecond), func() { f.w.ResetOne(proxyHost, name) })
		}
	case faultCutToServer:
		f.w.Partition(proxyHost, name, true)
		after(func() { f.w.Partition(proxyHost, name, false) })
	case faultCutFromServer:
		f.w.Partition(name, proxyHost, true)
		after(func() { f.w.Partition(name, proxyHost, false) })
	case faultHang, faultHangAgain:
		host.Loop.Pause()
		after(host.Loop.Resume)
	case faultSlowLink:
		factor := []float64{5, 50, 500}[rng.IntN(3)]
		f.w.Slow(proxyHost, name, factor)
		f.w.Slow(name, proxyHost, factor)
		after(func() {
			f.w.Slow(proxyHost, name, 1)
			f.w.Slow(name, proxyHost, 1)
		})
	case faultClientReset:
		f.w.ResetOne(clientHost, proxyHost)
	case faultKillProxy, faultKillProxyAgain:
		f.killFor(lasts / 4)
	case faultFlap:
		for i := range 4 {
			f.chaos.After(time.Duration(2*i)*lasts/4, func() {
				if !f.closing {
					host.Loop.Pause()
				}
			})
			f.chaos.After(time.Duration(2*i+1)*lasts/4, host.Loop.Resume)
		}
	case faultEviction:
		for range 1 + rng.IntN(4) {
			f.evict(host)
		}
	case faultLostMarker:
		if rng.IntN(2) == 0 {
			host.Remove(refuge, state.MarkerKey)
		}
	case faultClock:
		f.chaos.After(f.between(0, lasts), func() { f.stepClock(host) })
	case faultDrain:
		f.drainFor(host, lasts)
	case faultForeignKey: // a client of the server itself writes into the refuge, which is reserved for the proxy
		if f.foreignWrites {
			host.Set(refuge, "foreign", "x")
		}
	default:
		f.combinedFault(kind, host, lasts)
	}
}

// combinedFault hits a server and the proxy together, or at a certain step of the protocol.
func (f *mixedRun) combinedFault(kind int, host *server, lasts time.Duration) {
	name := host.Loop.Host()
	soon := f.between(0, 50*time.Millisecond)
	after := func(d time.Duration, do func()) { f.chaos.After(d, do) }
	switch kind {
	case faultSecondProxy:
		if f.foreignWrites {
			f.connectForeignProxy(host, lasts)
		}
	case faultKillProxyInCut: // commands of the killed proxy arrive when the next one is already running
		f.w.Partition(proxyHost, name, true)
		after(soon, func() { f.killFor(soon) })
		after(lasts, func() { f.w.Partition(proxyHost, name, false) })
	case faultKillProxyInHang:
		host.Loop.Pause()
		after(soon, func() { f.killFor(soon) })
		after(lasts, host.Loop.Resume)
	case faultKillProxyInCrash: // no proxy sees that the server was down
		f.killFor(2 * soon)
		after(soon/2, func() { f.crashServer(host, soon/2) })
	case faultKillProxyAtMarker:
		host.marked = func() { after(f.between(0, 30*time.Millisecond), func() { f.killFor(soon) }) }
	case faultLostReply, faultLostReplyAndKill, faultLostOwnReplyAndKill: // the reply to the write of a marker
		f.returned = func(on *server, own bool) {
			if own != (kind == faultLostOwnReplyAndKill) {
				return
			}
			f.returned = nil
			name := on.Loop.Host()
			f.w.Logf("chaos", "the reply to the write of a marker is lost")
			f.w.Partition(name, proxyHost, true)
			after(requestTimeout+soon/4, func() { f.w.Partition(name, proxyHost, false) })
			if kind != faultLostReply {
				after(requestTimeout+2*soon, func() { f.killFor(soon) })
			}
		}
	}
}

// killFor kills the proxy and restarts it after d.
func (f *mixedRun) killFor(d time.Duration) {
	if f.closing {
		return
	}
	if f.proxy.runs {
		f.proxy.kill()
		f.writeTracker.closeAll()
		f.audit.proxyGone()
	}
	f.chaos.After(d, func() {
		if !f.proxy.runs {
			f.proxy.start()
		}
	})
}

// connectForeignProxy opens a connection with the name that another proxy would give it.
func (f *mixedRun) connectForeignProxy(host *server, lasts time.Duration) {
	f.chaos.Dial(host.Address(), time.Second, &foreignProxy{f: f, lasts: lasts})
}

type foreignProxy struct {
	f     *mixedRun
	conn  ioloop.Conn
	lasts time.Duration
}

func (i *foreignProxy) Opened(conn ioloop.Conn, err error) {
	if i.conn = conn; err != nil {
		return
	}
	conn.Write(resp.AppendCommand(nil, "CLIENT", "SETNAME", peers.NamePrefix+"another"))
	i.f.chaos.After(i.lasts, conn.Abort)
}

func (i *foreignProxy) Data(b []byte) int { return len(b) }
func (i *foreignProxy) Drained()          {}
func (i *foreignProxy) HalfClosed()       { i.conn.Abort() }
func (i *foreignProxy) Closed(error)      {}

// crashServer kills a server and restarts it after a while. Sometimes it is then busy loading its data.
func (f *mixedRun) crashServer(host *server, down time.Duration) {
	host.Crash()
	data := host.Snapshot() // what it has after the restart: usually everything, but perhaps nothing or an old copy
	switch f.w.Rand().IntN(4) {
	case 0:
		data = simredis.Snapshot{}
	case 1:
		data = host.saved
	}
	died := f.w.Now()
	loads := f.w.Rand().IntN(4) == 0
	f.chaos.After(down, func() {
		host.Restart(data)
		f.forgetKeysOf(host, died, cacheServerRestarted)
		if loads {
			host.Load(f.between(0, 300*time.Millisecond))
		}
	})
	if f.w.Rand().IntN(2) == 0 {
		host.saved = host.Snapshot()
	}
}

// scheduleSaves lets servers save their data now and then.
func (f *mixedRun) scheduleSaves(until time.Duration) {
	f.chaos.After(f.between(0, time.Second), func() {
		host := f.listed[f.w.Rand().IntN(len(f.listed))]
		host.saved = host.Snapshot()
		if f.w.Now() < until {
			f.scheduleSaves(until)
		}
	})
}

func (f *mixedRun) evict(host *server) {
	if _, key, ok := host.Evict(); evictedKey.when(ok) {
		f.w.Logf(host.Address(), "evicts %s", key)
		f.history.Forget(f.w.Now(), f.w.Now(), key)
	}
}

func (f *mixedRun) stepClock(host *server) {
	host.StepClock(f.between(-2*time.Second, 2*time.Second))
}

// drainFor has the operator drain a server for a while.
func (f *mixedRun) drainFor(host *server, lasts time.Duration) {
	slot := slices.Index(f.listed, host)
	f.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, slot) })
	f.chaos.After(lasts, func() {
		f.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Undrain(ctx, slot) })
	})
}

// heal ends all lasting faults.
func (f *mixedRun) heal() {
	f.returned = nil
	for _, s := range f.listed {
		name := s.Loop.Host()
		s.before, s.after, s.marked = nil, nil, nil
		s.Remove(refuge, "foreign")
		s.Loop.Resume()
		f.w.Partition(proxyHost, name, false)
		f.w.Partition(name, proxyHost, false)
		f.w.Slow(proxyHost, name, 1)
		f.w.Slow(name, proxyHost, 1)
	}
}
