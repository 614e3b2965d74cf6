package proxy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/proxy/observe"
)

// slowlog returns the arguments of the newest entry in the slow log, and the number of entries.
func (sc *scene) slowlog() (newest string, n int) {
	sc.Helper()
	reader := sc.newClient(77)
	reader.sends("SLOWLOG GET -1\r\n")
	text := strings.Split(reader.client.takeOutput(), "\r\n")
	if _, err := fmt.Sscanf(text[0], "*%d", &n); err != nil {
		sc.Fatal(err)
	}
	if n == 0 {
		return "", 0
	}
	// An entry begins with its header, number, time and duration. Then come the arguments, each after its length.
	var args int
	if _, err := fmt.Sscanf(text[5], "*%d", &args); err != nil {
		sc.Fatal(err)
	}
	var words []string
	for i := range args {
		words = append(words, text[7+2*i])
	}
	return strings.Join(words, " "), n
}

func TestSlowLogShortensArguments(t *testing.T) {
	long := strings.Repeat("v", 300)
	many := strings.TrimSpace(strings.Repeat("k ", 40))
	for request, want := range map[string]string{
		"GET a\r\n": "GET a",
		"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$300\r\n" + long + "\r\n": "SET a " + long[:observe.NoteSize-len("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$300\r\n")] + "... (199 more bytes)",
		"DEL " + many + "\r\n": "DEL " + strings.Repeat("k ", 16) + "... (24 more arguments)",
		"BLPOP a 0\r\n":        "",
		"NOSUCH a\r\n":         "",
	} {
		sc := newScene(t)
		sc.sends(request)
		sc.loop.now = sc.loop.now.Add(10 * time.Millisecond)
		for _, server := range sc.loop.dialled {
			server.Data([]byte("+OK\r\n"))
		}
		if got, _ := sc.slowlog(); got != want {
			t.Errorf("%.40q: %q, want %q", request, got, want)
		}
	}
}

func TestSlowLogHasOnlySlowCommands(t *testing.T) {
	sc := newScene(t)
	for range 40 { // more than the slots of a reply queue, so that these are reused
		sc.sends("GET a\r\n")
		sc.loop.now = sc.loop.now.Add(9 * time.Millisecond)
		sc.server("$-1\r\n")
	}
	if _, n := sc.slowlog(); n != 0 {
		t.Errorf("%d commands are in the slow log", n)
	}
	for i := range 30 {
		sc.sends(fmt.Sprintf("GET key%d\r\n", i))
	}
	sc.loop.now = sc.loop.now.Add(10 * time.Millisecond)
	for i := range 30 {
		sc.server("$-1\r\n")
		if got, _ := sc.slowlog(); got != fmt.Sprintf("GET key%d", i) {
			t.Fatalf("number %d is logged as %s", i, got)
		}
	}
}

func TestSlowLogWithThresholdZeroHasAllCommands(t *testing.T) {
	sc := newScene(t)
	sc.sends("CONFIG SET slowlog-log-slower-than 0\r\n")
	sc.sends("AUTH default secret\r\n")
	if got, n := sc.slowlog(); got != "AUTH (redacted) (redacted)" || n != 2 {
		t.Errorf("%d entries, the newest %q", n, got)
	}
	sc.sends("NOSUCH\r\nGET\r\n")
	if got, n := sc.slowlog(); got != "SLOWLOG GET -1" || n != 3 {
		t.Errorf("%d entries, the newest %q", n, got)
	}
}

func TestNoteOfLongRequestIsShort(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("SET a " + strings.Repeat("x", 60<<10) + "\r\n")
	if n := field(f.core, "noteBuffer").Cap(); n > 1<<10 {
		t.Errorf("%d bytes are kept for notes", n)
	}
}

// The client has not read the first reply when the second one arrives.
func TestSlowLogSaysWhichServerWasSlow(t *testing.T) {
	sc := newScene(t)
	sc.sends("GET a\r\nGET b\r\n")
	sc.loop.now = sc.loop.now.Add(30 * time.Millisecond)
	sc.server("$1\r\n1\r\n")
	sc.loop.now = sc.loop.now.Add(20 * time.Millisecond)
	sc.server("$1\r\n2\r\n")
	sc.client.takeOutput()
	sc.sends("RINGMAIN SLOWLOG 1\r\n")
	_, delays, _ := strings.Cut(sc.client.takeOutput(), "$12\r\nmicroseconds\r\n")
	if want := ":50000\r\n$6\r\nserver\r\n$1\r\na\r\n$19\r\nqueued-microseconds\r\n:30000\r\n$19\r\nserver-microseconds\r\n:20000\r\n$12\r\nunread-bytes\r\n:7\r\n"; delays != want {
		t.Errorf("got %q, want %q", delays, want)
	}
}

// traced returns the traces of what the scene's client has done so far.
func (sc *scene) traced(q *observe.TraceQueue) (all []string) {
	sc.Helper()
	for {
		select {
		case c := <-q.Commands():
			all = append(all, fmt.Sprintf("%s %q %s %s %v %v", c.Command.Name, c.Key, c.Server, c.Error, c.Failed, c.Took))
		default:
			return all
		}
	}
}

func (sc *scene) traces(slow bool, sample float64) *observe.TraceQueue {
	sc.Helper()
	q := observe.NewTraceQueue(slow, sample, &observe.TraceCounts{})
	cfg := *sc.core.Config
	cfg.Traces = q
	sc.core.Reconfigure(&cfg)
	return q
}

func TestSlowCommandsAndSamplesAreTraced(t *testing.T) {
	long := strings.Repeat("k", 200)
	run := func(sc *scene) {
		sc.sends("GET a\r\n")
		sc.server("$-1\r\n") // fast
		sc.sends("LPUSH " + long + " secret\r\n")
		sc.loop.now = sc.loop.now.Add(10 * time.Millisecond)
		sc.server("-WRONGTYPE x\r\n")
		sc.sends("CONFIG SET timeout 1\r\nBLPOP a 0\r\nGET\r\n") // never traced
		sc.loop.now = sc.loop.now.Add(10 * time.Millisecond)
		for _, server := range sc.loop.dialled[1:] {
			server.Data([]byte("*-1\r\n"))
		}
	}
	slow := `lpush "` + long[:observe.NoteSize-len("*3\r\n$5\r\nLPUSH\r\n$200\r\n")] + `... (94 more bytes)" a WRONGTYPE true 10ms`
	for _, test := range []struct {
		slow   bool
		sample float64
		want   []string
	}{
		{true, 0, []string{slow}},
		{false, 0, nil},
		{false, 1, []string{`get "a" a  false 0s`, slow}},
		{true, 1, []string{`get "a" a  false 0s`, slow}},
	} {
		sc := newScene(t)
		q := sc.traces(test.slow, test.sample)
		run(sc)
		if got := sc.traced(q); !slices.Equal(got, test.want) {
			t.Errorf("%v %v: got\n%q, want\n%q", test.slow, test.sample, got, test.want)
		}
	}
}
