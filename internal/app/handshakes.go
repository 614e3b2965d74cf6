package app

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/health"
)

const (
	// handshakeTimeout is the maximum duration of a handshake.
	handshakeTimeout = 10 * time.Second
	// maxHandshakes is the maximum number of handshakes at the same time, on all listeners together.
	// Each handshake needs two file descriptors and a goroutine.
	maxHandshakes = 1024
	// If another client connects while maxHandshakes handshakes are running, Ringmain checks the
	// oldest handshake. If this handshake has taken slowHandshake or longer, Ringmain cancels it and
	// accepts the new client. So slow clients cannot keep other clients from connecting.
	slowHandshake = time.Second
	// When the program stops, it waits up to finishTimeout for the handshakes that are still running.
	finishTimeout = time.Second
)

var (
	errHandshakeTimeout = errors.New("the handshake took longer than " + handshakeTimeout.String())
	errHandshakeSlow    = errors.New("the handshake was slow, and other clients were waiting")
	errTooMany          = errors.New("too many handshakes at the same time")
	errStopping         = errors.New("the proxy is stopping")
)

// handshakes runs the TLS handshakes of accepted connections, each on its own goroutine.
type handshakes struct {
	limit     int
	onFailure func(peer, listener string, err error)
	ctx       context.Context // all handshakes end when this context ends
	cancel    context.CancelCauseFunc
	work      sync.WaitGroup
	// undecided has the clients that may still begin a handshake. They take no place among the running ones.
	undecided firstBytes

	mu      sync.Mutex
	running []*handshake // the oldest first
}

// handshake is a running TLS handshake.
type handshake struct {
	began    time.Time
	cancel   context.CancelCauseFunc
	sentinel bool // on a Sentinel listener
}

// newHandshakes prepares the TLS handshakes of all listeners. limit is the maximum number of
// handshakes at the same time. onFailure is called after each failed handshake, on any goroutine.
func newHandshakes(limit int, onFailure func(peer, listener string, err error)) *handshakes {
	h := &handshakes{limit: limit, onFailure: onFailure, undecided: firstBytes{limit: limit, timeout: handshakeTimeout}}
	h.ctx, h.cancel = context.WithCancelCause(context.Background())
	return h
}

// begin starts the handshake of c, and calls f(c) if the handshake succeeds. It does not block.
func (h *handshakes) begin(c *netClient, listener string, sentinel bool, cfg func() *tls.Config, f func(*netClient)) {
	ctx, cancel := context.WithCancelCause(h.ctx)
	own := &handshake{time.Now(), cancel, sentinel}
	if !h.enter(own) {
		cancel(nil)
		peer := c.RemoteAddr()
		c.Refuse(nil)
		h.onFailure(peer, listener, errTooMany)
		return
	}
	h.work.Go(func() {
		defer cancel(nil)
		defer h.leave(own)
		timed, stop := context.WithTimeoutCause(ctx, handshakeTimeout, errHandshakeTimeout)
		defer stop()
		peer := c.RemoteAddr()
		err := c.Handshake(timed, cfg())
		switch {
		case err == nil:
			f(c)
		case timed.Err() != nil:
			h.onFailure(peer, listener, context.Cause(timed))
		default:
			h.onFailure(peer, listener, err)
		}
	})
}

// enter registers a handshake. It returns false if too many other handshakes are running, and none
// of these is slow. Sentinel listeners get only half of the limit, and at that half replace only their own handshakes.
func (h *handshakes) enter(own *handshake) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	rivals, limit := h.running, h.limit
	if own.sentinel {
		sentinels := slices.DeleteFunc(slices.Clone(h.running), func(other *handshake) bool { return !other.sentinel })
		if half := max(1, h.limit/2); len(sentinels) >= half {
			rivals, limit = sentinels, half
		}
	}
	if len(rivals) >= limit {
		oldest := rivals[0]
		if own.began.Sub(oldest.began) < slowHandshake {
			return false
		}
		oldest.cancel(errHandshakeSlow)
		h.running = slices.DeleteFunc(h.running, func(other *handshake) bool { return other == oldest })
	}
	h.running = append(h.running, own)
	return true
}

// leave removes a handshake from the list of running handshakes.
func (h *handshakes) leave(own *handshake) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if i := slices.Index(h.running, own); i >= 0 {
		h.running = slices.Delete(h.running, i, i+1)
	}
}

// finish waits for the running handshakes, but no longer than finishTimeout. Do not call begin
// after finish.
func (h *handshakes) finish() {
	timeout := time.AfterFunc(finishTimeout, func() { h.cancel(errStopping) })
	defer timeout.Stop()
	h.undecided.finish()
	h.work.Wait()
}

// stop cancels all handshakes.
func (h *handshakes) stop() error {
	h.cancel(errStopping)
	h.undecided.finish()
	h.work.Wait()
	return nil
}

// describeHandshakeError returns a text for the log, and the kind of the error. In each
// handshakeLogInterval, Ringmain logs only one error of each kind.
func describeHandshakeError(err error) (kind, text string) {
	var plain tls.RecordHeaderError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(err, &plain):
		return "plain text", "the client does not use TLS, which this address requires"
	case errors.As(err, &certificate):
		return "certificate", err.Error()
	case health.IsTLSAlert(err):
		return err.Error(), err.Error() // the text contains the name of the alert, so each alert is a kind of its own
	case strings.HasSuffix(err.Error(), "tls: bad record MAC"):
		// A client with OpenSSL that does not trust the certificate sends its alert in plain text,
		// although TLS 1.3 requires encryption. So the alert cannot be decrypted.
		return "alert", "the client ended the handshake, probably because it does not trust Ringmain's certificate (" + err.Error() + ")"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "end", "the client closed the connection"
	case errors.Is(err, errHandshakeTimeout), errors.Is(err, errHandshakeSlow), errors.Is(err, errTooMany), errors.Is(err, errStopping):
		return err.Error(), err.Error()
	}
	return "other", err.Error()
}

// handshakeLogInterval is the minimum time between two log messages about the same kind of error.
const handshakeLogInterval = 10 * time.Second

// handshakeLog logs failed handshakes. Its methods may be called by any goroutine.
type handshakeLog struct {
	app    *App
	mu     sync.Mutex
	logged map[string]time.Time // the time of the last message for each kind of error
	seen   int64                // the number of failed handshakes
}

// maxLoggedError is the maximum length of an error in the log, in bytes. There must be a limit,
// because an error can contain text from the client.
const maxLoggedError = 300

// refused counts a failed handshake, and logs the error. The log level is only debug if an error of
// the same kind was logged a short time ago, or if the client has closed the connection.
func (c *handshakeLog) refused(peer, listener string, err error) {
	c.app.refusedTLS.Add(1)
	kind, text := describeHandshakeError(err)
	c.mu.Lock()
	c.seen++
	seen, now := c.seen, time.Now()
	if kind == "end" || now.Sub(c.logged[kind]) < handshakeLogInterval {
		c.mu.Unlock()
		c.app.log.Debug("TLS handshake with a client failed", "client", peer, "listener", listener, "cause", text)
		return
	}
	c.logged[kind] = now
	c.mu.Unlock()
	if len(text) > maxLoggedError {
		text = text[:maxLoggedError] + "…"
	}
	c.app.log.Warn("TLS handshake with a client failed", "client", peer, "listener", listener, "cause", text, "seen", seen)
}
