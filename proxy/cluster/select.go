package cluster

import (
	"bytes"
	"slices"
	"strconv"

	"ringmain/internal/backend"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// The setting databases does not apply to a Redis Cluster: it has one database, or as many as cluster-databases says, and
// CONFIG may be forbidden. So Ringmain tries SELECT on a node.

// selectTrial tries a client's SELECT on one node of each cluster. It implements backend.Receiver, with the indexes in
// nodes as sequence numbers, and backend.Holder.
type selectTrial struct {
	s        *session.Session
	loop     *Loop
	changed  func(seq uint64) // see TrySelect
	seq      uint64           // the slot of the reply to SELECT
	database int
	nodes    []triedNode
	pending  int
	accepted bool   // by any node
	refusal  []byte // the error of a node that will not accept the database later either
}

type triedNode struct {
	server int32
	conn   *backend.Dedicated
	reply  []byte
}

// nodesToTry returns a usable node of each cluster that the client can reach. The result is empty if the database is
// known to exist in one of them, or if the client can also reach other servers, where the database is of use.
func (l *Loop) nodesToTry(s *session.Session, database int) (nodes []triedNode) {
	snapshot := s.Servers().Snapshot()
	for i := range int32(len(snapshot.Servers)) {
		if !snapshot.MayHaveKeys(s.Scope(), i) {
			continue
		}
		if !snapshot.IsCluster(i) && !s.Options(i).Facts.Cluster() || l.databases[i] >= database {
			return nil
		}
		samePool := func(n triedNode) bool { return s.Options(n.server).Pool == s.Options(i).Pool }
		if !slices.ContainsFunc(nodes, samePool) && s.Servers().Server(i).Conn(2, 0).Refusal() == nil {
			nodes = append(nodes, triedNode{server: i})
		}
	}
	return nodes
}

// TrySelect executes SELECT if nodes have to be asked first, and reports whether this is so. No reply may be pending.
// SELECT fails if a node refuses it and none accepts it. In clusters that lack the database, each command fails instead.
// If SELECT succeeds, changed is called after Client().Database has changed. It must answer in slot seq.
func (l *Loop) TrySelect(s *session.Session, database int, changed func(seq uint64)) (handled bool) {
	nodes := l.nodesToTry(s, database)
	if len(nodes) == 0 {
		return false
	}
	t := &selectTrial{s: s, loop: l, changed: changed, seq: s.OpenSlot(0), database: database, nodes: nodes, pending: len(nodes)}
	s.Suspend()
	request := resp.AppendCommand(nil, "SELECT", strconv.Itoa(database))
	for i := range nodes {
		n := &nodes[i]
		if n.conn = s.Servers().Server(n.server).Dedicated(2, 0, t); n.conn == nil {
			t.answered()
			continue
		}
		n.conn.Conn().Send(t, uint64(i), request, false, false)
	}
	return true
}

// Reply implements backend.Receiver.
func (t *selectTrial) Reply(i uint64, b []byte, last bool) {
	n := &t.nodes[i]
	if len(n.reply) <= session.MaxReason {
		n.reply = append(n.reply, b...)
	}
	if !last {
		return
	}
	if text, refused := resp.ErrorText(n.reply); refused {
		n.conn.Return()
		if session.RefusesForGood(text) {
			t.refusal = n.reply
		}
	} else {
		n.conn.Close() // it is in another database now
	}
	if bytes.Equal(n.reply, session.ReplyOK) {
		t.accepted = true
		if t.loop.databases == nil {
			t.loop.databases = map[int32]int{}
		}
		t.loop.databases[n.server] = t.database
	}
	t.answered()
}

// Failed implements backend.Receiver.
func (t *selectTrial) Failed(i uint64, _ *backend.Failure) {
	t.nodes[i].conn.Close()
	t.answered()
}

// Pushed implements backend.Holder.
func (*selectTrial) Pushed(*backend.Dedicated, []byte) {}

// Lost implements backend.Holder.
func (*selectTrial) Lost(*backend.Dedicated) {}

// answered is called once for each node. After the last one, it answers the client.
func (t *selectTrial) answered() {
	s := t.s
	if t.pending--; t.pending > 0 || s.Gone() {
		return
	}
	if !t.accepted && t.refusal != nil {
		s.Reply(t.seq, t.refusal, true)
		return
	}
	s.Client().Database = t.database
	t.changed(t.seq)
}
