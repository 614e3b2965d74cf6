package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
	"ringmain/proxy/multi"
)

// searchesOfJobs must be answered byte for byte like Redis if the keys with job: are not spread, and later hash tags are accepted. At most one key matches at a time.
var searchesOfJobs = []string{
	"MULTI; KEYS job:*; SCAN 0 MATCH job:* COUNT 1000; EXEC",
	"MSET cache:1 1 cache:2 1 cache:3 1 cache:4 1; MULTI; SET job:1 1; KEYS job:*; KEYS j?b:1; KEYS job:1; KEYS \"\\\\job:*\"; DEL job:1; KEYS job:*; EXEC",
	"MULTI; SET job:1 1; SCAN 0 MATCH cache:* COUNT 1000 match job:* TYPE string; SCAN x MATCH job:*; SCAN 0 MATCH job:* COUNT 0; DEL job:1; EXEC",
	"WATCH job:1; MULTI; KEYS job:*; SET job:1 1; KEYS job:*; DEL job:1; EXEC",
	"SELECT 1; MULTI; SET job:1 1; KEYS job:*; DEL job:1; EXEC; SELECT 0",
	"MULTI; KEYS __ringmain:*; EXEC; DEL cache:1 cache:2 cache:3 cache:4",
}

// searchesOfTags is the same for any pool with hash tags. The tags are on several nodes.
var searchesOfTags = func() (list []string) {
	for i := range 6 {
		list = append(list, strings.ReplaceAll("MULTI; SET {T}:a 1; KEYS {T}:*; SCAN 0 MATCH {T}* COUNT 1000; DEL {T}:a; EXEC", "T}", fmt.Sprint("cache:", i, "}")))
	}
	return list
}()

func TestTransactionsSearchKeysThatStayTogetherAsOnOneRedis(t *testing.T) {
	t.Parallel()
	for settings, conversations := range map[string][][]string{
		"":                                  {searchesOfTags},
		spreadCache + ", strict_keys: true": {searchesOfJobs, searchesOfTags},
		spreadCache + ", split_transactions: true": {searchesOfJobs, searchesOfTags},
		"spread: []": {oneNodeOnKeys[:6], oneNodeOnServer[:2], searchesOfJobs},
	} {
		t.Run(settings, func(t *testing.T) {
			r := startFrom(t, keysConfig(startRedis(t, 3), settings)+acceptsKeys)
			compareWithOneRedis(t, func() *wire { return dial(t, r.Addr()) }, conversations...)
		})
	}
}

func TestTransactionsOnTheOnlyNodeWithKeysSpareThePoolsOwnKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		p := startSole(t, mode, nodesAt(startRedis(t, 2)...), "spread: []")
		compareWithOneRedis(t, func() *wire { return dial(t, p.Addr()) }, oneNodeOnKeys[:6], oneNodeOnServer[:2])
		p.statusIs(0, allIsWell)
	})
}

func TestTransactionsRefuseSearchesThatCouldMissKeys(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	const otherServers = "not within MULTI, because it also concerns other servers"
	for _, settings := range []string{spreadCache, spreadCache + ", split_transactions: true"} {
		w := dial(t, startFrom(t, keysConfig(list, settings)+acceptsKeys).Addr())
		storeNumbered(w, "cache:", "job:")
		for _, commands := range []string{
			"KEYS *", "KEYS c*", "KEYS cache:1*", "KEYS [c]ache:*", `KEYS "\\cache:*"`, "KEYS job:{*", "SCAN 0", "SCAN 0 MATCH job:* MATCH *", "SCAN 0 TYPE match",
			"DBSIZE", "RANDOMKEY", "FLUSHDB", "FLUSHALL", "LASTSAVE",
		} {
			name, _, _ := strings.Cut(strings.ToLower(commands), " ")
			expectBeginning(t, commands, transact(t, w, commands), "+OK\r\n"+refused(name)+otherServers)
		}
		expectBeginning(t, "a command for the only server", transact(t, w, "SWAPDB 0 1"), "+OK\r\n"+refused("swapdb"))
		key := keysOnServers(t, list[1:], 0)[0]
		transactions := []string{"DEL " + key + "; KEYS job:*", "KEYS job:*; DEL " + key, "KEYS job:*; KEYS {" + key + "}*", "INFO; DEL " + key}
		if settings != spreadCache {
			transactions = append(transactions, "DEL job:1 "+key+"; KEYS job:*")
		} else { // on the same node by luck
			transactions = append(transactions, "DEL "+slices.Min(keysOnServers(t, list[:1], 0))+"; KEYS job:*")
		}
		for _, commands := range transactions {
			if got := transact(t, w, commands); !strings.HasSuffix(got, "+QUEUED\r\n-"+multi.ErrOtherNode+"\r\n") {
				t.Errorf("%s: %q", commands, got)
			}
		}
		expect(t, "DBSIZE", w.do("DBSIZE"), ":120\r\n")
	}
	w := dial(t, startFrom(t, anyPorts+fmt.Sprintf("accept: [other_lists]\npools:\n  main: {nodes: ['%s', '%s'], spread: []}\n  other: {nodes: ['%s']}\n"+
		"routes: [{pool: main}, {prefix: 'other:', pool: other}]\n", list[0].Addr(), list[1].Addr(), list[2].Addr())).Addr())
	expectBeginning(t, "in another pool", transact(t, w, "KEYS other:*"), "+OK\r\n"+refused("keys")+otherServers)
}

func TestTransactionsSearchWithTheKeyPrefixOfAnAccount(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	const accounts = "users:\n- {name: shop, password: secret-of-shop, access: admin, key_prefix: 'shop:'}\n" +
		"- {name: odd, password: secret-of-odd, access: admin, key_prefix: 'sho?:'}\n"
	r := startFrom(t, accounts+acceptsKeys+keysConfig(list, `spread: ["shop:cache:"]`))
	mustDo(t, list[0], "MSET", "show:job:1", "matches a prefix as a pattern", "job:1", "of another account")
	connect := func(name string) *wire {
		w := dial(t, r.Addr())
		expect(t, "AUTH", w.do("AUTH", name, "secret-of-"+name), "+OK\r\n")
		return w
	}
	for _, name := range []string{"shop", "odd"} {
		compareWithOneRedis(t, func() *wire { return connect(name) }, searchesOfJobs)
	}
	for _, commands := range []string{"KEYS *", "KEYS cache:*", "SCAN 0", "DBSIZE"} {
		expectBeginning(t, commands, transact(t, connect("shop"), commands), "+OK\r\n-ERR command ")
	}
}

// scanJobs returns the number of keys with job: that an iteration finds. It sends the first pages outside of transactions.
func scanJobs(t *testing.T, w *wire, outside int) int {
	t.Helper()
	found := map[string]bool{}
	for cursor, page := "0", 0; page == 0 || cursor != "0"; page++ {
		request, reply := "SCAN "+cursor+" MATCH job:* COUNT 7", ""
		if page < outside {
			reply = converse(t, w, request)
		} else {
			reply = strings.TrimPrefix(transact(t, w, request), "+OK\r\n+QUEUED\r\n*1\r\n")
		}
		lines := strings.Split(reply, "\r\n")
		if lines[0] != "*2" || page > 1000 {
			t.Fatalf("page %d: %q", page, reply)
		}
		cursor = lines[2]
		for _, line := range lines {
			if strings.HasPrefix(line, "job:") {
				found[line] = true
			}
		}
	}
	return len(found)
}

// expectJobsFound checks that transactions find the keys of storeNumbered with job:.
func expectJobsFound(t *testing.T, when string, w *wire) {
	t.Helper()
	expectBeginning(t, "KEYS "+when, transact(t, w, "KEYS job:*"), "+OK\r\n+QUEUED\r\n*1\r\n*60\r\n")
	for _, outside := range []int{0, 2} {
		if n := scanJobs(t, w, outside); n != 60 {
			t.Errorf("%s, SCAN finds %d keys after %d pages outside of transactions", when, n, outside)
		}
	}
}

func TestSearchesInTransactionsFollowTheKeysThatStayTogether(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	nodes := nodesAt(s...)
	p := startSole(t, durablePool, nodes, spreadCache)
	p.acceptUndeclared()
	w, open := dial(t, p.Addr()), dial(t, p.Addr())
	storeNumbered(w, "job:")
	storePlain(t, p.Addr())
	expectJobsFound(t, "at first", w)
	converse(t, open, "MULTI; KEYS job:*")
	p.beginMove(nodes[1:], spreadCache)
	expectJobsFound(t, "while keys are copied", w)
	p.finishMove()
	expectJobsFound(t, "on another node", w)
	expectBeginning(t, "a transaction from before the move", open.do("EXEC"), "*1\r\n*60\r\n")
	got := transact(t, w, "GET job:1; INFO")
	if want := fmt.Sprintf("\r\ndb0:keys=%d,", 60+plainKeys); !strings.Contains(got, want) || !strings.Contains(got, "servers_answering:1\r\nservers_not_answering:c\r\n") {
		t.Errorf("INFO lacks %q, or that one node has answered: %q", want, got)
	}
	converse(t, open, "MULTI; KEYS job:*")
	p.change(nodes[1:], `spread: ["job:"]`)
	expect(t, "once the keys are spread", open.do("EXEC"), "-"+multi.ErrPoolChanged+"\r\n")
}

func TestSearchesInTransactionsFollowReroutedKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, cachePool, nodesAt(s...), "spread: []")
	w := dial(t, p.Addr())
	storeNumbered(w, "old:")
	s[0].Kill()
	p.await("the keys are rerouted", func() bool { return w.do("GET", "old:1") == "$-1\r\n" })
	expect(t, "an empty refuge", transact(t, w, "DBSIZE; KEYS *; RANDOMKEY"), "+OK\r\n"+repeat(3, "+QUEUED\r\n")+"*3\r\n:0\r\n*0\r\n$-1\r\n")
	storeNumbered(w, "job:")
	expectJobsFound(t, "in a refuge", w)
	if got := transact(t, w, "DBSIZE; INFO keyspace"); !strings.Contains(got, "*2\r\n:60\r\n") || !strings.Contains(got, "\r\ndb0:keys=60,") {
		t.Errorf("the counts: %q", got)
	}
	expectBeginning(t, "FLUSHALL", transact(t, w, "FLUSHALL"), "+OK\r\n"+refused("flushall")+"not within MULTI while keys are rerouted")
}
