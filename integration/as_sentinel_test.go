package integration

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

var (
	bulkString = regexp.MustCompile(`\$\d+\r\n([^\r]*)\r\n`)
	// varying matches the values that differ between any two sentinels: numbers, ids, addresses and versions.
	varying = regexp.MustCompile(`^(-?[\d.:]+|[0-9a-f]{40})$`)
	helloID = regexp.MustCompile(`id\r\n:\d+`)
	// clientField matches a field of CLIENT LIST that Redis 7.0 has. The value is captured if it is the same for equal clients.
	clientField = regexp.MustCompile(`(?:^|[ :\n])((?:name|flags|db|sub|psub|ssub|multi|cmd|user|redir|resp)=\S*|` +
		`(?:id|addr|laddr|fd|age|idle|qbuf|qbuf-free|argv-mem|multi-mem|rbs|rbp|obl|oll|omem|tot-mem|events)=)`)
	infoSection = regexp.MustCompile(`# (Server|Clients|Stats|Sentinel)\r`)
	infoField   = regexp.MustCompile(`\n\w+:`)
)

// shapeOf keeps the types, names and fixed texts of a reply.
func shapeOf(reply string) string {
	return bulkString.ReplaceAllStringFunc(helloID.ReplaceAllString(reply, "id\r\n:0"), func(bulk string) string {
		text := bulkString.FindStringSubmatch(bulk)[1]
		return "$" + varying.ReplaceAllString(text, "#") + " "
	})
}

// essenceOf reduces the reply to a request to what must be the same on all sentinels.
func essenceOf(request, reply string) string {
	switch {
	case strings.HasPrefix(reply, "-"):
		return reply
	case strings.HasPrefix(request, "HELLO"):
		return strings.Replace(shapeOf(reply), "$valkey ", "$redis ", 1)
	case request == "CLIENT INFO", strings.HasPrefix(request, "CLIENT LIST"):
		return reply[:1] + fmt.Sprint(clientField.FindAllString(reply, -1))
	case strings.HasPrefix(request, "INFO"):
		return reply[:1] + fmt.Sprint(infoSection.FindAllString(reply, -1))
	case strings.HasSuffix(request, " HELP"): // the texts are Ringmain's own
		return reply[:1] + strings.Fields(reply)[1]
	case strings.HasPrefix(request, "COMMAND DOCS"): // up to the first summary
		head, _, _ := strings.Cut(reply, "summary")
		return fmt.Sprint(reply[:2], bulkString.FindAllString(head, -1))
	case request == "COMMAND", request == "COMMAND INFO": // in any order
		return strings.Fields(reply)[0]
	case strings.HasPrefix(request, "COMMAND LIST"):
		return fmt.Sprint(slices.Sorted(slices.Values(bulkString.FindAllString(reply, -1))))
	}
	return shapeOf(reply)
}

// sentinelRequests returns the requests to compare with the real sentinel at an address. $ID stands for the client's id.
func sentinelRequests(address string) []string {
	requests := []string{
		"SENTINEL MASTER mymaster", "SENTINEL REPLICAS mymaster", "SENTINEL SLAVES mymaster", "SENTINEL SENTINELS mymaster",
		"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL GET-MASTER-ADDR-BY-NAME other", "SENTINEL MASTER other", "SENTINEL REPLICAS other",
		"SENTINEL SENTINELS other", "SENTINEL CKQUORUM mymaster", "SENTINEL MYID", "SENTINEL PENDING-SCRIPTS", "SENTINEL", "SENTINEL MASTER",
		"SENTINEL NOTHING", "PING", "PING text", "PING a b", "GET key", "SELECT 0", "AUTH secret", "AUTH default secret", "AUTH ann secret",
		"HELLO 4", "HELLO x", "CLIENT GETNAME", "CLIENT SETNAME ann", "CLIENT GETNAME", "UNSUBSCRIBE", "SUBSCRIBE none", "PSUBSCRIBE no*",
		"PING", "PUNSUBSCRIBE", "UNSUBSCRIBE none",
		"CLIENT INFO", "CLIENT LIST ID $ID", "CLIENT LIST TYPE master", "CLIENT LIST TYPE x", "CLIENT HELP", "CLIENT",
		"CLIENT GETREDIR", "CLIENT TRACKINGINFO", "CLIENT CACHING YES", "CLIENT TRACKING", "CLIENT TRACKING MAYBE", "CLIENT TRACKING ON PREFIX a",
		"CLIENT TRACKING ON REDIRECT 4000000000", "CLIENT TRACKING ON OPTIN", "CLIENT GETREDIR", "CLIENT CACHING NO", "CLIENT CACHING YES",
		"CLIENT TRACKINGINFO", "PING", "CLIENT TRACKINGINFO", "CLIENT TRACKING ON BCAST", "CLIENT TRACKING OFF",
		"CLIENT TRACKING ON BCAST PREFIX a NOLOOP", "CLIENT TRACKINGINFO", "CLIENT NO-EVICT ON", "CLIENT NO-EVICT MAYBE", "CLIENT INFO",
		"CLIENT TRACKING OFF", "CLIENT NO-EVICT OFF", "CLIENT INFO", "CLIENT NO-TOUCH ON", "CLIENT CAPA redirect", "RESET", "ECHO a", "CONFIG GET a",
		"CLIENT REPLY ON", "CLIENT REPLY MAYBE", "CLIENT REPLY SKIP; PING a; PING b", "CLIENT REPLY OFF; PING; GET key; CLIENT REPLY ON",
		"CLIENT REPLY OFF; UNSUBSCRIBE", "CLIENT REPLY SKIP; CLIENT REPLY ON", "ACL WHOAMI", "ACL WHOAMI x", "ACL", "ACL NOTHING", "ACL HELP",
		"COMMAND", "COMMAND COUNT", "COMMAND INFO", "COMMAND INFO ping role sentinel|masters get", "COMMAND DOCS get", "COMMAND DOCS get PING",
		"COMMAND DOCS sentinel", "COMMAND LIST FILTERBY PATTERN *subscribe", "COMMAND LIST FILTERBY PATTERN command*",
		"COMMAND LIST FILTERBY ACLCAT string", "COMMAND LIST x", "COMMAND GETKEYS get key", "COMMAND GETKEYSANDFLAGS ping a", "COMMAND HELP",
		"SENTINEL HELP", "SENTINEL CONFIG", "SENTINEL CONFIG GET *-*", "SENTINEL CONFIG GET ANNOUNCE-I?", "SENTINEL CONFIG GET nothing",
		"INFO", "INFO all", "INFO clients", "INFO stats server", "INFO keyspace",
	}
	if redistest.IsRedis70() {
		return append(requests, "SENTINEL CONFIG GET *", "SENTINEL CONFIG GET", "SENTINEL CONFIG NOTHING a", "CLIENT LIST ID x")
	}
	requests = append(requests, "CLIENT SETINFO LIB-NAME tool", "CLIENT SETINFO LIB-VER 1.0", "CLIENT SETINFO lib-ver é", "CLIENT SETINFO colour red",
		"SENTINEL CONFIG GET announce-ip announce-port")
	if strings.Contains(askOnce(address, "INFO", "server"), "valkey_version") {
		requests = append(requests, "SENTINEL PRIMARY mymaster", "SENTINEL PRIMARY other", "SENTINEL PRIMARY", "SENTINEL PRIMARIES x",
			"SENTINEL GET-PRIMARY-ADDR-BY-NAME mymaster", "SENTINEL GET-PRIMARY-ADDR-BY-NAME other")
	}
	return requests
}

// askSentinel sends commands that are separated by semicolons, and returns the essence of the only reply.
func askSentinel(w *wire, request string) string {
	text := request
	if strings.Contains(request, "$ID") {
		text = strings.Replace(request, "$ID", strings.Trim(w.do("CLIENT", "ID"), ":\r\n"), 1)
	}
	list := strings.Split(text, ";")
	for _, silent := range list[:len(list)-1] {
		w.command(strings.Fields(silent)...)
	}
	return essenceOf(request, w.do(strings.Fields(list[len(list)-1])...))
}

func TestSentinelListenerRepliesLikeARealSentinel(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Newer)
	t.Parallel()
	reference, f := startRealSentinels(t), startSentinelFleet(t, fleetShape{})
	requests := sentinelRequests(reference.sentinels[1])
	for _, protocol := range []string{"2", "3"} {
		// A starved sentinel marks others as down for a while, which shows in the replies.
		var difference string
		isSame := happens(testTimeout, func() bool {
			theirs, ours := dial(t, reference.sentinels[1]), dial(t, f.members[0].sentinel)
			defer theirs.Close()
			defer ours.Close()
			for _, request := range append([]string{"HELLO " + protocol}, requests...) {
				got, want := askSentinel(ours, request), askSentinel(theirs, request)
				if newer() && strings.HasPrefix(request, "COMMAND INFO") { // for no subcommands, the latest Valkey has an array, and Redis a set
					got, want = strings.ReplaceAll(got, "~0\r\n", "*0\r\n"), strings.ReplaceAll(want, "~0\r\n", "*0\r\n")
				}
				if head, _, hasLua := strings.Cut(want, "$modules *1\r\n"); newer() && hasLua { // Valkey 9.1 lists its scripting engine
					want = head + "$modules *0\r\n"
				}
				if got != want {
					difference = fmt.Sprintf("%s:\n got %q\nwant %q", request, got, want)
					return false
				}
			}
			info := theirs.do("INFO")
			for _, field := range infoField.FindAllString(ours.do("INFO", "clients", "stats"), -1) {
				if !strings.Contains(info, field) {
					difference = fmt.Sprintf("INFO has the unknown field %q", field)
					return false
				}
			}
			one := shapeOf(theirs.do("SENTINEL", "MASTER", "mymaster"))
			got := shapeOf(ours.do("SENTINEL", "MASTERS"))
			difference = fmt.Sprintf("SENTINEL MASTERS: got %q, want two of %q", got, one)
			return got == "*2\r\n"+strings.Replace(one, "mymaster", "main", 1)+one
		})
		if !isSame {
			t.Errorf("RESP%s: %s", protocol, difference)
		}
	}
}

func addressReply(address string) string {
	host, port, _ := net.SplitHostPort(address)
	return array(host, port)
}

func TestSentinelListenerNamesOneListenerForEachPool(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	r := startFrom(t, `
listeners:
  - {address: '127.0.0.1:0', mode: sentinel}
  - {address: '127.0.0.1:0', pool: cache}
  - {address: '127.0.0.1:0', pool: jobs, sentinel_names: [queue, mymaster], announce: 'jobs.example.com:7000'}
pools: {cache: {embedded: 1}, jobs: {embedded: 1}}`)
	w := dial(t, r.addrs[0])
	expect(t, "ROLE", w.do("ROLE"), "*2\r\n$8\r\nsentinel\r\n"+array("cache", "mymaster", "queue"))
	expect(t, "cache", w.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache"), addressReply(r.addrs[1]))
	expect(t, "queue", w.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "queue"), array("jobs.example.com", "7000"))
	expect(t, "SENTINELS", w.do("SENTINEL", "SENTINELS", "cache"), "*0\r\n")
	if role := dial(t, r.addrs[1]).do("ROLE"); !strings.Contains(role, "master") {
		t.Errorf("the named listener has the role %q", role)
	}
}

func TestSentinelListenerHasTLSAndALoginOfItsOwn(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Foreign)
	t.Parallel()
	certs, file := newTestCerts(t), filepath.Join(t.TempDir(), "password")
	succeed(t, os.WriteFile(file, []byte("for sentinels\n"), 0o600))
	r := startFrom(t, fmt.Sprintf(`
listeners:
  - '127.0.0.1:0'
  - {address: '127.0.0.1:0', mode: sentinel}
  - {address: '127.0.0.1:0', mode: sentinel, auth: {password_file: '%s'}, tls: {cert_file: '%s', key_file: '%s'}}
users: [{name: default, password: for keys, access: admin}]
pools: {main: {embedded: 1}}`, file, certs.files().Cert, certs.files().Key))
	ask := []string{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"}
	expect(t, "without a login", dial(t, r.addrs[1]).do(ask...), addressReply(r.addr))

	w := dialTLS(t, r.addrs[2], certs.client(t, "", ""))
	expect(t, "before the login", w.do(ask...), "-NOAUTH Authentication required.\r\n")
	expect(t, "a user's password", w.do("AUTH", "for keys")[:10], "-WRONGPASS")
	expect(t, "its own password", w.do("AUTH", "for sentinels"), "+OK\r\n")
	expect(t, "after the login", w.do(ask...), addressReply(r.addr))
	expect(t, "its password for keys", dial(t, r.addr).do("AUTH", "for sentinels")[:10], "-WRONGPASS")
}

func TestReloadAddsChangesAndRemovesASentinelListener(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	server, first, second := redistest.Start(t), redistest.FreeAddress(t), redistest.FreeAddress(t)
	text := func(names, mode string) string {
		return fmt.Sprintf("listeners: [{address: '%s', sentinel_names: [%s]}, {address: '%s', mode: '%s'}]\n", first, names, second, mode) + plainPool(server)
	}
	r := startReloadable(t, text("", ""))
	staying, leaving := dial(t, first), dial(t, second)
	expect(t, "SET", staying.do("SET", "key", "1"), "+OK\r\n")
	expect(t, "SET", leaving.do("SET", "key", "1"), "+OK\r\n")

	r.reload(text("", "sentinel"))
	expectClosedInSilence(t, "a client of what is now a Sentinel", leaving)
	w := dial(t, second)
	expect(t, "the default name", w.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"), addressReply(first))

	r.reload(text("shop", "sentinel"))
	expect(t, "the former name", w.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"), "*-1\r\n")
	expect(t, "the new name", w.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop"), addressReply(first))

	r.reload(text("", ""))
	expectClosedInSilence(t, "a client of the former Sentinel", w)
	expect(t, "GET", dial(t, second).do("GET", "key"), "$1\r\n1\r\n")
	if !r.log.contains("it was frozen") { // by a busy machine
		expect(t, "the client of the named listener", staying.do("GET", "key"), "$1\r\n1\r\n")
	}
}
