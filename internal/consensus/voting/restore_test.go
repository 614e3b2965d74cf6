package voting_test

import (
	"errors"
	"strings"
	"testing"

	"ringmain/internal/consensus/voting"
)

func (s *initTest) restoration(source string) *voting.Restoration {
	return &voting.Restoration{Initialisation: *s.initialisation, Source: source, Prefix: "data:"}
}

// restore writes the key data:SOURCE, as a Restoration prescribes.
func (s *initTest) restore(source string) error {
	servers, r := s.inspect(), s.restoration(source)
	stage, err := r.Check(servers)
	if err != nil || stage == voting.Restored {
		return err
	}
	if stage == voting.NotRestored {
		if err := r.Begin(servers); err != nil {
			return err
		}
		for _, server := range servers {
			if err := r.Write(server, []string{"data:" + source}, []string{"x"}); err != nil {
				return err
			}
		}
	}
	return r.Finish(servers)
}

// having returns the number of servers with a key.
func (s *initTest) having(key string) (n int64) {
	s.t.Helper()
	for i := range s.servers {
		n += s.run(i, "EXISTS", key).(int64)
	}
	return n
}

func (s *initTest) run(server int, args ...any) any {
	s.t.Helper()
	reply, err := s.servers[server].Do(args...)
	if err != nil {
		s.t.Fatal(err)
	}
	return reply
}

func (s *initTest) emptyAll() {
	for i := range s.servers {
		s.run(i, "FLUSHALL")
	}
	s.scripts, s.failing = 0, -1
}

func TestInterruptedRestoreServesNothingPartialAndCanBeRepeated(t *testing.T) {
	s := newInitTest(t)
	for step := 0; ; step++ {
		s.emptyAll()
		s.failing, s.executed = step/2, step%2 == 1
		if err := s.restore("first"); err == nil {
			break
		} else if !errors.Is(err, errCut) {
			t.Fatal(err)
		}
		identified := s.having(voting.IdentityKey)
		if identified > 0 && s.having("data:first") < 3 {
			t.Fatalf("step %d: a server has an identity before all have the data:\n%s", step, s.contents())
		}
		if step > 0 && identified < 3 {
			if _, err := s.initialisation.Run(s.inspect()); err == nil || !strings.Contains(err.Error(), "unfinished restore") {
				t.Fatalf("step %d: init gives %v", step, err)
			}
		}
		wanted, unwanted := "second", "first"
		if err := s.restore("second"); (err == nil) != (identified == 0) {
			t.Fatalf("step %d: with %d identities, other data gives %v", step, identified, err)
		} else if err != nil {
			wanted, unwanted = unwanted, wanted
		}
		if err := s.restore(wanted); err != nil || s.having("data:"+wanted) != 3 || s.having("data:"+unwanted) != 0 {
			t.Fatalf("step %d: %v\n%s", step, err, s.contents())
		}
		if already, err := s.initialisation.Run(s.inspect()); !already || err != nil {
			t.Fatalf("step %d: the result is no initialised quorum: %v", step, err)
		}
	}
}

func TestRestoreNeverOverwritesOtherData(t *testing.T) {
	s := newInitTest(t)
	for want, prepare := range map[string]func(){
		"is not empty":                func() { s.run(2, "SET", "data:theirs", "1") },
		"already belongs to a quorum": func() { _, _ = s.initialisation.Run(s.inspect()) },
	} {
		s.emptyAll()
		prepare()
		before := s.contents()
		if err := s.restore("first"); !errors.Is(err, voting.ErrNothingChanged) || !strings.Contains(err.Error(), want) || s.contents() != before {
			t.Errorf("got %v, want %q\n%s", err, want, s.contents())
		}
		if err := s.restoration("first").Begin(s.inspect()); err == nil {
			t.Errorf("%s: data that has arrived since the check is taken over", want)
		}
	}
}

func TestRestoreGivesNoIdentityToAnEmptiedServer(t *testing.T) {
	s := newInitTest(t)
	servers, r := s.inspect(), s.restoration("first")
	if err := r.Begin(servers); err != nil {
		t.Fatal(err)
	}
	s.run(2, "FLUSHALL")
	if err := r.Finish(servers); err == nil || s.having(voting.IdentityKey) > 0 {
		t.Errorf("got %v\n%s", err, s.contents())
	}
	if err := s.restore("first"); err != nil {
		t.Fatal(err)
	}
	s.run(2, "FLUSHALL") // it may have voted
	if err := s.restore("first"); err != nil || s.having(voting.IdentityKey) != 2 {
		t.Errorf("got %v\n%s", err, s.contents())
	}
	s.run(1, "FLUSHALL")
	if err := s.restore("first"); !errors.Is(err, voting.ErrNothingChanged) {
		t.Errorf("without a majority: got %v", err)
	}
}

func TestLaterRestoreShutsAnEarlierOneOut(t *testing.T) {
	s := newInitTest(t)
	servers, earlier := s.inspect(), s.restoration("first")
	if err := errors.Join(earlier.Begin(servers), s.restoration("second").Begin(servers)); err != nil {
		t.Fatal(err)
	}
	if earlier.Write(servers[0], []string{"data:first"}, []string{"x"}) == nil || earlier.Finish(servers) == nil {
		t.Errorf("it goes on:\n%s", s.contents())
	}
}

func TestReaderOnlyReadsTheExaminedProcessWithItsData(t *testing.T) {
	s := newInitTest(t)
	if _, err := s.initialisation.Run(s.inspect()); err != nil {
		t.Fatal(err)
	}
	if _, err := voting.NewReader(s.servers[0].Do, 1, "n1"); err == nil {
		t.Error("a server in another place is read")
	}
	s.run(2, "CONFIG", "SET", "appendfsync", "no")
	if _, err := voting.NewReader(s.servers[2].Do, 2, "n1"); err == nil {
		t.Error("a server that may have lost writes is read")
	}
	for i, harm := range []func(){func() { s.run(0, "FLUSHALL") }, func() { s.servers[1].Kill(); _ = s.servers[1].Restart() }} {
		r, err := voting.NewReader(s.servers[i].Do, i, "n1")
		if err != nil {
			t.Fatal(err)
		}
		if a := r.Read("return ARGV", nil, []string{"x"}); a.Outcome != voting.Done || len(a.Values) != 1 || a.Values[0].Text != "x" {
			t.Errorf("got %+v", a)
		}
		harm()
		if a := r.Read("return ARGV", nil, nil); a.Outcome != voting.NotDone || !strings.Contains(a.Reason, "meanwhile") {
			t.Errorf("server %d: got %+v", i, a)
		}
	}
}
