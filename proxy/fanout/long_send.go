package fanout

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/router"
)

// Send executes a Complete request that is not NeedsWhole. It sends a request to each server that has some of the keys.
// It returns false if the session has to wait.
func (k *LongRequest) Send() (done bool) {
	s := k.s
	if k.reserved {
		s.Fail(locate.ErrReserved)
		return true
	}
	places := make([]router.Place, len(k.parts))
	for g := range places {
		places[g] = s.PlaceForRead(k.cmd, k.split.Place(g), k.parts[g].keys)
	}
	place := func(g int) router.Place { return places[g] }
	size := k.elements.Passed() + len(crlf)
	if !s.AdmitsAll(len(places), place, size) {
		return false
	}
	if len(places) == 1 {
		return k.sendTo(places[0], size)
	}
	if s.FailIfDown(len(places), place) || k.cmd.MayWrite() && s.FailIfRefused(len(places), place) {
		return true
	}
	m := NewMerge(s, s.OpenSlot(size), k.cmd, len(places))
	if k.cmd.Policy == command.MultiGet {
		m.How.OrderRest = k.order
	}
	for g, p := range places {
		m.AddPart(s.Servers().Server(p.Server).Name(), k.parts[g].keys)
		m.Parts[g].Server = k.split.Place(g).Server
	}
	for g, p := range places {
		s.RememberWrite(k.cmd, p)
		k.sendPart(m, uint64(g), s.ConnTo(p), g)
	}
	return true
}

// sendTo sends a request whose keys are all on one server.
func (k *LongRequest) sendTo(p router.Place, size int) (done bool) {
	conn, receiver := k.s.ConnForLong(p, k.cmd, k.firstArgs, size)
	if conn == nil {
		return false
	}
	k.s.RememberWrite(k.cmd, p)
	k.s.LookUpAt(k.cmd, k.split.Place(0).Server)
	k.sendPart(receiver, k.s.OpenSlot(size), conn, 0)
	return true
}

// sendPart sends the request for one group of keys.
func (k *LongRequest) sendPart(receiver backend.Receiver, seq uint64, conn *backend.Conn, group int) {
	part := &k.parts[group]
	head := redcon.AppendBulk(redcon.AppendArray(k.buffer[:0], 1+part.keys*k.step), k.firstArgs[0])
	conn.SendPieces(receiver, seq, head, k.chunks.Take(&part.args), k.cmd.MayWrite(), k.cmd.Slow)
}

// NeedsWhole reports whether the parts cannot be sent as they are, for example because keys have moved since the first
// keys arrived. The result of Whole must then be executed like any other request.
func (k *LongRequest) NeedsWhole() bool {
	return k.needsWhole || k.snapshot != k.s.Servers().Snapshot()
}

// RequireWhole makes NeedsWhole true.
func (k *LongRequest) RequireWhole() { k.needsWhole = true }

// Whole puts a Complete request together again, and frees the parts. The result belongs to k.
func (k *LongRequest) Whole() []byte {
	if k.whole == nil {
		k.whole = k.join()
		k.Release()
		k.needsWhole = true
	}
	return k.whole
}

// argumentOrder returns the group of each argument, in the order of the request.
func (k *LongRequest) argumentOrder() []int32 {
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
func (k *LongRequest) join() []byte {
	parts := make([]Part, len(k.parts))
	for g := range parts {
		n := k.parts[g].keys * k.step
		parts[g] = Part{Keys: n, Reply: k.parts[g].args.Chunks([][]byte{redcon.AppendArray(nil, n)})}
	}
	whole := make([]byte, 0, k.elements.Passed()+headSize)
	whole = redcon.AppendBulk(redcon.AppendArray(whole, k.total), k.firstArgs[0])
	isHeader := true // the first piece is an array header, but the request already has its header
	MergeAll(func(piece []byte) {
		if !isHeader {
			whole = append(whole, piece...)
		}
		isHeader = false
	}, &Command{Kind: Values, Order: k.argumentOrder()}, parts)
	return whole
}
