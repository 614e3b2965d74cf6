package health

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"ringmain/internal/serverinfo"
)

// This file connects to a Target with OptionalTLS. Package serverinfo explains the method.

var (
	errNotPlain = errors.New("the server does not answer in plain text")
	errSwitched = errors.New("the server has turned TLS off during the handshake")
)

// dialEither connects with or without TLS, whichever the server speaks.
func (t *Target) dialEither(ctx context.Context, limit time.Duration) (net.Conn, error) {
	secure := *t
	secure.OptionalTLS = false
	plain := secure
	plain.TLS = nil
	if t.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	for began, repeated := time.Now(), 0; ; repeated++ {
		conn, err := plain.dialIfPlain(ctx, limit)
		if errors.Is(err, errNotPlain) {
			conn, err = secure.dialUnlessPlain(ctx, limit, &plain)
		}
		again := errors.Is(err, errSwitched) || serverinfo.MaySwitch(err, repeated, time.Since(began), limit)
		if !again || !pause(ctx, serverinfo.SwitchPoll) {
			return conn, err
		}
	}
}

// dialIfPlain returns a connection on which the server has answered in plain text. t must have no TLS.
func (t *Target) dialIfPlain(ctx context.Context, limit time.Duration) (net.Conn, error) {
	conn, err := t.dialWithin(ctx, limit)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	_, _ = io.WriteString(conn, serverinfo.PlainPing) // after an error, the read fails, too
	line, _ := bufio.NewReaderSize(conn, serverinfo.MaxPong).ReadSlice('\n')
	pong := serverinfo.ReadPong(line)
	if stop() && pong == serverinfo.Plain {
		return conn, nil
	}
	_ = conn.Close()
	if pong == serverinfo.PlainRefusal {
		return t.dialWithin(ctx, limit)
	}
	return nil, cmp.Or(ctx.Err(), errNotPlain)
}

// dialUnlessPlain connects with TLS. It returns errSwitched if the handshake is late, and the server answers in plain text after all.
func (t *Target) dialUnlessPlain(ctx context.Context, limit time.Duration, plain *Target) (net.Conn, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel(nil)
	asking.Go(func() {
		if !pause(ctx, serverinfo.LateHandshake) {
			return
		}
		if conn, err := plain.dialIfPlain(ctx, limit); err == nil {
			_ = conn.Close()
			cancel(errSwitched)
		}
	})
	conn, err := t.dialWithin(ctx, limit)
	if err != nil && errors.Is(context.Cause(ctx), errSwitched) {
		return nil, errSwitched
	}
	return conn, err
}

// pause waits for d. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
