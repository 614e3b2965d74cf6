package replset

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// The files in testdata have scenarios. Each begins with a line "== name", and with the primary a and the replicas b and c in sync.
//
//	given EVENT; EVENT        see events
//	when  EVENT; EVENT        the same, but the histories begin anew
//	until FACT; FACT          time passes until all facts hold, see world.fact
//	then  FACT; FACT          the same, for what the scenario is about
//	then  within 2s FACT      the same, with another limit than patience
//	then  for 2s FACT         it holds all that time
//
// Time only passes in the lines with facts, and while a proxy starts.

const patience = 10 * time.Second

// events has what can happen in a scenario. S stands for a server, and X for any text.
var events = map[string]func(w *world, s *server, x string){
	"S crashes":             func(_ *world, s *server, _ string) { s.crashed = true },
	"S hangs":               func(_ *world, s *server, _ string) { s.hung = true },
	"S is cut off":          func(_ *world, s *server, _ string) { s.hung, s.unlinked = true, true },
	"S refuses commands":    func(_ *world, s *server, _ string) { s.refuses = true },
	"S loses its link":      func(_ *world, s *server, _ string) { s.unlinked = true },
	"S lags":                func(_ *world, s *server, _ string) { s.lags = true },
	"S recovers":            func(_ *world, s *server, _ string) { s.faults = faults{} },
	"S restarts empty":      func(w *world, s *server, _ string) { *s = *w.newServer(s.Address) },
	"S announces its stop":  func(_ *world, s *server, _ string) { s.AnnouncesStop = true },
	"S yields":              func(_ *world, s *server, _ string) { s.Yields = true },
	"S skips a command":     func(_ *world, s *server, _ string) { s.Counters.Errors++ },
	"S resets its counters": func(w *world, s *server, _ string) { s.Counters = state.Counters{Reset: w.newID()} },
	"S has keys of its own": func(_ *world, s *server, _ string) { s.Keys = 7 },
	"S has X databases":     func(_ *world, s *server, x string) { s.traits.Databases = number(x) },
	"S has the priority X":  func(_ *world, s *server, x string) { s.traits.Priority = new(number(x)) },
	"S has the format X":    func(_ *world, s *server, x string) { s.traits.Format = number(x) },
	"S cannot save":         func(_ *world, s *server, _ string) { s.traits.StopsWrites = true },
	"S has the policy X":    func(_ *world, s *server, x string) { s.traits.Memory = traits.Memory{Limit: 1 << 30, Policy: x} },
	"somebody promotes S":   func(w *world, s *server, _ string) { w.promote(s) },
	"somebody makes S follow X": func(w *world, s *server, x string) {
		s.IsReplica, s.Upstream, s.login = true, x, w.server(x).RunID
	},

	"the health checks find S down":      func(w *world, s *server, _ string) { w.down = s.Address },
	"the health checks find all up":      func(w *world, _ *server, _ string) { w.down = "" },
	"other proxies reach S":              func(w *world, s *server, _ string) { w.view.Reached = []string{s.Address} },
	"replicas are read":                  func(w *world, _ *server, _ string) { w.view.Readable = true },
	"writes need X copies":               func(w *world, _ *server, x string) { w.view.MinCopies = number(x) },
	"the node has no weight":             func(w *world, _ *server, _ string) { w.view.HasWeight = false },
	"a connection finds another process": func(w *world, _ *server, _ string) { w.step(ProcessChanged{}) },
	"the pool takes the primary out": func(w *world, _ *server, _ string) {
		w.inUse = false
		w.step(TakenOut{})
	},
	"hold X":  func(w *world, _ *server, x string) { w.held[x] = true },
	"fail X":  func(w *world, _ *server, x string) { w.failing[x] = true },
	"allow X": func(w *world, _ *server, x string) { w.held[x], w.failing[x] = false, false },

	"switchover":        func(w *world, _ *server, _ string) { w.order(state.Failover{}) },
	"switchover to S":   func(w *world, s *server, _ string) { w.order(state.Failover{To: s.Address}) },
	"switchover from S": func(w *world, s *server, _ string) { w.order(state.Failover{From: s.Address}) },
	"force":             func(w *world, _ *server, _ string) { w.order(state.Failover{Force: true}) },
	"force S":           func(w *world, s *server, _ string) { w.order(state.Failover{To: s.Address, Force: true}) },
	"set the replicas [X]": func(w *world, _ *server, x string) {
		w.ask(func(t Ticket) Event {
			return SetReplicas{Ticket: t, Replicas: state.NewAddresses(strings.Fields(x)...)}
		})
	},
	"withdraw": func(w *world, _ *server, _ string) { w.step(Withdraw{Ticket: Ticket(len(w.answers))}) },

	"the servers are new": func(w *world, _ *server, _ string) {
		fresh := newWorld(w.t)
		fresh.phaseChanged = w.phaseChanged
		*w = *fresh
	},
	"the proxy ends": func(w *world, _ *server, _ string) {
		w.inUse, w.view.Started = false, false
		w.replaceNode()
	},
	"the proxy starts": func(w *world, _ *server, _ string) { w.start() },
	"the node joins a pool": func(w *world, _ *server, _ string) {
		w.ask(func(t Ticket) Event { return Join{Ticket: t} })
	},
	"another coordinator takes over": func(w *world, _ *server, _ string) {
		w.replaceNode()
		w.begin()
	},
	"a coordinator finds a later marker of its predecessor": func(w *world, _ *server, _ string) { w.resumeBehindMarker(true) },
	"a coordinator finds a later marker of a sole proxy":    func(w *world, _ *server, _ string) { w.resumeBehindMarker(false) },
	"the marker of S has X confirmed": func(w *world, s *server, x string) {
		m := *s.Marker
		m.Replication = w.plan.Record.Clone()
		m.Replication.Serial++
		entry := m.Replication.Replica(x)
		entry.Unconfirmed = false
		m.Replication.Set(entry)
		s.Marker = &m
	},
	"a coordinator of 0.4.0 is upgraded": func(w *world, _ *server, _ string) {
		w.plan.Record = w.plan.Record.Clone()
		for k := range w.plan.Record.Replicas {
			w.plan.Record.Replicas[k].Audit = state.Audit{}
		}
		w.replaceNode()
		w.begin()
	},
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return n
}

func (w *world) order(f state.Failover) {
	w.mayLoseWrites = w.mayLoseWrites || f.Force
	w.ask(func(t Ticket) Event { return Order{Ticket: t, Failover: f} })
}

var eventPatterns = func() map[string]*regexp.Regexp {
	patterns := map[string]*regexp.Regexp{}
	for name := range events {
		patterns[name] = regexp.MustCompile("^" + strings.NewReplacer("S", "(?P<S>[a-d])", "X", "(?P<X>.*)").Replace(regexp.QuoteMeta(name)) + "$")
	}
	return patterns
}()

// happen carries out events that are separated by semicolons.
func (w *world) happen(list string) {
	for text := range strings.SplitSeq(list, "; ") {
		w.note("* " + text)
		w.parseEvent(text)()
		w.replicate()
	}
}

func (w *world) parseEvent(text string) func() {
	for name, pattern := range eventPatterns {
		if match := pattern.FindStringSubmatchIndex(text); match != nil {
			part := func(group string) string { return string(pattern.ExpandString(nil, group, text, match)) }
			return func() { events[name](w, w.server(cmp.Or(part("$S"), "a")), part("$X")) }
		}
	}
	w.t.Fatalf("%q is no event", text)
	return nil
}

const pendingAnswer = "pending"

func outcomeOf(err error) string {
	var refusal state.Refusal
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, ErrWithdrawn):
		return "withdrawn"
	case errors.As(err, &refusal):
		return "refused"
	}
	return "failed"
}

// fact returns the present value for a fact, which a scenario writes as "name: value".
func (w *world) fact(name string) string {
	pick := func(is bool, yes, no string) string { return map[bool]string{true: yes, false: no}[is] }
	switch subject, detail, _ := strings.Cut(name, " "); {
	case name == "phase":
		return string(w.node.Phase())
	case name == "primary": // the one in use
		return pick(w.inUse, w.plan.Primary, "none")
	case name == "busy":
		return pick(w.node.IsBusy(), "yes", "no")
	case name == "candidate":
		return cmp.Or(w.plan.Record.Candidate, "none")
	case name == "replicas":
		return fmt.Sprint(w.plan.Replicas.List())
	case name == "writes":
		return pick(w.writesPass, "pass", "wait")
	case name == "waits":
		return string(w.plan.Waits.Code)
	case name == "taken out":
		return string(w.takenOutFor)
	case name == "answer": // to the latest ticket
		return w.answers[len(w.answers)-1]
	case name == "answers":
		return strings.Join(w.answers, ", ")
	case name == "phases":
		return strings.Join(w.history[name], ", ")
	case subject == "requested":
		return pick(slices.Contains(w.history["requests"], detail), "yes", "no")
	case subject == "urgent":
		return pick(slices.ContainsFunc(w.jobs, func(j *job) bool { return j.Urgent && nameOf(j.Op) == detail }), "yes", "no")
	case len(subject) == 1 && detail == "was":
		return strings.Join(w.history[subject], ", ")
	case len(subject) == 1 && detail == "follows":
		return cmp.Or(w.server(subject).Upstream, "none")
	case len(name) == 1:
		entry := w.entryOf(name)
		text := pick(entry.Unconfirmed, "unconfirmed", string(entry.State))
		why := cmp.Or(entry.Condition, entry.Unconnected)
		return pick(why.IsZero(), text, fmt.Sprintf("%s (%s)", text, why.Code))
	}
	w.t.Fatalf("%q is no fact", name)
	return ""
}

// actual returns a list of facts with their present values.
func (w *world) actual(facts string) string {
	var list []string
	for text := range strings.SplitSeq(facts, "; ") {
		name, _, _ := strings.Cut(text, ": ")
		list = append(list, name+": "+w.fact(name))
	}
	return strings.Join(list, "; ")
}

var timeLimit = regexp.MustCompile(`^(within|for) (\S+) (.*)`)

func (w *world) expect(place, text string) {
	kind, limit, facts := "within", patience, text
	if match := timeLimit.FindStringSubmatch(text); match != nil {
		var err error
		if limit, err = time.ParseDuration(match[2]); err != nil {
			w.t.Fatalf("%s: %v", place, err)
		}
		kind, facts = match[1], match[3]
	}
	w.runUntil(limit, func() bool { return (w.actual(facts) == facts) == (kind == "within") })
	if got := w.actual(facts); got != facts {
		w.fatalf("%s:\n got %s\nwant %s", place, got, text)
	}
}

// forget begins the histories with the present values.
func (w *world) forget() {
	w.history = history{"phases": {string(w.node.Phase())}}
	w.publish(w.plan)
}

// servingWorld returns the world with which each scenario begins.
func servingWorld(t *testing.T) *world {
	w := newWorld(t)
	w.start()
	w.expect("the start", "primary: a; b: in_sync; c: in_sync")
	w.run(2 * reviewInterval)
	w.answers = nil
	w.forget()
	return w
}

// runScenarios runs each scenario as a subtest. phaseChanged is as in world.
func runScenarios(t *testing.T, phaseChanged func(*world, Phase, []Request, []*job)) {
	files, _ := filepath.Glob("testdata/*.txt") // the pattern is valid
	if len(files) == 0 {
		t.Fatal("testdata has no scenarios")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(text), "\n")
		for k, line := range lines {
			if name, is := strings.CutPrefix(line, "== "); is {
				t.Run(name, func(t *testing.T) {
					w := servingWorld(t)
					w.phaseChanged = phaseChanged
					w.play(file, lines, k+1)
				})
			}
		}
	}
}

// play runs the scenario whose steps begin at an index of a file's lines.
func (w *world) play(file string, lines []string, k int) {
	for ; k < len(lines) && !strings.HasPrefix(lines[k], "== "); k++ {
		place := fmt.Sprint(file, ":", k+1)
		word, rest, _ := strings.Cut(lines[k], " ")
		switch rest = strings.TrimSpace(rest); word {
		case "", "#":
		case "given":
			w.happen(rest)
		case "when":
			w.forget()
			w.happen(rest)
		case "until", "then":
			w.expect(place, rest)
		default:
			w.t.Fatalf("%s: a line cannot begin with %q", place, word)
		}
	}
	clear(w.held)
	w.awaitAnswers()
	w.run(2 * timeout) // a second answer could still come
}

func TestScenarios(t *testing.T) { runScenarios(t, nil) }
