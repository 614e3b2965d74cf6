package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// In redirectScenes, client 1 tracks keys, and client 2 gets its invalidations. They are played in all four combinations of
// protocols, after redirectOpening.
var redirectScenes = map[string]string{
	"keys that were read": `
		<1> CLIENT TRACKING ON REDIRECT #<2>
		<1> CLIENT GETREDIR
		<1> CLIENT TRACKINGINFO
		<1> MGET k~ one two three
		b SET k~ 1
		<2><
		b SET one 1
		<2><
		b SET two 1
		<2><
		b SET three 1
		<2><
		b DEL one two three
		<1> HSET h~ f v
		<1> HGETALL h~
		<1> HSET h~ f w
		<2><
		<1> GET k~
		<1> CLIENT TRACKING OFF
		<1> CLIENT GETREDIR
		b SET k~ 2
		<2> PING`,
	"options": `
		<1> CLIENT TRACKING ON REDIRECT #<2> OPTIN NOLOOP
		<1> GET k~
		<1> CLIENT CACHING YES
		<1> GET l~
		<1> CLIENT CACHING YES
		<1> GET m~
		<1> SET m~ 1
		b SET k~ 1
		b SET l~ 1
		<2><
		<2> PING`,
	"broadcast": `
		<1> CLIENT TRACKING ON BCAST PREFIX x~ REDIRECT #<2> NOLOOP
		<1> SET x~0 1
		b MSET x~1 1 x~2 1 y~1 1
		<2><
		<1> CLIENT TRACKING ON BCAST PREFIX y~ REDIRECT #<2>
		<1> CLIENT TRACKINGINFO
		b SET y~1 2
		<2><
		<1> CLIENT TRACKING OFF
		<1> CLIENT TRACKING ON BCAST REDIRECT #<2>
		<1> CLIENT TRACKINGINFO
		b SET z~ 2
		<2><`,
	"transactions and blocking": `
		<1> CLIENT TRACKING ON REDIRECT #<2>
		<1> WATCH k~
		<1> MULTI
		<1> GET k~
		<1> EXEC
		<1>> BLPOP l~ 0
		blocked 1
		b SET k~ 1
		<2><
		b RPUSH l~ x
		<1><`,
	"another target": `
		C CLIENT ID
		<1> CLIENT TRACKING ON REDIRECT #<2>
		<1> GET k~
		<1> CLIENT TRACKING ON REDIRECT #C
		b SET k~ 1
		C<
		<2> PING`,
	"the target leaves": `
		<1> CLIENT TRACKING ON REDIRECT #<2>
		<1> GET k~
		hangs <2>
		gone #<2>
		<1> CLIENT TRACKINGINFO
		<1> CLIENT TRACKING ON REDIRECT #<2>
		<1> CLIENT GETREDIR`,
	"wrong": `
		<1> CLIENT TRACKING ON REDIRECT
		<1> CLIENT TRACKING ON REDIRECT x
		<1> CLIENT TRACKING ON REDIRECT 0
		<1> CLIENT TRACKING ON REDIRECT -1
		<1> CLIENT TRACKING OFF REDIRECT 99999999999
		<1> CLIENT TRACKING ON REDIRECT 99999999999 nosuch
		<1> CLIENT TRACKING ON nosuch REDIRECT 99999999999
		<1> CLIENT TRACKING ON REDIRECT #<2> REDIRECT #<2>
		<1> CLIENT TRACKING ON REDIRECT #<2> PREFIX a
		<1> CLIENT TRACKING OFF REDIRECT #<2>
		<1> CLIENT GETREDIR`,
}

const redirectOpening = `
		<2> CLIENT ID
		<2> SUBSCRIBE __redis__:invalidate`

// otherRedirectScenes depend on the protocols of their clients.
var otherRedirectScenes = map[string]string{
	"a broken redirection": `
		t CLIENT ID
		U CLIENT ID
		A CLIENT TRACKING ON REDIRECT #t
		A MGET k~ l~ m~
		hangs t
		gone #t
		b MSET k~ 1 l~ 1
		A< 2
		A CLIENT TRACKINGINFO
		A CLIENT TRACKING ON REDIRECT #U
		A CLIENT TRACKINGINFO
		b SET m~ 1
		U<`,
	"to oneself": `
		A CLIENT ID
		A CLIENT TRACKING ON REDIRECT #A
		A GET k~
		b SET k~ 1
		A<
		A GET k~
		A CLIENT TRACKING ON
		b SET k~ 2
		A<`,
	"the commands of Redisson": `
		T SUBSCRIBE __redis__:invalidate
		T CLIENT ID
		A CLIENT TRACKING ON REDIRECT #T
		A HGET h~ f
		T PING
		B HSET h~ f v
		T<
		A CLIENT TRACKING OFF`,
	"any subscription": `
		t CLIENT ID
		t SUBSCRIBE other
		a> CLIENT TRACKING ON REDIRECT #t
		a> GET k~
		a> SET k~ 1
		a< 3
		t<`,
}

func playRedirectScenes(t *testing.T, st *sceneTest) {
	// Ids that are also small integers in replies would be mistaken for them.
	for range 20 {
		dial(t, st.reference.Addr()).do("PING")
	}
	for _, names := range []string{"st", "sT", "St", "ST"} {
		for name, scene := range redirectScenes {
			scene = strings.NewReplacer("<1>", names[:1], "<2>", names[1:]).Replace(redirectOpening + scene)
			st.play(t, name+" "+names, scene)
		}
	}
	for name, scene := range otherRedirectScenes {
		st.play(t, name, scene)
	}
}

func TestRedirectedTrackingSendsWhatRedisSends(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Newer)
	t.Run("one loop", func(t *testing.T) { playRedirectScenes(t, newSceneTest(t, 3)) })
	t.Run("four loops", func(t *testing.T) { playRedirectScenes(t, newSceneTest(t, 3, loops(4))) })
	t.Run("key_prefix", func(t *testing.T) { playRedirectScenes(t, newTenantSceneTest(t)) })
}

// redirected connects a client that tracks keys, and its subscribed target in RESP2.
func redirected(t *testing.T, addr, protocol string, options ...string) (source, target *wire) {
	t.Helper()
	source, target = dial(t, addr), dial(t, addr)
	id := idOf(target)
	target.do("SUBSCRIBE", "__redis__:invalidate")
	source.do("HELLO", protocol)
	expect(t, "CLIENT TRACKING", source.do(append([]string{"CLIENT", "TRACKING", "ON", "REDIRECT", id}, options...)...), "+OK\r\n")
	return source, target
}

func idOf(w *wire) string { return strings.Trim(w.do("CLIENT", "ID"), ":\r\n") }

const (
	invalidation = "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
	dropAll      = invalidation + "$-1\r\n"
)

// awaitInvalidation reads until a key is invalidated by name. Only messages for all keys may come before.
func awaitInvalidation(t *testing.T, target *wire, key string) {
	t.Helper()
	got := target.next()
	for got == dropAll {
		got = target.next()
	}
	expect(t, "the message", got, invalidation+array(key))
}

func TestRedirectedTrackingReportsAFlushAsRedisDoes(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	st := newSceneTest(t, 3, loops(2))
	for _, protocol := range []string{"2", "3"} {
		messages := func(addr string) string {
			source, target := redirected(t, addr, protocol)
			defer source.Close()
			source.do("FLUSHALL")
			first := target.next()
			source.do("GET", "k")
			source.do("SET", "k", "1")
			return first + target.next()
		}
		want := messages(st.reference.Addr())
		// If a server is late, the target gets a second null.
		eventually(t, fmt.Sprintf("the target gets %q", want), func() bool { return messages(st.proxy.addr) == want })
	}
}

func TestRedirectedTrackingDropsAllKeysWhenAConnectionIsLost(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	server := redistest.Start(t)
	r := start(t, servers(server), loops(2))
	direct := dial(t, server.Addr())
	for _, c := range []struct{ protocol, lost string }{{"2", " resp=3"} /* the inbox */, {"2", " flags=t"}, {"3", " flags=t"}} {
		source, target := redirected(t, r.addr, c.protocol)
		source.do("GET", "k")
		for line := range strings.Lines(direct.do("CLIENT", "LIST")) {
			if strings.Contains(line, c.lost) {
				direct.do("CLIENT", "KILL", "ID", strings.TrimPrefix(strings.Fields(line)[0], "id="))
			}
		}
		expect(t, "after the loss of"+c.lost, target.next(), dropAll)
		expect(t, "on new connections", source.do("EXISTS", "l"), ":0\r\n")
		direct.do("SET", "l", "1")
		awaitInvalidation(t, target, "l")
		direct.do("DEL", "l")
		source.do("CLIENT", "TRACKING", "OFF")
		eventually(t, "the connections are closed", func() bool {
			list := direct.do("CLIENT", "LIST")
			return !strings.Contains(list, " flags=t") && (c.protocol == "3" || !strings.Contains(list, " resp=3"))
		})
	}
}

// Other connections can read from a server before the broadcasting one has connected again.
func TestRedirectedTrackingDropsAllKeysWhenABroadcastResumes(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	server := redistest.Start(t)
	r := start(t, servers(server))
	_, target := redirected(t, r.addr, "2", "BCAST")
	direct := dial(t, server.Addr())
	direct.do("CLIENT", "KILL", "TYPE", "normal")
	expect(t, "at the loss", target.next(), dropAll)
	expect(t, "when the server reports again", target.next(), dropAll)
	direct.do("SET", "k", "1")
	awaitInvalidation(t, target, "k")
}

// Reads race with writes, and with the loss of connections. Each value that was read before its write must be invalidated.
func TestRedirectedTrackingInvalidatesEveryOldValue(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	list := startRedis(t, 3)
	r := start(t, servers(list...), loops(3))
	writer, direct := dial(t, r.addr), dial(t, list[0].Addr())
	for _, protocol := range []string{"2", "3"} {
		source, target := redirected(t, r.addr, protocol)
		const keys = 30
		for round := range 100 {
			key := func(i int) string { return fmt.Sprint(protocol, ":", round, ":", i) }
			var reads, writes string
			for i := range keys {
				reads, writes = reads+array("EXISTS", key(i)), writes+array("SET", key(keys-1-i), "1")
			}
			var lost []string
			for line := range strings.Lines(direct.do("CLIENT", "LIST")) {
				if round%10 == 9 && strings.Contains(line, " flags=t") {
					lost = append(lost, strings.TrimPrefix(strings.Fields(line)[0], "id="))
				}
			}
			source.send(reads)
			for _, id := range lost {
				direct.do("CLIENT", "KILL", "ID", id)
			}
			writer.send(writes)
			expect(t, "the writes", strings.Join(writer.replies(keys), ""), repeat(keys, "+OK\r\n"))
			stale := map[string]bool{}
			for i, reply := range source.replies(keys) {
				if reply == ":0\r\n" {
					stale[invalidation+array(key(i))] = true
				}
			}
			for len(stale) > 0 {
				if message := target.next(); message == dropAll {
					clear(stale)
				} else {
					delete(stale, message)
				}
			}
		}
		source.do("CLIENT", "TRACKING", "OFF")
	}
}

func TestRedirectedTrackingContinuesAfterSELECTAndHELLO(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	r := start(t, servers(startRedis(t, 2)...), loops(2))
	source, target := redirected(t, r.addr, "2")
	for i, change := range []string{"SELECT 1", "HELLO 3", "HELLO 2"} {
		source.do(strings.Fields(change)...)
		key := fmt.Sprint("k", i)
		source.send(array("GET", key) + array("SET", key, "1"))
		source.replies(2)
		expect(t, "the message", target.next(), invalidation+array(key))
	}
}

func TestRedirectedTrackingStaysWithinAnAccount(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	r := start(t, servers(startRedis(t, 1)...), tenants, loops(2))
	login := func(words ...string) (*wire, string) {
		w := dial(t, r.addr)
		w.do(append([]string{"HELLO", "3"}, words...)...)
		return w, idOf(w)
	}
	tenant, tenantID := login(tenantLogin...)
	_, otherID := login("AUTH", "other", "theirs")
	admin, adminID := login("AUTH", "default", "all")
	const unknown = "-ERR The client ID you want redirect to does not exist\r\n"
	expect(t, "to another prefix", tenant.do("CLIENT", "TRACKING", "ON", "REDIRECT", otherID), unknown)
	expect(t, "to no prefix", tenant.do("CLIENT", "TRACKING", "ON", "REDIRECT", adminID), unknown)
	expect(t, "from no prefix", admin.do("CLIENT", "TRACKING", "ON", "REDIRECT", tenantID), unknown)

	for _, change := range []string{"AUTH other theirs", "RESET"} {
		target, id := login(tenantLogin...)
		expect(t, "to the same account", tenant.do("CLIENT", "TRACKING", "ON", "REDIRECT", id), "+OK\r\n")
		tenant.do("GET", "k")
		target.do(strings.Fields(change)...)
		admin.do("SET", tenantPrefix+"k", "1")
		expect(t, "after "+change, tenant.next(), ">2\r\n$21\r\ntracking-redir-broken\r\n:"+id+"\r\n")
		if info := tenant.do("CLIENT", "INFO"); !strings.Contains(info, " flags=tR ") || !strings.Contains(info, " redir="+id+" ") {
			t.Errorf("CLIENT INFO: %q", info)
		}
		expect(t, "the target", target.do("AUTH", "other", "theirs"), "+OK\r\n")
	}
}

func TestRedirectedTrackingFollowsAKeyInACluster(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	c := startNodes(t, 3, 0)
	r := start(t, servers(c.nodes...), inCluster, loops(2))
	source, target := redirected(t, r.addr, "2")
	other := dial(t, r.addr)
	source.do("GET", "k")
	c.moveSlotOf(t, "k")
	expect(t, "SET", other.do("SET", "k", "1"), "+OK\r\n")
	expect(t, "GET", source.do("GET", "k"), "$1\r\n1\r\n")
	expect(t, "after the move", target.next(), dropAll)
	other.do("SET", "k", "2")
	awaitInvalidation(t, target, "k")
}
