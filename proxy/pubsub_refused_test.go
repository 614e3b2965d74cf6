package proxy

import (
	"io"
	"strings"
	"testing"
	"time"
)

// redials closes the connection for subscriptions to server 0, and lets the server answer the handshake of the next one.
func (sc *subscribeScene) redials(reply string) {
	sc.handlers[0].Closed(io.EOF)
	sc.loop.now = sc.loop.now.Add(time.Second)
	sc.runIteration()
	sc.handlers[0], sc.sent[0] = sc.loop.dialled[len(sc.loop.dialled)-1], &fakeConn{keep: true}
	sc.handlers[0].Opened(sc.sent[0], nil)
	sc.sent[0].takeOutput()
	sc.handlers[0].Data([]byte(reply))
}

func TestSubscriberIsDisconnectedIfAServerRefusesToRenewItsSubscription(t *testing.T) {
	for _, word := range []string{"subscribe", "psubscribe", "ssubscribe"} {
		for _, refusal := range []string{"OOM command not allowed", "NOPERM no permissions", "BUSY running a script", "ERR unknown command"} {
			t.Run(word+" "+refusal, func(t *testing.T) {
				sc := newSubscribeScene(t)
				sc.subscribes()
				refused := sc.newClient(3)
				refused.sends(word + " d\r\n")
				sc.confirms(0, word, "d")
				sc.confirms(1, word, "d")
				sc.redials("+OK\r\n")
				for _, request := range takeRequests(sc.sent[0]) {
					if strings.HasSuffix(request, " c") {
						confirmAll(sc.handlers[0], []string{request})
					} else { // including the tally of c
						sc.handlers[0].Data([]byte("-" + refusal + "\r\n"))
					}
				}
				refused.expectsClosed(true)
				sc.expectsClosed(false)
			})
		}
	}
}

func TestSubscriberIsDisconnectedIfAServerThatIsUpKeepsRefusingTheConnection(t *testing.T) {
	for _, up := range []bool{true, false} {
		sc := newSubscribeScene(t)
		sc.subscribes()
		if !up {
			sc.core.Servers.SetDown(0, "does not answer")
		}
		for range 7 {
			sc.expectsClosed(false)
			sc.redials("-ERR max number of clients reached\r\n")
		}
		sc.expectsClosed(up)
	}
}
