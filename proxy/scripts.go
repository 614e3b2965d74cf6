package proxy

import (
	"bytes"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/locate"
	"ringmain/proxy/merge"
	"ringmain/proxy/multi"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/proxy/wholepool"
	"ringmain/resp"
	"ringmain/router"
)

// callsScript reports whether a command is EVAL, EVALSHA, or the read-only form of one of them.
func callsScript(cmd *command.Command) bool {
	switch cmd.ID() {
	case evalID, evalROID, evalshaID, evalshaROID:
		return true
	}
	return false
}

// callsFunction reports whether a command is FCALL or its read-only form.
func callsFunction(cmd *command.Command) bool { return cmd.ID() == fcallID || cmd.ID() == fcallROID }

// callScript executes a valid call of a script or function at a place.
func (s *Session) callScript(place router.Place, keys *locate.Keys, cmd *command.Command, r *resp.Request, size int) (done bool) {
	var plan scriptPlan
	switch s.planScript(&plan, keys, cmd, r.Args); {
	case plan.failure != nil:
		s.answer(plan.failure)
	case !s.sendScript(place, &plan, cmd, r, size):
		return false
	case plan.writesUndeclared && place.Rerouted:
		s.recordUndeclared(keys.First)
	}
	s.countUnchecked(&plan)
	return true
}

// sendScript sends a call as its plan says.
func (s *Session) sendScript(place router.Place, plan *scriptPlan, cmd *command.Command, r *resp.Request, size int) (done bool) {
	c := s.core
	if plan.name != "" { // only the server sees the new arguments
		raw := redcon.AppendBulkString(redcon.AppendBulkString(redcon.AppendArray(c.guardBuffer[:0], len(r.Args)), plan.name), plan.argument)
		for _, arg := range r.Args[2:] {
			raw = redcon.AppendBulk(raw, arg)
		}
		if cap(raw) <= maxScratch {
			c.guardBuffer = raw
		}
		r, size = &resp.Request{Args: r.Args, Raw: raw}, max(size, len(raw))
	}
	if original := plan.original; original != nil {
		if conn := s.connTo(place); !original.LoadedOn(conn) && conn.Refusal() == nil {
			if !s.admits(place, size+len(original.Body)) {
				return false
			}
			c.loadScript(original, conn)
		}
	}
	if plan.called != nil {
		return s.evalSHA(place, plan.called, cmd, r, size)
	}
	return s.sendWhole(place, cmd, r, size)
}

// QueueScript implements multi.QueueSession.
func (h *host) QueueScript(keys locate.Keys, cmd *command.Command, r *resp.Request) {
	s := h.session()
	var plan scriptPlan
	s.planScript(&plan, &keys, cmd, r.Args)
	defer s.countUnchecked(&plan)
	if plan.failure != nil {
		s.tx.Abort()
		s.answer(plan.failure)
		return
	}
	tx, sent := s.tx, r
	if plan.name != "" {
		sent = &resp.Request{Args: append([][]byte{[]byte(plan.name), []byte(plan.argument)}, r.Args[2:]...)}
	}
	if !multi.QueueForServer(h, cmd, sent) {
		return
	}
	tx.WritesUndeclared = tx.WritesUndeclared || plan.writesUndeclared
	if sent != r {
		tx.Queued[len(tx.Queued)-1].Called = session.CopyArgs(r.Args[:2])
	}
	for _, script := range [...]*scripts.Script{plan.original, plan.called} {
		if script != nil {
			tx.Scripts = append(tx.Scripts, script)
		}
	}
}

// evalSHA sends an EVALSHA for a known script. If Ringmain does not know whether the server has it, evalSHA first
// sends SCRIPT LOAD on the same connection. Otherwise, the server might reply NOSCRIPT. The client would then send the
// script with EVAL, but later commands in its pipeline would already have been executed.
//
// Ringmain also loads a script that the server only knows from an EVAL, because newer servers remove such scripts after
// a while.
func (s *Session) evalSHA(place router.Place, known *scripts.Script, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if handled, done := s.evalHeavy(place, known, cmd, r, size); handled {
		return done
	}
	conn := s.connTo(place)
	load := !known.LoadedOn(conn) && conn.Refusal() == nil
	needed := size
	if load {
		needed += len(known.Body)
	}
	if place.HashSlot != 0 && !s.inOrder(place) || !s.admits(place, needed) {
		return false
	}
	s.rememberWrite(cmd, place)
	if place.Rerouted {
		s.recordWrites(cmd, r.Args)
	}
	if load {
		s.core.loadScript(known, conn)
	}
	call := s.core.scriptCalls.get()
	*call = scriptCall{s: s, conn: conn}
	if place.HashSlot != 0 {
		return s.sendToNode(place, call, cmd, r, size)
	}
	s.transmit(call, conn, cmd, r, size)
	return true
}

// loadScript sends SCRIPT LOAD on a connection.
func (c *Core) loadScript(script *scripts.Script, conn *backend.Conn) {
	request := resp.AppendCommand(c.scratch[:0], "SCRIPT", "LOAD", script.Body)
	c.keepScratch(request)
	script.Loading(conn)
	conn.Send(&scriptLoad{c, script, conn}, 0, request, false, true)
}

// scriptLoad receives the reply to a SCRIPT LOAD from loadScript. Replies to a client's own SCRIPT LOAD go to a merge
// instead.
type scriptLoad struct {
	core   *Core
	script *scripts.Script
	conn   *backend.Conn
}

// Reply implements backend.Receiver. After an error such as BUSY, the script does not count as loaded, so Ringmain
// loads it again before its next call. The error ERR means that the script itself is invalid.
func (l *scriptLoad) Reply(_ uint64, b []byte, _ bool) {
	if bytes.HasPrefix(b, []byte("-NOPERM ")) || bytes.HasPrefix(b, []byte("-ERR unknown ")) {
		return // the server refuses SCRIPT LOAD itself, so it only gets scripts from EVAL
	}
	if resp.IsError(b) {
		l.script.NotLoaded(l.conn)
	}
	if bytes.HasPrefix(b, []byte("-ERR ")) {
		l.core.scripts.Refused(l.script.Digest)
	}
}

// Failed implements backend.Receiver.
func (l *scriptLoad) Failed(uint64, *backend.Failure) { l.script.NotLoaded(l.conn) }

// scriptCall receives the reply to an EVALSHA, and passes it on to the session. It also checks whether the server had
// the script, because somebody may have sent SCRIPT FLUSH to the server directly.
type scriptCall struct {
	s     *Session
	conn  *backend.Conn
	begun bool // a piece of the reply has arrived
}

var noScript = []byte("-NOSCRIPT ")

// Reply implements backend.Receiver.
func (c *scriptCall) Reply(seq uint64, b []byte, last bool) {
	s := c.s
	if !c.begun && bytes.HasPrefix(b, noScript) {
		s.core.scripts.Missed(c.conn, s.core.loop.Elapsed())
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
	core.scriptCalls.put(c, maxFreeScriptCalls)
}

// scriptEverywhere sends SCRIPT LOAD, EXISTS, FLUSH or KILL, or FUNCTION KILL, to every server of the session's pool.
func (s *Session) scriptEverywhere(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if cmd.Policy == command.ScriptKill {
		return s.killScripts(cmd, r, size)
	}
	places := s.core.Servers.Snapshot().UsedPlaces(s.scope, true)
	// If Ringmain stores the script, servers that are down need not get it now: Ringmain sends them the script before
	// its first call.
	kept := cmd.Policy == command.ScriptLoad && len(r.Args[2]) <= scripts.MaxBody
	if cmd.Policy == command.ScriptLoad && !kept {
		places = s.core.Servers.Snapshot().AllPlaces(s.scope)
	}
	switch {
	case places.Count == 0:
		wholepool.FailNoServers(s.host(), places)
		return true
	case !session.AdmitsAll(s.host(), places.Count, places.Place, size):
		return false
	case !kept && session.FailIfDown(s.host(), places.Count, places.Place):
		return true
	}
	m := wholepool.NewParts(s.host(), s.openSlot(size), cmd, places, places.Count, places.Place)
	s.updateKeptScripts(m.Merge, r.Args, kept)
	args := r.Args
	if cmd.Policy == command.ScriptExists && s.checker().ReachesStrictPool() {
		// EVALSHA will fail if Ringmain lacks the script, so the client must not hear that it exists.
		args = slices.Clone(args)
		for i, stored := range m.How.Stored {
			if !stored {
				args[2+i] = []byte(unknownDigest)
			}
		}
	}
	m.Send(func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, args...) })
	return true
}

// updateKeptScripts applies SCRIPT LOAD and FLUSH to the scripts that Ringmain itself stores. For LOAD and EXISTS, it
// also tells the merge which of the request's scripts Ringmain has, because Ringmain can load these on servers that
// lack them. kept is set if Ringmain stores the script of a LOAD.
func (s *Session) updateKeptScripts(m *merge.Merge, args [][]byte, kept bool) {
	switch m.Cmd.Policy {
	case command.ScriptLoad:
		if script := s.core.scripts.Keep(args[2]); script != nil {
			s.core.scripts.Shared.ClientLoads(script)
		}
		m.How.Stored = append(m.How.Stored, kept)
	case command.ScriptExists:
		for _, digest := range args[2:] {
			m.How.Stored = append(m.How.Stored, s.core.scripts.FindText(digest) != nil)
		}
		for i := range m.Parts {
			m.Parts[i].Keys = len(m.How.Stored) // for SCRIPT EXISTS, this is the number of scripts
		}
	case command.ScriptFlush:
		m.Complete = func(*fanout.Command) { s.core.scripts.Shared.Flushed() }
		if wholepool.ValidFlush(args[1:]) {
			s.core.scripts.Shared.Flush()
		}
	}
}

// killScripts sends SCRIPT KILL or FUNCTION KILL to all servers. It uses the connections that backend.Server.Control
// returns, because no scripts run there. On other connections, the command might have to wait until the script has
// ended. As in Redis, the command is only executed when the client's own earlier commands have their replies.
func (s *Session) killScripts(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if !s.caughtUp() {
		return false
	}
	places := s.core.Servers.Snapshot().UsedPlaces(s.scope, true)
	if places.Count == 0 {
		wholepool.FailNoServers(s.host(), places)
		return true
	}
	m := wholepool.NewParts(s.host(), s.openSlot(size), cmd, places, places.Count, places.Place)
	request := resp.AppendCommand(s.scratch(), r.Args...)
	s.core.keepScratch(request)
	for part := range places.Count {
		s.core.Servers.Server(places.Place(part).Server).Control().Send(m.Merge, uint64(part), request, cmd.MayWrite(), cmd.Slow)
	}
	return true
}

// callsWithoutKeys reports whether a request calls a script or function without declaring keys, and the pool has
// several servers.
func (s *Session) callsWithoutKeys(cmd *command.Command, args [][]byte) bool {
	if !callsScript(cmd) && !callsFunction(cmd) {
		return false
	}
	n, ok := resp.ParseInteger(args[2])
	return ok && n == 0 && s.core.Servers.Snapshot().AllPlaces(s.scope).Count > 1
}

var (
	evalID      = command.ByName([]byte("eval")).ID()
	evalROID    = command.ByName([]byte("eval_ro")).ID()
	evalshaID   = command.ByName([]byte("evalsha")).ID()
	evalshaROID = command.ByName([]byte("evalsha_ro")).ID()
	fcallID     = command.ByName([]byte("fcall")).ID()
	fcallROID   = command.ByName([]byte("fcall_ro")).ID()
)

// LoadScript implements multi.ExecSession.
func (h *host) LoadScript(script *scripts.Script, conn *backend.Conn) {
	h.core.loadScript(script, conn)
}
