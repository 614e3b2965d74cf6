package scripts

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/servererr"
	"ringmain/resp"
)

// valkeyVersion is the redis_version of every Valkey.
const valkeyVersion = "7.2.4"

// Source is a server that a Recall can ask.
type Source struct {
	Facts *backend.Facts
	Conn  *backend.Conn
}

// mayShow reports whether a server may have SCRIPT SHOW. Its version is not known before its first connection is ready.
func (k *Known) mayShow(s Source) bool {
	version := s.Facts.Version()
	return version == valkeyVersion && !k.refusesShow[s.Facts.Process()] || version == "" && !s.Conn.Ready()
}

// Recall asks servers for the text of a script that no loop has. It implements backend.Receiver; the sequence number is the index
// of the server in sources.
type Recall struct {
	Digest Digest
	// Ended is set when the script is known, or no server has shown it. Then is called at that moment, unless it is nil.
	Ended bool
	Then  func()

	known   *Known
	sources []Source
	flushes uint64 // Shared.flushes at the beginning
	replies [][]byte
	pending int
}

// Recall sends SCRIPT SHOW to those of the sources that may supply the script. It takes over the slice.
func (k *Known) Recall(d Digest, sources []Source) *Recall {
	sources = slices.DeleteFunc(sources, func(s Source) bool { return k.tooLarge[d] || !k.mayShow(s) })
	r := &Recall{Digest: d, known: k, sources: sources, flushes: k.Shared.flushes.Load(), pending: len(sources)}
	r.replies = make([][]byte, len(sources))
	r.Ended = len(sources) == 0
	if r.Ended {
		return r
	}
	request := resp.AppendCommand(nil, "SCRIPT", "SHOW", string(d[:]))
	for i, s := range sources {
		s.Conn.Send(r, uint64(i), request, false, false)
	}
	return r
}

// Reply implements backend.Receiver.
func (r *Recall) Reply(i uint64, b []byte, last bool) {
	const framing = 32
	if len(r.replies[i]) <= MaxBody+framing {
		r.replies[i] = append(r.replies[i], b...)
	}
	if !last {
		return
	}
	k, reply := r.known, r.replies[i]
	r.replies[i] = nil
	body, ok := resp.Bulk(reply)
	switch {
	case servererr.OfReply(reply).IsAboutCommand():
		k.refusesShow = remember(k.refusesShow, r.sources[i].Facts.Process())
	case len(reply) > MaxBody+framing || len(body) > MaxBody:
		k.tooLarge = remember(k.tooLarge, r.Digest)
		r.End()
	case ok && DigestOf(body) == r.Digest && k.Shared.flushes.Load() == r.flushes:
		k.Pin(k.Keep(body))
		r.End()
	}
	r.answered()
}

// Failed implements backend.Receiver.
func (r *Recall) Failed(uint64, *backend.Failure) { r.answered() }

func (r *Recall) answered() {
	r.pending--
	if r.pending == 0 {
		r.End()
	}
}

// End gives up on the servers that have not answered. Their replies can still supply the script to later calls.
func (r *Recall) End() {
	if r.Ended {
		return
	}
	r.Ended = true
	if r.Then != nil {
		r.Then()
	}
}
