package hostname

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type resolveFunc = func(context.Context) ([]netip.Addr, error)

func answers(ip string) resolveFunc {
	return func(context.Context) ([]netip.Addr, error) { return []netip.Addr{netip.MustParseAddr(ip)}, nil }
}

func after(d time.Duration, then resolveFunc) resolveFunc {
	return func(ctx context.Context) ([]netip.Addr, error) {
		<-time.After(d)
		return then(ctx)
	}
}

func fails(context.Context) ([]netip.Addr, error) {
	return nil, &net.DNSError{Err: "server misbehaving", IsTemporary: true}
}

func denies(context.Context) ([]netip.Addr, error) {
	return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
}

func hangs(ctx context.Context) ([]netip.Addr, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// testBook is a Book whose resolver can be replaced.
type testBook struct {
	Book
	t       *testing.T
	resolve atomic.Value
}

func newTestBook(t *testing.T, first resolveFunc) *testBook {
	b := &testBook{t: t}
	b.resolve.Store(first)
	b.Resolve = func(ctx context.Context, _ string) ([]netip.Addr, error) { return b.resolve.Load().(resolveFunc)(ctx) }
	return b
}

// withBook runs a test with a simulated clock, and a Book that knows the name db as 10.0.0.1.
func withBook(t *testing.T, test func(*testing.T, *testBook)) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBook(t, answers("10.0.0.1"))
		b.expect("10.0.0.1", 0)
		test(t, b)
		pass(lookUpTimeout)
	})
}

// pass advances the simulated clock.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (b *testBook) expect(ip string, takes time.Duration) {
	b.t.Helper()
	began := time.Now()
	if ips, err := b.LookUp(b.t.Context(), "db"); fmt.Sprint(ips) != "["+ip+"]" || time.Since(began) != takes {
		b.t.Errorf("got %v, %v after %v, want %s after %v", ips, err, time.Since(began), ip, takes)
	}
}

func TestLastAddressesOutliveAFailingResolver(t *testing.T) {
	for _, outage := range []resolveFunc{fails, denies} {
		withBook(t, func(t *testing.T, b *testBook) {
			b.resolve.Store(outage)
			b.expect("10.0.0.1", 0)
			if _, failure := b.Known("db:1"); failure == nil {
				t.Error("the failure is not reported")
			}
			if _, err := b.LookUp(t.Context(), "other"); err == nil {
				t.Error("an unknown name has an address")
			}
			b.resolve.Store(answers("10.0.0.2"))
			b.expect("10.0.0.2", 0)
		})
	}
}

func TestHangingResolverDelaysOnlyTheFirstConnection(t *testing.T) {
	withBook(t, func(t *testing.T, b *testBook) {
		b.resolve.Store(hangs)
		b.expect("10.0.0.1", patience)
		for range 30 {
			b.expect("10.0.0.1", 0)
			pass(time.Second)
		}
		b.resolve.Store(answers("10.0.0.2"))
		b.Prepare("db:1")
		pass(refreshInterval)
		b.Prepare("db:1")
		pass(lookUpTimeout)
		if ips, failure := b.Known("db:1"); fmt.Sprint(ips) != "[10.0.0.2]" || failure != nil {
			t.Errorf("after the outage: %v, %v", ips, failure)
		}
	})
}

func TestLateAnswerCountsUnlessItIsOvertaken(t *testing.T) {
	withBook(t, func(t *testing.T, b *testBook) {
		b.resolve.Store(after(5*time.Second, answers("10.0.0.2")))
		b.expect("10.0.0.1", patience)
		pass(5 * time.Second)
		b.expect("10.0.0.2", 0)
		pass(refreshInterval)
		b.resolve.Store(answers("10.0.0.3"))
		b.Prepare("db:1")
		pass(5 * time.Second)
		if ips, _ := b.Known("db:1"); fmt.Sprint(ips) != "[10.0.0.3]" {
			t.Errorf("the addresses are %v", ips)
		}
	})
}

func TestDeniedNameOnlyLeadsToItsFormerProcess(t *testing.T) {
	withBook(t, func(t *testing.T, b *testBook) {
		b.resolve.Store(fails)
		b.expect("10.0.0.1", 0)
		if err := errors.Join(b.Admit("db:1", "first"), b.Admit("db:1", "restarted")); err != nil {
			t.Error("while the resolver fails:", err)
		}
		b.resolve.Store(denies)
		b.expect("10.0.0.1", 0)
		if err := b.Admit("db:1", "restarted"); err != nil {
			t.Error("the same process:", err)
		}
		if err := b.Admit("db:1", "stranger"); !errors.Is(err, ErrTaken) {
			t.Error("another process:", err)
		}
		if ips, err := b.LookUp(t.Context(), "db"); err == nil {
			t.Error("the name still has", ips)
		}
		b.resolve.Store(answers("10.0.0.1"))
		b.expect("10.0.0.1", 0)
		if err := b.Admit("db:1", "stranger"); err != nil {
			t.Error("once the name is back:", err)
		}
	})
}

func TestPeerHasLeftOnlyWhenTheNameHasOtherAddresses(t *testing.T) {
	withBook(t, func(t *testing.T, b *testBook) {
		for i, step := range []struct {
			resolve resolveFunc
			left    bool
		}{{fails, false}, {denies, false}, {hangs, false}, {answers("10.0.0.2"), true}, {answers("10.0.0.1"), false}} {
			b.resolve.Store(step.resolve)
			pass(refreshInterval)
			b.HasLeft("db:1", "10.0.0.1:1")
			synctest.Wait()
			if left := b.HasLeft("db:1", "10.0.0.1:1"); left != step.left {
				t.Errorf("step %d: %v", i, left)
			}
		}
	})
}
