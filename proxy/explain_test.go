package proxy

import (
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/resp"
)

// explains checks the lines of RINGMAIN EXPLAIN for a command.
func (sc *scene) explains(request string, want ...string) {
	sc.Helper()
	sc.sends("RINGMAIN EXPLAIN " + request + "\r\n")
	reply := sc.client.takeOutput()
	n, rest, ok := resp.Array([]byte(reply))
	lines := []string{reply}
	if ok {
		lines = nil
	}
	for range n {
		element, after, _ := resp.Element(rest)
		line, _ := resp.Bulk(element)
		lines, rest = append(lines, string(line)), after
	}
	if got := strings.Join(lines, "\n"); got != strings.Join(want, "\n") {
		sc.Errorf("%s: got\n%s\nwant\n%s", request, got, strings.Join(want, "\n"))
	}
}

func TestExplainShowsServersAndEffectOfTheirFailure(t *testing.T) {
	f := newPoolScene(t, 2)
	a, b := f.keyOf(0, "a"), f.keyOf(1, "b")
	keyA, keyB := `key "`+a+`": pool main, node "a"`, `key "`+b+`": pool main, node "b"`
	upA, upB := `node "a" (a): up, 0 pending requests`, `node "b" (b): up, 0 pending requests`
	later := "; later commands return CLUSTERDOWN until it is back"
	f.explains("GET "+a, "executed by one server", keyA, upA, `if node "a" fails: the reply is CLUSTERDOWN`+later)
	writeA := `if node "a" fails: the reply is UNCERTAIN if the command may have been executed, otherwise CLUSTERDOWN` + later
	f.explains("SET "+a+" 1", "executed by one server", keyA, upA, writeA)
	f.explains("MGET "+a+" "+b, "split into 2 commands, one for each server, which are not executed as a whole", keyA, keyB,
		upA, `if node "a" fails: the reply is CLUSTERDOWN`+later, upB, `if node "b" fails: the reply is CLUSTERDOWN`+later)
	f.explains("RENAME "+a+" "+b, "refused: CROSSSLOT Keys in request don't hash to the same slot. "+
		"To keep these keys on one node, set the pool's spread to the prefixes of other keys only", keyA, keyB)
	f.explains("PING", "executed by the proxy")
	f.explains("DBSIZE", "executed by all servers; the numbers are added")
	f.explains("SAVE", "not supported: it would block a shared server: use BGSAVE")
	f.explains("GET "+locate.Reserved, "refused: "+locate.ErrReserved, `key "__ringmain:": pool main, node "b"`)
	f.explains("RINGMAIN.UNLOCK k t", "refused: "+f.s.Quorum().OrdinaryKey(command.ByName([]byte("ringmain.unlock")), [][]byte{nil, []byte("k")}).Text)
	f.explains("GET", "-ERR wrong number of arguments for 'get' command\r\n")

	f.core.Servers.SetDown(0, "is down")
	f.explains("GET "+a, "executed by one server", keyA, `node "a" (a): down, the reply is: CLUSTERDOWN node "a" (a) of pool "main" is down: it is down`)
}

func TestTenantsExplainOnlyTheirCommands(t *testing.T) {
	sc := newTenantScene(t)
	sc.sends("AUTH b p\r\n")
	sc.gets("+OK\r\n")
	sc.explains("GET {x}k", "executed by one server", `key "{x}k", of which "x" is hashed: pool main, node "a"`, `node "a" (a): up, 0 pending requests`,
		`if node "a" fails: the reply is CLUSTERDOWN; later commands return CLUSTERDOWN until it is back`)
	sc.explains("SET k 1", deniedFor("set"))
	sc.explains("EVAL_RO x 1 k", deniedScript("eval_ro"))
	sc.explains("JSON.NONE k", "-ERR unknown command 'JSON.NONE', with args beginning with: 'k' \r\n")
}
