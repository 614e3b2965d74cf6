package discovery

import (
	"context"
	"net/netip"
	"slices"
	"sync"
)

// maxIdentified is how many servers identifyAll asks at the same time.
const maxIdentified = 32

// twins finds the IPv6 addresses of servers that also have an IPv4 address. Such a server must only count once.
type twins struct {
	all []netip.AddrPort // the latest addresses
	// isTwin has the verdicts on the IPv6 addresses in all. undecided is set if one is missing.
	isTwin    map[netip.AddrPort]bool
	undecided bool
}

// without returns sorted addresses without twins, and without the IPv6 addresses that may be twins. identify is as in NameSettings.
func (t *twins) without(ctx context.Context, all []netip.AddrPort, identify func(context.Context, string) string) []netip.AddrPort {
	first6 := slices.IndexFunc(all, func(a netip.AddrPort) bool { return a.Addr().Is6() })
	if first6 <= 0 || identify == nil {
		*t = twins{isTwin: map[netip.AddrPort]bool{}}
		for _, a := range all {
			t.isTwin[a] = false
		}
		return all
	}
	if t.undecided || !slices.Equal(t.all, all) {
		t.judge(all, first6, identifyAll(ctx, all, identify))
	}
	return slices.DeleteFunc(slices.Clone(all), func(a netip.AddrPort) bool {
		isTwin, known := t.isTwin[a]
		return a.Addr().Is6() && (isTwin || !known)
	})
}

// judge compares the run ids of the addresses. Where some are missing, an earlier verdict stands.
func (t *twins) judge(all []netip.AddrPort, first6 int, ids []string) {
	earlier := t.isTwin
	*t = twins{all: all, isTwin: map[netip.AddrPort]bool{}}
	for i := first6; i < len(all); i++ {
		was, known := earlier[all[i]]
		switch same := slices.Contains(ids[:first6], ids[i]); {
		case ids[i] != "" && (same || !slices.Contains(ids[:first6], "")):
			t.isTwin[all[i]] = same
		case known:
			t.isTwin[all[i]], t.undecided = was, true
		default:
			t.undecided = true
		}
	}
}

func identifyAll(ctx context.Context, all []netip.AddrPort, identify func(context.Context, string) string) []string {
	ids, asking := make([]string, len(all)), make(chan struct{}, maxIdentified)
	var work sync.WaitGroup
	for i, a := range all {
		asking <- struct{}{}
		work.Go(func() {
			ids[i] = identify(ctx, a.String())
			<-asking
		})
	}
	work.Wait()
	return ids
}
