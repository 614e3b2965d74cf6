package admin

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// This file answers /readyz?among=members, the probe of a Service in front of a fleet's members. /servez would not do there: if no
// member can serve, it would empty the Service, and keep Kubernetes from updating the members.

const (
	// standbyAfter is how long a member that has served must be outdone before it stops being ready. In a failover, members stop and
	// resume at different moments, and the Service learns of each only with its next probe.
	standbyAfter = 5 * time.Second
	// peerTimeout limits a question to the other members. The probe's timeout must allow for two.
	peerTimeout = time.Second
	// peerInterval is how long their answer holds, so that a flood of probes does not reach them.
	peerInterval = time.Second
)

// peerClient uses no HTTP proxy, and follows no redirection.
var peerClient = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// standby decides whether a member leaves its clients to the others. Any goroutine may use it.
type standby struct {
	mu sync.Mutex
	// wasReady is set once the member has stayed in, and so may have clients.
	wasReady bool
	// asked is when the others were last asked, and outdone since when one has served in each answer. Both are zero while this one serves.
	asked, outdone time.Time
}

// applies reports whether the member should get no clients. serves says whether it can serve keys, and anotherServes may block.
func (s *standby) applies(serves bool, anotherServes func() bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case serves:
		s.asked, s.outdone = time.Time{}, time.Time{}
	case time.Since(s.asked) >= peerInterval:
		isOutdone := anotherServes()
		if !isOutdone && s.isOut() { // one lost answer must not bring it clients, nor let an update stop a member that serves
			isOutdone = anotherServes()
		}
		if !isOutdone {
			s.outdone = time.Time{}
		} else if s.outdone.IsZero() {
			s.outdone = time.Now()
		}
		s.asked = time.Now()
	}
	s.wasReady = s.wasReady || s.outdone.IsZero()
	return s.isOut()
}

// isOut reports whether the member has yet to become ready, or has been outdone for long enough. The caller holds mu.
func (s *standby) isOut() bool {
	return !s.wasReady || !s.outdone.IsZero() && time.Since(s.outdone) >= standbyAfter
}

// whyStandBy returns why this member, which accepts clients, should leave them to the others, or "".
func (a *Admin) whyStandBy(ctx context.Context) string {
	if a.opt.OtherMembers == nil {
		return ""
	}
	why := a.awaitService(ctx)
	// The answer is for later probes, too, so it must not end with this one.
	if !a.standby.applies(why == "", func() bool { return anyServes(context.WithoutCancel(ctx), a.opt.OtherMembers()) }) {
		return ""
	}
	return "another member serves, but " + why
}

// anyServes reports whether /servez succeeds at one of the addresses within peerTimeout.
func anyServes(ctx context.Context, addresses []string) bool {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	answers := make(chan bool, len(addresses))
	for _, address := range addresses {
		asking.Go(func() { answers <- servesAt(ctx, address) })
	}
	for range addresses {
		if <-answers {
			return true
		}
	}
	return false
}

func servesAt(ctx context.Context, address string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/servez", nil)
	if err != nil {
		return false
	}
	response, err := peerClient.Do(request)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}
