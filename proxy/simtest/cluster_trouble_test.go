package simtest

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/resp"
)

// outcome says what is known about a part that was appended to a key.
type outcome uint8

const (
	pending  outcome = iota
	stored           // it was acknowledged or read
	refused          // it was not executed, and never will be
	disputed         // UNCERTAIN, and not read since
)

var (
	nodeLostWithinAReply = exempt("a client is disconnected after a connection to a node of the cluster was broken or delayed",
		"docs/guarantees.md", "If a server fails in the middle of a reply, that client is disconnected.")
	replyOfANodeLost = exempt("a write gets UNCERTAIN after a connection to a node of the cluster was broken or delayed",
		"docs/guarantees.md", "If its reply is lost or late, the client gets `UNCERTAIN` or is disconnected")
)

// appender appends numbered parts to its keys and reads them. A part's number is that of its command, so the values
// show in which order the commands were executed. The client may get errors. It checks that they are true: for example,
// a part that was refused must never be in a value.
type appender struct {
	*pipeliner
	outcomes map[string]map[int]outcome // by key and part
	// certain is set until the first fault of a connection. Before that, there is no reason for the reply UNCERTAIN.
	certain bool
}

func newAppender(s *scene, number, n int) *appender {
	a := &appender{pipeliner: &pipeliner{s: s, address: proxyAddress(number % len(s.loops))}, outcomes: map[string]map[int]outcome{}, certain: true}
	a.judge = a.check
	add := func(args ...string) {
		a.request = resp.AppendCommand(a.request, args...)
		a.expected = append(a.expected, exchange{args: args})
	}
	for len(a.expected) < n {
		rng := s.w.Rand()
		tag := hashTags[rng.IntN(len(hashTags))]
		key := func() string { return keyOf(number, tag, rng.IntN(2)) }
		part := func() string { return partOf(rng, len(a.expected)) }
		switch rng.IntN(10) {
		case 0, 1:
			add("GET", key())
		case 2:
			add("MGET", key(), key())
		case 3:
			add("EVAL", appendScript, "1", key(), part())
		case 4:
			add("MULTI")
			add("APPEND", key(), part())
			add("APPEND", key(), part())
			add("EXEC")
		default:
			add("APPEND", key(), part())
		}
	}
	return a
}

func (a *appender) start() { a.s.clients.Dial(a.address, time.Minute, a) }

// Closed implements ioloop.Handler. A client is disconnected if a node is lost in the middle of a reply.
func (a *appender) Closed(err error) {
	if !nodeLostWithinAReply.when(!a.certain) || a.next == len(a.expected) {
		a.pipeliner.Closed(err)
		return
	}
	a.next = len(a.expected)
	for i, e := range a.expected {
		key := e.args[min(1, len(e.args)-1)]
		if e.args[0] == "EVAL" {
			key = e.args[3]
		}
		if (e.args[0] == "EVAL" || e.args[0] == "APPEND") && a.outcomes[key][i] == pending {
			a.note(key, i, disputed)
		}
	}
}

// check is called with the replies, in their order.
func (a *appender) check(i int, reply []byte) error {
	args := a.expected[i].args
	if !a.allows(args, reply) {
		return fmt.Errorf("reply %d, to %q, is %.200q", i+1, args, reply)
	}
	failed, result := reply[0] == '-', stored
	switch {
	case bytes.HasPrefix(reply, []byte("-UNCERTAIN ")):
		result = disputed
	case failed:
		result = refused
	}
	switch args[0] {
	case "APPEND":
		if !bytes.Equal(reply, []byte("+QUEUED\r\n")) {
			a.note(args[1], i, result)
		}
	case "EVAL":
		a.note(args[3], i, result)
	case "EXEC":
		a.note(a.expected[i-2].args[1], i-2, result)
		a.note(a.expected[i-1].args[1], i-1, result)
	case "GET":
		if !failed {
			return a.read(args[1], reply, i)
		}
	case "MGET":
		_, rest, _ := resp.ArrayHeader(reply)
		for _, key := range args[1:] {
			element, after, _ := resp.Element(rest)
			if rest = after; !failed {
				if err := a.read(key, element, i); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// allows reports whether a reply is a success, or an error that the faults in this run may cause.
func (a *appender) allows(args []string, reply []byte) bool {
	switch {
	case reply[0] != '-', bytes.HasPrefix(reply, []byte("-CLUSTERDOWN ")):
		return true
	case bytes.HasPrefix(reply, []byte("-UNCERTAIN ")):
		return replyOfANodeLost.when(!a.certain && args[0] != "GET" && args[0] != "MGET")
	case bytes.HasPrefix(reply, []byte("-TRYAGAIN ")): // the keys were moving for longer than the timeout
		return !a.certain
	}
	return false
}

func (a *appender) note(key string, part int, result outcome) {
	if a.outcomes[key] == nil {
		a.outcomes[key] = map[int]outcome{}
	}
	a.outcomes[key][part] = result
}

func (a *appender) read(key string, reply []byte, by int) error {
	text, _ := resp.Bulk(reply)
	if err := a.compareValue(key, string(text)); err != nil {
		return fmt.Errorf("reply %d: %w", by+1, err)
	}
	return nil
}

// compareValue compares the value of a key with the known outcomes of its parts. If a part with the outcome disputed is
// missing, the APPEND was not executed. From then on, the part must never appear, so its outcome becomes refused.
func (a *appender) compareValue(key, value string) error {
	last, found := -1, map[int]bool{}
	for word := range strings.SplitSeq(strings.TrimSuffix(value, ","), ",") {
		if word == "" {
			continue
		}
		part, err := strconv.Atoi(word)
		if known := a.outcomes[key][part]; err != nil || part <= last || known == pending || known == refused {
			return fmt.Errorf("%s is %q: %s is wrong there (outcome %d)", key, value, word, known)
		}
		last, found[part] = part, true
		a.outcomes[key][part] = stored
	}
	for part, known := range a.outcomes[key] {
		switch {
		case found[part]:
		case known == stored:
			return fmt.Errorf("%s is %q, without %d", key, value, part)
		default:
			a.outcomes[key][part] = refused
		}
	}
	return nil
}

// runInTroubledCluster runs clients while hash slots move. A hash slot may move back very soon, and nodes sometimes
// think that the cluster is down. If lossy is set, connections to nodes break, too.
func runInTroubledCluster(seed uint64, trace io.Writer, t tap, lossy bool) error {
	s := newScene(seed, trace, options{servers: 3, loops: 1 + int(seed%2), cluster: true, near: nearOn(seed), tap: t})
	s.nodes.anyOrder = true
	s.nodes.rest = s.between(5*time.Millisecond, 10*time.Millisecond)
	if lossy { // a late write is still refused while its hash slot is elsewhere
		s.nodes.rest = 4 * requestTimeout
	}
	var all []*appender
	for i := range 3 {
		a := newAppender(s, i, 100)
		all = append(all, a)
		a.start()
	}
	s.nodes.reshard()
	s.reportClusterDown()
	if lossy {
		s.breakConnections(all)
	}
	for i, a := range all {
		s.w.RunUntil(func() bool { return a.fault != nil || a.next == len(a.expected) }, time.Minute)
		switch {
		case a.fault != nil:
			return fmt.Errorf("client %d: %w", i, a.fault)
		case a.next < len(a.expected):
			return fmt.Errorf("client %d has %d of %d replies after a minute", i, a.next, len(a.expected))
		}
	}
	s.nodes.stopped = true
	s.run(2 * time.Second)
	for i, a := range all {
		if a.fault != nil {
			return fmt.Errorf("client %d: %w", i, a.fault)
		}
		for key := range a.outcomes {
			if err := a.compareValue(key, s.nodes.stored(key)); err != nil {
				return fmt.Errorf("client %d, at the end: %w", i, err)
			}
		}
	}
	return nil
}

// reportClusterDown makes random nodes think that the cluster is down: in some runs a few times for several milliseconds, and
// in most runs many times for a moment. A moment can end between two commands of a client, so that only the second one is
// executed.
func (s *scene) reportClusterDown() {
	rng := s.w.Rand()
	times, longest := rng.IntN(400), 200*time.Microsecond
	if rng.IntN(4) == 0 {
		times, longest = rng.IntN(4), 10*time.Millisecond
	}
	for range times {
		host := s.servers[rng.IntN(len(s.servers))]
		s.chaos.After(s.between(0, 30*time.Millisecond), func() {
			host.SetClusterDown(true)
			s.chaos.After(s.between(0, longest), func() { host.SetClusterDown(false) })
		})
	}
}

// breakConnections causes four faults that break or delay connections to random nodes, and tells the clients.
func (s *scene) breakConnections(clients []*appender) {
	rng := s.w.Rand()
	for range 4 {
		host, kind := s.servers[rng.IntN(len(s.servers))], 3+rng.IntN(4)
		s.chaos.After(s.between(0, 50*time.Millisecond), func() {
			for _, a := range clients {
				a.certain = false
			}
			s.fault(kind, host, s.between(time.Millisecond, 2*requestTimeout))
		})
	}
}

func TestCommandsStayInOrderWhenHashSlotsReturnOrTheClusterIsDown(t *testing.T) {
	explore(t, costlySeeds(300, 40_000), func(seed uint64, trace io.Writer) error { return runInTroubledCluster(seed, trace, nil, false) })
}

func TestCommandsStayInOrderWhenConnectionsToNodesOfAClusterBreak(t *testing.T) {
	explore(t, costlySeeds(200, 40_000), func(seed uint64, trace io.Writer) error { return runInTroubledCluster(seed, trace, nil, true) })
}
