package voting_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/redistest"
)

var durable = []string{"appendonly", "yes", "appendfsync", "always"}

var errCut = errors.New("the connection is cut")

// initTest has three servers to be initialised.
type initTest struct {
	t       *testing.T
	servers []*redistest.Server

	initialisation *voting.Initialisation
	numbers        int // random numbers so far
	// scripts counts the scripts that were sent. Script number failing gets no answer; the server executes it only
	// if executed is true.
	scripts, failing int
	executed         bool
}

func newInitTest(t *testing.T) *initTest {
	s := &initTest{t: t, failing: -1}
	for range 3 {
		s.servers = append(s.servers, redistest.Start(t, durable...))
	}
	s.initialisation = &voting.Initialisation{Nodes: "n1", Hash: "h1", Terms: "t1", Random: func() string { s.numbers++; return fmt.Sprintf("%016x", s.numbers) }}
	return s
}

// inspect examines the servers.
func (s *initTest) inspect() (list []voting.NewServer) {
	s.t.Helper()
	for i, server := range s.servers {
		ask := func(args ...any) (any, error) {
			if args[0] != "EVAL" {
				return server.Do(args...)
			}
			s.scripts++
			if s.scripts-1 == s.failing {
				if s.executed {
					_, _ = server.Do(args...)
				}
				return nil, errCut
			}
			return server.Do(args...)
		}
		inspection, err := voting.Inspect(voting.FsyncAlways, ask)
		if err != nil {
			s.t.Fatal(err)
		}
		list = append(list, voting.NewServer{Name: fmt.Sprintf("s%d", i), Inspection: inspection, Ask: ask})
	}
	return list
}

// contents lists the keys and values of all servers.
func (s *initTest) contents() string {
	s.t.Helper()
	var all []string
	for i, server := range s.servers {
		keys, err := server.Do("KEYS", "*")
		if err != nil {
			s.t.Fatal(err)
		}
		for _, key := range keys.([]any) {
			value, err := server.Do("GET", key)
			if err != nil {
				s.t.Fatal(err)
			}
			all = append(all, fmt.Sprintf("s%d %v=%v", i, key, value))
		}
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}

func (s *initTest) flush() {
	for _, server := range s.servers {
		if _, err := server.Do("FLUSHALL"); err != nil {
			s.t.Fatal(err)
		}
	}
}

func TestInitialisationHappensOnce(t *testing.T) {
	s := newInitTest(t)
	if already, err := s.initialisation.Run(s.inspect()); already || err != nil {
		t.Fatal(already, err)
	}
	want := "s0 __ringmain:quorum=0000000000000001 0 n1 0000000000000002\ns0 __ringmain:settings=h1\ns0 __ringmain:terms=t1\n" +
		"s1 __ringmain:quorum=0000000000000001 1 n1 0000000000000003\ns1 __ringmain:settings=h1\ns1 __ringmain:terms=t1\n" +
		"s2 __ringmain:quorum=0000000000000001 2 n1 0000000000000004\ns2 __ringmain:settings=h1\ns2 __ringmain:terms=t1"
	if got := s.contents(); got != want {
		t.Errorf("the servers have\n%s\nwant\n%s", got, want)
	}
	if already, err := s.initialisation.Run(s.inspect()); !already || err != nil || s.contents() != want {
		t.Errorf("again: %v %v\n%s", already, err, s.contents())
	}
}

// An initialisation sends two scripts to each of three servers. One of the six gets no answer. After that, either nothing
// has been changed and the next attempt succeeds, or the next attempt reports an incomplete identity.
func TestInterruptedInitialisationIsNoticed(t *testing.T) {
	s := newInitTest(t)
	const scripts = 6
	for failing := range scripts {
		for _, executed := range []bool{false, true} {
			s.flush()
			s.interrupt(failing, executed)
			left := s.contents()
			already, err := s.initialisation.Run(s.inspect())
			switch {
			case left == "":
				if already || err != nil {
					t.Errorf("script %d: initialising again: %v", failing, err)
				}
			case failing == scripts-1 && executed: // everything was executed, only the last answer is missing
				if !already || err != nil {
					t.Errorf("after a missing last answer: %v %v", already, err)
				}
			case !errors.Is(err, voting.ErrNothingChanged) || !strings.Contains(err.Error(), "has an incomplete identity") || s.contents() != left:
				t.Errorf("script %d, executed %v: then %v; the servers have\n%s", failing, executed, err, s.contents())
			}
		}
	}
}

// interrupt runs an initialisation in which one script gets no answer. It checks that the error says whether the servers
// are unchanged.
func (s *initTest) interrupt(failing int, executed bool) {
	s.t.Helper()
	s.scripts, s.failing, s.executed = 0, failing, executed
	_, err := s.initialisation.Run(s.inspect())
	s.failing = -1
	if !errors.Is(err, errCut) && !strings.Contains(fmt.Sprint(err), errCut.Error()) {
		s.t.Fatalf("script %d: %v", failing, err)
	}
	left := s.contents()
	if unchanged := errors.Is(err, voting.ErrNothingChanged); unchanged != (left == "") {
		s.t.Errorf("script %d, executed %v: %v; the servers have\n%s", failing, executed, err, left)
	}
}

func TestConcurrentInitialisationsDoNotMix(t *testing.T) {
	s := newInitTest(t)
	one, other := s.inspect(), s.inspect()
	ask := one[1].Ask
	one[1].Ask = func(args ...any) (any, error) { // the second initialisation runs in the middle of the first
		one[1].Ask = ask
		if _, err := s.initialisation.Run(other); !errors.Is(err, voting.ErrNothingChanged) {
			t.Errorf("the second: %v", err)
		}
		return ask(args...)
	}
	if _, err := s.initialisation.Run(one); err != nil {
		t.Errorf("the first: %v", err)
	}
	if already, err := s.initialisation.Run(s.inspect()); !already {
		t.Errorf("afterwards: %v", err)
	}
}

func TestInitialisationRefusesUnsuitableServers(t *testing.T) {
	s := newInitTest(t)
	for _, test := range []struct {
		name        string
		initialised bool  // the quorum is initialised first
		prepare     []any // a command for the second server
		want        string
	}{
		{"data", false, []any{"SET", "k", "v"}, "s1 is not empty (keys: 1)"},
		{"a foreign identity", false, []any{"MSET", "__ringmain:quorum", "set 0 feed g", "__ringmain:settings", "h1"},
			"s1 belongs to a quorum with other servers"},
		{"one that is not understood", false, []any{"SET", "__ringmain:quorum", "x"}, "s1 has an invalid identity"},
		{"half an identity", false, []any{"SET", "__ringmain:quorum", "set 1 n1 g"}, "s1 has an incomplete identity: its settings are missing"},
		{"settings alone", false, []any{"SET", "__ringmain:settings", "h1"}, "s1 has an incomplete identity: an earlier"},
		{"another position", true, []any{"SET", "__ringmain:quorum", "0000000000000001 2 n1 g"}, "s1 is server 3 of its quorum"},
		{"other settings", true, []any{"SET", "__ringmain:settings", "h2"}, "s1 has the settings of other proxies"},
		{"another set", true, []any{"SET", "__ringmain:quorum", "set 1 n1 g"}, "for different quorums"},
		{"one that was emptied", true, []any{"FLUSHALL"}, "the quorum is already initialised (s0, s2), and only s1 is empty"},
		{"no fsync", false, []any{"CONFIG", "SET", "appendfsync", "no"}, `s1 may lose acknowledged writes: appendfsync is "no"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			s.flush()
			if test.initialised {
				if _, err := s.initialisation.Run(s.inspect()); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := s.servers[1].Do(test.prepare...); err != nil {
				t.Fatal(err)
			}
			before := s.contents()
			_, err := s.initialisation.Run(s.inspect())
			if !errors.Is(err, voting.ErrNothingChanged) || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %s", err, test.want)
			}
			if after := s.contents(); after != before {
				t.Errorf("the servers had\n%s\nand now have\n%s", before, after)
			}
			if _, err := s.servers[1].Do("CONFIG", "SET", "appendfsync", "always"); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestInitialisationRefusesQuorumWithoutMajority(t *testing.T) {
	s := newInitTest(t)
	if _, err := s.initialisation.Run(s.inspect()); err != nil {
		t.Fatal(err)
	}
	for _, server := range s.servers[1:] {
		if _, err := server.Do("FLUSHALL"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.initialisation.Run(s.inspect()); !errors.Is(err, voting.ErrNothingChanged) || !strings.Contains(err.Error(), "never initialised: s1, s2. Keep s0, which still has data") {
		t.Errorf("a majority that was emptied: %v", err)
	}
}

func TestInitialisationRefusesSameServerTwice(t *testing.T) {
	s := newInitTest(t)
	twice := s.inspect()
	twice[2] = twice[0]
	if _, err := s.initialisation.Run(twice); !errors.Is(err, voting.ErrNothingChanged) || !strings.Contains(err.Error(), "s0 is the same server as s0") {
		t.Errorf("one server twice: %v", err)
	}
}
