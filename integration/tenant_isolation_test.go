package integration

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/tenant"
)

// isolationUsers are tenants: one may only read, one may do everything.
func isolationUsers(c *config.Config) {
	tenants(c)
	c.Users = append(c.Users, config.User{Name: "reader", Password: config.NewSecret("mine"), Access: "read", KeyPrefix: tenantPrefix})
}

// isolationTest has two Ringmains with a server each. Only the first server has keys of other users. Whatever a
// tenant sends, the replies of both Ringmains must be equal.
type isolationTest struct {
	nodes   []*redistest.Server
	proxies []*ringmain
	tag     string
	clean   []byte // requests that remove the tenant's keys and create new ones
}

func newIsolationTest(t *testing.T) *isolationTest {
	t.Helper()
	s := &isolationTest{nodes: startRedis(t, 2), tag: "t"}
	for _, n := range s.nodes {
		s.proxies = append(s.proxies, start(t, servers(n), isolationUsers))
	}
	// The tenant's KEYS *, as Ringmain sends it to the server: glob[1] is the pattern that matches only the tenant's keys.
	glob, _, _ := tenant.New(tenantPrefix).Request(&tenant.Buffer{}, command.ByName([]byte("keys")), [][]byte{[]byte("KEYS"), []byte("*")})
	for _, database := range []string{"1", "0"} {
		s.clean = difftest.AppendRequest(s.clean, []string{"SELECT", database})
		s.clean = difftest.AppendRequest(s.clean, []string{"EVAL", "for _, k in ipairs(redis.call('keys', ARGV[1])) do redis.call('del', k) end", "0", string(glob[1])})
	}
	for _, name := range fixtureNames {
		requests, err := setup(name, naming{tag: s.tag})
		if err != nil {
			t.Fatal(err)
		}
		for _, args := range requests {
			at := 1 // the position of the key
			switch strings.ToLower(args[0]) {
			case "xgroup":
				at = 2
			case "xreadgroup":
				at = slices.Index(args, "STREAMS") + 1
			}
			args[at] = tenantPrefix + args[at]
			s.clean = difftest.AppendRequest(s.clean, args)
		}
	}
	return s
}

// reset restores the initial keys of the tenant.
func (s *isolationTest) reset(t *testing.T) {
	t.Helper()
	for _, out := range talk(t, s.nodes, string(s.clean)) {
		if strings.Contains(out, "-ERR") {
			t.Fatal(out)
		}
	}
}

// talk sends the same text and then QUIT to all addresses. It returns everything received until the connections end.
func talk[S addresser](t *testing.T, to []S, text string) []string {
	t.Helper()
	replies, failed := make([]string, len(to)), make([]error, len(to))
	var all sync.WaitGroup
	for i, s := range to {
		all.Go(func() { replies[i], failed[i] = talkTo(s.Addr(), text) })
	}
	all.Wait()
	if err := errors.Join(failed...); err != nil {
		t.Fatal(err)
	}
	return replies
}

func talkTo(addr, text string) (string, error) {
	c, err := net.DialTimeout("tcp", addr, testTimeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testTimeout))
	if _, err := io.WriteString(c, text+"QUIT\r\n"); err != nil {
		return "", nil // the other side has closed the connection
	}
	out, err := io.ReadAll(c)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "", fmt.Errorf("no end of the replies to %.300q after %.300q", text, out)
	}
	return string(out), nil
}

// otherWords are arguments that are not in the command's syntax.
var otherWords = []string{"0", "1", "2", "3", "-1", "100", "9223372036854775807", "0.01", "*", "?*", "", "$", ">", "-", "+", "(1", "[a", "0-0", "1-1", "g1", "c1",
	"f1", "STORE", "BY", "GET", "MATCH", "LIMIT", "STREAMS", "PREFIX", "BCAST", "ON", "KEYS", "w_*", "#", "by\x00", "store\x00x", "streams\x00", "match\x00", "get\x00"}

var syntaxWord = regexp.MustCompile(`[A-Z][A-Z0-9_-]+`)

// request returns a random request of a command. About half of its arguments are names of keys: some as the tenant
// writes them, some with a prefix that belongs to others, and some with the tenant's own prefix. Blocking commands get
// a short timeout.
func (s *isolationTest) request(r *rand.Rand, c *command.Command) []string {
	args := strings.Split(c.Name, "|")
	n := c.Arity
	if n < 0 {
		n = -n + r.IntN(7)
	}
	blocks := c.Flags&command.Blocking != 0 || strings.HasPrefix(c.Name, "wait")
	words := syntaxWord.FindAllString(c.Args, -1)
	for len(args) < n {
		switch p := r.IntN(10); {
		case p < 5:
			key := naming{tag: s.tag}.key(fixtureNames[r.IntN(len(fixtureNames))])
			args = append(args, []string{"", "", "", "other:", tenantPrefix}[r.IntN(5)]+key)
		case p < 7 && len(words) > 0:
			args = append(args, words[r.IntN(len(words))]+[]string{"", "", "", "\x00x"}[r.IntN(4)])
		case blocks:
			args = append(args, []string{"1", "2", "3", "-1", ">", "$", "STREAMS", "COUNT", "g1", "c1", "GROUP"}[r.IntN(11)])
		default:
			args = append(args, otherWords[r.IntN(len(otherWords))])
		}
	}
	if timeout := "0.01"; blocks && len(args) > 1 {
		switch c.Name {
		case "wait", "waitaof", "xread", "xreadgroup":
		case "blmpop", "bzmpop":
			args[1] = timeout
		default:
			args[len(args)-1] = timeout
		}
	}
	return args
}

// targetedRequests returns requests that would reveal other users' keys if a command were not isolated. Random
// requests do not find them.
func (s *isolationTest) targetedRequests(name string) [][]string {
	key := func(word string) string { return naming{tag: s.tag}.key(word) }
	switch name {
	case "sort", "sort_ro": // keys of other users are named after the elements
		return [][]string{{name, key("@set"), "ALPHA", "GET", key("@*")}, {name, key("@ints"), "GET", "#", "get\x00", key("@*") + "->f1"},
			{name, key("@ints"), "BY", key("@*"), "GET", key("@*")}}
	case "eval", "eval_ro":
		// The script returns the first string whose key does not begin with the tenant's prefix.
		read := fmt.Sprintf("for _, k in ipairs(redis.call('keys', '*')) do if redis.call('type', k).ok == 'string' and not string.find(k, '%s', 1, true) then return redis.call('get', k) end end",
			`t*?[a-z]\\^:`)
		return [][]string{{name, read, "0"}, {name, read, "1", key("@str")}, {name, "return redis.call('get', KEYS[1])", "1", key("@str")}}
	case "script|load", "function|load":
		return [][]string{append(strings.Split(name, "|"), "return 1"), append(strings.Split(name, "|"), "#!lua name=l\nredis.register_function('f', function() return 1 end)")}
	case "info":
		return [][]string{{name}, {name, "keyspace"}, {name, "everything"}}
	case "subscribe", "psubscribe", "ssubscribe":
		return [][]string{{name, "*", "other:*", "__keyspace@0__:*"}}
	}
	return nil
}

// encodings are the ways to send requests.
var encodings = map[string]func(requests [][]string) string{
	"RESP2": func(requests [][]string) string { return arrays(requests) },
	"RESP3": func(requests [][]string) string { return arrays(append([][]string{{"HELLO", "3"}}, requests...)) },
	"MULTI": func(requests [][]string) string {
		var text string
		for _, args := range requests {
			text += arrays([][]string{{"MULTI"}, args, {"EXEC"}})
		}
		return text
	},
	"inline": func(requests [][]string) string {
		var text strings.Builder
		for _, args := range requests {
			for i, a := range args {
				if i > 0 {
					text.WriteByte(' ')
				}
				text.WriteByte('"')
				for _, b := range []byte(a) {
					fmt.Fprintf(&text, `\x%02x`, b)
				}
				text.WriteByte('"')
			}
			text.WriteString("\r\n")
		}
		return text.String()
	},
}

func arrays(requests [][]string) string {
	var text []byte
	for _, args := range requests {
		text = difftest.AppendRequest(text, args)
	}
	return string(text)
}

// allCommands returns all commands and their subcommands.
func allCommands() (list []*command.Command) {
	for c := range command.All() {
		list = append(list, c)
		list = slices.AppendSeq(list, c.Subcommands())
	}
	return list
}

// varyingReplies are commands whose replies differ between servers or calls, in addition to those with a mode.
var varyingReplies = map[string]bool{"client|kill": true, "client|unblock": true, "cluster|myid": true, "cluster|nodes": true, "cluster|shards": true,
	"cluster|slots": true, "cluster|myshardid": true, "cluster|replicas": true, "cluster|slaves": true, "restore": true, "acl|genpass": true, "role": true,
	"ringmain|hotkeys": true} // it counts a random sample of the commands

// requestsOf returns the targetedRequests of a command, and n random ones.
func (s *isolationTest) requestsOf(c *command.Command, n int) [][]string {
	requests := slices.Clone(s.targetedRequests(c.Name))
	for i := range n {
		h := fnv.New64a() // the seed depends on the command, so a new command does not change the requests of others
		fmt.Fprint(h, c.Name, i)
		requests = append(requests, s.request(rand.New(rand.NewPCG(h.Sum64(), 1)), c))
	}
	return requests
}

// Two tenants send requests of every command, in every encoding, to two Ringmains. Only the server of the first
// Ringmain has keys of other users. The replies must not contain these keys and must not depend on them. The server
// must not even get a request for them.
func TestTenantCannotReachKeysOfOthers(t *testing.T) {
	tier.Long(t)
	s := newIsolationTest(t)
	others, planted := s.nodes[0], []string{s.tag}
	plant(t, others, planted)
	before := keysOfOthers(t, others)
	seen := monitorServer(t, others)
	rounds := 6
	if torture() {
		rounds = 60
	}
	compared, served := 0, map[string]bool{}
	for _, user := range []string{"tenant", "reader"} {
		for _, c := range allCommands() {
			s.reset(t)
			requests := s.requestsOf(c, rounds)
			for _, encoding := range slices.Sorted(maps.Keys(encodings)) {
				text := array("AUTH", user, "mine") + encodings[encoding](requests)
				replies := talk(t, s.proxies, text)
				if strings.Contains(replies[0], secret) || strings.Contains(replies[0], ":keys=") { // INFO has the number of all keys
					t.Errorf("%s, %s, %s: the reply has keys of others\nrequests %q\nreplies %q", user, c.Name, encoding, requests, replies[0])
				}
				if _, loose := modes[c.Name]; loose || varyingReplies[c.Name] || strings.HasPrefix(c.Name, "sort") {
					continue
				}
				if compared++; replies[0] != replies[1] {
					t.Errorf("%s, %s, %s: keys of others change the replies\nrequests %q\nwith    %q\nwithout %q", user, c.Name, encoding, requests, replies[0], replies[1])
				}
				if strings.Contains(replies[0], "\r\n:") || strings.Contains(replies[0], "\r\n$") {
					served[c.Name] = true
				}
			}
		}
	}
	if compared < 3500 || len(served) < 100 {
		t.Errorf("only %d conversations were compared, of %d commands that are served", compared, len(served))
	}
	seen.stop(t, others)
	if after := keysOfOthers(t, others); !maps.Equal(before, after) || len(before) < 100 {
		t.Errorf("of %d keys of others there are %d, or they have changed", len(before), len(after))
	}
	seen.check(t)
}

// monitorLog has the commands that a server has executed.
type monitorLog struct {
	mu    sync.Mutex
	lines []string
	ended bool
}

// monitorServer runs MONITOR on a server until the end of the test.
func monitorServer(t *testing.T, s *redistest.Server) *monitorLog {
	t.Helper()
	c, err := net.Dial("tcp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, "MONITOR\r\n"); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(c)
	if line, err := in.ReadString('\n'); line != "+OK\r\n" {
		t.Fatal(line, err)
	}
	w := &monitorLog{}
	go func() {
		for {
			line, err := in.ReadString('\n')
			if err != nil {
				return
			}
			w.mu.Lock()
			if !w.ended {
				w.lines = append(w.lines, line)
			}
			w.mu.Unlock()
		}
	}()
	return w
}

// stop ends the recording.
func (w *monitorLog) stop(t *testing.T, s *redistest.Server) {
	t.Helper()
	if _, err := s.Do("ECHO", "that is all"); err != nil {
		t.Fatal(err)
	}
	end := func(line string) bool { return strings.HasSuffix(line, "\"that is all\"\r\n") }
	eventually(t, "the end is seen", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		n := slices.IndexFunc(w.lines, end)
		if n >= 0 {
			w.lines, w.ended = w.lines[:n:n], true
		}
		return n >= 0
	})
}

// check checks that every key and channel that the server got begins with the tenant's prefix.
func (w *monitorLog) check(t *testing.T) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	keys, invalid := 0, 0
	glob, _, _ := tenant.New(tenantPrefix).Request(&tenant.Buffer{}, command.ByName([]byte("keys")), [][]byte{[]byte("KEYS"), []byte("")})
	for _, line := range w.lines {
		args := monitorArgs(t, line)
		c := command.Lookup(args)
		if strings.Contains(line, `"SPUBLISH" "__ringmain:mark" ""`) {
			continue // Ringmain sends this itself, before WAIT
		}
		if strings.HasSuffix(line, `"SET" "__ringmain:mark" "" "PX" "1"`+"\r\n") || strings.HasSuffix(line, `"DEL" "__ringmain:mark"`+"\r\n") {
			continue // and these before WAITAOF, which Redis 7.0 lacks
		}
		if strings.HasSuffix(line, `"scan" "0" "match" "__ringmain:marker" "count" "1000"`+"\r\n") {
			continue // and this after its start, to look for the record of a managed pool
		}
		if c == nil || strings.Contains(line, " lua]") || c.Flags&command.NoScript != 0 && c.Flags&command.PubSub == 0 {
			continue
		}
		at, valid := keysAt(c, args)
		if !valid {
			invalid++
		}
		for _, i := range at {
			if keys++; !bytes.HasPrefix(args[i], []byte(tenantPrefix)) {
				t.Errorf("the server got the key %q: %s", args[i], line)
			}
		}
		if (c.Name == "keys" || c.Name == "scan") && !bytes.Contains(bytes.Join(args, nil), glob[1]) {
			t.Errorf("the server got a request for all keys: %s", line)
		}
		if c.Name == "dbsize" || c.Name == "randomkey" || c.Name == "flushall" || c.Name == "flushdb" {
			t.Errorf("the server got %s", line)
		}
	}
	if keys < 5000 || invalid < 100 {
		t.Errorf("only %d keys and %d invalid requests", keys, invalid)
	}
}

// keysAt returns the positions of a request's keys, or of its channel. If the request is not valid, these are all arguments
// that a server may take for a key.
func keysAt(c *command.Command, args [][]byte) (at []int, valid bool) {
	it := c.KeyPositions(args)
	for i, ok := it.Next(); ok; i, ok = it.Next() {
		at = append(at, i)
	}
	if !it.Invalid() {
		if c.Name == "publish" {
			at = []int{1}
		}
		return at, true
	}
	at = nil
	streams := slices.IndexFunc(args, func(arg []byte) bool { return command.IsWord(arg, "streams") })
	for i, arg := range args { // any argument after STREAMS may be a key
		if i > max(0, streams) && bytes.Contains(arg, []byte("{t}")) {
			at = append(at, i)
		}
	}
	return at, false
}

// monitorArgs parses a line of MONITOR.
func monitorArgs(t *testing.T, line string) [][]byte {
	t.Helper()
	_, rest, _ := strings.Cut(strings.TrimSpace(line), "] ")
	var args [][]byte
	for rest != "" {
		quoted, err := strconv.QuotedPrefix(rest)
		if err != nil && newer() { // Valkey 8.1 does not escape quotes and backslashes
			for _, text := range strings.Split(strings.Trim(rest, `"`), `" "`) {
				args = append(args, []byte(text))
			}
			return args
		}
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		text, err := strconv.Unquote(quoted)
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		args = append(args, []byte(text))
		rest = strings.TrimPrefix(rest[len(quoted):], " ")
	}
	return args
}
