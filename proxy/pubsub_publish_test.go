package proxy

import (
	"strings"
	"testing"

	"ringmain/router"
)

func TestPublishCountsClientsInsteadOfRingmainsSubscriptions(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribes()
	p := sc.publisher
	p.sends("SUBSCRIBE c\r\n")
	sc.confirmsTallies()
	p.sends("PSUBSCRIBE c*\r\n")
	sc.confirms(0, "psubscribe", "c*")
	sc.confirms(1, "psubscribe", "c*")
	if got, want := p.client.takeOutput(), confirmation("*", "subscribe", "c", 1)+confirmation("*", "psubscribe", "c*", 2); got != want {
		t.Fatalf("%q", got)
	}
	third := &scene{T: t, core: sc.core, loop: sc.loop, client: &fakeConn{keep: true}, s: sc.core.NewSession(3, router.ByRoutes)}
	third.s.Opened(third.client, nil)
	third.sends("PUBLISH c x\r\nPUBLISH other x\r\n")
	for i := range 2 { // the two channels may be on different servers
		sc.answers(i, strings.Repeat(":5\r\n", sc.core.Servers.Servers()[i].InFlight()))
	}
	// The server counts five receivers of c. Two of them are Ringmain's subscriptions to c and c*. Ringmain's clients
	// have three subscriptions.
	third.gets(":6\r\n:5\r\n")
}
