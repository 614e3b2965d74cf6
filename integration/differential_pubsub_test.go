package integration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// clientPairs has some clients of Ringmain and, for each of them, a client of the reference server that sends the
// same requests.
type clientPairs struct {
	t                *testing.T
	a                *testbed
	proxy, reference []*wire
	protocols        []int
}

// newClientPairs connects a client for each protocol version.
func (a *testbed) newClientPairs(t *testing.T, protocols ...int) *clientPairs {
	t.Helper()
	st := &clientPairs{t: t, a: a, protocols: protocols}
	for _, p := range protocols {
		st.proxy = append(st.proxy, a.client(t))
		st.reference = append(st.reference, dial(t, a.reference.Addr()))
		if p == 3 {
			st.proxy[len(st.proxy)-1].do("HELLO", "3")
			st.reference[len(st.reference)-1].do("HELLO", "3")
		}
	}
	return st
}

// send lets client number i send a line on both sides, and compares everything that any client gets.
func (st *clientPairs) send(i int, line string) {
	st.t.Helper()
	args := strings.Fields(line)
	for j, a := range args {
		if a == `""` {
			args[j] = ""
		}
	}
	if st.a.tenant {
		// After RESET the client is not logged in.
		if !st.a.serves(args) || strings.EqualFold(args[0], "RESET") {
			return
		}
		st.a.publishOthers(st.t, args)
	}
	st.proxy[i].command(args...)
	st.reference[i].command(args...)
	// Compare what client i gets first, and then the others. When Redis has replied to client i, it has already sent
	// all messages. With Ringmain, messages can arrive after the reply.
	for _, j := range append([]int{i}, others(len(st.reference), i)...) {
		want := until(st.reference[j], 0)
		for k := range want {
			want[k] = inWordsOfRedis7(want[k])
		}
		got := until(st.proxy[j], len(want))
		if g, w := sorted(line, got), sorted(line, want); !slices.Equal(g, w) {
			st.t.Errorf("after client %d (RESP%d) said %q, client %d (RESP%d) gets\n  %q, of Redis\n  %q",
				i, st.protocols[i], line, j, st.protocols[j], g, w)
		}
	}
}

// until returns the next n replies or messages. Then it sends PING, and also returns everything that arrives before
// the reply.
func until(w *wire, n int) []string {
	w.t.Helper()
	out := w.replies(n)
	w.command("PING", "end")
	for {
		r := w.next()
		if r == "$3\r\nend\r\n" || r == "*2\r\n$4\r\npong\r\n$3\r\nend\r\n" {
			return out
		}
		out = append(out, r)
	}
}

// leave disconnects all clients, and waits until no server has subscriptions.
func (st *clientPairs) leave() {
	st.t.Helper()
	for _, w := range append(slices.Clone(st.proxy), st.reference...) {
		_ = w.Close()
	}
	for _, s := range append(slices.Clone(st.a.nodes), st.a.reference) {
		eventually(st.t, "no server has subscriptions", func() bool {
			patterns, err1 := s.Do("PUBSUB", "NUMPAT")
			channels, err2 := s.Do("PUBSUB", "CHANNELS")
			shards, err3 := s.Do("PUBSUB", "SHARDCHANNELS")
			if err := errors.Join(err1, err2, err3); err != nil {
				st.t.Fatal(err)
			}
			listened := append(channels.([]any), shards.([]any)...)
			if st.a.tenant { // other users stay subscribed
				patterns = int64(0)
				listened = slices.DeleteFunc(listened, func(c any) bool { return !strings.HasPrefix(c.(string), tenantPrefix) })
			}
			return patterns == int64(0) && len(listened) == 0
		})
	}
}

// others returns the numbers from 0 to n-1, except for one.
func others(n, but int) (list []int) {
	for i := range n {
		if i != but {
			list = append(list, i)
		}
	}
	return list
}

// sorted returns the replies to a line, with everything sorted that Redis sends in no particular order: the
// messages of several patterns, the lists of channels, and the replies to UNSUBSCRIBE without a name. It also
// removes the counts from these replies to UNSUBSCRIBE.
func sorted(line string, replies []string) []string {
	out := slices.Clone(replies)
	word, rest, _ := strings.Cut(strings.ToLower(line), " ")
	if strings.HasSuffix(word, "unsubscribe") && rest == "" {
		for i, r := range out {
			at := strings.LastIndexByte(r, ':')
			out[i] = r[:max(0, at)]
		}
		slices.Sort(out)
	}
	if strings.HasSuffix(word, "publish") {
		slices.Sort(out)
	}
	if strings.HasPrefix(rest, "channels") || strings.HasPrefix(rest, "shardchannels") {
		for i, r := range out {
			parts := strings.Split(r, "$")
			slices.Sort(parts)
			out[i] = strings.Join(parts, "$")
		}
	}
	return out
}

// pubsubLocalCases belong to localCases: commands of a single client.
const pubsubLocalCases = `
SUBSCRIBE a|SUBSCRIBE a|PING|PING x|UNSUBSCRIBE a|UNSUBSCRIBE|PING
PSUBSCRIBE a*|PUNSUBSCRIBE b*|PUNSUBSCRIBE a*|PUNSUBSCRIBE
SSUBSCRIBE a|SUNSUBSCRIBE b|SUNSUBSCRIBE a|SUNSUBSCRIBE
SUBSCRIBE a|GET x|RESET|GET x
SUBSCRIBE
UNSUBSCRIBE
PUBLISH a x
SPUBLISH a x
PUBLISH a
PUBSUB
PUBSUB CHANNELS
PUBSUB CHANNELS a*
PUBSUB CHANNELS a b
PUBSUB NUMPAT
PUBSUB NUMSUB
PUBSUB NUMSUB a b
PUBSUB SHARDCHANNELS
PUBSUB SHARDNUMSUB a b
PUBSUB HELP
PUBSUB NOSUCH
`

// pubsubScenes are run line by line. A line is "client: command".
var pubsubScenes = []string{`
0: SUBSCRIBE a b a
1: PUBLISH a hello
1: PUBLISH b ""
1: PUBLISH c nobody
0: PSUBSCRIBE a* *b [ab] a\*
1: PUBLISH a hello
1: PUBLISH ab hello
1: PUBLISH a* star
1: PUBSUB CHANNELS
1: PUBSUB CHANNELS a*
1: PUBSUB NUMSUB
1: PUBSUB NUMSUB a b c a
1: PUBSUB NUMPAT
0: UNSUBSCRIBE a x a
1: PUBLISH a hello
0: PUNSUBSCRIBE a* nosuch
0: UNSUBSCRIBE
0: PUNSUBSCRIBE
0: UNSUBSCRIBE
0: PUNSUBSCRIBE
1: PUBLISH a hello
1: PUBSUB CHANNELS
1: PUBSUB NUMPAT
0: PUBLISH a hello
`, `
0: SUBSCRIBE a
0: GET x
0: SET x y
0: PUBLISH a x
0: PUBSUB CHANNELS
0: SELECT 0
0: NOSUCH
0: GET
0: SUBSCRIBE
0: PING
0: PING hello
0: PING a b
0: RESET
0: PING
0: UNSUBSCRIBE
1: PUBLISH a hello
1: PUBSUB NUMSUB a
`, `
0: SSUBSCRIBE s1 s2
0: SUBSCRIBE s1
0: PSUBSCRIBE s*
1: SPUBLISH s1 hello
1: PUBLISH s1 hello
1: PUBSUB SHARDCHANNELS
1: PUBSUB SHARDCHANNELS s2*
1: PUBSUB SHARDNUMSUB s1 s2 s3
1: PUBSUB NUMSUB s1 s2
0: SUNSUBSCRIBE s1 s9
0: UNSUBSCRIBE
0: PUNSUBSCRIBE
0: GET x
0: SUNSUBSCRIBE
0: SUNSUBSCRIBE
0: GET x
1: SPUBLISH s1 hello
`, `
0: SUBSCRIBE one
1: SUBSCRIBE one two
2: SUBSCRIBE two
2: PSUBSCRIBE t*
3: PUBLISH one 1
3: PUBLISH two 2
3: PUBSUB NUMSUB one two
1: UNSUBSCRIBE one
3: PUBLISH one 1
2: RESET
3: PUBLISH two 2
3: PUBSUB NUMPAT
`, `
1: PUBLISH
1: PUBLISH a
1: PUBLISH a b c
1: PUBSUB
1: PUBSUB NOSUCH
1: PUBSUB CHANNELS a b
1: PUBSUB NUMPAT x
1: PUBSUB NUMSUB
1: SPUBLISH a b
1: SPUBLISH
`}

// restrictedScene has commands that RESP2 subscribers are not allowed to send.
const restrictedScene = `
0: SUBSCRIBE a
0: HELLO
0: HELLO 3
0: CLIENT ID
0: CLIENT NOSUCH
0: MULTI
0: PUBSUB HELP
0: CONFIG GET x
0: FLUSHALL
0: RESET
0: PSUBSCRIBE a*
0: GET x
`

func TestSubscribersGetWhatRedisSends(t *testing.T) {
	tier.Needs(t, tier.Race)
	playPubsubScenes(t, newTestbed(t, loops(2)))
}

// Other users subscribe to channels with the same names on the servers, or with names that match the patterns.
func TestSubscribersOfATenantGetWhatRedisSends(t *testing.T) {
	tier.Long(t)
	a := newTenantTestbed(t, loops(2))
	for _, login := range [][]string{{"AUTH", "other", "theirs"}, {"AUTH", "all"}} {
		w := dial(t, a.proxy.Addr())
		expect(t, "AUTH", w.do(login...), "+OK\r\n")
		w.do("SUBSCRIBE", "a", "b", "ab", "one", "two")
		w.do("SSUBSCRIBE", "s1", "s2")
		w.do("PSUBSCRIBE", "?")
	}
	playPubsubScenes(t, a)
}

func playPubsubScenes(t *testing.T, a *testbed) {
	play := func(scene string, protocols ...int) {
		st := a.newClientPairs(t, protocols...)
		for line := range strings.Lines(strings.TrimSpace(scene)) {
			who, what, _ := strings.Cut(strings.TrimSpace(line), ": ")
			switch {
			case a.tenant && what == "RESET": // which would log the client out
				what = "PUNSUBSCRIBE"
			case a.tenant && what == "PUBSUB NUMPAT": // refused for tenants
				continue
			}
			st.send(int(who[0]-'0'), what)
		}
		st.leave()
	}
	for _, scene := range pubsubScenes {
		play(scene, 2, 2, 2, 2)
		play(scene, 3, 3, 3, 3)
		play(scene, 3, 2, 2, 3)
		play(scene, 2, 3, 3, 2)
	}
	play(restrictedScene, 2)
}

func TestRandomSubscriptionsGetWhatRedisSends(t *testing.T) {
	tier.Long(t)
	newTestbed(t, loops(2)).compareSubscriptions(t, 6)
}

func (a *testbed) compareSubscriptions(t *testing.T, seeds uint64) {
	t.Helper()
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 1))
			st := a.newClientPairs(t, 2+int(seed%2), 2, 3, 3, 2)
			name := func() string { return string("abc"[rnd.IntN(3)]) + string("xyz"[rnd.IntN(3)]) }
			pattern := func() string { return []string{"*", "a*", "?x", "[ab]?", "b\\*", "*z"}[rnd.IntN(6)] }
			for range 150 {
				client := rnd.IntN(5)
				var line string
				switch rnd.IntN(12) {
				case 0, 1:
					line = "SUBSCRIBE " + name() + " " + name()
				case 2:
					line = "UNSUBSCRIBE " + name()
				case 3:
					line = "PSUBSCRIBE " + pattern()
				case 4:
					line = "PUNSUBSCRIBE " + pattern()
				case 5:
					line = "SSUBSCRIBE " + name()
				case 6:
					line = "SUNSUBSCRIBE " + name()
				case 7:
					line = []string{"UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE", "RESET", "GET x", "PUBSUB NUMPAT", "PUBSUB CHANNELS", "PUBSUB NUMSUB ax bx cx"}[rnd.IntN(8)]
				case 8:
					line = "SPUBLISH " + name() + " m"
				default:
					line = "PUBLISH " + name() + fmt.Sprint(" m", rnd.IntN(100))
				}
				st.send(client, line)
				if line == "RESET" && st.protocols[client] == 3 {
					st.protocols[client] = 2
				}
			}
			st.leave()
		})
	}
}
