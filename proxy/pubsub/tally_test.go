package pubsub

import (
	"maps"
	"testing"

	"github.com/tidwall/redcon"

	"ringmain/resp"
)

// topics returns the server's subscriptions without those for tallies.
func (s *server) topics() map[string]bool {
	topics := maps.Clone(s.has)
	maps.DeleteFunc(topics, func(name string, _ bool) bool { return isTally(name) })
	return topics
}

// numSub answers the requests of a census. Each subscription of the loop counts times times.
func (s *server) numSub(requests [][]byte, times int64) (replies []byte) {
	for _, request := range requests {
		command, _ := redcon.Parse(request)
		kind, names := "", command.Args[2:]
		if string(command.Args[1]) == "SHARDNUMSUB" {
			kind = "s"
		}
		replies = redcon.AppendArray(replies, 2*len(names))
		for _, name := range names {
			n := int64(0)
			if s.has[kind+":"+string(name)] {
				n = times
			}
			replies = redcon.AppendInt(redcon.AppendBulk(replies, name), n)
		}
	}
	return replies
}

// count returns the number of subscribers that a process with these counts finds, if there are times loops like the group's.
func (f *testGroup) count(kind Kind, name string, counts *Counts, times int64) int64 {
	census := newCensus(kind, [][]byte{[]byte(name)})
	for _, s := range f.servers {
		f.want("valid replies", census.add(s.numSub(census.requests(), times)), true)
	}
	return census.subscribers(0, counts, 7)
}

// subscribers returns the number of subscribers that another proxy finds.
func (f *testGroup) subscribers(kind Kind, name string) int64 {
	return f.count(kind, name, &Counts{}, 1)
}

func TestHalfExecutedTallyIsNeverTooHigh(t *testing.T) {
	f := newTestGroup(t, 3)
	settle := func(before, after int) {
		for _, s := range f.servers {
			for len(s.all) > 0 {
				if s.confirm(); f.subscribers(Channel, "c") > int64(max(before, after)) {
					t.Fatalf("%d subscribers on the way from %d to %d", f.subscribers(Channel, "c"), before, after)
				}
			}
		}
		f.answerAll()
		f.want("subscribers", f.subscribers(Channel, "c"), after)
		f.want("subscribers of five such loops", f.count(Channel, "c", &Counts{}, 5), 5*after)
	}
	var clients []*testClient
	for n := range 18 {
		clients = append(clients, f.client(2))
		f.subscribe(clients[n], Channel, "c")
		settle(n, n+1)
	}
	for i, c := range clients {
		c.Close()
		settle(len(clients)-i, len(clients)-i-1)
	}
	f.want("subscriptions at the end", len(f.servers[0].has), 0)
}

// announce subscribes a new client to c. The result is set when the tallies are confirmed.
func (f *testGroup) announce() (change *groupChange, done *bool) {
	done = new(bool)
	return f.g.subscribe(Channel, [][]byte{[]byte("c")}, func(c *groupChange) {
		c.finish(f.client(2).Client, func(string) {})
		c.announce(func() { *done = true })
	}), done
}

func TestAnnouncementWaitsForItsOwnTallyOnly(t *testing.T) {
	for name, end := range map[string]func(f *testGroup, c *groupChange, requests int){
		"confirmed": func(f *testGroup, _ *groupChange, requests int) {
			for range requests {
				f.servers[1].confirm()
			}
		},
		"lost":    func(f *testGroup, _ *groupChange, _ int) { f.servers[1].disconnect(false) },
		"expired": func(_ *testGroup, c *groupChange, _ int) { c.expire() },
	} {
		f := newTestGroup(t, 2)
		f.announce()
		f.answerAll()
		change, done := f.announce()
		requests := len(f.servers[1].all)
		f.announce()
		f.servers[0].confirmTallies()
		f.want(name+": done too early", *done, false)
		end(f, change, requests)
		f.want(name, *done, true)
	}
}

func TestBusyServerGetsItsTallyLater(t *testing.T) {
	f := newTestGroup(t, 1)
	s, a, b := f.servers[0], f.client(2), f.client(2)
	f.subscribe(a, Channel, "c")
	f.subscribe(b, Channel, "c")
	f.answerAll()
	for i, c := range []*testClient{a, b} {
		c.Close()
		for len(s.all) > 0 {
			s.refuse("BUSY Redis is busy running a script")
		}
		s.state.retry()
		f.answerAll()
		f.want("subscribers", f.subscribers(Channel, "c"), 1-i)
	}
	f.want("subscriptions and topics at the end", len(s.has)+len(f.g.topics[Channel]), 0)
}

func TestRefusedTallyLeavesOwnClientsExactAndOtherLoopsOnce(t *testing.T) {
	f := newTestGroup(t, 3)
	got := f.subscribe(f.client(2), Channel, "c")
	f.subscribe(f.client(2), Channel, "c")
	for _, s := range f.servers {
		s.refuse("NOPERM no permissions to access a channel")
	}
	f.answerAll()
	f.want("outcome", *got, "c 1;")
	f.want("subscribers", f.count(Channel, "c", &f.counts, 1), 2)
	f.want("subscribers with another proxy", f.count(Channel, "c", &f.counts, 2), 3)
}

func FuzzCensus(f *testing.F) {
	f.Add((&server{}).numSub(newCensus(Channel, [][]byte{[]byte("c")}).requests(), 1))
	f.Add(resp.AppendCommand(nil, "c", "1"))
	f.Fuzz(func(t *testing.T, replies []byte) {
		census := newCensus(Channel, [][]byte{[]byte("c")})
		if census.add(replies); census.subscribers(0, &Counts{}, 0) < 0 {
			t.Error("a negative number")
		}
	})
}
