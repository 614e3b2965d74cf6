package session

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// forgetting is an EXISTS or an UNLINK for the keys of failed writes. Like any command for a refuge, it only succeeds if they are recorded.
type forgetting struct {
	servers  *servers.Set
	place    router.Place
	database int // the client's
	deletes  bool
	text     []byte
}

// newForgetting begins a request, which needs one call of add for each of its keys.
func (l *Loop) newForgetting(p router.Place, database int, deletes bool, keys int) *forgetting {
	name := "EXISTS"
	if deletes {
		name = "UNLINK"
	}
	return &forgetting{&l.Servers, p, database, deletes, redcon.AppendBulkString(redcon.AppendArray(nil, 1+keys), name)}
}

func (f *forgetting) add(scope router.Scope, key []byte) {
	if f.text = redcon.AppendBulk(f.text, key); f.place.Rerouted {
		f.servers.RecordKey(f.servers.Snapshot().Home(scope, key).Server, f.database, key)
	}
}

func (f *forgetting) send(conn *backend.Conn, to backend.Receiver) {
	f.servers.SendRecords(conn, false)
	conn.Send(to, 0, f.text, f.deletes, false)
}

// appendShortReply appends the next piece of a reply of which only the beginning matters.
func appendShortReply(reply, b []byte) []byte {
	return append(reply, b[:min(len(b), MaxReason-len(reply))]...)
}
