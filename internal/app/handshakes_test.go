package app

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/testkit/tier"
)

// At most two handshakes may run. A third client is refused while both have just begun. Once the first handshake is slow, it
// is cancelled for the third client.
func TestSlowHandshakeIsCancelledForANewClientOnlyAtTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHandshakes(2, nil)
		enter := func() (own *handshake, ended *error, ok bool) {
			var cause error
			own = &handshake{time.Now(), func(err error) { cause = err }, false}
			return own, &cause, h.enter(own)
		}
		first, firstEnd, _ := enter()
		time.Sleep(slowHandshake / 2) // synctest's clock
		second, secondEnd, ok := enter()
		if !ok {
			t.Fatal("the second handshake is refused")
		}
		if _, _, ok := enter(); ok || *firstEnd != nil {
			t.Errorf("a third is let in: %v, the first ends with %v", ok, *firstEnd)
		}
		time.Sleep(slowHandshake / 2)
		third, _, ok := enter()
		if !ok || *firstEnd != errHandshakeSlow || *secondEnd != nil {
			t.Errorf("a third is let in: %v, the first ends with %v, the second with %v", ok, *firstEnd, *secondEnd)
		}
		for _, own := range []*handshake{first, second, third} {
			h.leave(own)
		}
		if len(h.running) != 0 {
			t.Errorf("%d are left", len(h.running))
		}
	})
}

func TestSentinelListenersGetHalfOfTheHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, cancelled := newHandshakes(4, nil), ""
		enter := func(name string, sentinel bool) bool {
			return h.enter(&handshake{time.Now(), func(error) { cancelled += name }, sentinel})
		}
		if !enter("a", false) || !enter("b", true) || !enter("c", true) || enter("d", true) || !enter("e", false) {
			t.Fatal("exactly the third handshake of a Sentinel listener must be refused")
		}
		time.Sleep(slowHandshake) // synctest's clock
		if ok := enter("f", true); !ok || cancelled != "b" {
			t.Errorf("a later one is let in: %v, and %q is cancelled", ok, cancelled)
		}
	})
}

func TestHandshakeErrorsAreDescribed(t *testing.T) {
	for want, err := range map[string]error{
		"the client does not use TLS, which this address requires": tls.RecordHeaderError{},
		"the client closed the connection":                         io.EOF,
		"the handshake took longer than 10s":                       errHandshakeTimeout,
		"tls: failed to verify certificate: too old":               &tls.CertificateVerificationError{Err: errors.New("too old")},
		"the client ended the handshake, probably because it does not trust Ringmain's certificate (local error: tls: bad record MAC)": errors.New("local error: tls: bad record MAC"),
		"anything else": errors.New("anything else"),
	} {
		if _, text := describeHandshakeError(err); text != want {
			t.Errorf("%v: %q, want %q", err, text, want)
		}
	}
}

func TestEachTLSAlertIsSeparateKindOfHandshakeError(t *testing.T) {
	s := httptest.NewTLSServer(nil) // for its certificate, which the client does not trust
	defer s.Close()
	near, far := net.Pipe()
	var client sync.WaitGroup
	client.Go(func() {
		_ = tls.Client(far, &tls.Config{ServerName: "example.com"}).Handshake()
		_ = far.Close()
	})
	defer client.Wait()
	defer func() { _ = near.Close() }()
	err := tls.Server(near, &tls.Config{Certificates: s.TLS.Certificates}).Handshake()
	if kind, text := describeHandshakeError(err); kind != text || text != "remote error: tls: bad certificate" {
		t.Errorf("%q, %q", kind, text)
	}
}

func TestFailedHandshakesOfOneKindAreLoggedOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		a := &App{log: slog.New(slog.NewTextHandler(&log, nil))}
		c := &handshakeLog{app: a, logged: map[string]time.Time{}}
		for range 30 {
			c.refused("peer", "here", errHandshakeTimeout)
			c.refused("peer", "here", io.EOF)
			c.refused("peer", "here", errors.New("other"))
			time.Sleep(time.Second) // synctest's clock
		}
		// In 30 s, two kinds of errors are logged, three times each. io.EOF is not logged: the client has just
		// disconnected.
		if n := strings.Count(log.String(), "\n"); n != 6 {
			t.Errorf("%d lines:\n%s", n, log.String())
		}
		if n := a.refusedTLS.Load(); n != 90 {
			t.Errorf("%d are counted", n)
		}
	})
}

// A client connects, but sends nothing. When the program stops, it waits for this handshake, but no longer than
// finishTimeout.
func TestStoppingEndsRunningHandshakes(t *testing.T) {
	l, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var mu sync.Mutex
	var causes []error
	h := newHandshakes(10, func(_, _ string, err error) {
		mu.Lock()
		defer mu.Unlock()
		causes = append(causes, err)
	})
	var serving sync.WaitGroup
	begun := make(chan struct{})
	serving.Go(func() {
		take := func(c *netClient) {
			h.begin(c, "here", false, func() *tls.Config { return &tls.Config{} }, func(*netClient) { t.Error("a client is accepted without a handshake") })
			begun <- struct{}{}
		}
		if err := l.Serve(take, func(err error) { t.Error(err) }); err != nil {
			t.Error(err)
		}
	})
	c, err := net.Dial("tcp", l.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	<-begun
	began := time.Now()
	h.finish()
	if d := time.Since(began); d < finishTimeout || tier.IsTorture() && d > 9*time.Second {
		t.Errorf("finish took %v", d)
	}
	if len(causes) != 1 || causes[0] != errStopping {
		t.Errorf("refused because of %v", causes)
	}
	_ = l.Close()
	serving.Wait()
}
