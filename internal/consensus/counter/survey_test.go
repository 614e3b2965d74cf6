package counter

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/consensus/voting"
)

// surveyedServers has registers by server, and returns their names two at a time.
type surveyedServers struct {
	registers []map[string]string
	// before runs before each request, which fails if it returns false.
	before   func(server int, script *SurveyScript, args []string) bool
	restarts int
}

func newSurveyedServers(n int) *surveyedServers {
	s := &surveyedServers{before: func(int, *SurveyScript, []string) bool { return true }}
	for range n {
		s.registers = append(s.registers, map[string]string{})
	}
	return s
}

func (s *surveyedServers) accept(register string, n uint64, state string, servers ...int) {
	for _, i := range servers {
		s.registers[i][register] = ballot{n, 7}.String() + state
	}
}

func (s *surveyedServers) ask(server int, script *SurveyScript, keys, args []string, done func(voting.Answer)) {
	if !s.before(server, script, args) {
		done(voting.Answer{Outcome: voting.Unknown})
		return
	}
	var texts []string
	for _, key := range keys {
		texts = append(texts, s.registers[server][key])
	}
	if script == namesScript {
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.registers[server])), func(name string) bool { return !strings.HasPrefix(name, clientRegister) })
		if s.restarts%2 == 1 {
			slices.Reverse(names)
		}
		from, _ := strconv.Atoi(args[0])
		to := min(from+2, len(names))
		page := names[from:to]
		texts = slices.Concat([]string{strconv.Itoa(s.restarts), strconv.Itoa(to % max(1, len(names)))}, page, page)
	}
	var a voting.Answer
	for _, text := range texts {
		a.Values = append(a.Values, voting.Value{Text: text})
	}
	done(a)
}

// survey returns the counters and the fencing number.
func (s *surveyedServers) survey() (result string, err error) {
	var found []string
	survey := &Survey{Servers: len(s.registers), Ask: s.ask, Fences: 3, Found: func(name string, n int64) error {
		found = append(found, fmt.Sprint(name, "=", n))
		return nil
	}}
	survey.Deleted = func(name string) error {
		found = append(found, name)
		return nil
	}
	survey.Run(func(fence int64, failure error) {
		slices.Sort(found)
		result, err = fmt.Sprint(found, fence), failure
	})
	return result, err
}

// scattered returns three servers, on each majority of which something else was acknowledged.
func scattered() (_ *surveyedServers, want string) {
	s := newSurveyedServers(3)
	for lacking, majority := range [][]int{{1, 2}, {0, 2}, {0, 1}} {
		name := func(kind string) string { return fmt.Sprint(clientRegister, kind, lacking) }
		s.accept(name("new"), 1, "1 1", majority...)
		s.accept(name("lowered"), 1, "9 1", lacking)
		s.accept(name("lowered"), 2, "-5 2", majority...)
		s.accept(name("deleted"), 1, "9 1", lacking)
		s.accept(name("deleted"), 2, "- 2", majority...)
		s.registers[lacking][name("promised")] = noBallot
	}
	s.accept(fenceRegister+"0", 1, "40 1", 0, 1, 2)
	s.accept(fenceRegister+"1", 1, "3 1", 0)
	s.accept(fenceRegister+"1", 2, "50 2", 1, 2)
	return s, "[deleted0 deleted1 deleted2 lowered0=-5 lowered1=-5 lowered2=-5 new0=1 new1=1 new2=1] 50"
}

func TestSurveyFindsEachAcknowledgedChangeWheneverAServerFails(t *testing.T) {
	for failing := range 3 {
		for requests := range 25 {
			s, want := scattered()
			left := requests
			s.before = func(server int, _ *SurveyScript, _ []string) bool {
				if server == failing {
					left--
				}
				return server != failing || left >= 0
			}
			if got, err := s.survey(); got != want || err != nil {
				t.Errorf("server %d fails after %d requests: got %s, %v", failing, requests, got, err)
			}
		}
	}
}

func TestSurveyFailsWithoutAMajority(t *testing.T) {
	for _, failing := range []*SurveyScript{namesScript, valuesScript} {
		s, _ := scattered()
		s.before = func(server int, script *SurveyScript, _ []string) bool { return server == 0 || script != failing }
		if got, err := s.survey(); !errors.Is(err, ErrNoMajority) {
			t.Errorf("got %s, %v", got, err)
		}
	}
}

func TestSurveyFailsIfItLosesItsMajorityAfterTheNames(t *testing.T) {
	s := newSurveyedServers(3)
	s.accept(fenceRegister+"0", 1, "50 1", 1, 2)
	s.before = func(server int, script *SurveyScript, _ []string) bool { return server == 0 || script == namesScript }
	if got, err := s.survey(); !errors.Is(err, ErrNoMajority) {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestSurveyScansARestartedServerAgain(t *testing.T) {
	s := newSurveyedServers(1)
	for _, name := range []string{"a", "b", "c", "d"} {
		s.accept(clientRegister+name, 1, "1 1", 0)
	}
	s.before = func(_ int, script *SurveyScript, args []string) bool {
		if script == namesScript && args[0] != "0" {
			s.restarts = 1
		}
		return true
	}
	if got, err := s.survey(); got != "[a=1 b=1 c=1 d=1] 0" || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestSurveyRefusesAnInvalidRegister(t *testing.T) {
	s := newSurveyedServers(1)
	s.accept(clientRegister+"a", 1, "one 1", 0)
	if got, err := s.survey(); err == nil || !strings.Contains(err.Error(), "invalid state") {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestRestoredRegistersGoOnCounting(t *testing.T) {
	f := newFixture(3)
	key, content := Restored("a", new(int64(41)))
	fences, fence := RestoredFences(16, 900)
	for _, a := range f.acceptors {
		a.Keys[key], a.Keys[fences[15]] = content, fence
	}
	if got := f.do("GET a") + f.do("INCR a"); got != "$2 41 :42 " {
		t.Errorf("got %q", got)
	}
	if _, content := Restored("b", nil); !isDeleted(content[2*ballotLen:]) {
		t.Errorf("a deleted counter becomes %q", content)
	}
	var next int64
	f.engine.Next(15, func(n int64, _ error) { next = n })
	if next != 901 {
		t.Errorf("the next fencing number is %d", next)
	}
}

func isDeleted(state string) bool {
	v, ok := valueOf(state)
	return ok && v.deleted
}

// listedServers runs the scripts of Engine.List.
type listedServers struct {
	*reliableServers
	surveyed *surveyedServers
}

func (s listedServers) Call(c voting.Call, done func(voting.Answer)) {
	if c.Script == valuesScript.guarded {
		s.surveyed.ask(c.Server, valuesScript, c.Keys, c.Args, done)
		return
	}
	a := voting.Answer{Values: []voting.Value{{}, {Text: "0"}}}
	for name := range s.surveyed.registers[c.Server] {
		a.Values = append(a.Values, voting.Value{Text: name})
	}
	done(a)
}

func TestListIsLimitedByTheCountersThatExistAndMatch(t *testing.T) {
	f, s := newFixture(1), newSurveyedServers(1)
	f.engine.servers = listedServers{f.reliableServers, s}
	for i := range maxListed {
		s.accept(fmt.Sprint(clientRegister, i), 1, "1 1", 0)
	}
	s.accept(clientRegister+"deleted", 1, "- 1", 0)
	s.accept(clientRegister+"extra", 1, "1 1", 0)
	f.engine.List(nil, func(all []Listed, text string) {
		if all != nil || !strings.HasPrefix(text, "ERR there are more than 10000 counters") {
			t.Errorf("got %d counters, %q", len(all), text)
		}
	})
	listed := 0
	f.engine.List(func(name string) bool { return name != "extra" }, func(all []Listed, _ string) { listed = len(all) })
	if listed != maxListed {
		t.Errorf("got %d counters", listed)
	}
}
