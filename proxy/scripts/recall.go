package scripts

import (
	"ringmain/internal/backend"
	"ringmain/resp"
)

// valkeyVersion is the redis_version of every Valkey.
const valkeyVersion = "7.2.4"

// MayShow reports whether a server may have SCRIPT SHOW. Its version is not known before its first connection is ready.
func MayShow(facts *backend.Facts, conn *backend.Conn) bool {
	return facts.Version() == valkeyVersion || facts.Version() == "" && !conn.Ready()
}

// Recall asks servers for the text of a script that no loop has. It implements backend.Receiver; the sequence number is the index
// of the server's connection.
type Recall struct {
	Digest Digest
	// Ended is set when the script is known, or no server has shown it. Then is called at that moment, unless it is nil.
	Ended bool
	Then  func()

	known   *Known
	flushes uint64 // Shared.flushes at the beginning
	replies [][]byte
	pending int
}

// Recall sends SCRIPT SHOW on each of the connections.
func (k *Known) Recall(d Digest, conns []*backend.Conn) *Recall {
	r := &Recall{Digest: d, known: k, flushes: k.Shared.flushes.Load(), replies: make([][]byte, len(conns)), pending: len(conns)}
	r.Ended = len(conns) == 0
	request := resp.AppendCommand(nil, "SCRIPT", "SHOW", string(d[:]))
	for i, conn := range conns {
		conn.Send(r, uint64(i), request, false, false)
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
	body, ok := resp.Bulk(r.replies[i])
	r.replies[i] = nil
	if ok && DigestOf(body) == r.Digest && r.known.Shared.flushes.Load() == r.flushes {
		if script := r.known.Keep(body); script != nil {
			r.known.Pin(script)
		}
		r.end()
	}
	r.answered()
}

// Failed implements backend.Receiver.
func (r *Recall) Failed(uint64, *backend.Failure) { r.answered() }

func (r *Recall) answered() {
	r.pending--
	if r.pending == 0 {
		r.end()
	}
}

func (r *Recall) end() {
	if r.Ended {
		return
	}
	r.Ended = true
	if r.Then != nil {
		r.Then()
	}
}
