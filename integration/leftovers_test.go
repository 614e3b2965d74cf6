//go:build linux

package integration

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const leftoverKeys = 100

// writeKeys sets leftoverKeys keys through a connection.
func writeKeys(t *testing.T, w *wire, prefix string) {
	t.Helper()
	for i := range leftoverKeys {
		expect(t, "SET", w.do("SET", fmt.Sprint(prefix, i), "v"), "+OK\r\n")
	}
}

// readableKeys counts the keys of writeKeys that a connection finds.
func readableKeys(w *wire, prefix string) (n int) {
	for i := range leftoverKeys {
		if w.do("GET", fmt.Sprint(prefix, i)) == bulk("v") {
			n++
		}
	}
	return n
}

// storedKeys counts the keys in a database of all servers.
func storedKeys(t *testing.T, list []*redistest.Server, database string) (n int) {
	t.Helper()
	for _, s := range list {
		w, size := dial(t, s.Addr()), 0
		w.do("SELECT", database)
		_, err := fmt.Sscanf(w.do("DBSIZE"), ":%d", &size)
		succeed(t, err)
		n += size
	}
	return n
}

func TestCleanFreesFullServersOfLeftovers(t *testing.T) {
	list := startRedis(t, 3)
	u := startUpgradable(t, plainPool(servers(list[:2]...)...))
	w, selected := dial(t, u.Addr()), dial(t, u.Addr())
	expect(t, "SELECT", selected.do("SELECT", "3"), "+OK\r\n")
	writeKeys(t, w, "k")
	writeKeys(t, selected, "k")
	for _, s := range list[:2] {
		mustDo(t, s, "SET", "__ringmain:own", "v")
		mustDo(t, s, "CONFIG", "SET", "maxmemory", "1")
	}
	u.change(t, nodes(servers(list[:2]...)), nodes(servers(list...)))
	succeed(t, u.operate(t, "reload", "--force"))
	eventually(t, "the log warns", func() bool { return u.count(t, "run ringmain clean main --leftovers to count them") == 1 })
	readable := readableKeys(w, "k")
	succeed(t, u.operate(t, "clean", "main", "--leftovers"))
	if n := storedKeys(t, list, "3"); n != leftoverKeys || readable == leftoverKeys {
		t.Fatalf("without --yes, %d keys are left, and %d are readable", n, readable)
	}
	succeed(t, u.operate(t, "clean", "main", "--leftovers", "--yes"))
	got := [...]int{readableKeys(w, "k"), readableKeys(selected, "k"), storedKeys(t, list, "0") - 2, storedKeys(t, list, "3")}
	if got != [...]int{readable, readable, readable, readable} {
		t.Errorf("readable and stored in both databases: %v, want %d", got, readable)
	}
}

func TestStartWarnsOfLeftoversOfAnEarlierList(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	r := startFrom(t, sharedBy(list, 2))
	writeKeys(t, dial(t, r.addr), "k")
	r.stop()
	r = startFrom(t, acceptOtherLists+sharedBy(list, 3))
	eventually(t, "the log warns", func() bool { return r.log.contains("level=WARN", "leftovers", "pool=main", "sampled keys on a") })
	if n := storedKeys(t, list, "0"); n != leftoverKeys {
		t.Errorf("%d keys are left", n)
	}
}

// The other pools reach server a under another address, in another database, and through a replica.
func TestKeysOfOtherPoolsAndOfLocksAreNoLeftovers(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	list := startRedis(t, 3, "repl-diskless-sync-delay", "0")
	setReplicaOf(t, list[2], list[0])
	r := startReloadable(t, fmt.Sprintf(`listeners: ['127.0.0.1:0', {address: 'localhost:0', pool: second}]
admin: {address: ''}
pools:
  main: {nodes: [{name: a, address: '%[1]s'}, {name: b, address: '%[2]s'}]}
  alias: {nodes: ['%[4]s']}
  second: {database: 2, nodes: ['%[1]s']}
  copy: {nodes: ['%[3]s']}
routes: [{pool: main}, {prefix: 'alias:', pool: alias}, {prefix: 'copy:', pool: copy}]
`, list[0].Addr(), list[1].Addr(), list[2].Addr(), redistest.StartRelay(t, list[0].Addr()).Addr())+toyLocks)
	w := dial(t, r.addr)
	writeKeys(t, w, "k")
	writeKeys(t, w, "alias:")
	writeKeys(t, dial(t, r.addrs[1]), "k")
	writeKeys(t, dial(t, list[0].Addr()), "copy:")
	writeKeys(t, dial(t, list[0].Addr()), "lock:")
	eventually(t, "the replica has the keys", func() bool { return readableKeys(w, "copy:") == leftoverKeys })
	mustDo(t, list[1], "SET", "alias:1", "left over")
	deleted := ""
	for _, pool := range []string{"main", "alias", "second", "copy"} {
		found, err := r.app.CleanLeftovers(t.Context(), pool, true)
		succeed(t, err)
		for _, c := range found {
			if c.Keys > 0 {
				deleted += fmt.Sprint(pool, " ", c.Node, " ", c.Keys, c.Examples)
			}
		}
	}
	expect(t, "deleted", deleted, "main b 1 [alias:1]")
}

func TestLeftoversStayWhileAnotherProxyReadsThem(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	first, second := startReloadable(t, sharedBy(list, 2)), startReloadable(t, sharedBy(list, 2))
	awaitBadges(t, list[:2], 2)
	w := dial(t, second.addr)
	writeKeys(t, w, "k")
	first.reload(sharedBy(list, 3))
	if _, err := first.app.CleanLeftovers(t.Context(), "main", true); err == nil || !strings.Contains(err.Error(), "reload all proxies") {
		t.Errorf("clean says: %v", err)
	}
	if n := readableKeys(w, "k"); n != leftoverKeys {
		t.Errorf("the second proxy finds %d keys", n)
	}
	second.reload(sharedBy(list, 3))
	eventually(t, "clean is accepted", func() bool {
		_, err := first.app.CleanLeftovers(t.Context(), "main", true)
		return err == nil
	})
	if stored, readable := storedKeys(t, list, "0"), readableKeys(w, "k"); stored != readable {
		t.Errorf("%d keys are stored, and %d readable", stored, readable)
	}
}

func TestCleanDeletesNothingIfItCannotSeeTheOtherProxies(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		command []string
		want    string
	}{
		"CLIENT LIST":    {[]string{"ACL", "SETUSER", "default", "-client|list"}, "allow CLIENT LIST"},
		"CLIENT SETNAME": {[]string{"ACL", "SETUSER", "default", "-client|setname"}, "allow CLIENT SETNAME"},
		"no badge":       {[]string{"CLIENT", "SETNAME", "ringmain-0123abcd"}, "upgrade or stop it"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			list := startRedis(t, 3)
			other := dial(t, list[1].Addr())
			expect(t, name, other.do(c.command...), "+OK\r\n")
			for _, s := range list {
				writeKeys(t, dial(t, s.Addr()), "k")
			}
			r := startReloadable(t, acceptOtherLists+sharedBy(list, 2))
			r.text = sharedBy(list, 3)
			_, before := r.app.Clean(t.Context(), "main", true)
			_, leftovers := r.app.CleanLeftovers(t.Context(), "main", true)
			for _, err := range []error{before, leftovers} {
				if err == nil || !strings.Contains(err.Error(), "keys on b: ") || !strings.Contains(err.Error(), c.want) {
					t.Errorf("clean says: %v", err)
				}
			}
			if n := storedKeys(t, list, "0"); n != 3*leftoverKeys {
				t.Errorf("%d keys are left", n)
			}
		})
	}
}

// The deletion of a failed ringmain clean is delayed in the network until its keys are back on the server, with new values.
func TestLateDeletionOfCleanSparesNewValues(t *testing.T) {
	t.Parallel()
	for _, force := range []bool{false, true} {
		list := startRedis(t, 2)
		relay, held := redistest.StartRelay(t, list[1].Addr()), make(chan *redistest.Link, 1)
		var first sync.Once
		relay.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
			return func(request []byte) []byte {
				if bytes.Contains(request, []byte("\r\nunlink\r\n")) {
					first.Do(func() { l.Hold(redistest.ToServer); held <- l })
				}
				return request
			}
		})
		one, both := nodes(servers(list[0])), nodes([]addresser{list[0], relay})
		u := startUpgradable(t, acceptOtherLists+plainPool(list[0], relay))
		w := dial(t, u.Addr())
		writeKeys(t, w, "k")
		u.change(t, both, one)
		succeed(t, u.operate(t, "reload"))
		u.change(t, one, both)
		if u.operate(t, "clean", "main", "--yes") == nil {
			t.Fatal("clean has got a reply")
		}
		if force {
			succeed(t, u.operate(t, "reload", "--force"))
		} else {
			succeed(t, u.operate(t, "clean", "main", "--yes"))
			succeed(t, u.operate(t, "reload"))
		}
		writeKeys(t, w, "k")
		late := <-held
		late.Release(redistest.ToServer)
		<-late.Done()
		if n := readableKeys(w, "k"); n != leftoverKeys {
			t.Errorf("with force=%v, %d of %d keys are left", force, n, leftoverKeys)
		}
	}
}
