package integration

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// subscriber is a client with subscriptions, and the messages that it must get.
type subscriber struct {
	*wire
	protocol int
	names    []string // channels, and patterns with the prefix '~'
	want     int      // number of messages
	err      error    // result of check
}

// listen subscribes to channels and, with the prefix '~', to patterns.
func (a *subscriber) listen(names ...string) {
	a.t.Helper()
	for _, name := range names {
		word := "SUBSCRIBE"
		pattern, isPattern := strings.CutPrefix(name, "~")
		if isPattern {
			word = "PSUBSCRIBE"
		}
		a.names = append(a.names, name)
		if got, want := a.do(word, pattern), fmt.Sprintf(":%d\r\n", len(a.names)); !strings.HasSuffix(got, want) {
			a.t.Fatalf("%s %s: %q", word, pattern, got)
		}
	}
}

// hears returns how often the subscriber must get a message on a channel.
func (a *subscriber) hears(channel string) (n int) {
	for _, name := range a.names {
		pattern, isPattern := strings.CutPrefix(name, "~")
		if matches, _ := path.Match(pattern, channel); name == channel || isPattern && matches {
			n++
		}
	}
	return n
}

// check reads all messages, and checks that there are no others. A message is the name of its publisher and a
// number. For each publisher, channel and subscription, the numbers must count up from 0.
func (a *subscriber) check() error {
	next := map[string]int{}
	for n := range a.want {
		raw, err := a.receive()
		if err != nil {
			return fmt.Errorf("after %d of %d messages: %w (%q)", n, a.want, err, clip(raw))
		}
		if a.protocol == 3 && raw[0] == '>' {
			raw = "*" + raw[1:]
		} else if a.protocol == 3 {
			return fmt.Errorf("%q is no push", clip(raw))
		}
		p, ok := resp.ReadPublished([]byte(raw))
		if !ok {
			return fmt.Errorf("%q is no message", clip(raw))
		}
		var publisher string
		var number int
		if _, err := fmt.Sscan(string(p.Payload), &publisher, &number); err != nil {
			return fmt.Errorf("%q: %w", clip(raw), err)
		}
		stream := fmt.Sprintf("%q %q %s", p.Pattern, p.Channel, publisher)
		if number != next[stream] {
			return fmt.Errorf("%s: message %d comes, want %d", stream, number, next[stream])
		}
		next[stream]++
	}
	if err := a.write([]byte(array("PING", "end"))); err != nil {
		return err
	}
	if raw, err := a.receive(); err != nil || !strings.HasSuffix(raw, "$3\r\nend\r\n") {
		return fmt.Errorf("after all messages: %q, %w", clip(raw), err)
	}
	return nil
}

// publish sends messages to each channel in turn, and checks the number of receivers in the replies. If receivers
// returns -1, any number is right.
func publish(t *testing.T, addr, name string, channels []string, each int, receivers func(channel string) int) {
	w := dial(t, addr)
	done := make(chan error, 1)
	go func() {
		for i := range each {
			for _, channel := range channels {
				r, err := w.receive()
				n := receivers(channel)
				if err != nil || r[0] != ':' || n >= 0 && r != fmt.Sprintf(":%d\r\n", n) {
					done <- fmt.Errorf("%s, message %d on %s: %q, want %d; %w", name, i, channel, r, n, err)
					return
				}
			}
		}
		done <- nil
	}()
	for i := range each {
		var text strings.Builder
		for _, channel := range channels {
			text.WriteString(array("PUBLISH", channel, fmt.Sprint(name, " ", i)))
		}
		if err := w.write([]byte(text.String())); err != nil {
			t.Error(err)
			break
		}
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// Three clients publish through Ringmain, and three directly on the servers. All 200 subscribers must get each message
// once. Meanwhile, another subscriber does not read its messages. Ringmain must disconnect it, and no longer count it
// in the replies to PUBLISH.
func TestEverySubscriberGetsEachMessageOnceWhereverItIsPublished(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	const (
		subscribers = 200
		publishing  = 6  // clients
		each        = 10 // messages of one client on one channel
	)
	anyNumber := func(string) int { return -1 }
	list := startRedis(t, 3)
	r := start(t, servers(list...), loops(2), func(c *config.Config) { c.Limits.ClientOutput = 8 << 20 })
	var channels []string
	for i := range 50 {
		channels = append(channels, fmt.Sprintf("c%02d", i))
	}
	unread := &subscriber{wire: dial(t, r.Addr()), protocol: 2}
	unread.listen("~*")
	all := subscribeMany(t, r, subscribers, channels)
	expected := map[string]int{}
	for _, channel := range channels {
		for _, a := range all {
			n := a.hears(channel)
			a.want += n * each * publishing
			expected[channel] += n
		}
	}
	var publishers, listeners sync.WaitGroup
	for _, a := range all {
		listeners.Go(func() { a.err = a.check() })
	}
	for i := range publishing / 2 {
		publishers.Go(func() { publish(t, list[i].Addr(), fmt.Sprint("direct", i), channels, each, anyNumber) })
		publishers.Go(func() { publish(t, r.Addr(), fmt.Sprint("proxy", i), channels, each, anyNumber) })
	}
	publishers.Go(func() { // enough for the client that does not read to be disconnected
		w := dial(t, r.Addr())
		for range 200 {
			if got := w.do("PUBLISH", "big", repeat(128<<10, "x")); got[0] != ':' {
				t.Errorf("%q", got)
				return
			}
		}
	})
	publishers.Wait()
	listeners.Wait()
	reportFailed(t, all)
	eventually(t, "the subscriber that does not read is disconnected", func() bool { return r.log.contains("cut off", "messages") })
	asker := dial(t, r.Addr())
	eventually(t, "that subscriber is no longer counted", func() bool {
		return asker.do("PUBLISH", channels[0], "all over") == fmt.Sprintf(":%d\r\n", expected[channels[0]])
	})
	publish(t, r.Addr(), "last", channels, 1, func(c string) int { return expected[c] })
}

// subscribeMany connects n subscribers. Each listens to one of the 50 channels, some also to others and to patterns.
func subscribeMany(t *testing.T, r *ringmain, n int, channels []string) (all []*subscriber) {
	t.Helper()
	rnd := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		a := &subscriber{wire: dial(t, r.Addr()), protocol: 2 + i%2}
		if a.protocol == 3 {
			a.do("HELLO", "3")
		}
		a.listen(channels[i%50])
		if i%3 == 0 {
			a.listen(channels[(i+7)%50], "~c"+string(rune('0'+rnd.IntN(5)))+"?")
		}
		if i%7 == 0 {
			a.listen("~c?"+string(rune('0'+rnd.IntN(10))), "~c0[1-5]")
		}
		all = append(all, a)
	}
	return all
}

// reportFailed reports the errors of the first subscribers that had one, and how many had one.
func reportFailed(t *testing.T, all []*subscriber) {
	t.Helper()
	failed := 0
	for i, a := range all {
		if a.err != nil {
			if failed++; failed < 5 {
				t.Errorf("subscriber %d to %q: %v", i, a.names, a.err)
			}
		}
	}
	if failed > 0 {
		t.Errorf("%d subscribers in all", failed)
	}
}

// listeningAt waits until a channel has n subscribers on a server.
func listeningAt(t *testing.T, s *redistest.Server, channel string, n int64) {
	t.Helper()
	eventually(t, fmt.Sprint(n, " listen to ", channel), func() bool {
		reply, err := s.Do("PUBSUB", "NUMSUB", channel)
		list, ok := reply.([]any)
		return err == nil && ok && list[1] == n
	})
}

// Each server publishes two notifications for a SET, but only on its own connections. A client of Ringmain gets those of
// all servers, and each of them once.
func TestKeyspaceNotificationsOfAllServersComeOnce(t *testing.T) {
	list := startRedis(t, 3, "notify-keyspace-events", "KEA")
	r := start(t, servers(list...), loops(2))
	for _, protocol := range []string{"2", "3"} {
		w, keys := dial(t, r.Addr()), dial(t, r.Addr())
		w.do("HELLO", protocol)
		w.do("PSUBSCRIBE", "__key*@0__:*")
		seen := map[string]int{}
		for i := range 60 {
			expect(t, "SET", keys.do("SET", fmt.Sprint("key:", i), "x"), "+OK\r\n")
		}
		for _, raw := range w.replies(120) {
			p, ok := resp.ReadPublished([]byte("*" + raw[1:])) // messages in RESP3 begin with > instead
			if !ok {
				t.Fatalf("%q", raw)
			}
			seen[string(p.Channel)+" "+string(p.Payload)]++
		}
		for i := range 60 {
			if n, m := seen[fmt.Sprintf("__keyspace@0__:key:%d set", i)], seen[fmt.Sprintf("__keyevent@0__:set key:%d", i)]; n != 1 || m != 1 {
				t.Errorf("key %d: %d and %d notifications", i, n, m)
			}
		}
		w.command("PING", "end")
		if got := w.next(); !strings.HasSuffix(got, "$3\r\nend\r\n") {
			t.Errorf("one more: %q", got)
		}
	}
}

// A client publishes through each of two proxies. The subscribers of both proxies must get all messages.
func TestProxiesOfTheSameServersShareChannels(t *testing.T) {
	const each = 20 // messages of one client on one channel
	list := startRedis(t, 3)
	proxies := []*ringmain{start(t, servers(list...), loops(2)), start(t, servers(list...))}
	channels := []string{"a", "b", "c", "d", "e"}
	var all []*subscriber
	for _, r := range proxies {
		for range 3 {
			a := &subscriber{wire: dial(t, r.Addr()), protocol: 2}
			a.listen("~?", "a", "~[b-e]", "~a*")
			for _, channel := range channels {
				a.want += a.hears(channel) * each * len(proxies)
			}
			all = append(all, a)
		}
	}
	var both sync.WaitGroup
	for i, r := range proxies {
		both.Go(func() { publish(t, r.Addr(), fmt.Sprint("p", i), channels, each, func(string) int { return -1 }) })
	}
	both.Wait()
	for i, a := range all {
		if err := a.check(); err != nil {
			t.Errorf("subscriber %d: %v", i, err)
		}
	}
}

// Ringmain's connections for subscriptions are killed, and then each server is restarted. Afterwards, Ringmain must have
// subscribed again on every server. This includes channels that a client subscribed to while a server was down.
func TestSubscriptionsOutliveServersAndConnections(t *testing.T) {
	list := startRedis(t, 2)
	r := start(t, servers(list...))
	w, publisher := dial(t, r.Addr()), dial(t, r.Addr())
	w.do("SUBSCRIBE", "c")
	w.do("SSUBSCRIBE", "s")
	listens := func(what string) {
		t.Helper()
		for i, s := range list {
			listeningAt(t, s, "c", 1)
			text := fmt.Sprint(what, " at ", i)
			if got, err := s.Do("PUBLISH", "c", text); err != nil || got != int64(1) {
				t.Errorf("PUBLISH: %v, %v", got, err)
			}
			expect(t, text, w.next(), array("message", "c", text))
			eventually(t, "the shard channel is subscribed to, too", func() bool {
				got, err := s.Do("SPUBLISH", "s", text)
				return err == nil && got == int64(1)
			})
			expect(t, text, w.next(), array("smessage", "s", text))
		}
	}
	listens("in the beginning")
	for i, s := range list {
		if _, err := s.Do("CLIENT", "KILL", "TYPE", "pubsub"); err != nil {
			t.Fatal(err)
		}
		listens(fmt.Sprint("after connection ", i, " was killed"))
	}
	for i, s := range list {
		s.Kill()
		for n := range 20 { // some of these channels belong to the server that is down: the other server publishes them
			channel := fmt.Sprint("other", n)
			eventually(t, "PUBLISH works", func() bool { return publisher.do("PUBLISH", channel, "x") == ":0\r\n" })
		}
		late := dial(t, r.Addr())
		if got := late.do("SUBSCRIBE", "late"); got != subscribedTo("late") {
			t.Errorf("with a server down: %q", got)
		}
		if err := s.Restart(); err != nil {
			t.Fatal(err)
		}
		listens(fmt.Sprint("after server ", i, " was restarted"))
		listeningAt(t, s, "late", 1)
		_ = late.Close()
	}
	expect(t, "PING", w.do("PING"), "*2\r\n$4\r\npong\r\n$0\r\n\r\n")
}

func subscribedTo(channel string) string {
	return fmt.Sprintf("*3\r\n$9\r\nsubscribe\r\n$%d\r\n%s\r\n:1\r\n", len(channel), channel)
}

// While a server hangs, clients can subscribe, and get the messages of the other server. When the server continues, it
// has the new subscriptions, too.
func TestHungServerDoesNotBlockSubscribersForLong(t *testing.T) {
	list := startRedis(t, 2)
	r := start(t, servers(list...), requestTimeout(hangTimeout))
	w := dial(t, r.Addr())
	w.do("SUBSCRIBE", "c")
	for _, s := range list { // SUBSCRIBE only waits for the timeout
		listeningAt(t, s, "c", 1)
	}
	if err := list[0].Stop(); err != nil {
		t.Fatal(err)
	}
	for _, channel := range []string{"d", "e"} {
		late := dial(t, r.Addr())
		expect(t, "SUBSCRIBE", late.do("SUBSCRIBE", channel), subscribedTo(channel))
	}
	if _, err := list[1].Do("PUBLISH", "c", "x"); err != nil {
		t.Fatal(err)
	}
	expect(t, "message", w.next(), array("message", "c", "x"))
	if err := list[0].Continue(); err != nil {
		t.Fatal(err)
	}
	listeningAt(t, list[0], "d", 1)
	listeningAt(t, list[0], "e", 1)
	if _, err := list[0].Do("PUBLISH", "c", "after"); err != nil {
		t.Fatal(err)
	}
	expect(t, "message", w.next(), array("message", "c", "after"))
}

// A server only sees one subscriber for each event loop of Ringmain. In a transaction, too, the reply to PUBLISH must be
// the number of clients.
func TestPublishInATransactionReturnsTheNumberOfClients(t *testing.T) {
	list := startRedis(t, 3)
	r := start(t, servers(list...), loops(2))
	var all []*wire
	for range 4 {
		w := dial(t, r.Addr())
		w.do("SUBSCRIBE", "c")
		all = append(all, w)
	}
	w := dial(t, r.Addr())
	for i := range 6 { // with keys on all servers
		w.send(array("MULTI") + array("SET", fmt.Sprint("k", i), "x") + array("PUBLISH", "c", fmt.Sprint(i)) + array("EXEC"))
		if got := strings.Join(w.replies(4), ""); got != "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:4\r\n" {
			t.Errorf("%q", got)
		}
		for _, s := range all {
			expect(t, "message", s.next(), array("message", "c", fmt.Sprint(i)))
		}
	}
}

func TestSubscribersAreDisconnectedCleanlyAtADrain(t *testing.T) {
	tier.Needs(t, tier.Foreign)
	r := start(t, servers(startRedis(t, 2)...))
	w := dial(t, r.Addr())
	w.do("SUBSCRIBE", "c")
	dial(t, r.Addr()).do("PUBLISH", "c", "last")
	expect(t, "message", w.next(), array("message", "c", "last"))
	r.drain()
	expect(t, "the rest", w.rest(), "")
	r.stop()
}

func TestEmbeddedServersPublish(t *testing.T) {
	r := start(t, nil)
	w := dial(t, r.Addr())
	expect(t, "SUBSCRIBE", w.do("SUBSCRIBE", "c"), subscribedTo("c"))
	expect(t, "PUBLISH", dial(t, r.Addr()).do("PUBLISH", "c", "x"), ":1\r\n")
	expect(t, "message", w.next(), array("message", "c", "x"))
}

func TestGoRedisSubscribes(t *testing.T) {
	list := startRedis(t, 3)
	r := start(t, servers(list...), loops(2))
	for _, protocol := range []int{2, 3} {
		c := redis.NewClient(&redis.Options{Addr: r.Addr(), Protocol: protocol})
		defer func() { _ = c.Close() }()
		sub := c.Subscribe(t.Context(), "c", "d")
		defer func() { _ = sub.Close() }()
		for range 2 {
			if _, err := sub.Receive(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := sub.PSubscribe(t.Context(), "p*"); err != nil {
			t.Fatal(err)
		}
		if _, err := sub.Receive(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i, channel := range []string{"c", "pq", "d"} {
			if n, err := c.Publish(t.Context(), channel, i).Result(); n != 1 || err != nil {
				t.Errorf("PUBLISH: %d, %v", n, err)
			}
			m, err := sub.ReceiveMessage(t.Context())
			if err != nil || m.Channel != channel || m.Payload != fmt.Sprint(i) {
				t.Errorf("%v, %v", m, err)
			}
		}
		_ = sub.Close()
	}
}

func TestALargeMessageComesWhole(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 1)
	r := start(t, servers(list...))
	w, other := dial(t, r.Addr()), dial(t, r.Addr())
	w.do("SUBSCRIBE", "c")
	for _, size := range []int{1 << 20, 20 << 20, 0} {
		payload := repeat(size, "x")
		expect(t, "PUBLISH", other.do("PUBLISH", "c", payload), ":1\r\n")
		expect(t, "message", w.next(), array("message", "c", payload))
	}
}

// A client subscribes while another one publishes. The reply to PUBLISH may count the new subscriber only if that one
// gets the message.
func TestPublishCountsOnlySubscribersThatGetTheMessage(t *testing.T) {
	tier.Long(t)
	for _, n := range []int{1, 2} {
		t.Run(fmt.Sprint(n, " loops"), func(t *testing.T) {
			list := startRedis(t, 3)
			r := start(t, servers(list...), loops(n))
			for range 8 { // the connections are on different loops
				a, b := dial(t, r.Addr()), dial(t, r.Addr())
				for round := range 50 {
					subscribeAmidPublishing(a, b, fmt.Sprint("c", round))
				}
				_, _ = a.Close(), b.Close()
				eventually(t, "nobody is subscribed", func() bool { return b.t.Failed() || dial(t, r.Addr()).do("PUBLISH", "c0", "x") == ":0\r\n" })
			}
		})
	}
}

// subscribeAmidPublishing lets client a subscribe to a channel while client b publishes on it. If the reply to PUBLISH
// says that the message has a receiver, client a must get it. Every message that client b sends after the subscription
// was confirmed must have this receiver.
func subscribeAmidPublishing(a, b *wire, channel string) {
	a.t.Helper()
	const after = 3 // messages that b sends after the confirmation
	confirmed := make(chan struct{})
	replies := make(chan []bool)
	go func() {
		var list []bool
		for left := after; left > 0; {
			select {
			case <-confirmed:
				left--
			default:
			}
			list = append(list, b.do("PUBLISH", channel, fmt.Sprint(len(list))) == ":1\r\n")
		}
		replies <- list
	}()
	expect(a.t, "SUBSCRIBE", a.do("SUBSCRIBE", channel), subscribedTo(channel))
	close(confirmed)
	counted := <-replies
	a.command("UNSUBSCRIBE")
	got := map[string]bool{}
	for {
		raw := a.next()
		p, ok := resp.ReadPublished([]byte(raw))
		if !ok {
			break // the reply to UNSUBSCRIBE
		}
		got[string(p.Payload)] = true
	}
	for i, one := range counted {
		if payload := fmt.Sprint(i); one && !got[payload] {
			a.t.Errorf("on %s message %d of %d was counted as received, but was not", channel, i, len(counted))
		} else if !one && i >= len(counted)-after {
			a.t.Errorf("on %s message %d of %d, after the confirmation, was counted as not received", channel, i, len(counted))
		}
	}
}

func TestTransactionsPublishWhereKeysLiveInSeveralPools(t *testing.T) {
	list := startRedis(t, 4)
	r := startWithSessions(t, list, 2)
	for _, addr := range []string{list[3].Addr(), r.Addr()} { // first Redis itself, which shows that the test is right
		listener, w, other := dial(t, addr), dial(t, addr), dial(t, addr)
		for i, channel := range []string{"c", "d"} {
			expect(t, "SUBSCRIBE", listener.do("SUBSCRIBE", channel), fmt.Sprintf("*3\r\n$9\r\nsubscribe\r\n$1\r\n%s\r\n:%d\r\n", channel, i+1))
		}
		exec := func(what string, want string, commands ...string) {
			t.Helper()
			w.send(array("MULTI") + strings.Join(commands, "") + array("EXEC"))
			if got := w.replies(len(commands) + 2); got[len(got)-1] != want {
				t.Errorf("%s: %q, want %q at the end", what, got, want)
			}
		}
		exec("in the other pool", "*4\r\n+OK\r\n:1\r\n$1\r\nv\r\n:0\r\n",
			array("SET", "session:1", "v"), array("PUBLISH", "c", "one"), array("GET", "session:1"), array("PUBLISH", "nobody", "x"))
		expect(t, "message", listener.next(), array("message", "c", "one"))
		exec("without keys", "*2\r\n:1\r\n:1\r\n", array("PUBLISH", "c", "two"), array("PUBLISH", "d", "three"))
		got := []string{listener.next(), listener.next()} // in any order, because there are two channels
		if slices.Sort(got); got[0] != array("message", "c", "two") || got[1] != array("message", "d", "three") {
			t.Errorf("messages: %q", got)
		}
		w.do("WATCH", "session:1")
		other.do("SET", "session:1", "w")
		exec("after a change of a watched key", "*-1\r\n", array("SET", "session:1", "x"), array("PUBLISH", "c", "never"))
		exec("after that", "*2\r\n$1\r\nw\r\n:1\r\n", array("GET", "session:1"), array("PUBLISH", "c", "four"))
		expect(t, "message", listener.next(), array("message", "c", "four"))
	}
}

// As soon as a client has the confirmation of its subscriptions, messages are published through Ringmain and on each
// server. Clients subscribe to channels, patterns and shard channels in turn.
func TestMessageSentRightAfterSubscribeArrives(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 3)
	for round := range 5 { // the first subscription of a proxy opens connections to the servers
		r := start(t, servers(list...), loops(2))
		publisher := dial(t, r.Addr())
		publisher.do("PING")
		for i := range 40 {
			w, names := dial(t, r.Addr()), []string{fmt.Sprint("a", i), fmt.Sprint("b", i), fmt.Sprint("c", i)}
			word, publish, message := "SUBSCRIBE", "PUBLISH", "message"
			if i%3 == 2 {
				word, publish, message = "SSUBSCRIBE", "SPUBLISH", "smessage"
			}
			if i%3 == 1 {
				w.command("PSUBSCRIBE", "a"+fmt.Sprint(i)+"*", "b"+fmt.Sprint(i)+"*", "c"+fmt.Sprint(i)+"*")
			} else {
				w.command(append([]string{word}, names...)...)
			}
			w.replies(len(names))
			for _, name := range names {
				expect(t, "receivers", publisher.do(publish, name, "x"), ":1\r\n")
				want := array(message, name, "x")
				if i%3 == 1 {
					want = array("pmessage", name+"*", name, "x")
				}
				expect(t, fmt.Sprint("message in round ", round), w.next(), want)
			}
			for n, s := range list { // also messages that are published directly on a server
				if _, err := s.Do(publish, names[n], "y"); err != nil {
					t.Fatal(err)
				}
				if got := w.next(); !strings.HasSuffix(got, "$1\r\ny\r\n") {
					t.Errorf("message of server %d: %q", n, got)
				}
			}
			_ = w.Close()
		}
		r.stop()
	}
}

// A server that is slow to confirm a subscription blocks SUBSCRIBE only for a limited time. Messages are then
// published on the servers that have confirmed it.
func TestMessageAfterSubscribeArrivesEvenIfAServerHasNotConfirmed(t *testing.T) {
	list := startRedis(t, 2)
	relay := redistest.StartRelay(t, list[0].Addr())
	r := start(t, []addresser{relay, list[1]}, requestTimeout(hangTimeout))
	publisher := dial(t, r.Addr())
	var names []string
	for i := range 12 { // on both servers
		names = append(names, fmt.Sprint("c", i))
		expect(t, "nobody is subscribed", publisher.do("PUBLISH", names[i], "x"), ":0\r\n")
	}
	relay.HoldNew(redistest.ToServer, true) // the connection for subscriptions does not exist yet
	w := dial(t, r.Addr())
	w.command(append([]string{"SUBSCRIBE"}, names...)...)
	w.replies(len(names))
	for _, name := range names {
		if got := publisher.do("PUBLISH", name, "y"); got != ":1\r\n" {
			t.Errorf("PUBLISH %s: %q", name, got)
			continue
		}
		expect(t, "message", w.next(), array("message", name, "y"))
	}
}
