package pubsub

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ringmain/resp"
)

// server is a fake server of the group, and the connection to it. It implements serverConn.
type server struct {
	state       *groupServer
	all         []string        // unanswered requests, as text
	sent        []string        // those of them that are not for a tally
	has         map[string]bool // subscriptions that the server has, such as "p:c*"
	reconnected bool
}

func (s *server) Send(request []byte) {
	n, rest, _ := resp.Array(request)
	var words []string
	for range n {
		var elem []byte
		elem, rest, _ = resp.Element(rest)
		text, _ := resp.Bulk(elem)
		words = append(words, string(text))
	}
	text := strings.Join(words, " ")
	if s.all = append(s.all, text); !isTally(text) {
		s.sent = append(s.sent, text)
	}
}

func isTally(text string) bool { return strings.Contains(text, tallyPrefix) }

// take removes the oldest request.
func (s *server) take() (text string) {
	if text, s.all = s.all[0], s.all[1:]; !isTally(text) {
		s.sent = s.sent[1:]
	}
	return text
}

// confirmTallies confirms the requests before the oldest one in s.sent.
func (s *server) confirmTallies() {
	for len(s.all) > 0 && isTally(s.all[0]) {
		s.confirm()
	}
}

func (s *server) Reconnect(string) { s.reconnected = true }
func (s *server) Refused(*topic)   {}

// confirmNext confirms the oldest request in s.sent.
func (s *server) confirmNext() {
	s.confirmTallies()
	s.confirm()
}

// confirm confirms the oldest request.
func (s *server) confirm() {
	word, name, _ := strings.Cut(s.take(), " ")
	kind, off := strings.CutSuffix(word, "unsubscribe")
	if !off {
		kind, _ = strings.CutSuffix(word, "subscribe")
	}
	if s.has[kind+":"+name] = !off; off {
		delete(s.has, kind+":"+name)
	}
	s.state.answered([]byte(fmt.Sprintf("*3\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n:1\r\n", len(word), word, len(name), name)))
}

func (s *server) refuseNext(text string) {
	s.confirmTallies()
	s.refuse(text)
}

func (s *server) refuse(text string) {
	s.take()
	s.state.answered([]byte("-" + text + "\r\n"))
}

// disconnect ends the connection.
func (s *server) disconnect(unreachable bool) {
	s.all, s.sent, s.has = nil, nil, map[string]bool{}
	s.state.wentDown(unreachable)
}

// testClient is a client that stores its messages.
type testClient struct {
	*Client
	protocol int
	got      []string
}

func (sub *testClient) Receive(m *message) {
	sub.got = append(sub.got, string(m.encoded(sub.protocol)))
}

// testGroup is a group whose servers are up.
type testGroup struct {
	*testing.T
	counts  Counts
	g       *group
	servers []*server
}

func newTestGroup(t *testing.T, servers int) *testGroup {
	f := &testGroup{T: t}
	f.g = newGroup(&f.counts, 7)
	for i := range servers {
		s := &server{has: map[string]bool{}}
		s.state = f.g.addServer(s, string(rune('a'+i)))
		f.servers = append(f.servers, s)
	}
	for _, s := range f.servers {
		s.state.cameUp()
	}
	return f
}

func (f *testGroup) client(protocol int) *testClient {
	sub := &testClient{protocol: protocol}
	sub.Client = f.g.newClient(sub)
	return sub
}

// subscribe subscribes a client. The result points to the client's reply, which is "" until it arrives.
func (f *testGroup) subscribe(sub *testClient, kind Kind, names ...string) *string {
	outcome := new(string)
	var args [][]byte
	for _, n := range names {
		args = append(args, []byte(n))
	}
	f.g.subscribe(kind, args, func(c *groupChange) {
		if text := c.refusal(); text != "" {
			*outcome = text
			c.finish(nil, nil)
			return
		}
		c.finish(sub.Client, func(name string) { *outcome += fmt.Sprintf("%s %d;", name, sub.ReplyCount(kind)) })
	})
	return outcome
}

// answerAll confirms all requests, including those that are sent in the meantime.
func (f *testGroup) answerAll() {
	for again := true; again; {
		again = false
		for _, s := range f.servers {
			for len(s.all) > 0 {
				s.confirm()
				again = true
			}
		}
	}
}

func (f *testGroup) want(label string, got, want any) {
	f.Helper()
	if g, w := fmt.Sprint(got), fmt.Sprint(want); g != w {
		f.Errorf("%s: %s, want %s", label, g, w)
	}
}

func TestSubscriptionNeedsConfirmationOfAllServers(t *testing.T) {
	f := newTestGroup(t, 2)
	sub := f.client(2)
	got := f.subscribe(sub, Channel, "c", "d", "c")
	f.want("sent", f.servers[1].sent, []string{"subscribe c", "subscribe d"})
	f.servers[0].confirmNext()
	f.servers[0].confirmNext()
	f.servers[1].confirmNext()
	f.want("outcome", *got, "")
	f.want("subscribed", sub.Subscribed(), false)
	f.servers[1].confirmNext()
	f.want("outcome", *got, "c 1;d 2;c 2;")
}

func TestLoopSubscribesOncePerTopic(t *testing.T) {
	f := newTestGroup(t, 2)
	a, b := f.client(2), f.client(3)
	f.subscribe(a, Channel, "c")
	f.answerAll()
	f.want("outcome", *f.subscribe(b, Channel, "c"), "c 1;")
	a.Close()
	f.want("sent while another client is subscribed", len(f.servers[0].sent), 0)
	b.Close()
	f.want("sent", f.servers[0].sent, []string{"unsubscribe c"})
	f.answerAll()
	f.want("topics", len(f.g.topics[Channel]), 0)
	f.want("counted topics", len(f.counts.pools[7].topics[Channel]), 0)
	f.want("bytes", f.g.usedBytes()+f.counts.Bytes(), 0)
}

func TestUnreachableServersAreSubscribedWhenTheyAreBack(t *testing.T) {
	f := newTestGroup(t, 2)
	f.servers[1].disconnect(true)
	sub := f.client(2)
	got := f.subscribe(sub, Channel, "c")
	f.servers[0].confirmNext()
	f.want("outcome", *got, "c 1;")
	f.servers[1].state.cameUp()
	f.want("sent", f.servers[1].sent, []string{"subscribe c"})
}

func TestSubscribeWaitsForLostServerUntilItIsUnreachable(t *testing.T) {
	f := newTestGroup(t, 1)
	f.servers[0].disconnect(false)
	got := f.subscribe(f.client(2), Channel, "c")
	f.want("outcome", *got, "")
	f.servers[0].disconnect(true)
	f.want("outcome", *got, "c 1;")
}

// A subscription times out because server 1 does not confirm it. Later subscriptions do not wait for this server until
// it has answered again.
func TestSlowServerDelaysOnlyOneChange(t *testing.T) {
	f := newTestGroup(t, 2)
	sub := f.client(2)
	done := false
	c := f.g.subscribe(Channel, [][]byte{[]byte("c")}, func(c *groupChange) { done = true; c.finish(sub.Client, func(string) {}) })
	f.servers[0].confirmNext()
	c.expire()
	f.want("done", done, true)
	got := f.subscribe(sub, Channel, "d")
	f.servers[0].confirmNext()
	f.want("outcome", *got, "d 2;")
	f.servers[1].confirmNext()
	got = f.subscribe(sub, Channel, "e")
	f.servers[0].confirmNext()
	f.want("outcome while it answers", *got, "")
	f.answerAll()
	f.want("outcome", *got, "e 3;")
}

func TestRefusalByOneServerUnsubscribesAll(t *testing.T) {
	f := newTestGroup(t, 2)
	sub := f.client(2)
	got := f.subscribe(sub, Pattern, "p*")
	f.servers[0].confirmNext()
	f.servers[1].refuseNext("NOPERM no")
	f.want("outcome", *got, "NOPERM no (server b)")
	f.want("sent", f.servers[0].sent, []string{"punsubscribe p*"})
	f.answerAll()
	f.want("topics", len(f.g.topics[Pattern]), 0)
	got = f.subscribe(sub, Pattern, "p*")
	f.answerAll()
	f.want("outcome of another try", *got, "p* 1;")
}

func TestErrorNamesServerWithoutShardChannels(t *testing.T) {
	f := newTestGroup(t, 1)
	got := f.subscribe(f.client(2), Shard, "s")
	f.servers[0].refuseNext("ERR unknown command `SSUBSCRIBE`, with args beginning with: `s`")
	f.want("outcome", *got, "ERR shard channels are not supported: server a is older than Redis 7.0")
}

func TestSubscribersGetMessagesInTheirProtocol(t *testing.T) {
	f := newTestGroup(t, 1)
	a, b, c := f.client(2), f.client(3), f.client(3)
	f.subscribe(a, Channel, "c")
	f.subscribe(b, Pattern, "c*")
	f.subscribe(c, Channel, "c")
	f.subscribe(c, Shard, "c")
	f.answerAll()
	for _, raw := range []string{"*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n1\r\n", "*4\r\n$8\r\npmessage\r\n$2\r\nc*\r\n$1\r\nc\r\n$1\r\n1\r\n",
		"*3\r\n$8\r\nsmessage\r\n$1\r\nc\r\n$1\r\n2\r\n", "*3\r\n$7\r\nmessage\r\n$1\r\nx\r\n$1\r\n3\r\n"} {
		p, _ := resp.ReadPublished([]byte(raw))
		f.g.deliver([]byte(raw), &p)
	}
	f.want("a", a.got, []string{"*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n1\r\n"})
	f.want("b", b.got, []string{">4\r\n$8\r\npmessage\r\n$2\r\nc*\r\n$1\r\nc\r\n$1\r\n1\r\n"})
	f.want("c", c.got, []string{">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n1\r\n", ">3\r\n$8\r\nsmessage\r\n$1\r\nc\r\n$1\r\n2\r\n"})
}

func TestReceiversMatchRedis(t *testing.T) {
	f := newTestGroup(t, 2)
	a, b := f.client(2), f.client(2)
	f.subscribe(a, Channel, "news")
	f.subscribe(a, Pattern, "n*")
	f.subscribe(b, Pattern, "n*", "*s", "x")
	f.subscribe(b, Shard, "news")
	f.answerAll()
	f.servers[1].disconnect(false)
	// The first server counts five: three subscriptions of this process, which serve four of its clients' subscriptions,
	// and two of others.
	f.want("receivers", f.counts.NewPublishing(7, Channel, []byte("news"), 0).receivers(5), 4+2)
	f.want("receivers where the connection is down", f.counts.NewPublishing(7, Channel, []byte("news"), 1).receivers(2), 2)
	f.want("receivers of a shard channel", f.counts.NewPublishing(7, Shard, []byte("news"), 0).receivers(1), 1)
	f.want("receivers in another pool", f.counts.NewPublishing(8, Channel, []byte("news"), 0).receivers(1), 1)
	clients, own := f.counts.Patterns(7)
	f.want("patterns", fmt.Sprint(clients, own), "3 3")
	f.want("subscribers", f.subscribers(Channel, "news"), 1)
}

func TestWrongConfirmationReplacesConnection(t *testing.T) {
	for _, reply := range []string{"+OK\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\nx\r\n:1\r\n", "*3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:1\r\n"} {
		f := newTestGroup(t, 1)
		f.subscribe(f.client(2), Channel, "c")
		f.servers[0].confirmTallies()
		f.servers[0].state.answered([]byte(reply))
		f.want(reply, f.servers[0].reconnected, true)
	}
}

func TestUnconfirmedRequestsAreLimited(t *testing.T) {
	f := newTestGroup(t, 1)
	sub := f.client(2)
	var names []string
	for i := range 3 * maxUnconfirmed {
		names = append(names, fmt.Sprint("c", i))
	}
	got := f.subscribe(sub, Channel, names...)
	f.want("unconfirmed", len(f.servers[0].all), maxUnconfirmed)
	for len(f.servers[0].all) > 0 {
		f.servers[0].confirm()
		if len(f.servers[0].all) > maxUnconfirmed+tallyDigits {
			t.Fatal("too many requests are unconfirmed")
		}
	}
	f.want("subscribed", len(f.servers[0].topics()), len(names))
	f.want("confirmed names", strings.Count(*got, ";"), len(names))
	f.want("names, in order", sub.Names(Channel), names)
}

// After any sequence of events, each server has exactly the subscriptions that clients need.
func TestServersMatchClientsAfterRandomEvents(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 3))
		f := &randomGroup{testGroup: newTestGroup(t, 1+rnd.IntN(3)), rnd: rnd}
		for range 3 {
			f.clients = append(f.clients, f.client(2))
		}
		for range 200 {
			f.event()
		}
		for _, s := range f.servers {
			s.disconnect(false) // so that refused subscriptions are tried again
			s.state.cameUp()
		}
		f.answerAll()
		if f.checkSubscriptions(); t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// randomGroup is a group whose clients and servers do random things.
type randomGroup struct {
	*testGroup
	rnd     *rand.Rand
	clients []*testClient
	begun   int // changes of clients' subscriptions
	done    int // those of them that have ended
}

// event lets a random client or server do something.
func (f *randomGroup) event() {
	rnd := f.rnd
	sub, s := f.clients[rnd.IntN(3)], f.servers[rnd.IntN(len(f.servers))]
	kind, name := Kind(rnd.IntN(kinds)), string(rune('a'+rnd.IntN(4)))
	switch rnd.IntN(8) {
	case 0, 1:
		f.begun++
		c := f.g.subscribe(kind, [][]byte{[]byte(name), []byte("x")}, func(c *groupChange) {
			f.done++
			if c.refusal() != "" || rnd.IntN(5) == 0 { // the client has disconnected
				c.finish(nil, nil)
				return
			}
			c.finish(sub.Client, func(string) {})
		})
		if rnd.IntN(4) == 0 {
			c.expire()
		}
	case 2:
		f.begun++
		sub.Unsubscribe(kind, []string{name}, func(string) {}, func() { f.done++ })
	case 3:
		sub.Close()
	case 4:
		s.disconnect(rnd.IntN(2) == 0)
	case 5:
		if !s.state.up {
			s.state.cameUp()
		}
	case 6:
		if len(s.sent) > 0 && strings.HasPrefix(s.sent[0], "s") && rnd.IntN(4) == 0 {
			s.refuseNext("ERR no")
		}
	default:
		for n := rnd.IntN(12); n > 0 && len(s.all) > 0; n-- {
			s.confirm()
		}
	}
}

// checkSubscriptions compares the servers' subscriptions and the counts of listeners with the clients' subscriptions.
func (f *randomGroup) checkSubscriptions() {
	needed, listeners := map[string]bool{}, 0
	for _, sub := range f.clients {
		for kind, prefix := range []string{"", "p", "s"} {
			for _, name := range sub.Names(Kind(kind)) {
				needed[prefix+":"+name] = true
				listeners++
			}
		}
	}
	for i, s := range f.servers {
		f.want(fmt.Sprintf("server %d", i), s.topics(), needed)
	}
	topics, counted := 0, 0
	for kind := range f.g.topics {
		topics += len(f.g.topics[kind])
		for name := range f.counts.pools[7].topics[kind] {
			if Kind(kind) == Pattern {
				counted += f.counts.pools[7].topics[kind][name][0].clients
			} else {
				counted += int(f.subscribers(Kind(kind), name))
			}
		}
	}
	f.want("topics", topics, len(needed))
	f.want("counted listeners", counted, listeners)
	f.want("ended changes", f.done, f.begun)
	f.want("changes that are waited for", f.g.waitedFor, 0)
}

func TestNamesAreInOrderOfSubscription(t *testing.T) {
	f := newTestGroup(t, 0)
	sub := f.client(2)
	f.subscribe(sub, Pattern, "z", "a", "m", "a")
	sub.Unsubscribe(Pattern, []string{"a"}, func(string) {}, func() {})
	f.subscribe(sub, Pattern, "a")
	if got := sub.Names(Pattern); !slices.Equal(got, []string{"z", "m", "a"}) {
		t.Errorf("%q", got)
	}
}

func TestUnconfirmedSubscriptionsAreNotCounted(t *testing.T) {
	f := newTestGroup(t, 2)
	f.subscribe(f.client(2), Pattern, "n*")
	f.subscribe(f.client(2), Channel, "news")
	// No subscription is confirmed, but both servers may already count those of this process.
	clients, own := f.counts.Patterns(7)
	f.want("patterns", fmt.Sprint(clients, own), "0 1")
	f.servers[0].confirmNext()
	f.servers[0].confirmNext()
	f.want("subscribers", f.subscribers(Channel, "news"), 0)
}

// slots has the owner of each hash slot, which is the first byte of the channel.
type slots map[int]int

func (s slots) HashSlot(channel []byte) int { return int(channel[0]) }
func (s slots) Owner(hashSlot int) int      { return s[hashSlot] }

func TestShardChannelsFollowTheirHashSlot(t *testing.T) {
	f := newTestGroup(t, 2)
	owners := slots{'a': 0, 'b': 1}
	f.g.inCluster(owners)
	sub := f.client(2)
	got := f.subscribe(sub, Shard, "a", "b")
	f.want("sent to the owner of a", f.servers[0].sent, []string{"ssubscribe a"})
	f.want("sent to the owner of b", f.servers[1].sent, []string{"ssubscribe b"})
	f.answerAll()
	f.want("outcome", *got, "a 1;b 2;")

	ended := []byte("*3\r\n$12\r\nsunsubscribe\r\n$1\r\na\r\n:0\r\n")
	f.want("the end is unrequested", f.servers[0].state.unrequested(ended), true)
	f.want("sent to the former owner", f.servers[0].sent, []string{"ssubscribe a"})
	f.servers[0].confirmTallies()
	f.servers[0].take()
	f.servers[0].state.redirected()
	owners['a'] = 1
	f.g.moved('a')
	f.want("sent to the new owner", f.servers[1].sent, []string{"ssubscribe a"})
	f.answerAll()

	// The loop learns of the move before the server ends the subscription.
	owners['b'] = 0
	f.g.moved('b')
	f.want("sent to the former owner", f.servers[1].sent, []string{"sunsubscribe b"})
	f.want("sent to the new owner too early", len(f.servers[0].sent), 0)
	ended = []byte("*3\r\n$12\r\nsunsubscribe\r\n$1\r\nb\r\n:0\r\n")
	f.want("the end is unrequested", f.servers[1].state.unrequested(ended), false)
	f.servers[1].confirmNext()
	f.want("the redirect is unrequested", f.servers[1].state.unrequested([]byte("-MOVED 98 h:1\r\n")), true)
	f.want("sent to the new owner", f.servers[0].sent, []string{"ssubscribe b"})
	f.answerAll()
	sub.Close()
	f.answerAll()
	f.want("topics", len(f.g.topics[Shard]), 0)
}

func TestShardChannelsMoveWhenTheirServerIsLost(t *testing.T) {
	f := newTestGroup(t, 2)
	owners := slots{'a': 0}
	f.g.inCluster(owners)
	f.subscribe(f.client(2), Shard, "a")
	f.answerAll()
	owners['a'] = 1
	f.g.moved(allHashSlots)
	f.want("sent before the end", len(f.servers[1].sent), 0)
	f.servers[0].disconnect(false)
	f.want("sent", f.servers[1].sent, []string{"ssubscribe a"})
}
