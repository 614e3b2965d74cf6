package simtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/multi"
	"ringmain/resp"
)

// splitTally checks the replies to split transactions, and counts their increments.
type splitTally struct {
	tally
	succeeded, inPart, refused int
}

// splitTransaction returns a random transaction of a client. It increments counters, and reads back what it has written.
// The two counters with the same hash tag are on one server, so they must always be equal.
func splitTransaction(s *scene, client, number int) (commands [][]string) {
	rng := s.w.Rand()
	write, read := []string{"MSET"}, []string{"MGET"}
	for _, tag := range rng.Perm(8)[:1+rng.IntN(4)] {
		own := fmt.Sprintf("own:%d:%d", client, tag)
		pair := fmt.Sprintf("{%d:%d}", max(client, 7), tag) // the first clients share their counters
		commands = append(commands, []string{"INCR", pair + "a"}, []string{"INCR", pair + "b"})
		write, read = append(write, own, own+":"+strconv.Itoa(number)), append(read, own)
	}
	return append(commands, write, []string{"PING"}, read)
}

// note checks the reply to EXEC, which is nil if the connection broke.
func (t *splitTally) note(commands [][]string, reply []byte) {
	_, rest, ok := resp.ArrayHeader(reply)
	switch {
	case ok:
		t.succeeded++
	case bytes.HasPrefix(reply, []byte("-"+multi.ErrInPart)):
		t.inPart++
	case bytes.HasPrefix(reply, []byte("-CLUSTERDOWN ")):
		t.refused++
	}
	var values []string
	var previous []byte
	for i, args := range commands {
		got := reply
		if ok {
			n, _ := element(rest)
			got, rest = rest[:n], rest[n:]
		}
		want := got
		switch args[0] {
		case "INCR":
			if t.tally.note(args[1], got); i%2 == 1 {
				want = previous
			}
		case "MSET":
			want = []byte("+OK\r\n")
			for k := 2; k < len(args); k += 2 {
				values = append(values, args[k])
			}
		case "PING":
			want = []byte("+PONG\r\n")
		case "MGET":
			want = resp.AppendCommand(nil, values...)
		}
		if previous = got; ok && !bytes.Equal(got, want) {
			t.fault = fmt.Errorf("%w: %q, want %q", errWrongElement, got, want)
		}
	}
}

var errWrongElement = errors.New("EXEC has a wrong element")

// splitUnderFaults runs clients whose transactions are split, while servers crash and connections break.
func splitUnderFaults(seed uint64, trace io.Writer, m mutant) (*splitTally, error) {
	const transactions = 5 // of each client
	s := newScene(seed, trace, options{servers: 3, loops: 1 + int(seed%2), split: true, near: nearOn(seed), tap: m.tap, front: m.front})
	t := &splitTally{tally: tally{keys: map[string]*counter{}}}
	var clients []*client
	for i := range 16 {
		var commands, unsent [][]string
		var conn ioloop.Conn // that got MULTI
		number := 0
		c := &client{s: s, address: proxyAddress(i % len(s.loops))}
		c.think = func() time.Duration { return s.between(0, 25*time.Millisecond) }
		c.next = func() (args []string) {
			if len(unsent) > 0 && conn == c.conn {
				args, unsent = unsent[0], unsent[1:]
				return args
			}
			if number++; number > transactions {
				return nil
			}
			commands, conn = splitTransaction(s, i, number), c.conn
			unsent = append(commands[:len(commands):len(commands)], []string{"EXEC"})
			return []string{"MULTI"}
		}
		c.done = func(args []string, reply []byte) {
			if args[0] == "EXEC" {
				t.note(commands, reply)
			} else if reply != nil && reply[0] != '+' {
				t.fault = fmt.Errorf("%q was answered %q", args, reply)
			}
		}
		if i%4 == 0 {
			c.greeting = []string{"HELLO", "3"}
		}
		clients = append(clients, c)
		c.start()
	}
	s.injectFaults(transactions*150*time.Millisecond, 1+s.w.Rand().IntN(4))
	s.observe = func(on *server, _ int64, args [][]byte) { // some connections break between EXEC and its reply
		if string(args[0]) == "MSET" && s.w.Rand().IntN(30) == 0 {
			s.chaos.After(0, func() { s.w.ResetOne(proxyHost, on.Loop.Host()) })
		}
	}
	if !s.w.RunUntil(allEnded(clients), time.Minute) {
		return t, errors.New("after a minute clients still wait for a reply")
	}
	s.run(2 * time.Second) // lets everything in flight arrive
	stored := func(key string) int {
		text, _ := s.owner(key).Get(0, key)
		n, _ := strconv.Atoi(text)
		return n
	}
	if err := t.check(stored); err != nil {
		return t, err
	}
	for key := range t.keys {
		if a, isA := strings.CutSuffix(key, "a"); isA && stored(key) != stored(a+"b") {
			return t, fmt.Errorf("a server has executed half of its part: %s is %d, and %sb is %d", key, stored(key), a, stored(a+"b"))
		}
	}
	return t, s.idle()
}

func TestSplitTransactionsAreAtomicOnEachServerAndUncertainIfTheyFailInPart(t *testing.T) {
	var succeeded, inPart, refused atomic.Int64
	explore(t, tier.Seeds(200, 10_000), func(seed uint64, trace io.Writer) error {
		counts, err := splitUnderFaults(seed, trace, mutant{})
		succeeded.Add(int64(counts.succeeded))
		inPart.Add(int64(counts.inPart))
		refused.Add(int64(counts.refused))
		return err
	})
	total := succeeded.Load() + inPart.Load() + refused.Load()
	t.Logf("%d transactions: %d succeeded, %d in part, %d refused", total, succeeded.Load(), inPart.Load(), refused.Load())
	if _, _, replay := oneSeed(t); !replay && (succeeded.Load() < total/4 || inPart.Load() < total/200 || refused.Load() < total/200) {
		t.Error("the runs have too few faults, or too many, to prove anything")
	}
}

func TestMistakesInSplitTransactionsAreCaught(t *testing.T) {
	replacing := func(old, with string) mutant {
		return mutant{front: func(_ ioloop.Loop, h ioloop.Handler) ioloop.Handler {
			return &rewriter{Handler: h, change: func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(old), []byte(with)) }}
		}}
	}
	tooMany := func(err error) bool {
		var m *miscount
		return errors.As(err, &m) && m.stored > m.acknowledged+m.uncertain
	}
	for name, c := range map[string]struct {
		mutant
		found func(error) bool
	}{
		"a failure in part counts as not executed": {replacing(multi.ErrInPart, "CLUSTERDOWN "), tooMany},
		"an unanswered part is sent again":         {mutant{tap: resend}, tooMany},
		"replies change places":                    {replacing("+OK\r\n+PONG\r\n", "+PONG\r\n+OK\r\n"), func(err error) bool { return errors.Is(err, errWrongElement) }},
	} {
		const within = 100
		seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
			if _, err := splitUnderFaults(seed, trace, c.mutant); c.found(err) {
				return err
			}
			return nil
		})
		if err == nil {
			t.Errorf("%s: not found in %d seeds", name, within)
		}
		t.Logf("%s: seed %d: %v", name, seed, err)
	}
}

func TestSplitTransactionsGetTheRepliesOfOneRedisWhileHashSlotsMove(t *testing.T) {
	explore(t, tier.Seeds(100, 10_000), func(seed uint64, trace io.Writer) error {
		s := newScene(seed, trace, options{servers: 3, loops: 1 + int(seed%2), cluster: true, near: nearOn(seed), split: true})
		return s.pipelineInCluster(3, 100)
	})
}

func TestSplitTransactionsLeaveNoOlderValueWhileKeysAreRerouted(t *testing.T) {
	explore(t, tier.Seeds(25, 10_000), func(seed uint64, trace io.Writer) error {
		_, err := runMixed(seed, trace, mixedCase{split: true})
		return err
	})
}

func TestSplitTransactionsLoseNoWriteWhileKeysMove(t *testing.T) {
	explore(t, tier.Seeds(25, 5_000), func(seed uint64, trace io.Writer) error {
		c := caseOf(seed)
		c.split = true
		_, err := runMoves(seed, trace, c)
		return err
	})
}
