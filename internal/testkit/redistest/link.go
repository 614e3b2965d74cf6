package redistest

import (
	"net"
	"sync"
	"time"
)

// maxHeld limits the number of bytes that a link keeps in one direction. At this limit, the link stops reading from the
// sender.
const maxHeld = 64 << 20

// Link is a connection through a Relay. Its directions are independent: if one side closes its connection, the link still
// delivers the data that this side has sent, followed by the end of the stream. If a side no longer accepts data, the link drops
// the data for this side. All methods may be called concurrently.
type Link struct {
	client, server *net.TCPConn
	pipes          [2]*pipe
	done           chan struct{}
}

// LinkGoroutines is the number of goroutines that a link uses until both directions have ended (see Done).
const LinkGoroutines = 5

// newLink returns a link between two connections. For each direction, held says whether the link keeps all data from the start,
// as after a call of Hold.
func newLink(client, server *net.TCPConn, held [2]bool) *Link {
	l := &Link{client: client, server: server, done: make(chan struct{})}
	l.pipes[ToServer] = newPipe(client, server, held[ToServer])
	l.pipes[ToClient] = newPipe(server, client, held[ToClient])
	return l
}

// run relays until both directions have ended.
func (l *Link) run() {
	var all sync.WaitGroup
	for _, p := range l.pipes {
		all.Go(p.read)
		all.Go(p.write)
	}
	all.Wait()
	_ = l.client.Close()
	_ = l.server.Close()
	close(l.done)
}

// Hold makes the link keep all data in direction d until Release is called. This includes data that the link has already read,
// but not delivered yet.
func (l *Link) Hold(d Direction) { l.pipes[d].set(func(p *pipe) { p.held = true }) }

// Release ends the effect of Hold, and delivers the data that the link has kept, even if the sender has closed its connection in
// the meantime.
func (l *Link) Release(d Direction) { l.pipes[d].set(func(p *pipe) { p.held = false }) }

// Delay delays all further data in direction d.
func (l *Link) Delay(d Direction, by time.Duration) {
	l.pipes[d].set(func(p *pipe) { p.delay = by })
}

// Held returns the number of bytes that the link keeps in direction d.
func (l *Link) Held(d Direction) int {
	p := l.pipes[d]
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.size
}

// Ended reports whether the sender in direction d has closed or reset the connection.
func (l *Link) Ended(d Direction) bool {
	p := l.pipes[d]
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ended
}

// Done returns a channel that is closed when both directions have ended.
func (l *Link) Done() <-chan struct{} { return l.done }

// ResetClient resets only the connection to the client. The server still gets the data that the client has sent before, as
// in a slow network. If Hold was called, the server gets this data after Release.
func (l *Link) ResetClient() {
	_ = l.client.SetLinger(0)
	_ = l.client.Close()
}

// Cut closes the connections to both sides normally, and drops held data.
func (l *Link) Cut() { l.close(false) }

// Reset resets the connections to both sides, so that both get ECONNRESET. It drops held data.
func (l *Link) Reset() { l.close(true) }

// close closes the connections to both sides, with a reset if reset is true.
func (l *Link) close(reset bool) {
	for _, p := range l.pipes {
		p.set(func(p *pipe) { p.broken, p.queue, p.size = true, nil, 0 })
	}
	for _, c := range []*net.TCPConn{l.client, l.server} {
		if reset {
			_ = c.SetLinger(0)
		} else {
			_ = c.CloseWrite() // Close alone would send a reset if there is unread input
		}
		_ = c.Close()
	}
}

// chunk is data in the queue of a pipe. due is the earliest time at which the pipe delivers this data.
type chunk struct {
	b   []byte
	due time.Time
}

// pipe is one direction of a link. read fills the queue, and write empties it.
type pipe struct {
	from, to *net.TCPConn
	filters  []Filter // set before read starts, and only used by read
	rate     int      // in bytes per second, or 0 for no limit; set before write starts

	mu      sync.Mutex
	changed sync.Cond // signals that one of the fields below has changed
	queue   []chunk
	size    int // bytes in queue, and in the current write
	held    bool
	delay   time.Duration
	ended   bool // there will be no more data
	broken  bool // nothing can be delivered any more
}

func newPipe(from, to *net.TCPConn, held bool) *pipe {
	p := &pipe{from: from, to: to, held: held}
	p.changed.L = &p.mu
	return p
}

// set changes fields of the pipe, and wakes all goroutines that wait for a change.
func (p *pipe) set(change func(*pipe)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(p)
	p.changed.Broadcast()
}

// read reads data from the sender, and adds it to the queue, until the sender's connection ends.
func (p *pipe) read() {
	buffer := make([]byte, 64<<10)
	var messages messages
	for {
		n, err := p.from.Read(buffer)
		b := append([]byte(nil), buffer[:n]...)
		if len(p.filters) > 0 {
			b = messages.filtered(b, err != nil, p.filters)
		}
		p.mu.Lock()
		for len(b) > 0 && p.size >= maxHeld && !p.broken {
			p.changed.Wait()
		}
		if len(b) > 0 && !p.broken {
			p.queue = append(p.queue, chunk{b, time.Now().Add(p.delay)})
			p.size += len(b)
		}
		p.ended = p.ended || err != nil
		p.changed.Broadcast()
		p.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// write delivers the data in the queue to the receiver.
func (p *pipe) write() {
	for {
		c, ok := p.next()
		if !ok {
			p.finish()
			return
		}
		if p.rate > 0 {
			time.Sleep(time.Duration(len(c.b)) * time.Second / time.Duration(p.rate))
		}
		_, err := p.to.Write(c.b)
		p.set(func(p *pipe) {
			p.size -= len(c.b)
			if err != nil || p.broken {
				p.broken, p.queue, p.size = true, nil, 0
			}
		})
	}
}

// next waits until it is time to deliver a chunk, and returns this chunk. It returns false if there will be no more chunks.
func (p *pipe) next() (chunk, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.broken:
			return chunk{}, false
		case p.held:
		case len(p.queue) > 0:
			c := p.queue[0]
			wait := time.Until(c.due)
			if wait <= 0 {
				p.queue = p.queue[1:]
				return c, true
			}
			timer := time.AfterFunc(wait, func() { p.set(func(*pipe) {}) }) // wakes the call of Wait below
			p.changed.Wait()
			timer.Stop()
			continue
		case p.ended:
			return chunk{}, false
		}
		p.changed.Wait()
	}
}

// finish delivers the end of the stream. If nothing can be delivered any more, finish does nothing.
func (p *pipe) finish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.broken {
		_ = p.to.CloseWrite()
	}
}
