package embedded

import (
	"errors"
	"net"
	"sync"
	"time"
)

const (
	// maxOutput is the maximum size of a client's unsent replies, in bytes. It is enough for the largest value.
	maxOutput = maxBulk + 1<<20
	// If more than busyOutput bytes of replies are unsent, the client's next command waits.
	busyOutput = 1 << 20
	// chunk is the number of bytes that are written to the connection at a time. Each chunk must be sent within
	// writeTimeout.
	chunk        = 256 << 10
	writeTimeout = 30 * time.Second
)

var errOutput = errors.New("the client has disconnected or reads too slowly")

// outbox queues the replies for a client, and sends them from its own goroutine. So the method Write never blocks.
// This is important, because miniredis locks all its data while it writes a reply.
type outbox struct {
	tcp net.Conn

	mu      sync.Mutex // guards the fields below
	changed *sync.Cond
	waiting []byte
	written int64 // total number of bytes that Write has received
	closing bool  // there will be no more replies
	failed  bool  // the connection is broken
}

func newOutbox(tcp net.Conn) *outbox {
	o := &outbox{tcp: tcp}
	o.changed = sync.NewCond(&o.mu)
	return o
}

// Write queues a copy of b.
func (o *outbox) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.written += int64(len(b))
	if len(o.waiting)+len(b) > maxOutput {
		o.fail()
	}
	if o.failed || o.closing {
		return 0, errOutput
	}
	o.waiting = append(o.waiting, b...)
	o.changed.Broadcast()
	return len(b), nil
}

// total returns the number of bytes that Write has received so far.
func (o *outbox) total() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.written
}

// waitForRoom waits until at most busyOutput bytes are unsent, or until the connection is broken.
func (o *outbox) waitForRoom() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.waiting) > busyOutput && !o.failed {
		o.changed.Wait()
	}
}

// close says that there will be no more replies. outbox.run then sends the remaining replies and ends.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closing = true
	o.changed.Broadcast()
}

// fail closes the connection and drops the unsent replies. The caller must have locked o.mu.
func (o *outbox) fail() {
	o.failed, o.waiting = true, nil
	_ = o.tcp.Close()
	o.changed.Broadcast()
}

// run sends the replies, and closes the connection at the end. It ends when close was called and all replies are sent,
// or when sending fails.
func (o *outbox) run() {
	defer func() { _ = o.tcp.Close() }()
	var sending []byte
	for {
		o.mu.Lock()
		for len(o.waiting) == 0 && !o.closing && !o.failed {
			o.changed.Wait()
		}
		if len(o.waiting) == 0 {
			o.mu.Unlock()
			return
		}
		sending, o.waiting = o.waiting, sending[:0]
		o.changed.Broadcast()
		o.mu.Unlock()
		if err := o.send(sending); err != nil {
			o.mu.Lock()
			o.fail()
			o.mu.Unlock()
			return
		}
		if cap(sending) > busyOutput {
			sending = nil
		}
	}
}

// send writes b to the connection, one chunk at a time.
func (o *outbox) send(b []byte) error {
	for len(b) > 0 {
		n := min(len(b), chunk)
		if err := o.tcp.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
			return err
		}
		if _, err := o.tcp.Write(b[:n]); err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}
