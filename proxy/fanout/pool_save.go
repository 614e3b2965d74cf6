package fanout

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// saving is a BGSAVE or LASTSAVE on all servers of a pool. It implements backend.Receiver, with the index of a server as seq.
type saving struct {
	s       *session.Session
	slot    uint64
	starts  bool     // it is BGSAVE
	nodes   []string // their names
	replies [][]byte // cut to maxSaveReply
	pending int
}

// maxSaveReply limits what is kept of a server's reply, in bytes.
const maxSaveReply = 1 << 10

// Save executes BGSAVE or LASTSAVE on all primaries of the session's default pool. It waits for the client's earlier commands, so that
// the snapshots have their writes. In a Redis Cluster, the session must know all nodes.
func Save(s *session.Session, cmd *command.Command, args [][]byte) (done bool) {
	if !s.CaughtUp() {
		return false
	}
	if len(args) > 2 || len(args) == 2 && !bytes.EqualFold(args[1], []byte("schedule")) {
		s.Fail("ERR syntax error")
		return true
	}
	snapshot := s.Servers().Snapshot()
	places := snapshot.AllPlaces(s.Scope())
	out := ""
	snapshot.EachOut(s.Scope(), func(server int32) {
		for i := range places.Count {
			if places.Place(i).Server == server {
				out = strconv.Quote(snapshot.Servers[server].Name)
			}
		}
	})
	switch {
	case out != "":
		s.Fail(fmt.Sprintf("CLUSTERDOWN node %s of pool %q is out, and '%s' needs all nodes", out, places.Pool, cmd.Name))
		return true
	case places.Count == 0:
		FailNoServers(s, places)
		return true
	case s.FailIfDown(places.Count, places.Place):
		return true
	}
	all := &saving{s: s, slot: s.OpenLocalSlot(), starts: cmd.Name == "bgsave", replies: make([][]byte, places.Count), pending: places.Count}
	for i := range places.Count {
		all.nodes = append(all.nodes, snapshot.Servers[places.Place(i).Server].Name)
	}
	request := resp.AppendCommand(nil, args...)
	s.Suspend()
	for i := range places.Count {
		s.SharedConn(places.Place(i)).Send(all, uint64(i), request, false, cmd.Slow)
	}
	return true
}

// Reply implements backend.Receiver.
func (all *saving) Reply(server uint64, b []byte, last bool) {
	room := maxSaveReply - len(all.replies[server])
	all.replies[server] = append(all.replies[server], b[:min(len(b), room)]...)
	if !last {
		return
	}
	all.pending--
	if all.pending == 0 {
		all.s.Reply(all.slot, all.merged(), true)
	}
}

// Failed implements backend.Receiver.
func (all *saving) Failed(server uint64, f *backend.Failure) {
	all.replies[server] = nil
	all.Reply(server, f.AppendReply(nil), true)
}

// merged returns the first error with its node, or else the oldest time, or else the status of the server that has got least far.
func (all *saving) merged() []byte {
	oldest := int64(math.MaxInt64)
	status := all.replies[0]
	for i, reply := range all.replies {
		seconds, isTime := resp.Integer(reply)
		isStatus := bytes.HasPrefix(reply, []byte("+")) && bytes.HasSuffix(reply, []byte("\r\n"))
		if all.starts && !isStatus || !all.starts && !isTime {
			return all.failure(i)
		}
		oldest = min(oldest, seconds)
		if bytes.Contains(reply, []byte("scheduled")) {
			status = reply
		}
	}
	if all.starts {
		return status
	}
	return redcon.AppendInt(nil, oldest)
}

// failure returns the error for a server's reply. It begins with the server's own text, which clients match.
func (all *saving) failure(server int) []byte {
	text, isError := resp.ErrorText(all.replies[server])
	if !isError {
		text = []byte("ERR unexpected reply")
	}
	note := ""
	if all.starts && len(all.nodes) > 1 {
		note = "; other nodes may have begun to save"
	}
	return redcon.AppendError(nil, fmt.Sprintf("%s (node %q%s)", bytes.TrimSpace(text), all.nodes[server], note))
}
