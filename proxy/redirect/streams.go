package redirect

import (
	"slices"

	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// The IDs $ and + of XREAD depend on the moment at which a node gets the command. If the command blocks and is later
// redirected, they would skip the entries that were added in between. So Ringmain first reads the last ID of these streams.

var (
	xreadID   = command.ByName([]byte("xread")).ID()
	xrevrange = command.ByName([]byte("xrevrange"))
)

// streamEnds is what Ringmain knows about the relative IDs of a blocking XREAD.
type streamEnds struct {
	// empty has the positions of the arguments + whose streams had no entries. They only change after a redirect, so that
	// older servers still refuse them.
	empty []int
	// unknown is set if a node has not told the end of a stream, for example because the account may not use XREVRANGE.
	unknown bool
}

// firstID precedes all entries of a stream.
var firstID = []byte("0-0")

// relativeIDs returns the positions of the IDs $ and + in an XREAD. Each belongs to the key that is streams positions
// before it.
func relativeIDs(cmd *command.Command, args [][]byte) (ids []int, streams int) {
	keys := cmd.KeyPositions(args)
	for _, ok := keys.Next(); ok; _, ok = keys.Next() {
		streams++
	}
	for i := len(args) - streams; i < len(args); i++ {
		if id := string(args[i]); id == "$" || id == "+" {
			ids = append(ids, i)
		}
	}
	return ids, streams
}

// ReadStreamEnds is called before a blocking command is sent to p, a place in a Redis Cluster. If it is a new XREAD with
// relative IDs, ReadStreamEnds takes it over: it reads the ends of the streams, and then executes the command again.
// No reply may be pending.
func (c Client) ReadStreamEnds(s BlockingSession, p router.Place, cmd *command.Command, request *resp.Request, size int) (handled, done bool) {
	if cmd.ID() != xreadID || c.state.blocking != nil {
		return false, false
	}
	ids, streams := relativeIDs(cmd, request.Args)
	if len(ids) == 0 {
		return false, false
	}
	if !s.Admits(p, size) {
		return true, false
	}
	r := c.Block(s, p, cmd, request.Args, s.RawRequest(request))
	args, seq := command.ArgumentsOf(nil, r.text), s.OpenSlot(size)
	s.Block()
	b := &batch{c: c, at: p, cmd: xrevrange}
	b.request = func(i int) []byte {
		return resp.AppendCommand(nil, "XREVRANGE", string(args[ids[i]-streams]), "+", "-", "COUNT", "1")
	}
	b.done = func() {
		if s.Gone() || b.failure != nil {
			r.Release()
			s.Failed(seq, b.failure)
			return
		}
		r.ends = &streamEnds{}
		for i, reply := range b.replies {
			r.ends.use(args, ids[i], reply)
		}
		r.setText(resp.AppendCommand(nil, args...))
		s.DropLastSlot()
		r.executeAgain()
	}
	b.start(len(ids))
	return true, true
}

// use applies a reply to XREVRANGE to the relative ID in args[at].
func (e *streamEnds) use(args [][]byte, at int, reply []byte) {
	entries, entry, ok := resp.ArrayHeader(reply)
	id := firstID
	if entries > 0 {
		_, entry, _ = resp.ArrayHeader(entry)
		entry, _, _ = resp.Element(entry)
		id, ok = resp.Bulk(entry)
	}
	switch {
	case !ok:
		e.unknown = true
	case string(args[at]) == "$":
		args[at] = id
	case entries == 0:
		e.empty = append(e.empty, at)
	}
}

// fixEmpty makes the arguments + of streams that were empty ask for all entries. e may be nil.
func (e *streamEnds) fixEmpty(args [][]byte) {
	if e == nil {
		return
	}
	for _, at := range e.empty {
		args[at] = firstID
	}
}

// HasRelativeIDs reports whether the command is an XREAD with relative IDs.
func (r *Blocking) HasRelativeIDs() bool { return r.ends != nil }

// ReadOnceMore is called when an XREAD with relative IDs has timed out. A node lets its clients wait until the whole hash
// slot has moved, although the stream may already get entries on the other node, and the client's next $ would skip
// them. So the client gets the reply to the same XREAD without BLOCK, in slot seq.
func (r *Blocking) ReadOnceMore(seq uint64) {
	s, args := r.s, command.ArgumentsOf(nil, r.text)
	r.ends.fixEmpty(args)
	for r.cmd.Blocks(args) { // the option may be repeated
		at := r.cmd.BlockPosition(args)
		args = slices.Delete(args, at-1, at+1)
	}
	p := session.Finder(s).Place(r.cmd.FirstKey(args))
	n := r.c.Follow(s, p, r.cmd, resp.AppendCommand(nil, args...))
	r.Release()
	s.ConnTo(p).Send(n, seq, n.text, false, r.cmd.Slow)
}
