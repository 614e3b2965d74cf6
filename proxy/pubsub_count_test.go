package proxy

import (
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	"ringmain/internal/ioloop"
	"ringmain/proxy/locate"
	"ringmain/resp"
)

func isTally(request string) bool { return strings.Contains(request, locate.Reserved+"tally:") }

// takeRequests removes the requests that were sent on conn, and returns them as text.
func takeRequests(conn *fakeConn) (requests []string) {
	commands, _ := redcon.NewReader(strings.NewReader(conn.takeOutput())).ReadCommands()
	for _, c := range commands {
		var words []string
		for _, arg := range c.Args {
			words = append(words, string(arg))
		}
		requests = append(requests, strings.Join(words, " "))
	}
	return requests
}

// confirmAll confirms requests to begin or end subscriptions, and returns those that are not for a tally.
func confirmAll(h ioloop.Handler, requests []string) []string {
	for _, request := range requests {
		word, name, _ := strings.Cut(request, " ")
		h.Data([]byte(confirmation("*", word, name, 1)))
	}
	return slices.DeleteFunc(requests, isTally)
}

// opensSubscriptions accepts a connection for subscriptions. If confirm is set, the server
// confirms all requests.
func opensSubscriptions(h ioloop.Handler, confirm bool) {
	conn := &fakeConn{keep: true}
	h.Opened(conn, nil)
	conn.takeOutput()
	h.Data([]byte("+OK\r\n"))
	for confirm && conn.text.Len() > 0 {
		confirmAll(h, takeRequests(conn))
	}
}

// confirmsSubscriptions lets the servers confirm all requests. Apart from tallies, exactly these servers must have got
// the given one. It returns their connections.
func (r *rerouteScene) confirmsSubscriptions(request string, servers ...int32) (conns []*serverConn) {
	r.Helper()
	var got []int32
	for range 2 { // the tally follows the subscription
		r.settle()
		for _, w := range r.conns {
			requests := w.requests
			w.requests = nil
			if rest := confirmAll(w.h, requests); slices.Equal(rest, []string{request}) {
				got, conns = append(got, w.place.Server), append(conns, w)
			} else if len(rest) > 0 {
				r.Errorf("%v is sent %q", w.place, rest)
			}
		}
	}
	if !slices.Equal(got, servers) {
		r.Fatalf("servers %v are sent %q, want %v", got, request, servers)
	}
	return conns
}

// numSubReply returns a server's reply to a census. numbers are those of the channels, followed by the first digits of
// the first channel's tally.
func numSubReply(channels int, numbers ...int64) string {
	const tallyDigits = 21
	all := make([]int64, channels*(1+tallyDigits))
	copy(all, numbers)
	b := redcon.AppendArray(nil, 2*len(all))
	for _, n := range all {
		b = redcon.AppendInt(redcon.AppendBulkString(b, "name"), n)
	}
	return string(b)
}

func TestPubSubCombinesServersAndClients(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribes()
	p := sc.publisher
	p.sends("PUBSUB CHANNELS\r\n")
	sc.answers(0, string(resp.AppendCommand(nil, "c", "x", "__ringmain:y")))
	sc.answers(1, string(resp.AppendCommand(nil, "x", "c", "z")))
	p.gets(string(resp.AppendCommand(nil, "c", "x", "z")))
	p.sends("PUBSUB NUMSUB c x\r\n")
	for i := range 2 { // one subscriber of c is a loop with one client
		sc.answers(i, numSubReply(2, 3, 1, 0, 1))
	}
	p.gets("*4\r\n$1\r\nc\r\n:5\r\n$1\r\nx\r\n:2\r\n")
	p.sends("PUBSUB NUMPAT\r\n")
	sc.answers(0, ":3\r\n")
	sc.answers(1, "-NOPERM no\r\n")
	p.gets("-NOPERM no\r\n")
	p.sends("PUBSUB NUMSUB c\r\n")
	sc.answers(0, numSubReply(1))
	sc.answers(1, "-NOPERM no\r\n")
	p.gets("-NOPERM no\r\n")
}

// Other proxies count the client as soon as a server has its tally, so it must get their messages from then on.
func TestMessagesWaitForTheConfirmationOfTheTally(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.sends("SUBSCRIBE c\r\n")
	sc.connects()
	for i := range 2 {
		confirmAll(sc.handlers[i], takeRequests(sc.sent[i]))
	}
	confirmAll(sc.handlers[0], takeRequests(sc.sent[0]))
	sc.handlers[0].Data([]byte(message("*", "c", "1")))
	sc.gets("")
	confirmAll(sc.handlers[1], takeRequests(sc.sent[1]))
	sc.gets(confirmation("*", "subscribe", "c", 1) + message("*", "c", "1"))
}
