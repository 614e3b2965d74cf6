package lock

import (
	"strconv"

	"ringmain/internal/consensus/voting"
)

// regain gives an extended lock back to the servers that lack it, for example after a reboot. Otherwise, the lock would lose a vote with
// each server that is away for longer than its TTL. DESIGN.md says why this takes two steps.
type regain struct {
	e     *Engine
	r     Request
	terms terms
	op    string // of the extension
	// companions has those of the locks on each server that is known to have them all, and otherwise nil.
	companions [][]companion
	// lacks is set for a server that has answered without extending the locks, until it has got the request for a copy.
	lacks []bool
	// isLabelled is set for a server that has got, or is about to get, the grant and the number of the majority.
	isLabelled []bool
	// isExtended is set once a majority has extended the locks in time. Before that, regain only takes notes.
	isExtended bool
}

func (e *Engine) newRegain(r Request, t terms, op string) *regain {
	n := e.servers.Len()
	return &regain{e: e, r: r, terms: t, op: op, companions: make([][]companion, n), lacks: make([]bool, n), isLabelled: make([]bool, n)}
}

// has records that a server has the locks. values has their companions.
func (g *regain) has(server int, values []voting.Value) {
	if len(values) != len(g.r.Keys) {
		return
	}
	g.companions[server] = make([]companion, len(values))
	for i, v := range values {
		g.companions[server][i] = parseCompanion(v.Text)
	}
	g.advance()
}

// misses records that a server does not have the locks, or not with their new TTL.
func (g *regain) misses(server int) {
	g.lacks[server] = true
	g.advance()
}

// begin is called when a majority has extended the locks in time.
func (g *regain) begin() {
	g.isExtended = true
	g.advance()
}

func (g *regain) advance() {
	if !g.isExtended {
		return
	}
	for server := range g.lacks {
		switch {
		case g.lacks[server]:
			g.lacks[server] = false
			g.copyTo(server)
		case g.companions[server] != nil && !g.isLabelled[server] && g.differs(server):
			g.isLabelled[server] = true
			g.label(server)
		}
	}
}

// copyTo is the first step: it asks a server for its vote. The request may arrive after the release, so the copy gets a grant of its own.
func (g *regain) copyTo(server int) {
	e, r := g.e, g.r
	if e.isReleased(r.Keys, r.Token) {
		return
	}
	made := companion{grant: g.newGrant(), op: g.op, pad: g.terms.pad}
	e.addOp(r.Keys, r.Token, server, g.op)
	call := voting.Call{Server: server, Script: regainScript, Keys: scriptKeys(r.Keys), Args: []string{r.Token, millis(g.terms.lease), made.String()}}
	e.servers.Call(call, func(a voting.Answer) {
		isStored := a.Outcome == voting.Done && len(a.Values) > 0 && a.Values[0].Int == statusDone
		switch {
		case !isStored && a.Outcome != voting.Unknown:
		case e.isReleased(r.Keys, r.Token):
			e.releaseInBackground(server, r.Keys, r.Token, made.grant, []string{g.op}, g.terms.lease, a.Outcome == voting.Unknown)
		case isStored:
			g.has(server, a.Values[1:])
		}
	})
}

// newGrant returns a grant with the time of the oldest known one, so that copies do not evade max_hold.
func (g *regain) newGrant() string {
	grant := g.e.newGrant()
	for _, all := range g.companions {
		for _, c := range all {
			if c.grant != "" && c.grant[:grantTimeDigits] < grant[:grantTimeDigits] {
				grant = c.grant[:grantTimeDigits] + grant[grantTimeDigits:]
			}
		}
	}
	return grant
}

// differs reports whether a majority agrees on a grant or a number that a server lacks.
func (g *regain) differs(server int) bool {
	for key, own := range g.companions[server] {
		var all []companion
		for _, other := range g.companions {
			if other != nil {
				all = append(all, other[key])
			}
		}
		if summarise(all, g.e.majority).isMissingIn(own) {
			return true
		}
	}
	return false
}

// label is the second step. It reads the locks again, and gives a server the grant and the number that a majority still has. The server
// had the locks before this read, so no other token can have held them without its knowledge.
func (g *regain) label(server int) {
	e, r := g.e, g.r
	e.read(r.Keys, func(v *answers) (enough bool) {
		found := make([]fenceState, len(r.Keys))
		for key := range found {
			if found[key] = v.fenceState(key, r.Token); found[key].isOpen() && v.more {
				return false
			}
		}
		for key, own := range g.companions[server] {
			if found[key].isMissingIn(own) {
				args := []string{r.Token, own.grant, found[key].grant, strconv.FormatInt(found[key].number, 10)}
				e.servers.Call(voting.Call{Server: server, Script: labelScript, Keys: scriptKeys(r.Keys[key : key+1]), Args: args}, func(voting.Answer) {})
			}
		}
		return true
	}, func(string) {}) // after any failure, the next extension tries again
}
