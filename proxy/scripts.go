package proxy

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/servererr"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// callScript executes a valid call of a script or function at a place.
func (s *Session) callScript(place router.Place, keys *locate.Keys, cmd *command.Command, r *resp.Request, size int) (done bool) {
	var plan scripts.Plan
	s.planScript(&plan, keys, cmd, r.Args)
	if plan.LeavesDatabase && !scripts.MayLeaveDatabase(s.core.Servers.Snapshot(), place) {
		s.NoteRefused(misfit.LeavesRefuge, cmd, keys.First)
		s.Fail(scripts.ErrLeavesRefuge)
		return true
	}
	if plan.Unproven && place.Rerouted {
		s.Unproven = true
		defer func() { s.Unproven = false }()
	}
	switch {
	case plan.Failure != nil:
		s.Answer(plan.Failure)
	case !s.sendScript(place, &plan, cmd, r, size):
		return false
	}
	s.notePlan(&plan, cmd)
	return true
}

// notePlan is called once for each call of a script or function, when it has been sent, queued or answered.
func (s *Session) notePlan(plan *scripts.Plan, cmd *command.Command) {
	plan.CountUnchecked(&s.core.Peers.Unchecked)
	for _, name := range plan.Flushes {
		s.logFlush(name, cmd.Name)
	}
}

// withholds answers SCRIPT LOAD and returns true if no server may get the script. Its calls then get the error, as in Redis. Only
// servers can answer within a transaction, so that gets the error at once.
func (s *Session) withholds(cmd *command.Command, body []byte) bool {
	if len(body) > scripts.MaxBody {
		return false
	}
	script := s.core.Scripts.Peek(body) // a transaction may yet be discarded
	switch {
	case !script.IsWithheld(&s.Session):
		return false
	case s.tx().Queues(cmd):
		s.AbortTransaction()
		s.Fail(script.WithheldText(&s.Session))
	default:
		s.core.Scripts.Keep(body)
		s.Answer(redcon.AppendBulk(s.Scratch(), script.Digest[:]))
	}
	return true
}

// planScript fills plan, which must be zero, for a valid call. If the call gets a guard, planScript also sets the Edit
// for its reply.
func (s *Session) planScript(plan *scripts.Plan, keys *locate.Keys, cmd *command.Command, args [][]byte) {
	if scripts.IsFunction(cmd) {
		s.core.guards.Function(&s.Session, s.function, plan, keys, cmd)
	} else {
		s.core.guards.Script(&s.Session, plan, keys, cmd, args)
		s.core.guards.NoteSearch(&s.Session, plan, cmd, args)
	}
	isGuardedDigest := plan.Name != "" && plan.Called != nil
	if isGuardedDigest && keys.Found && scripts.RefusesLoadWhenFull(s.core.Backends[keys.Place.Server].Facts.Release()) {
		plan.CallByTextUnlessLoaded(s.SharedConn(keys.Place))
	}
	if plan.Edit != nil {
		s.SetCurrentEdit(plan.Edit, true)
	}
}

// PlanScript implements multi.Features.
func (s *Session) PlanScript(keys locate.Keys, cmd *command.Command, args [][]byte) (plan scripts.Plan) {
	s.planScript(&plan, &keys, cmd, args)
	s.notePlan(&plan, cmd)
	return plan
}

// sendScript sends a call as its plan says.
func (s *Session) sendScript(place router.Place, plan *scripts.Plan, cmd *command.Command, r *resp.Request, size int) (done bool) {
	c := s.core
	if plan.Name != "" { // only the server sees the new arguments
		raw := redcon.AppendBulkString(redcon.AppendBulkString(redcon.AppendArray(c.guardBuffer[:0], len(r.Args)), plan.Name), plan.Argument)
		for _, arg := range r.Args[2:] {
			raw = redcon.AppendBulk(raw, arg)
		}
		if cap(raw) <= session.MaxScratch {
			c.guardBuffer = raw
		}
		r, size = &resp.Request{Args: r.Args, Raw: raw}, max(size, len(raw))
	}
	if original := plan.Original; original != nil {
		if conn := s.ConnTo(place); !original.LoadedOn(conn) && conn.Refusal() == nil {
			if !s.Admits(place, size+len(original.Body)) {
				return false
			}
			c.LoadScript(original, conn)
		}
	}
	if plan.Called != nil {
		return s.evalSHA(place, plan.Called, cmd, r, size)
	}
	return s.sendWhole(place, cmd, r, size)
}

// evalSHA sends an EVALSHA for a known script. If Ringmain does not know whether the server has it, evalSHA first
// sends SCRIPT LOAD on the same connection. Otherwise, the server might reply NOSCRIPT. The client would then send the
// script with EVAL, but later commands in its pipeline would already have been executed.
//
// Ringmain also loads a script that the server only knows from an EVAL, because newer servers remove such scripts after
// a while.
func (s *Session) evalSHA(place router.Place, known *scripts.Script, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if handled, done := s.EvalHeavy(place, known, cmd, r, size); handled {
		return done
	}
	conn := s.ConnTo(place)
	load := !known.LoadedOn(conn) && conn.Refusal() == nil
	needed := size
	if load {
		needed += len(known.Body)
	}
	if place.HashSlot != 0 && !s.InOrder(place) || !s.Admits(place, needed) {
		return false
	}
	s.RememberWrite(cmd, place)
	if place.Rerouted {
		s.RecordKeys(conn, cmd, r.Args)
	}
	if load {
		s.core.LoadScript(known, conn)
	}
	call := s.core.scriptCalls.Get()
	*call = scriptCall{s: s, conn: conn}
	if place.HashSlot != 0 {
		return s.sendToNode(place, call, cmd, r, size)
	}
	s.Transmit(call, conn, cmd, r, size)
	return true
}

// scriptCall receives the reply to an EVALSHA, and passes it on to the session. It also checks whether the server had
// the script, because somebody may have sent SCRIPT FLUSH to the server directly.
type scriptCall struct {
	s     *Session
	conn  *backend.Conn
	begun bool // a piece of the reply has arrived
}

// Reply implements backend.Receiver.
func (c *scriptCall) Reply(seq uint64, b []byte, last bool) {
	s := c.s
	if !c.begun && servererr.OfReply(b) == servererr.NoScript {
		s.core.Scripts.Missed(c.conn, s.core.Elapsed())
	}
	c.begun = true
	if last {
		c.release()
	}
	s.Reply(seq, b, last)
}

// Failed implements backend.Receiver.
func (c *scriptCall) Failed(seq uint64, f *backend.Failure) {
	s := c.s
	c.release()
	s.Failed(seq, f)
}

const maxFreeScriptCalls = 1024

// release stores the scriptCall for reuse.
func (c *scriptCall) release() {
	core := c.s.core
	*c = scriptCall{}
	core.scriptCalls.Put(c, maxFreeScriptCalls)
}
