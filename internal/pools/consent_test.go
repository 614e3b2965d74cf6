package pools

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy/scripts"
)

// idleClients use no keys together.
type idleClients struct{}

func (idleClients) Scripts() []string                                    { return nil }
func (idleClients) TakePairs() map[scripts.Pair]scripts.MixedSource      { return nil }
func (idleClients) TakeFamilies() map[scripts.Family]scripts.MixedSource { return nil }
func (idleClients) TakeNeeds() map[scripts.Need]bool                     { return nil }
func (idleClients) TakeMisplaced() map[scripts.Misplaced]bool            { return nil }
func (idleClients) TakeSites() map[scripts.Site]bool                     { return nil }

// consentScene is a durable pool on one of three servers, whose operator has confirmed the change to two.
type consentScene struct {
	t       *testing.T
	all     *Pools
	servers []*redistest.Server
}

func newConsentScene(t *testing.T) *consentScene {
	s := &consentScene{t: t, servers: []*redistest.Server{redistest.Start(t), redistest.Start(t), redistest.Start(t)}}
	s.all = runPoolsFor(t, s.text(1), idleClients{})
	s.awaitLayout(1)
	s.pool().giveConsent(t.Context(), s.layout(2))
	if !s.pool().hasConsent(t.Context(), s.layout(2)) {
		t.Fatal("a new consent does not count")
	}
	return s
}

func (s *consentScene) pool() *pool { return s.all.pool("main") }

// text returns the configuration with the first n servers.
func (s *consentScene) text(n int) string {
	text := "topology: {sole_proxy: true}\npools:\n  main:\n    managed: true\n    health: {timeout: 30s}\n    nodes:\n"
	for i, server := range s.servers[:n] {
		text += fmt.Sprintf("    - {name: s%d, address: '%s'}\n", i, server.Addr())
	}
	return text
}

func (s *consentScene) layout(n int) state.Layout {
	return rerouting.LayoutOf(parsed(s.t, s.text(n)).Pools["main"])
}

// awaitLayout waits until the pool uses the first n servers, and has reviewed its consent for that goal.
func (s *consentScene) awaitLayout(n int) {
	want := state.Fingerprint(s.layout(n))
	for giveUp := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		c, reviewed := s.pool().course(), s.all.together.consents.get("main").reviewed
		if s.pool().knowsLayout() && c.inUse == want && reviewed.goal == want && len(c.addresses) == n {
			return
		}
		if time.Now().After(giveUp) {
			s.t.Fatalf("the pool does not get %d servers: %+v", n, c)
		}
	}
}

func TestConsentEndsWithItsChange(t *testing.T) {
	for name, end := range map[string]func(*consentScene){
		"made": func(s *consentScene) {
			reload(s.t, s.all, s.text(2))
			s.awaitLayout(2)
		},
		"cancelled": func(s *consentScene) { s.pool().endConsent(s.t.Context()) },
		"given up": func(s *consentScene) {
			s.pool().headFor(s.t.Context(), s.layout(2))
			s.pool().headFor(s.t.Context(), s.layout(1))
		},
		"replaced": func(s *consentScene) { s.pool().giveConsent(s.t.Context(), s.layout(3)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newConsentScene(t)
			if end(s); s.pool().hasConsent(t.Context(), s.layout(2)) {
				t.Errorf("the consent outlasts a change that is %s", name)
			}
		})
	}
}

func TestReviewSparesAConsentThatOvertakesIt(t *testing.T) {
	s := newConsentScene(t)
	p, consents := s.pool(), &s.all.together.consents
	p.headFor(t.Context(), s.layout(2))
	given := consents.get("main")
	if err := s.servers[0].Stop(); err != nil {
		t.Fatal(err)
	}
	var review sync.WaitGroup
	review.Go(func() { p.headFor(t.Context(), s.layout(1)) })
	for consents.get("main").layout != "" { // the review then waits for the server
		time.Sleep(time.Millisecond)
	}
	given.given, given.reviewed = given.given.Add(time.Second), p.course() // as giveConsent does before it writes its notes
	given.goal = given.reviewed.goal
	consents.update("main", func(c *consent) { *c = given })
	if err := s.servers[0].Continue(); err != nil {
		t.Error(err)
	}
	if review.Wait(); !p.hasConsent(t.Context(), s.layout(2)) {
		t.Error("an earlier review has ended the consent")
	}
}

func TestConsentKeepsThePoolsPasswordFromAServerThatHasLeft(t *testing.T) {
	s := &consentScene{t: t, servers: []*redistest.Server{redistest.Start(t, "requirepass", "of-pool"), redistest.Start(t, "requirepass", "own")}}
	leaving := s.servers[1]
	const login = "    auth: {password: of-pool}\n"
	entry := fmt.Sprintf("    addresses: [{address: '%s', auth: {password: own}}]\n", leaving.Addr())
	s.all = runPoolsFor(t, s.text(2)+login+entry, idleClients{})
	s.awaitLayout(2)
	before := s.pool().course()
	reload(t, s.all, s.text(1)+login+entry)
	s.awaitLayout(1)
	ask := func() []string { // like a review that is the first since the server has left
		s.all.together.consents.update("main", func(c *consent) { c.reviewed, c.givenOn = before, before })
		_, asked, err := s.pool().readConfirmations(t.Context(), s.pool().course())
		if err != nil {
			t.Fatal(err)
		}
		return asked
	}
	if asked := ask(); !slices.Contains(asked, leaving.Addr()) {
		t.Errorf("asked %v, but not the server that has left and still has its entry", asked)
	}
	reload(t, s.all, s.text(1)+login)
	if asked := ask(); slices.Contains(asked, leaving.Addr()) {
		t.Errorf("asked %v, including the server whose entry is removed", asked)
	}
}
