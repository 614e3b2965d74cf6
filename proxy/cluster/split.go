package cluster

import (
	"bytes"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// batch executes independent requests on keys of one hash slot, in any order. Each follows its own redirects. The owner
// of the batch must keep the client's other commands on the hash slot waiting. batch implements backend.Receiver, with
// the indexes of the requests as sequence numbers.
type batch struct {
	c       *Client
	at      router.Place
	cmd     *command.Command
	request func(i int) []byte // returns request i; the batch keeps the bytes
	// done is called once, when no request is pending any more. The replies are only valid during the call.
	done    func()
	replies [][]byte         // one for each request; nil without a complete reply
	failure *backend.Failure // the worst one; after the first, no more requests are sent

	next, pending int
	held          int // bytes in replies
}

// batchWindow is the maximum number of pending requests of a batch.
const batchWindow = 128

// start begins to send count requests. done may be called before start returns.
func (b *batch) start(count int) {
	b.replies, b.pending = make([][]byte, count), 1
	b.advance()
}

// advance is called when a request has ended. It sends further ones, or calls done.
func (b *batch) advance() {
	c, s := b.c, b.c.s
	for b.next < len(b.replies) && b.pending <= batchWindow && b.failure == nil && !s.Gone() {
		n := &Command{receiver: b, seq: uint64(b.next), cmd: b.cmd, text: b.request(b.next)}
		b.next++
		b.pending++
		owner := s.Servers().Snapshot().HashSlotOwner(b.at.Server, int(b.at.HashSlot)-1)
		n.Request = Request{Resender: n, inBatch: true, c: c, server: owner, hashSlot: b.at.HashSlot, Began: s.Loop.Elapsed()}
		c.s.CountCopy(len(n.text))
		s.RememberWrite(b.cmd, router.Place{Server: owner})
		n.SendAgain(s.ConnTo(router.Place{Server: owner}))
	}
	if b.pending--; b.pending == 0 { // only now, because a request can fail during the loop
		b.done()
		c.s.CountCopy(-b.held)
	}
}

// Reply implements backend.Receiver.
func (b *batch) Reply(i uint64, piece []byte, last bool) {
	if !b.c.s.Gone() {
		b.replies[i] = append(b.replies[i], piece...)
		b.held += len(piece)
		b.c.s.CountCopy(len(piece))
	}
	if last {
		b.advance()
	}
}

// Failed implements backend.Receiver.
func (b *batch) Failed(i uint64, f *backend.Failure) {
	b.replies[i], b.failure = nil, worse(b.failure, f)
	b.advance()
}

// While a hash slot moves, no node executes a command whose keys are on two nodes, or exist only in part. A big hash slot
// moves for seconds, so a command such as MGET is then executed key by key.

// needsSplit reports whether a node has refused the command for this reason, and the command can be split.
func (n *Command) needsSplit() bool {
	switch n.cmd.Policy {
	case command.MultiGet, command.MultiSet, command.SumInts:
		return n.scattered()
	}
	return false
}

// sendKeyByKey takes the place of SendAgain if needsSplit is true. The command stays first among the redirected ones of its
// hash slot until all keys are done, which keeps the client's commands in order.
func (n *Command) sendKeyByKey() {
	args := command.ArgumentsOf(nil, n.text)
	perKey := 1
	if n.cmd.Policy == command.MultiSet {
		perKey = 2
	}
	name, groups := args[0], slices.Collect(slices.Chunk(args[1:], perKey))
	if n.cmd.Policy == command.MultiSet {
		groups = lastValues(groups)
	}
	b := &batch{c: n.c, at: router.Place{Server: n.server, HashSlot: n.hashSlot}, cmd: n.cmd}
	b.request = func(i int) []byte { return resp.AppendCommand(nil, append([][]byte{name}, groups[i]...)...) }
	b.done = func() { n.mergeKeys(b) }
	n.c.s.DropCached() // CLIENT CACHING is not repeated
	b.start(len(groups))
}

// lastValues keeps only the last pair for each key of an MSET, so that the order of the pairs no longer matters.
func lastValues(pairs [][][]byte) [][][]byte {
	seen := make(map[string]bool, len(pairs))
	slices.Reverse(pairs)
	return slices.DeleteFunc(pairs, func(pair [][]byte) bool {
		repeated := seen[string(pair[0])]
		seen[string(pair[0])] = true
		return repeated
	})
}

// mergeKeys ends the command with the merged replies of b, or with an error if a key has failed.
func (n *Command) mergeKeys(b *batch) {
	f, executed, sum := b.failure, false, int64(0)
	for _, reply := range b.replies {
		if text, failed := resp.ErrorText(reply); failed && f == nil {
			f = &backend.Failure{Text: string(text)}
		} else if !failed && reply != nil {
			count, _ := resp.Integer(reply)
			executed, sum = true, sum+count
		}
	}
	switch {
	case f != nil && !f.Uncertain && executed && n.cmd.MayWrite():
		n.GiveUp(&backend.Failure{Uncertain: true, Text: "UNCERTAIN the command was executed for only some keys, while their hash slot was moving: " + f.Text})
	case f != nil:
		n.GiveUp(f)
	case n.cmd.Policy == command.MultiSet:
		n.Reply(n.seq, session.ReplyOK, true)
	case n.cmd.Policy == command.SumInts:
		n.Reply(n.seq, redcon.AppendInt(nil, sum), true)
	default:
		n.Reply(n.seq, redcon.AppendArray(nil, len(b.replies)), false)
		for i, reply := range b.replies {
			n.Reply(n.seq, bytes.TrimPrefix(reply, []byte("*1\r\n")), i == len(b.replies)-1)
		}
	}
}
