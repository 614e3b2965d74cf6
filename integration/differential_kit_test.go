package integration

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/redistest"
	"ringmain/proxy/tenant"
)

// testbed compares Ringmain, in front of three servers, with a single reference server.
type testbed struct {
	nodes     []*redistest.Server
	reference *redistest.Server
	proxy     addresser
	results   results
	// control is set if another real server takes the place of Ringmain. That server supports every command.
	control bool
	// known has the commands of the real server, subcommands as "a|b". The value tells whether the command may write.
	known map[string]bool
	tags  []string // hash tags: one for each server, then another one for each server
	// tenant is set if a user with the key prefix tenantPrefix sends the compared requests.
	tenant  bool
	cluster bool                // the servers are a Redis Cluster
	others  []map[string]string // by server: the keys that do not belong to the tenant
}

// newTestbed starts Ringmain in front of three servers, and a reference server.
func newTestbed(t *testing.T, options ...option) *testbed {
	t.Helper()
	a := &testbed{nodes: startRedis(t, 3), reference: redistest.Start(t), known: map[string]bool{}, results: newResults()}
	return a.begin(t, options...)
}

// begin starts Ringmain in front of the servers.
func (a *testbed) begin(t *testing.T, options ...option) *testbed {
	t.Helper()
	a.proxy = start(t, servers(a.nodes...), options...)
	a.learnCommands(t)
	a.findTags(t)
	return a
}

// client connects to Ringmain, and logs in if the requests are a tenant's.
func (a *testbed) client(t *testing.T) *wire {
	t.Helper()
	w := dial(t, a.proxy.Addr())
	if a.tenant {
		expect(t, "AUTH", w.do(tenantLogin...), "+OK\r\n")
	}
	return w
}

// prefix is the prefix of the keys on the servers.
func (a *testbed) prefix() string {
	if a.tenant {
		return tenantPrefix
	}
	return ""
}

// newControl returns a testbed with a real server in place of Ringmain. It shows whether the comparison itself is right.
func newControl(t *testing.T) *testbed {
	t.Helper()
	a := &testbed{reference: redistest.Start(t), known: map[string]bool{}, results: newResults(), control: true, tags: []string{"t", "u"}}
	a.nodes = startRedis(t, 1)
	a.proxy = a.nodes[0]
	a.learnCommands(t)
	return a
}

// serves reports whether Ringmain knows and supports a request.
func (a *testbed) serves(args []string) bool {
	c := lookup(args)
	return a.control || c != nil && c.Reason == "" && (!a.tenant || tenant.Serves(c))
}

// learnCommands asks the reference server for the commands that it knows.
func (a *testbed) learnCommands(t *testing.T) {
	t.Helper()
	reply, err := a.reference.Do("COMMAND")
	if err != nil {
		t.Fatal(err)
	}
	var learn func(list any)
	learn = func(list any) {
		for _, row := range list.([]any) {
			fields := row.([]any) // name, arity, flags, …, subcommands
			a.known[strings.ToLower(fields[0].(string))] = slices.Contains(fields[2].([]any), any("write"))
			learn(fields[9])
		}
	}
	learn(reply)
	if len(a.known) < 300 {
		t.Fatalf("the real server knows %d commands only", len(a.known))
	}
}

// findTags finds two hash tags for each server, by writing keys with many tags. So the test does not depend on how
// keys are distributed.
func (a *testbed) findTags(t *testing.T) {
	t.Helper()
	w := a.client(t)
	byServer := make([][]string, len(a.nodes))
	for i := 0; slices.ContainsFunc(byServer, func(l []string) bool { return len(l) < 2 }); i++ {
		tag := "t" + strconv.Itoa(i)
		key := "{" + tag + "}where"
		expect(t, "SET", w.do("SET", key, "x"), "+OK\r\n")
		for n, s := range a.nodes {
			if found, err := s.Do("EXISTS", a.prefix()+key); err != nil && strings.HasPrefix(err.Error(), "MOVED ") {
				continue // a node of a cluster, which does not own the key
			} else if err != nil {
				t.Fatal(err)
			} else if found == int64(1) {
				byServer[n] = append(byServer[n], tag)
			}
		}
		expect(t, "DEL", w.do("DEL", key), ":1\r\n")
	}
	for i := range 2 {
		for _, list := range byServer {
			a.tags = append(a.tags, list[i])
		}
	}
}

// flush empties all servers.
func (a *testbed) flush(t *testing.T) {
	t.Helper()
	for _, s := range append(slices.Clone(a.nodes), a.reference) {
		if _, err := s.Do("FLUSHALL"); err != nil {
			t.Fatal(err)
		}
	}
	if a.tenant {
		a.plantOthers(t)
	}
}

// results counts the comparisons and keeps the differences.
type results struct {
	requests      int // under test
	errors        int // requests under test that Redis answers with an error
	setupRequests int // requests that set up or inspect keys
	multiTag      int // requests that Ringmain refused because their keys are on several servers
	commands      map[string]int
	tolerated     map[string]int // by the name of the difference
	diffs         map[string]int // by command
	shown         []string
}

// maxShown limits the differences that are printed for a command.
const maxShown = 4

func newResults() results {
	return results{commands: map[string]int{}, tolerated: map[string]int{}, diffs: map[string]int{}}
}

func (c *results) compared(q *testRequest) {
	if q.note != "" {
		c.setupRequests++
		return
	}
	c.requests++
	c.commands[nameOf(q.args)]++
}

func (c *results) differs(name, text string) {
	if c.diffs[name]++; c.diffs[name] <= maxShown {
		c.shown = append(c.shown, text)
	}
}

// report fails the test if anything differed.
func (c *results) report(t *testing.T) {
	t.Helper()
	for _, text := range c.shown {
		t.Error(text)
	}
	if total := sum(c.diffs); total > len(c.shown) {
		t.Errorf("%d differences in all, by command: %v", total, c.diffs)
	}
	t.Logf("compared %d replies (%d errors) to requests of %d commands, and %d that set up or inspect keys; %d were refused for keys on several servers; "+
		"tolerated differences: %v", c.requests, c.errors, len(c.commands), c.setupRequests, c.multiTag, c.tolerated)
}

func sum(counts map[string]int) int {
	total := 0
	for _, n := range counts {
		total += n
	}
	return total
}

// multiTag reports whether a request's keys, as Redis finds them, have more than one tag. Only then may Ringmain
// refuse a request that Redis executes.
func (a *testbed) multiTag(args []string) bool {
	if slices.Contains([]string{"sort", "georadius", "georadiusbymember"}, nameOf(args)) && strings.Count(strings.ToLower(strings.Join(args, " ")), "store") > 1 {
		return true // the command and GETKEYS disagree about which STORE counts
	}
	reply, err := a.reference.Do(append([]any{"COMMAND", "GETKEYS"}, words(args)...)...)
	keys, ok := reply.([]any)
	if err != nil || !ok {
		return false
	}
	tags := map[string]bool{}
	for _, k := range keys {
		tag, _, _ := strings.Cut(k.(string), "}")
		tags[tag] = true
	}
	return len(tags) > 1
}

// testRequest is a request that is sent to both sides.
type testRequest struct {
	args []string
	mode mode
	note string // for requests that only set up or inspect keys: their purpose
}

// connPair is a pair of connections that get the same requests, one to Ringmain and one to the reference server.
type connPair struct {
	t                *testing.T
	a                *testbed
	results          *results
	protocol         int
	proxy, reference *side
}

// side is a connection of a connPair.
type side struct {
	addr string
	conn net.Conn
	in   *difftest.Reader
}

// connPair connects with a protocol version.
func (a *testbed) connPair(t *testing.T, protocol int) *connPair {
	t.Helper()
	d := &connPair{t: t, a: a, results: &a.results, protocol: protocol}
	d.connect()
	t.Cleanup(d.close)
	return d
}

func (d *connPair) connect() {
	d.t.Helper()
	open := func(addr string, login ...string) *side {
		c, err := net.DialTimeout("tcp", addr, testTimeout)
		if err != nil {
			d.t.Fatal(err)
		}
		s := &side{addr, c, difftest.NewReader(c)}
		if len(login) > 0 {
			if r, err := s.ask(login...); err != nil || r.Raw != "+OK\r\n" {
				d.t.Fatalf("%q: %q, %v", login, r.Raw, err)
			}
		}
		if d.protocol == 3 {
			if _, err := s.ask("HELLO", "3"); err != nil {
				d.t.Fatal(err)
			}
		}
		return s
	}
	d.proxy, d.reference = open(d.a.proxy.Addr(), d.a.login()...), open(d.a.reference.Addr())
}

func (d *connPair) close() {
	_ = d.proxy.conn.Close()
	_ = d.reference.conn.Close()
}

// reconnect replaces both connections.
func (d *connPair) reconnect() {
	d.t.Helper()
	d.close()
	d.connect()
}

// ask sends a request and reads its reply.
func (s *side) ask(args ...string) (difftest.Reply, error) {
	if err := s.conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		return difftest.Reply{}, err
	}
	if _, err := s.conn.Write(difftest.AppendRequest(nil, args)); err != nil {
		return difftest.Reply{}, err
	}
	return s.in.Read()
}

// send sends requests and reads n replies. If there is an error, it also returns the replies received before.
func (s *side) send(text []byte, n int) ([]difftest.Reply, error) {
	if err := s.conn.SetDeadline(time.Now().Add(hang)); err != nil {
		return nil, err
	}
	sent := make(chan error, 1)
	go func() {
		_, err := s.conn.Write(text)
		sent <- err
	}()
	var replies []difftest.Reply
	var err error
	for len(replies) < n && err == nil {
		var r difftest.Reply
		if r, err = s.in.Read(); err == nil {
			replies = append(replies, r)
		}
	}
	if err != nil {
		_ = s.conn.Close()
	}
	<-sent // requests that could not be sent have no reply
	return replies, err
}

// hang is how long a reply may take before it counts as missing.
const hang = 10 * time.Second

// maxBatch is the number of requests in one pipeline.
const maxBatch = 200

// compare sends requests to both sides, in batches, and compares the replies.
func (d *connPair) compare(requests []testRequest) {
	d.t.Helper()
	for len(requests) > 0 {
		n := min(len(requests), maxBatch)
		done := d.batch(requests[:n])
		requests = requests[done:]
	}
}

// batch sends all requests in one pipeline and compares the replies. It returns how many requests it has compared: fewer
// than all if a connection was closed.
func (d *connPair) batch(requests []testRequest) int {
	d.t.Helper()
	var text []byte
	for i := range requests {
		text = difftest.AppendRequest(text, requests[i].args)
	}
	type result struct {
		replies []difftest.Reply
		err     error
	}
	reference := make(chan result, 1)
	go func() {
		replies, err := d.reference.send(text, len(requests))
		reference <- result{replies, err}
	}()
	got, gotErr := d.proxy.send(text, len(requests))
	other := <-reference
	want, wantErr := other.replies, other.err
	var prev *difftest.Reply
	for i := range min(len(got), len(want)) {
		d.compareReply(&requests[i], prev, &got[i], &want[i])
		prev = &want[i]
	}
	if gotErr == nil && wantErr == nil {
		return len(requests)
	}
	// Both sides must close the connection after the same request.
	stop := min(len(got), len(want))
	r := &requests[stop]
	if (gotErr == nil) != (wantErr == nil) || len(got) != len(want) {
		d.results.compared(r)
		d.results.differs(nameOf(r.args), fmt.Sprintf("%s (RESP%d): Ringmain: %v after %d replies, Redis: %v after %d",
			show(r), d.protocol, gotErr, len(got), wantErr, len(want)))
	}
	d.reconnect()
	return stop + 1
}

// compareReply compares the replies to one request. prev is the reference server's reply to the previous request.
func (d *connPair) compareReply(r *testRequest, prev, got, want *difftest.Reply) {
	name := nameOf(r.args)
	d.results.compared(r)
	if want.IsError() && r.note == "" {
		d.results.errors++
	}
	why := r.mode.compare(prev, got, want)
	if why == "" {
		return
	}
	if strings.HasPrefix(got.Raw, "-CROSSSLOT ") && d.a.multiTag(r.args) {
		d.results.multiTag++
		return
	}
	if newer() && d.a.differsInNewer(r.args, got, want) {
		d.results.tolerated["newer server"]++
		return
	}
	if known := d.a.tolerate(r.args, got, want); known != "" {
		d.results.tolerated[known]++
		return
	}
	d.results.differs(name, fmt.Sprintf("%s (RESP%d)\n  Ringmain: %s\n  Redis:    %s\n  %s",
		show(r), d.protocol, clip(strconv.Quote(got.Raw)), clip(strconv.Quote(want.Raw)), why))
}

func show(r *testRequest) string {
	return strings.TrimSpace(clip(fmt.Sprintf("%q", r.args)) + " " + r.note)
}

// containers are the commands with subcommands.
var containers = []string{"acl", "client", "cluster", "command", "config", "function", "latency", "memory", "module", "object", "pubsub",
	"script", "slowlog", "xgroup", "xinfo"}

// head returns how many arguments belong to the command's name.
func head(args []string) int {
	if len(args) > 1 && slices.Contains(containers, strings.ToLower(args[0])) {
		return 2
	}
	return min(1, len(args))
}

// nameOf returns the name of a request's command, such as "client|id".
func nameOf(args []string) string {
	return strings.ToLower(strings.Join(args[:head(args)], "|"))
}

// lookup finds a request's command in Ringmain's table.
func lookup(args []string) *command.Command {
	var b [][]byte
	for _, a := range args {
		b = append(b, []byte(a))
	}
	if len(b) == 0 {
		return nil
	}
	return command.Lookup(b)
}
