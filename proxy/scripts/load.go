package scripts

import (
	"strings"

	"golang.org/x/mod/semver"

	"ringmain/internal/backend"
	"ringmain/internal/servererr"
	"ringmain/resp"
)

// Load sends SCRIPT LOAD for a script and its notes on a connection. It builds the request in buffer, and returns it.
func (k *Known) Load(buffer []byte, script *Script, conn *backend.Conn) (request []byte) {
	k.LoadNotes(script, conn)
	request = resp.AppendCommand(buffer, "SCRIPT", "LOAD", script.Body)
	script.Loading(conn)
	conn.Send(&scriptLoad{k, script, conn}, 0, request, false, true)
	return request
}

// RefusesLoadWhenFull reports whether a result of backend.Facts.Release answers SCRIPT LOAD with OOM at its maxmemory.
func RefusesLoadWhenFull(release string) bool {
	version, isValkey := strings.CutPrefix(release, "valkey ")
	return isValkey && semver.Compare("v"+version, "v9.2") >= 0
}

// CallByTextUnlessLoaded changes the call of a guarded form by its digest, for a server for which RefusesLoadWhenFull holds. Otherwise,
// no script could free memory there. The server keeps the text for the calls that follow before the refusal arrives.
func (plan *Plan) CallByTextUnlessLoaded(conn *backend.Conn) {
	if !plan.Called.LoadedOn(conn) {
		plan.Name, plan.Argument = strings.Replace(plan.Name, "evalsha", "eval", 1), plan.Called.Body
	}
}

// scriptLoad receives the reply to a SCRIPT LOAD from Load. Replies to a client's own SCRIPT LOAD go to a merge
// instead.
type scriptLoad struct {
	known  *Known
	script *Script
	conn   *backend.Conn
}

// Reply implements backend.Receiver. After an error such as BUSY, the script does not count as loaded, so Ringmain
// loads it again before its next call. The error ERR means that the script itself is invalid.
func (l *scriptLoad) Reply(_ uint64, b []byte, _ bool) {
	kind := servererr.OfReply(b)
	if kind.Is(servererr.NoPermission, servererr.UnknownCommand, servererr.UnknownArgument) {
		return // the server refuses SCRIPT LOAD itself, so it only gets scripts from EVAL
	}
	if resp.IsError(b) {
		l.script.NotLoaded(l.conn)
	}
	if kind.IsGeneric() {
		l.known.Refused(l.script.Digest)
	}
}

// Failed implements backend.Receiver.
func (l *scriptLoad) Failed(uint64, *backend.Failure) { l.script.NotLoaded(l.conn) }
