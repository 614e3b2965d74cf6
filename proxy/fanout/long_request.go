package fanout

import (
	"bytes"
	"math/rand/v2"
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy/chunks"
	"ringmain/proxy/locate"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

const (
	// headSize is the length of LongRequest.head in bytes, which is more than the slow log keeps.
	headSize = 128
	// Arguments of at least longArgument bytes are not copied to LongRequest.buffer first.
	longArgument = 128 << 10
)

// orderChunk is the length of the slices in LongRequest.order.
const orderChunk = 4096

// LongRequest is an incomplete request with very many keys, such as a long MGET. The rest of the request is still
// arriving. Ringmain processes its arguments in parts, and adds them to the requests for the servers. It only sends
// these requests when the client's request is complete, because an incomplete request must not be executed.
// It implements session.LongRequest.
type LongRequest struct {
	s      *session.Session
	chunks *chunks.Pool
	buffer []byte // for short pieces of the parts

	cmd       *command.Command
	elements  resp.Elements
	total     int      // number of arguments, including the name
	step      int      // arguments per key: 2 for MSET, otherwise 1
	firstArgs [][]byte // the name and the first key
	head      []byte   // the beginning of the request as the client has sent it, for the slow log

	snapshot  *router.Snapshot // says where the keys are
	split     router.Split
	parts     []part         // one for each group in the field split; a group has the keys that are at the same place
	order     [][]int32      // the group of each key, in several short slices; a single long slice would be copied when it grows
	processed int            // arguments processed so far, without the name
	choice    hotkeys.Choice // one of the keys, chosen at random, to find the keys with the most traffic
	chosen    int            // the number of arguments before the key in choice, without the name
	lastGroup int32          // the group of the latest key
	reserved  bool           // the request has one of Ringmain's own keys
	keepsKeys bool           // see Keys
	keys      session.KeyList
	// needsWhole is set if the request must be put together again and executed like an ordinary one.
	needsWhole bool
	whole      []byte // the complete request, if needsWhole
}

// part is the request for one group of keys. All keys of a group are on the same server.
type part struct {
	args chunks.Buffer // the keys, and their values for MSET
	keys int
}

// Bytes returns roughly how many bytes of the request have arrived.
func (k *LongRequest) Bytes() int { return k.elements.Passed() }

// BeginLong begins to process a long request. b is the part that has arrived. BeginLong returns how many bytes of b it has
// processed, or nil if the request must be parsed in one piece. It overwrites the loop's Request.
func BeginLong(s *session.Session, b []byte, limits *resp.Limits) (k *LongRequest, used int) {
	r := &s.Loop.Request
	k = &LongRequest{s: s, chunks: &s.Loop.Chunks, snapshot: s.Servers().Snapshot()}
	k.total, used = k.elements.Begin(b, limits)
	if k.total == 0 {
		return nil, 0
	}
	n, err := k.elements.Next(b[used:], 2, r) // the name and the first key
	if err != nil || len(r.Args) < 2 {
		return nil, 0
	}
	k.cmd = command.Lookup(r.Args)
	if k.cmd == nil || !s.Permits(k.cmd) {
		return nil, 0
	}
	if k.step = argumentsPerKey(k.cmd, k.total); k.step == 0 {
		return nil, 0
	}
	if s.Finder().Place(r.Args[1]).HashSlot != 0 { // a Redis Cluster can redirect the parts, and only whole requests can follow it
		return nil, 0
	}
	if s.Loop.Waits {
		_, k.keepsKeys = k.cmd.PlainWrite(nil)
	}
	k.head = bytes.Clone(b[:min(len(b), headSize)])
	k.firstArgs = [][]byte{bytes.Clone(r.Args[0]), bytes.Clone(r.Args[1])}
	k.snapshot.BeginSplit(&k.split)
	k.choice.Keys = (k.total - 1) / k.step
	k.chosen = k.step * rand.IntN(k.choice.Keys)
	k.add(r.Args[1:])
	return k, used + n
}

// Read processes the next slice of the request, and returns how many bytes of b this took. It overwrites r. The final
// CR LF of the request stays in the input.
func (k *LongRequest) Read(b []byte, r *resp.Request) (used int, err error) {
	if used, err = k.elements.Next(b, SliceUnits, r); err == nil {
		k.add(r.Args)
	}
	return used, err
}

// Complete reports whether all arguments have arrived.
func (k *LongRequest) Complete() bool { return k.elements.Left() == 0 }

// Command returns the command of the request, and the beginning of the request as the client has sent it.
func (k *LongRequest) Command() (cmd *command.Command, head []byte) { return k.cmd, k.head }

// Choice returns one of the keys, chosen at random.
func (k *LongRequest) Choice() hotkeys.Choice { return k.choice }

// Keys returns the keys of a plain write, if any pool waits.
func (k *LongRequest) Keys() session.KeyList { return k.keys }

// Release frees the memory of the parts.
func (k *LongRequest) Release() {
	for i := range k.parts {
		k.chunks.Release(&k.parts[i].args)
	}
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
func (k *LongRequest) selectGroup(key []byte) {
	k.lastGroup = k.snapshot.SplitKey(&k.split, k.s.Scope(), k.s.Client().Database, key)
	if int(k.lastGroup) == len(k.parts) {
		k.parts = append(k.parts, part{})
		// Only Session.split in package proxy records keys in a refuge, and follows the redirects of a Redis Cluster.
		p := k.split.Place(int(k.lastGroup))
		k.needsWhole = k.needsWhole || p.Rerouted || p.HashSlot != 0
	}
	k.noteGroup(k.lastGroup)
	k.parts[k.lastGroup].keys++
	if k.keepsKeys {
		k.keys.Add(key)
	}
	k.reserved = k.reserved || locate.IsReserved(key)
	k.needsWhole = k.needsWhole || k.s.IsQuorumKey(key)
}

// add adds each argument to the request for the server of its key.
func (k *LongRequest) add(args [][]byte) {
	for _, arg := range args {
		if k.processed%k.step == 0 {
			k.selectGroup(arg)
		}
		if k.processed == k.chosen {
			k.choice.Set(arg)
		}
		k.processed++
		to := &k.parts[k.lastGroup].args
		if len(arg) < longArgument {
			b := redcon.AppendBulk(k.buffer[:0], arg)
			k.buffer = b
			k.chunks.Append(to, b)
			continue
		}
		k.chunks.Append(to, strconv.AppendInt(append(k.buffer[:0], '$'), int64(len(arg)), 10))
		k.chunks.Append(to, crlf)
		k.chunks.Append(to, arg)
		k.chunks.Append(to, crlf)
	}
}

var crlf = []byte("\r\n")

// noteGroup appends the group of a key to k.order.
func (k *LongRequest) noteGroup(group int32) {
	last := len(k.order) - 1
	if last < 0 || len(k.order[last]) == cap(k.order[last]) {
		k.order = append(k.order, make([]int32, 0, orderChunk))
		last++
	}
	k.order[last] = append(k.order[last], group)
}
