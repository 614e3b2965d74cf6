package hostname

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
)

func TestUnchangedServiceNameCostsOneQueryAndAChangeIsStillSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const host = "redis-0.redis.shop.svc"
		var asked []string
		present := answers("10.0.0.1")
		names := &serviceNames{
			lookUp: func(ctx context.Context, network, host string) ([]netip.Addr, error) {
				asked = append(asked, network+" "+host)
				return present(ctx)
			},
			canonical: func(_ context.Context, host string) (string, error) {
				asked = append(asked, "domain")
				return host + ".cluster.local.", nil
			},
		}
		b := &Book{confirm: names.confirm, Resolve: func(ctx context.Context, _ string) ([]netip.Addr, error) {
			asked = append(asked, "search")
			return present(ctx)
		}}
		if _, err := b.LookUp(t.Context(), host); err != nil {
			t.Fatal(err)
		}
		refresh := func(want ...string) (hasLeft bool) {
			t.Helper()
			pass(refreshInterval)
			asked = nil
			b.HasLeft(host+":6379", "10.0.0.1:6379")
			if pass(0); !slices.Equal(asked, want) {
				t.Errorf("asked %q, want %q", asked, want)
			}
			return b.HasLeft(host+":6379", "10.0.0.1:6379")
		}
		const short = "ip4 " + host + ".cluster.local."
		if refresh("domain", short) || refresh(short) {
			t.Error("an unchanged name has left")
		}
		if present = answers("10.0.0.2"); !refresh(short, "search") {
			t.Error("the new address is not noticed")
		}
		present = denies
		refresh(short, "search")
		if _, failure := b.Known(host + ":6379"); !isDenial(failure) {
			t.Errorf("after the name has gone: %v", failure)
		}
	})
}

func TestOnlyServiceNamesThatTheSearchListCompletesAreConfirmed(t *testing.T) {
	known := []netip.Addr{netip.MustParseAddr("10.0.0.1")}
	for host, canonical := range map[string]string{"db.example": "db.example.", "db.shop.svc": "db.example.", "a.shop.svc": "a.shop.svcs.example."} {
		names := &serviceNames{
			lookUp:    func(context.Context, string, string) ([]netip.Addr, error) { return known, nil },
			canonical: func(context.Context, string) (string, error) { return canonical, nil },
		}
		if names.confirm(t.Context(), host, known) {
			t.Errorf("%s is confirmed as %s", host, canonical)
		}
	}
}
