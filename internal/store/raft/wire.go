package raftstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Members send each other requests. Each member receives all requests of the other members on one port. A request has
// four parts: its kind (one byte), the ID of the sender's cluster (eight bytes, 0 if the sender belongs to no cluster),
// the length of the body (four bytes), and the body in JSON. A reply has three parts: a result (one byte), the length of
// the body (four bytes), and the body.

// Kinds of requests. Those of Raft itself are in transport.go.
const (
	askStatus    = 'i'
	askJoin      = 'j'
	askHeartbeat = 'p'
	askRegister  = 'r'
	askTrial     = 't'
)

// Results of requests.
const (
	resultOK       = 0
	resultTryAgain = 1 // the request has not been executed
	resultError    = 2 // the body is the error's text
)

const (
	requestHeader = 1 + 8 + 4
	replyHeader   = 1 + 4
	// maxFrame is the maximum size of a body in bytes. maxEntries is the maximum number of entries that Raft sends in one
	// request. A body has room for maxEntries entries with the longest texts, or for a snapshot.
	maxFrame   = 32 << 20
	maxEntries = 16

	maxConnections = 256
	// If no request arrives on a connection for idleTime, the receiving member closes the connection. The sending member
	// only uses the connection again if less than half of idleTime has passed.
	idleTime     = 2 * time.Minute
	transferTime = 10 * time.Second // maximum time to send or receive a body
)

// wire sends requests to other members, and receives requests from them. It implements raft.Transport.
type wire struct {
	set     *Settings
	cluster *atomic.Uint64
	answer  func(ctx context.Context, kind byte, body []byte) (any, error)
	receive func(context.Context, raft.RPC) (any, error) // like answer, for the requests of Raft itself
	peers   *peers
	ctx     context.Context // ends when close is called
	cancel  context.CancelFunc
	work    sync.WaitGroup

	consumer           chan raft.RPC
	onLibraryHeartbeat atomic.Pointer[func(raft.RPC)]

	mu       sync.Mutex
	listener net.Listener
	serving  map[net.Conn]struct{}
	idle     map[string][]idleConn // connections to other members; the one that was used last is at the end
}

type idleConn struct {
	net.Conn
	since time.Time
}

func newWire(set *Settings, cluster *atomic.Uint64, answer func(context.Context, byte, []byte) (any, error)) *wire {
	w := &wire{set: set, cluster: cluster, answer: answer, peers: newPeers(set),
		consumer: make(chan raft.RPC), serving: map[net.Conn]struct{}{}, idle: map[string][]idleConn{}}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

// listen begins to serve other members.
func (w *wire) listen() error {
	address := cmp.Or(w.set.Listen, w.set.Address)
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("topology.raft: cannot listen on %s: %w; `address` must be an address of this machine with a free port, or else set `listen`", address, err)
	}
	w.listener = l
	w.work.Go(func() {
		for w.ctx.Err() == nil {
			c, err := l.Accept()
			if err != nil {
				select { // there are too many open files, or close was called
				case <-w.ctx.Done():
				case <-time.After(retryAfter):
				}
				continue
			}
			if !w.track(c) {
				_ = c.Close()
				continue
			}
			w.work.Go(func() {
				defer w.untrack(c)
				w.serve(c)
			})
		}
	})
	return nil
}

// close closes all connections, and waits until the requests from other members have ended.
func (w *wire) close() {
	w.cancel()
	w.mu.Lock()
	if w.listener != nil {
		_ = w.listener.Close()
	}
	for c := range w.serving {
		_ = c.Close()
	}
	for _, list := range w.idle {
		for _, c := range list {
			_ = c.Close()
		}
	}
	w.idle = nil
	w.mu.Unlock()
	w.work.Wait()
}

// track remembers a connection from another member, so that wire.close can close it. It returns false if there are too
// many connections, or if close was called.
func (w *wire) track(c net.Conn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil || len(w.serving) >= maxConnections {
		return false
	}
	w.serving[c] = struct{}{}
	return true
}

func (w *wire) untrack(c net.Conn) {
	_ = c.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.serving, c)
}

// serve executes the requests of a connection.
func (w *wire) serve(c net.Conn) {
	_ = c.SetDeadline(time.Now().Add(transferTime))
	if w.set.ServerTLS != nil {
		secure := tls.Server(c, w.set.ServerTLS())
		if secure.HandshakeContext(w.ctx) != nil { // the other member logs the error
			return
		}
		c = secure
	}
	var header [requestHeader]byte
	for {
		if _, err := io.ReadFull(c, header[:]); err != nil {
			return
		}
		_ = c.SetDeadline(time.Now().Add(transferTime))
		kind, cluster := header[0], binary.BigEndian.Uint64(header[1:])
		body, err := readBody(c, header[9:], limitOf(kind))
		if err != nil {
			return
		}
		result, reply := w.execute(kind, cluster, body)
		_ = c.SetDeadline(time.Now().Add(transferTime)) // Raft may have taken a long time to answer
		if err := writeFrame(c, []byte{result}, reply); err != nil {
			return
		}
		_ = c.SetDeadline(time.Now().Add(idleTime))
	}
}

// execute executes a request from another member. cluster is the ID of the sender's cluster.
func (w *wire) execute(kind byte, cluster uint64, body []byte) (result byte, reply []byte) {
	var answer any
	var err error
	own := w.cluster.Load()
	sameCluster := own != 0 && own == cluster
	otherCluster := own != 0 && cluster != 0 && own != cluster // if one of them is 0, that member is new and belongs to no cluster
	switch {
	case isRaft(kind) && !sameCluster, otherCluster && kind != askStatus:
		err = fmt.Errorf("%s has data of another Raft cluster, or none", w.set.Address)
	case isRaft(kind):
		var rpc raft.RPC
		if rpc, err = decodeRPC(kind, body); err == nil {
			answer, err = w.receive(w.ctx, rpc)
		}
	default:
		answer, err = w.answer(w.ctx, kind, body)
	}
	if err == nil {
		reply, err = json.Marshal(answer)
	}
	switch {
	case err == nil:
		return resultOK, reply
	case errors.Is(err, errTryAgain):
		return resultTryAgain, nil
	}
	return resultError, []byte(err.Error())
}

// limitOf returns the maximum size in bytes for the body of a request of the given kind.
func limitOf(kind byte) int {
	switch kind {
	case askStatus, askJoin, askHeartbeat, askTrial, raftVote, raftPreVote, raftTimeoutNow:
		return 64 << 10
	case askRegister:
		return 2 * (maxText + maxName)
	}
	return maxFrame
}

// readBody reads a body. length has the encoded length of the body. readBody allocates memory only for bytes that have
// arrived, not for the whole announced length.
func readBody(from io.Reader, length []byte, most int) ([]byte, error) {
	n := int64(binary.BigEndian.Uint32(length))
	if n > int64(most) {
		return nil, fmt.Errorf("%d bytes are too many", n)
	}
	var b bytes.Buffer
	if _, err := io.CopyN(&b, from, n); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

func writeFrame(to io.Writer, header, body []byte) error {
	if len(body) > maxFrame {
		return fmt.Errorf("%d bytes are too many", len(body))
	}
	b := binary.BigEndian.AppendUint32(append(make([]byte, 0, len(header)+4+len(body)), header...), uint32(len(body)))
	_, err := to.Write(append(b, body...))
	return err
}

// decoded decodes the request in a body, and calls f with it.
func decoded[R, A any](body []byte, f func(*R) (A, error)) (any, error) {
	r := new(R)
	if err := json.Unmarshal(body, r); err != nil {
		return nil, fmt.Errorf("the request is invalid: %w", err)
	}
	return f(r)
}

func unknownKind(kind byte) error {
	return fmt.Errorf("unknown request %q: the members run different versions", kind)
}
