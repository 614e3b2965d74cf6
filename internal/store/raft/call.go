package raftstore

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"ringmain/internal/hostname"
	"ringmain/internal/store/delay"
)

const (
	// raftTimeout is how long a request waits for a member that sends nothing at all, on a calm machine.
	raftTimeout = 2 * time.Second
	// A member gets more time to decode a long request: a second for each slowestRate bytes. After a timeout, Raft sends the same
	// entries again, which only adds to the work of a slow member.
	slowestRate = 64 << 10
	// maxIdle is how many unused connections to each member are kept. Each request needs its own, so a stall of a second needs many.
	maxIdle = 32
)

// unsent is the error if a request was not sent. It contains the reason. For errors.Is, it is equal to errTryAgain.
type unsent struct{ error }

func (unsent) Is(target error) bool { return target == errTryAgain }
func (u unsent) Unwrap() error      { return u.error }

// trip is a request on its way.
type trip struct {
	address string
	kind    byte
	body    []byte
	// isDecided is set by the first to decide whether the request is sent: the trip that has a connection, or the caller that gives up.
	isDecided atomic.Bool
	ended     chan struct{}

	// These fields are valid when ended is closed.
	result byte
	text   []byte
	err    error
}

// call sends a request to another member, and decodes the reply. If the request has certainly not been executed, the error is errTryAgain.
//
// It gives up when ctx ends, or when the member has been silent altogether for too long. The trip then goes on, so that a late reply
// costs no connection, and shows how late replies can be.
func (w *wire) call(ctx context.Context, address string, kind byte, request, reply any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	t := &trip{address: address, kind: kind, body: body, ended: make(chan struct{})}
	if !w.begin(t) {
		return unsent{net.ErrClosed}
	}
	if err := w.await(ctx, t); err != nil {
		if err = fmt.Errorf("%s: %w", address, err); t.isDecided.CompareAndSwap(false, true) {
			return unsent{err}
		}
		return err
	}
	switch {
	case t.err != nil:
		return t.err
	case t.result == resultOK:
		return json.Unmarshal(t.text, reply)
	case t.result == resultTryAgain:
		return errTryAgain
	}
	return fmt.Errorf("%s: %.300s", address, t.text)
}

// begin starts a trip, unless close was called.
func (w *wire) begin(t *trip) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil {
		return false
	}
	w.work.Go(func() {
		defer close(t.ended)
		t.result, t.text, t.err = w.travel(t)
	})
	return true
}

// await returns nil when a trip has ended, or the reason to give up.
func (w *wire) await(ctx context.Context, t *trip) error {
	tick := time.NewTicker(delay.Tick)
	defer tick.Stop()
	began, extra := w.peers.clock.Now(), raftTimeout-silence+time.Duration(len(t.body))*time.Second/slowestRate
	for {
		select {
		case <-t.ended:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
			if min(w.peers.clock.Now()-began, w.peers.silentFor(t.address)) >= w.peers.limit(t.address)+extra {
				w.forget(t.address) // a firewall may have forgotten the idle connections, too
				return errSilent
			}
		}
	}
}

// errSilent means that a member has sent nothing for too long.
var errSilent = errors.New("no answer in time")

// travel sends the request of a trip, and returns the reply.
func (w *wire) travel(t *trip) (result byte, text []byte, err error) {
	ctx, cancel := context.WithTimeout(w.ctx, longestWait)
	defer cancel()
	began := w.peers.clock.Now()
	if w.set.network != nil {
		if err := w.set.network(ctx, t.address, t.kind); err != nil {
			return 0, nil, unsent{err}
		}
	}
	c, isNew, err := w.connect(ctx, t.address)
	if err != nil {
		return 0, nil, unsent{err}
	}
	if !t.isDecided.CompareAndSwap(false, true) {
		if isNew { // the other member would soon close it, because no request arrives
			_ = c.Close()
		} else {
			w.keep(t.address, c)
		}
		return 0, nil, errTryAgain
	}
	stopWatching := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	result, text, err = exchange(c, binary.BigEndian.AppendUint64([]byte{t.kind}, w.cluster.Load()), t.body)
	if !stopWatching() { // the connection cannot be used again, even if the reply has arrived
		err = ctx.Err()
	}
	if err != nil {
		_ = c.Close()
		if ctx.Err() == nil {
			w.forget(t.address) // the idle connections to this member are probably broken, too
		}
		return 0, nil, fmt.Errorf("%s: %w", t.address, err)
	}
	w.keep(t.address, c)
	took := w.peers.clock.Now() - began
	w.peers.hear(t.address, func(p *peer) {
		if t.kind == askStatus || t.kind == askHeartbeat {
			p.delay.Note(took)
		}
	})
	return result, text, nil
}

// exchange sends a request, and reads the reply.
func exchange(c net.Conn, header, body []byte) (result byte, text []byte, err error) {
	if err = writeFrame(c, header, body); err != nil {
		return 0, nil, err
	}
	var reply [replyHeader]byte
	if _, err = io.ReadFull(c, reply[:]); err != nil {
		return 0, nil, err
	}
	text, err = readBody(c, reply[1:], maxFrame)
	return reply[0], text, err
}

// connect returns an idle connection to another member, or a new one.
func (w *wire) connect(ctx context.Context, address string) (c net.Conn, isNew bool, err error) {
	w.mu.Lock()
	if w.ctx.Err() != nil {
		w.mu.Unlock()
		return nil, false, net.ErrClosed
	}
	if list := w.idle[address]; len(list) > 0 {
		last := list[len(list)-1]
		w.idle[address] = list[:len(list)-1]
		if time.Since(last.since) < idleTime/2 {
			w.mu.Unlock()
			return last.Conn, false, nil
		}
		_ = last.Close()
	}
	w.mu.Unlock()
	var secure *tls.Config
	if w.set.ClientTLS != nil {
		secure = w.set.ClientTLS(address)
	}
	c, err = hostname.System.Connect(ctx, address, transferTime, secure)
	return c, true, err
}

// keep makes a connection available to later calls.
func (w *wire) keep(address string, c net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if list := w.idle[address]; w.ctx.Err() == nil && len(list) < maxIdle {
		w.idle[address] = append(list, idleConn{c, time.Now()})
		return
	}
	_ = c.Close()
}

// forget closes the idle connections to another member.
func (w *wire) forget(address string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.idle[address] {
		_ = c.Close()
	}
	delete(w.idle, address)
}
