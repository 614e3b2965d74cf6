package fleet

import (
	"context"
	"maps"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/resp"
)

// This file connects coordination.Vigil, which knows of slow commands, with the servers, the votes and the controller.

// tellVigil passes on the outcome of a request for the plan. A reply that arrives after the time due is no sign of health. The
// result is true if it is one.
func (a *planConns) tellVigil(address string, reply []byte, failure *backend.Failure, due time.Duration) (isPrompt bool) {
	now := a.world.Clock()
	switch text, isError := resp.ErrorText(reply); {
	case failure != nil && failure.Rebuffed:
		a.vigil.Heard(address, true, now)
	case failure != nil && failure.Busy, servererr.KindOf(text) == servererr.Busy:
		a.vigil.HeardBusy(address, now)
	case failure == nil && now <= due:
		a.vigil.Heard(address, isError, now)
		return !isError
	}
	return false
}

// showClaims gives a connection the name from coordination.Vigil.ConnName. It must be called on the loop.
func (a *planConns) showClaims(address string, conn *backend.Conn, name string) {
	claims := name != a.template.ClientName
	if !claims && !a.named[address] {
		return
	}
	a.named[address] = true
	send(conn, func(reply []byte, failure *backend.Failure) { // replies arrive in order, so the latest name has the last word
		if failure == nil && !resp.IsError(reply) && a.servers[address] != nil {
			a.named[address] = name != a.template.ClientName
		}
	}, "CLIENT", "SETNAME", name)
}

// showName renames the connections at once if the name has changed since the latest round.
func (a *planConns) showName(ctx context.Context, database int) {
	name := a.vigil.ConnName() + a.suffix
	if name == a.shown {
		return
	}
	a.shown = name
	ioloop.PostWithRetry(ctx, a.loop, func() {
		for _, address := range slices.Sorted(maps.Keys(a.servers)) {
			a.showClaims(address, a.server(address).Conn(2, database), name)
		}
	})
}

// crowd is the number of connections to a server up to which all proxies may send it CLIENT LIST. The total cost grows with
// the square of this number.
const crowd = 500

// readClaims asks a server for the claims, and passes them to the vigil when they arrive. decides is set for the coordinator.
func (a *planConns) readClaims(ctx context.Context, database int, address string, decides bool) {
	ioloop.PostWithRetry(ctx, a.loop, func() {
		conn := a.server(address).Conn(2, database)
		list := func() {
			send(conn, func(reply []byte, failure *backend.Failure) {
				if text, _ := resp.Bulk(reply); failure == nil && servererr.OfReply(reply) != servererr.Busy {
					a.vigil.ReadClaims(string(text), a.world.Clock())
				}
			}, "CLIENT", "LIST")
		}
		if decides {
			list()
			return
		}
		send(conn, func(reply []byte, failure *backend.Failure) {
			switch {
			case failure != nil:
			case connectedClients(string(reply)) > crowd:
				a.vigil.AssumeClaims(a.world.Clock())
			default:
				list()
			}
		}, "INFO", "clients")
	})
}

// connectedClients returns the number of connections in the reply to INFO clients, or 0 if it has none.
func connectedClients(info string) int {
	return int(serverinfo.Info(info).Number("connected_clients"))
}

// keepVigil updates the vigil after a round of requests. p is the plan in use.
func (f *Fleet) keepVigil(ctx context.Context, p *state.Plan) {
	now, decides, slow := f.world.Clock(), f.decides(), time.Duration(f.file().Timeouts.Slow)
	f.shareSilences(p, now)
	f.vigil.Update(p, f.lapse.since+f.stalls.Slack(now), now, slow, func(slot int) time.Duration { return f.options[slot].Facts.Excuse(slow) })
	f.vigil.SetWaiting(f.polls.commands.GoesOn(f.file(), now), now)
	if address := f.vigil.Witness(decides, f.hasAllPermits(p), now); address != "" {
		f.planConns.readClaims(ctx, f.refuge, address, decides)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !maps.Equal(f.told, f.verdicts()) {
		f.tellController()
	}
}

// shareSilences tells the event loops what the rounds have heard from a cache's servers. An idle loop would not notice that a silence has
// begun before its next slow command.
func (f *Fleet) shareSilences(p *state.Plan, now time.Duration) {
	if f.isDurable() {
		return
	}
	zero := f.world.Now().Add(-now) // of the clock
	for slot, s := range p.Servers {
		h, facts := f.heard[s.Address], f.options[slot].Facts
		facts.NoteAnswer(zero.Add(h.received))
		if silence := f.heard.silenceOf(s.Address, now) - f.stalls.Slack(now); silence > askInterval/2 {
			facts.NoteSilence(zero.Add(now - silence))
		}
	}
}

// unrefuted returns the findings of this proxy's health checks, without those that the vigil refutes. mu must be locked.
func (f *Fleet) unrefuted() map[int]state.Condition { return f.withoutSilent(f.down, f.vigil.Refutes) }

// unexcused returns the servers in down that the vigil does not excuse.
func (f *Fleet) unexcused(down map[int]state.Condition) map[int]state.Condition {
	return f.withoutSilent(down, f.vigil.Excuses)
}

// withoutSilent returns a copy of down, without the servers that are only silent and for which drop returns true.
func (f *Fleet) withoutSilent(down map[int]state.Condition, drop func(slot int, now time.Duration) bool) map[int]state.Condition {
	rest, now := maps.Clone(down), f.world.Clock()
	maps.DeleteFunc(rest, func(slot int, why state.Condition) bool { return why.Code == state.NoAnswer && drop(slot, now) })
	return rest
}
