package counter

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"ringmain/internal/consensus/voting"
)

// SurveyScript is a script of a Survey. It only reads.
type SurveyScript struct {
	// Body has no guard, and returns an array of strings.
	Body    string
	guarded *voting.Script
}

func newSurveyScript(name, body string) *SurveyScript {
	return &SurveyScript{body, voting.NewScript(name, voting.Register, body)}
}

// namesScript returns the server's run id, the next cursor, and the names of some registers of clients. ARGV is as for scanScript.
// Embedded servers have no run id.
var namesScript = newSurveyScript("counter names", `
local page = redis.call('SCAN', ARGV[1], 'MATCH', '`+clientRegister+`*', 'COUNT', ARGV[2])
local info = redis.pcall('INFO', 'server')
local found = {type(info) == 'string' and string.match(info, 'run_id:(%x+)') or '', page[1]}
for i, name in ipairs(page[2]) do found[i+2] = name end
return found
`)

// valuesScript returns for each register in KEYS what readScript does.
var valuesScript = newSurveyScript("counter values", `
local found = {}
for i, name in ipairs(KEYS) do found[i] = redis.call('GETRANGE', name, 33, 86) end
return found
`)

// Survey reads all counters of a quorum without changing a server. Each value includes all changes that were acknowledged before Run,
// and perhaps one that never will be. It keeps one page in memory, and a digest of each name that it has reported.
//
// An acknowledged change is only on a majority. So the names come from enough servers to meet every majority, and each value is the one
// with the highest ballot among a majority. A server that fails once is not asked again.
type Survey struct {
	// Servers is the number of configured servers.
	Servers int
	// Ask runs a script on a server, unless that must not vote. It calls done exactly once, perhaps before it returns. All callbacks
	// must come from one goroutine.
	Ask func(server int, script *SurveyScript, keys, args []string, done func(voting.Answer))
	// Match selects counters by their names, which are those of package dbkey. nil selects all.
	Match func(name string) bool
	// Found gets each counter that exists, once, in no order. Its error ends the survey.
	Found func(name string, n int64) error
	// Deleted is like Found, for the counters that have been deleted. It can be nil.
	Deleted func(name string) error
	// Fences is the number of registers with fencing numbers to read.
	Fences int

	done      func(fence int64, err error)
	lost      map[int]bool
	reported  map[[16]byte]struct{}
	source    int // the server whose names are being read
	completed int // servers whose names have all been read
}

// ErrNoMajority ends a Survey that has lost too many servers.
var ErrNoMajority = errors.New("no majority of its servers can be read")

// Run calls done exactly once, perhaps before it returns. fence is the highest fencing number.
func (s *Survey) Run(done func(fence int64, err error)) {
	s.done, s.lost, s.reported = done, map[int]bool{}, map[[16]byte]struct{}{}
	s.scan("0", "")
}

func (s *Survey) majority() int { return s.Servers/2 + 1 }

// scan continues with a page of the source. process is the run id for which the cursor is valid.
func (s *Survey) scan(cursor, process string) {
	switch {
	case s.completed > s.Servers-s.majority():
		s.readFences()
		return
	case s.source == s.Servers:
		s.done(0, ErrNoMajority)
		return
	case s.lost[s.source]:
		s.nextSource()
		return
	}
	s.Ask(s.source, namesScript, nil, []string{cursor, strconv.Itoa(pageSize)}, func(a voting.Answer) {
		if a.Outcome != voting.Done || len(a.Values) < 2 {
			s.lost[s.source] = true
			s.nextSource()
			return
		}
		if cursor != "0" && a.Values[0].Text != process {
			s.scan("0", "")
			return
		}
		process, next := a.Values[0].Text, a.Values[1].Text
		s.read(s.wanted(a.Values[2:]), s.report, func() {
			if next != "0" {
				s.scan(next, process)
				return
			}
			s.completed++
			s.nextSource()
		})
	})
}

func (s *Survey) nextSource() {
	s.source++
	s.scan("0", "")
}

func digestOf(register string) [16]byte {
	sum := sha256.Sum256([]byte(register))
	return [16]byte(sum[:])
}

// wanted returns the registers that match, and have not been reported.
func (s *Survey) wanted(page []voting.Value) (registers []string) {
	for _, v := range page {
		if s.Match != nil && !s.Match(strings.TrimPrefix(v.Text, clientRegister)) {
			continue
		}
		if _, isReported := s.reported[digestOf(v.Text)]; !isReported {
			registers = append(registers, v.Text)
		}
	}
	return registers
}

func (s *Survey) report(register string, v value) error {
	digest := digestOf(register)
	_, isReported := s.reported[digest] // a page can have a name twice
	if isReported || !v.exists && (!v.deleted || s.Deleted == nil) {
		return nil
	}
	s.reported[digest] = struct{}{}
	name := strings.TrimPrefix(register, clientRegister)
	if v.deleted {
		return s.Deleted(name)
	}
	return s.Found(name, v.n)
}

func (s *Survey) readFences() {
	var highest int64
	s.read(fenceRegisters(s.Fences), func(_ string, v value) error {
		highest = max(highest, v.n)
		return nil
	}, func() { s.done(highest, nil) })
}

func fenceRegisters(n int) (names []string) {
	for i := range n {
		names = append(names, fenceRegister+strconv.Itoa(i))
	}
	return names
}

// read passes the value of each register to found, and then calls next, unless it ends the survey.
func (s *Survey) read(registers []string, found func(register string, v value) error, next func()) {
	if len(registers) == 0 {
		next()
		return
	}
	var answers [][]voting.Value
	awaited := s.Servers
	arrived := func() {
		if awaited--; awaited > 0 {
			return
		}
		if err := s.evaluate(registers, answers, found); err != nil {
			s.done(0, err)
			return
		}
		next()
	}
	for server := range s.Servers {
		if s.lost[server] {
			arrived()
			continue
		}
		s.Ask(server, valuesScript, registers, nil, func(a voting.Answer) {
			if a.Outcome == voting.Done && len(a.Values) == len(registers) {
				answers = append(answers, a.Values)
			} else {
				s.lost[server] = true
			}
			arrived()
		})
	}
}

func (s *Survey) evaluate(registers []string, answers [][]voting.Value, found func(register string, v value) error) error {
	if len(answers) < s.majority() {
		return ErrNoMajority
	}
	for i, register := range registers {
		v, ok := latestValue(answers, i)
		if !ok {
			return fmt.Errorf("a server has an invalid state in its key %q", register)
		}
		if err := found(register, v); err != nil {
			return err
		}
	}
	return nil
}

// latestValue returns the value with the highest ballot among the servers' answers about register i.
func latestValue(answers [][]voting.Value, i int) (_ value, ok bool) {
	var latest tally
	for _, answer := range answers {
		b, text, ok := splitRecord(answer[i].Text)
		if !ok {
			return value{}, false
		}
		if latest.ballot.less(b) {
			latest.ballot, latest.text = b, text
		}
	}
	return valueOf(latest.text)
}

// Listed is a counter in the result of List.
type Listed struct {
	// Name is that of package dbkey.
	Name  string
	Value int64
}

// maxListed limits the counters in one listing.
const maxListed = 10_000

// List finds the counters whose names match, as a Survey does. done is called exactly once, perhaps before List returns, with the
// counters in no order, or the text of an error reply. Only one listing can be in progress.
func (e *Engine) List(match func(name string) bool, done func(all []Listed, text string)) {
	if e.listing {
		done(nil, "ERR the counters are being listed for another client; try again")
		return
	}
	e.listing = true
	var all []Listed
	s := &Survey{Servers: e.servers.Len(), Match: match}
	s.Ask = func(server int, script *SurveyScript, keys, args []string, done func(voting.Answer)) {
		e.servers.Call(voting.Call{Server: server, Script: script.guarded, Keys: keys, Args: args}, done)
	}
	s.Found = func(name string, n int64) error {
		if len(all) == maxListed {
			return fmt.Errorf("there are more than %d counters: give a pattern that fewer match, or see all in a backup", maxListed)
		}
		all = append(all, Listed{name, n})
		return nil
	}
	s.Run(func(_ int64, err error) {
		e.listing = false
		switch {
		case errors.Is(err, ErrNoMajority):
			done(nil, "NOQUORUM the counters could not be listed: "+e.servers.Missing(voting.Register))
		case err != nil:
			done(nil, "ERR "+err.Error())
		default:
			done(all, "")
		}
	})
}
