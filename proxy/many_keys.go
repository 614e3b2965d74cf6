package proxy

import (
	"bytes"
	"math/rand/v2"
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy/chunks"
	"ringmain/proxy/fanout"
	"ringmain/proxy/merge"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// Ringmain usually parses a request when it is complete. But if more than minManyKeys of its arguments are still
// missing, Ringmain begins at once, and selects the server of each key while the keys arrive.
const minManyKeys = 4096

// orderChunk is the length of the slices in manyKeys.order.
const orderChunk = 4096

// manyKeys is an incomplete request with very many keys, such as a long MGET. The rest of the request is still
// arriving. Ringmain processes its arguments in parts, and adds them to the requests for the servers. It only sends
// these requests when the client's request is complete, because an incomplete request must not be executed.
type manyKeys struct {
	cmd       *command.Command
	elements  resp.Elements
	total     int      // number of arguments, including the name
	step      int      // arguments per key: 2 for MSET, otherwise 1
	firstArgs [][]byte // the name and the first key
	head      []byte   // the beginning of the request as the client has sent it, for the slow log

	snapshot  *router.Snapshot // says where the keys are
	split     router.Split
	parts     []manyKeysPart // one for each group in the field split; a group has the keys that are at the same place
	order     [][]int32      // the group of each key, in several short slices; a single long slice would be copied when it grows
	processed int            // arguments processed so far, without the name
	choice    hotkeys.Choice // one of the keys, chosen at random, to find the keys with the most traffic
	chosen    int            // the number of arguments before the key in choice, without the name
	lastGroup int32          // the group of the latest key
	reserved  bool           // the request has one of Ringmain's own keys
	// needsWhole is set if the request must be put together again and executed like an ordinary one.
	needsWhole bool
	whole      []byte // the complete request, if needsWhole
}

// manyKeysPart is the request for one group of keys. All keys of a group are on the same server.
type manyKeysPart struct {
	args chunks.Buffer // the keys, and their values for MSET
	keys int
}

// bytes returns roughly how many bytes of the request have arrived. k may be nil.
func (k *manyKeys) bytes() int {
	if k == nil {
		return 0
	}
	return k.elements.Passed()
}

// beginManyKeys begins to process a long request. b is the part that has arrived. beginManyKeys returns how many bytes
// of b it has processed, or 0 if the request must be parsed in one piece.
func (s *Session) beginManyKeys(b []byte) int {
	if s.needsWholeRequests() {
		return 0
	}
	k, r := &manyKeys{snapshot: s.core.Servers.Snapshot()}, &s.core.request
	var used int
	k.total, used = k.elements.Begin(b, s.requestLimits)
	if k.total == 0 {
		return 0
	}
	n, err := k.elements.Next(b[used:], 2, r) // the name and the first key
	if err != nil || len(r.Args) < 2 {
		return 0
	}
	k.cmd = command.Lookup(r.Args)
	if k.cmd == nil || accessLevel(k.cmd.Access) > s.access {
		return 0
	}
	if k.step = argumentsPerKey(k.cmd, k.total); k.step == 0 {
		return 0
	}
	if s.place(r.Args[1]).HashSlot != 0 { // a Redis Cluster can redirect the parts, and only Session.split can handle this
		return 0
	}
	k.head = bytes.Clone(b[:min(len(b), noteSize)])
	k.firstArgs = [][]byte{bytes.Clone(r.Args[0]), bytes.Clone(r.Args[1])}
	k.snapshot.BeginSplit(&k.split)
	k.choice.Keys = (k.total - 1) / k.step
	k.chosen = k.step * rand.IntN(k.choice.Keys)
	s.parser = resp.Parser{}
	s.manyKeys = k
	s.addManyKeys(r.Args[1:])
	return used + n
}

// needsWholeRequests reports whether the session must parse each request in one piece. This is the case if its client
// is in a special state, for example in a transaction. It is also the case during a CLIENT PAUSE, and while any client
// uses MONITOR.
func (s *Session) needsWholeRequests() bool {
	special := s.tenant != nil || s.tx != nil || s.tracking != nil || s.monitoring || s.client.Subscribed
	return special || s.access == noAccess || s.core.Peers.intercepting.Load() != 0
}

// argumentsPerKey returns 1 for commands such as MGET, and 2 for MSET. It returns 0 if the command cannot be split, or if
// its number of arguments is wrong. total is the number of arguments, including the name.
func argumentsPerKey(cmd *command.Command, total int) int {
	switch cmd.Policy {
	case command.SumInts, command.MultiGet:
		return 1
	case command.MultiSet:
		if total%2 == 1 {
			return 2
		}
	}
	return 0
}

// selectGroup selects the group for a key. All keys of a group go to the same server. In an MSET, the value after the
// key belongs to the same group.
func (s *Session) selectGroup(key []byte) {
	k, c := s.manyKeys, s.core
	k.lastGroup = k.snapshot.SplitKey(&k.split, s.scope, s.client.Database != 0, key)
	if int(k.lastGroup) == len(k.parts) {
		k.parts = append(k.parts, manyKeysPart{})
		// Only Session.split records writes in a refuge, and follows the redirects of a Redis Cluster.
		p := k.split.Place(int(k.lastGroup))
		k.needsWhole = k.needsWhole || p.Rerouted && k.cmd.MayWrite() || p.HashSlot != 0
	}
	k.noteGroup(k.lastGroup)
	k.parts[k.lastGroup].keys++
	k.reserved = k.reserved || isReserved(key)
	k.needsWhole = k.needsWhole || c.QuorumKeys != nil && c.quorumKeysOf(key) != nil
}

// addManyKeys adds each argument to the request for the server of its key.
func (s *Session) addManyKeys(args [][]byte) {
	k, c := s.manyKeys, s.core
	for _, arg := range args {
		if k.processed%k.step == 0 {
			s.selectGroup(arg)
		}
		if k.processed == k.chosen {
			k.choice.Set(arg)
		}
		k.processed++
		to := &k.parts[k.lastGroup].args
		if len(arg) < maxScratch/2 {
			b := redcon.AppendBulk(s.scratch(), arg)
			c.keepScratch(b)
			c.chunks.Append(to, b)
			continue
		}
		c.chunks.Append(to, strconv.AppendInt(append(s.scratch(), '$'), int64(len(arg)), 10))
		c.chunks.Append(to, crlf)
		c.chunks.Append(to, arg)
		c.chunks.Append(to, crlf)
	}
}

var crlf = []byte("\r\n")

// noteGroup appends the group of a key to k.order.
func (k *manyKeys) noteGroup(group int32) {
	last := len(k.order) - 1
	if last < 0 || len(k.order[last]) == cap(k.order[last]) {
		k.order = append(k.order, make([]int32, 0, orderChunk))
		last++
	}
	k.order[last] = append(k.order[last], group)
}

// readManyKeys processes the next slice of a long request. b is the input that was not processed yet. Elements.Next
// leaves the final CR LF of the request in the input. So after the last slice, readManyKeys is called once more. It
// then finds only these two bytes, and executes the request.
func (s *Session) readManyKeys(b []byte) (used, commands int) {
	k := s.manyKeys
	used, err := k.elements.Next(b, merge.SliceUnits, &s.core.request)
	if err != nil {
		s.releaseManyKeys()
		s.malformed(err)
		return len(b), 0
	}
	s.addManyKeys(s.core.request.Args)
	s.core.watch(s)
	s.core.memory.Grew(used)
	switch {
	case k.elements.Left() > 0 && used > 0:
		s.nextTurn()
	case k.elements.Left() > 0:
		s.countIncomplete(len(b))
	case used > 0: // the request is complete, but this slice was enough work, so the next call executes the request
		s.nextTurn()
	case !s.windowOpen() || !s.executeManyKeys():
		s.pauseInput()
	default:
		s.releaseManyKeys()
		if used, commands = len(crlf), 1; used < len(b) {
			s.nextTurn()
		}
	}
	return used, commands
}

// releaseManyKeys frees the memory of a long request.
func (s *Session) releaseManyKeys() {
	if s.manyKeys == nil {
		return
	}
	for i := range s.manyKeys.parts {
		s.core.chunks.Release(&s.manyKeys.parts[i].args)
	}
	s.manyKeys = nil
}

// executeManyKeys executes a long request that is complete. done has the same meaning as in Session.execute.
func (s *Session) executeManyKeys() (done bool) {
	k := s.manyKeys
	if k.needsWhole || k.snapshot != s.core.Servers.Snapshot() || s.core.Peers.intercepting.Load() != 0 {
		return s.executeWhole()
	}
	skip := s.client.ReplySkip
	s.noReply = s.client.ReplyOff || skip
	s.client.ReplySkip = false
	s.last, s.currentEdit, s.fastPath = k.cmd, nil, false
	s.core.request.Args, s.core.request.Raw = nil, k.head
	done = true
	if k.reserved {
		s.fail(errReserved)
	} else {
		done = s.sendManyKeys()
	}
	if !done {
		s.client.ReplySkip = skip
	}
	return done
}

// sendManyKeys sends a request to each server that has some of the keys. It returns false if the session has to wait.
func (s *Session) sendManyKeys() (done bool) {
	k, c := s.manyKeys, s.core
	places := make([]router.Place, len(k.parts))
	for g := range places {
		places[g] = s.placeForRead(k.cmd, k.split.Place(g), k.parts[g].keys)
	}
	place := func(g int) router.Place { return places[g] }
	size := k.elements.Passed() + len(crlf)
	if !session.AdmitsAll(s.host(), len(places), place, size) {
		return false
	}
	if len(places) == 1 {
		return s.sendManyKeysTo(places[0], size)
	}
	if session.FailIfDown(s.host(), len(places), place) {
		return true
	}
	m := merge.New(s.host(), s.openSlot(size), k.cmd, len(places))
	if k.cmd.Policy == command.MultiGet {
		m.How.OrderRest = k.order
	}
	for g, p := range places {
		m.AddPart(c.Servers.Server(p.Server).Name(), k.parts[g].keys)
	}
	for g, p := range places {
		s.rememberWrite(k.cmd, p)
		s.sendManyKeysPart(m, uint64(g), s.connTo(p), g)
	}
	return true
}

// sendManyKeysTo sends a long request whose keys are all on one server.
func (s *Session) sendManyKeysTo(p router.Place, size int) (done bool) {
	k, c := s.manyKeys, s.core
	conn, receiver := s.connTo(p), backend.Receiver(s)
	mark := c.heavy.Find(c.loop.Elapsed(), k.cmd.ID(), heavyKey(k.cmd, k.firstArgs))
	if (mark != 0 || size >= hugeRequest) && conn.Refusal() == nil {
		if !s.caughtUp() {
			return false
		}
		if dedicated := s.dedicated().TryOpen(p); dedicated != nil {
			s.suspend()
			conn, receiver = dedicated.Conn(), &dedicatedRequest{s: s, conn: dedicated, mark: mark}
		}
	}
	s.rememberWrite(k.cmd, p)
	s.sendManyKeysPart(receiver, s.openSlot(size), conn, 0)
	return true
}

// sendManyKeysPart sends the request for one group of keys.
func (s *Session) sendManyKeysPart(receiver backend.Receiver, seq uint64, conn *backend.Conn, group int) {
	k := s.manyKeys
	part := &k.parts[group]
	head := redcon.AppendBulk(redcon.AppendArray(s.scratch(), 1+part.keys*k.step), k.firstArgs[0])
	conn.SendPieces(receiver, seq, head, s.core.chunks.Take(&part.args), k.cmd.MayWrite(), k.cmd.Slow)
}

// executeWhole puts a long request together again, and executes it like any other request. This is needed if the parts
// cannot be sent as they are, for example because keys have moved or a CLIENT PAUSE has begun since the first keys
// arrived.
func (s *Session) executeWhole() (done bool) {
	k := s.manyKeys
	if k.whole == nil {
		k.whole = k.join()
		for i := range k.parts {
			s.core.chunks.Release(&k.parts[i].args)
		}
		k.needsWhole = true
	}
	var p resp.Parser
	n, err := p.Next(k.whole, &s.core.Limits.Request, &s.core.request)
	if n == 0 || err != nil {
		s.malformed(resp.ProtocolError("Protocol error: invalid multibulk length")) // not expected: it was valid when it arrived
		return true
	}
	return s.execute(&s.core.request, n)
}

// argumentOrder returns the group of each argument, in the order of the request.
func (k *manyKeys) argumentOrder() []int32 {
	order := make([]int32, 0, k.processed)
	for _, chunk := range k.order {
		for _, group := range chunk {
			for range k.step {
				order = append(order, group)
			}
		}
	}
	return order
}

// join rebuilds the request as the client has sent it, except that each line of the protocol now ends with CR LF. The
// parts are arrays, and their elements must be put into the order of the keys. The replies to an MGET are merged in
// this way, too, so join uses the code for them.
func (k *manyKeys) join() []byte {
	parts := make([]fanout.Part, len(k.parts))
	for g := range parts {
		n := k.parts[g].keys * k.step
		parts[g] = fanout.Part{Keys: n, Reply: k.parts[g].args.Chunks([][]byte{redcon.AppendArray(nil, n)})}
	}
	whole := make([]byte, 0, k.elements.Passed()+noteSize)
	whole = redcon.AppendBulk(redcon.AppendArray(whole, k.total), k.firstArgs[0])
	isHeader := true // the first piece is an array header, but the request already has its header
	fanout.MergeAll(func(piece []byte) {
		if !isHeader {
			whole = append(whole, piece...)
		}
		isHeader = false
	}, &fanout.Command{Kind: fanout.Values, Order: k.argumentOrder()}, parts)
	return whole
}
