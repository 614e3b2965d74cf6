//go:build linux

package integration

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// delayFirstUnlink makes a relay hold the first connection that sends UNLINK. The channel gets this connection.
func delayFirstUnlink(relay *redistest.Relay) <-chan *redistest.Link {
	held := make(chan *redistest.Link, 1)
	var first sync.Once
	relay.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if bytes.Contains(request, []byte("\r\nunlink\r\n")) {
				first.Do(func() {
					l.Hold(redistest.ToServer)
					held <- l
				})
			}
			return request
		}
	})
	return held
}

// In each case, the keys return to their server although nobody has closed the connection of the failed ringmain clean there.
func TestLateDeletionOfCleanSparesNewValuesIfItsConnectionStaysOpen(t *testing.T) {
	t.Parallel()
	cases := map[string]func(t *testing.T, r *reloadable, server *redistest.Server, relay *redistest.Relay) (address string){
		"restart": func(t *testing.T, r *reloadable, _ *redistest.Server, _ *redistest.Relay) string {
			r.stop()
			return startFrom(t, acceptOtherLists+r.text).addr
		},
		"CLIENT KILL is forbidden": func(t *testing.T, r *reloadable, server *redistest.Server, _ *redistest.Relay) string {
			mustDo(t, server, "ACL", "SETUSER", "default", "-client|kill")
			r.reload(r.text)
			return r.addr
		},
		"forced reload without the server": func(t *testing.T, r *reloadable, _ *redistest.Server, relay *redistest.Relay) string {
			relay.Refuse()
			r.force(r.text)
			succeed(t, relay.Up())
			return r.addr
		},
	}
	for name, moveBack := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			list := startRedis(t, 2)
			relay := redistest.StartRelay(t, list[1].Addr())
			held := delayFirstUnlink(relay)
			both := []addresser{list[0], relay}
			const timeout = "    health: {timeout: 2s, interval: 3s}\n"
			writeKeys(t, dial(t, list[1].Addr()), "k")
			r := startReloadable(t, sharedBy(both, 1)+timeout)
			r.text = sharedBy(both, 2) + timeout
			if _, err := r.app.Clean(t.Context(), "main", true); err == nil || len(held) == 0 {
				t.Fatalf("the deletion is not delayed: %v", err)
			}

			w := dial(t, moveBack(t, r, list[1], relay))
			for i := range leftoverKeys {
				eventually(t, "the key is written", func() bool { return w.do("SET", fmt.Sprint("k", i), "v") == "+OK\r\n" })
			}
			late := <-held
			late.Release(redistest.ToServer)
			<-late.Done()
			if n := readableKeys(w, "k"); n != leftoverKeys {
				t.Errorf("%d of %d new values are left", n, leftoverKeys)
			}
		})
	}
}

func TestCleanWorksWithAnAccountWithoutTransactions(t *testing.T) {
	t.Parallel()
	for _, forbidden := range []string{"-watch", "-multi", "-exec"} {
		list := startRedis(t, 2)
		writeKeys(t, dial(t, list[1].Addr()), "k")
		mustDo(t, list[1], "ACL", "SETUSER", "default", forbidden)
		r := startReloadable(t, sharedBy(list, 1))
		r.reload(sharedBy(list, 2))
		if n := readableKeys(dial(t, r.addr), "k"); n != 0 {
			t.Errorf("%s: clients read %d old values", forbidden, n)
		}
	}
}

func TestCleanDeletesOldCopiesOfSeveralHashSlotsInACluster(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	writeKeys(t, dial(t, cluster.Addr()), "k")
	pools := sharedBy(startRedis(t, 1), 1) + fmt.Sprintf("  other: {discovery: cluster, nodes: ['%s']}\n", cluster.Addr())
	r := startReloadable(t, pools+"routes: [{pool: main}, {prefix: 'none', pool: other}]\n")
	r.reload(pools + "routes: [{pool: main}, {prefix: 'k', pool: other}]\n")
	if n := readableKeys(dial(t, r.addr), "k"); n != 0 {
		t.Errorf("clients read %d old values", n)
	}
}
