package replset

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
)

const (
	latency    = time.Millisecond
	timeout    = time.Second
	permitTime = 500 * time.Millisecond
	// beat is the longest step of the clock. A client writes once in each step.
	beat = 10 * time.Millisecond
)

// world runs a node with the model in model_test.go. It checks what must hold in any test: no acknowledged write is lost, no Ticket gets
// two Answers, and the node always waits for something.
type world struct {
	t    *testing.T
	now  time.Time
	node *Node
	view View

	servers []*server // a, b, c, and the spare d
	ids     int
	// plan is the published state. down is the address that the health checks find down, or "".
	plan  State
	inUse bool
	down  string

	acknowledged              *write
	writesPass, mayLoseWrites bool
	isIdle                    bool // no client writes
	takenOutFor               state.Code

	// jobs has the requests without a reply, in their order. sent has all requests.
	jobs []*job
	sent []Request
	// held and failing have the names of ops that do not end, or fail without an effect.
	held, failing map[string]bool
	// chance delays and fails ops, unless it is nil.
	chance *rand.Rand

	answers []string // by Ticket - 1
	history history
	trace   []string
	// phaseChanged may be nil. earlier has the requests from before the step, of which those in open have had no reply.
	phaseChanged func(w *world, from Phase, earlier []Request, open []*job)
}

type job struct {
	Request
	// due is zero until it is the first for its server.
	due       time.Time
	cancelled bool
}

// history has the values that something has had, by its name.
type history map[string][]string

func (h history) add(name, value string) {
	if list := h[name]; value != "" && (len(list) == 0 || list[len(list)-1] != value) {
		h[name] = append(list, value)
	}
}

// newWorld returns empty servers, whose node has not started.
func newWorld(t *testing.T) *world {
	w := &world{t: t, now: time.Unix(0, 0), held: map[string]bool{}, failing: map[string]bool{}, history: history{}}
	for _, address := range []string{"a", "b", "c", "d"} {
		w.servers = append(w.servers, w.newServer(address))
	}
	w.plan = State{Primary: "a", Replicas: state.NewAddresses("b", "c")}
	w.view = View{
		Pool: "pool", Name: "node", Identity: state.Identity{ID: "id"}, HasID: true, HasWeight: true, MinCopies: 1,
		PollInterval: 100 * time.Millisecond, AttachInterval: time.Second, SubscribeTime: 400 * time.Millisecond,
	}
	w.replaceNode()
	return w
}

func (w *world) server(address string) *server { return w.servers[address[0]-'a'] }

func (w *world) fatalf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\nafter:\n%s", fmt.Sprintf(format, args...), strings.Join(w.trace[max(0, len(w.trace)-40):], "\n"))
}

func (w *world) note(text string) {
	w.trace = append(w.trace, fmt.Sprintf("%8v %-9s %s", w.now.Sub(time.Unix(0, 0)), w.node.Phase(), text))
}

// replaceNode ends the node with all its requests, and makes one in the phase Starting.
func (w *world) replaceNode() {
	w.node, w.jobs, w.sent, w.answers = New(listed(w.plan)), nil, nil, nil
	w.tick()
}

// start does what a pool does with a node in the phase Starting.
func (w *world) start() {
	w.await(func(t Ticket) Event { return Locate{Ticket: t, Entry: listed(w.plan)} })
	w.await(func(t Ticket) Event { return Establish{Ticket: t} })
	w.publish(w.node.State())
	w.inUse = w.plan.Record != nil && w.putInUse(w.plan) == nil
	w.begin()
}

func (w *world) begin() {
	w.view.Started = true
	w.tick()
	w.step(Begin{Entry: listed(w.plan), Record: w.plan.Record, InUse: w.inUse})
}

// resumeBehindMarker begins a node whose primary the pool does not use, because its marker is later than the plan.
func (w *world) resumeBehindMarker(isByPredecessor bool) {
	w.inUse = false
	w.replaceNode()
	w.step(Begin{Entry: listed(w.plan), Record: w.plan.Record, IsByPredecessor: func(*state.Marker) bool { return isByPredecessor }})
}

func (w *world) tick() {
	w.view.Down = w.health()
	w.step(Tick{View: w.view})
}

func (w *world) health() state.Condition {
	if w.down == w.plan.Primary {
		return state.Condition{Code: state.NoAnswer}
	}
	return state.Condition{}
}

// ask sends an event with a new Ticket.
func (w *world) ask(newEvent func(Ticket) Event) {
	w.answers = append(w.answers, pendingAnswer)
	w.tick()
	w.step(newEvent(Ticket(len(w.answers))))
}

func (w *world) await(newEvent func(Ticket) Event) {
	w.ask(newEvent)
	w.awaitAnswers()
}

func (w *world) awaitAnswers() {
	if !w.runUntil(time.Minute, func() bool { return !slices.Contains(w.answers, pendingAnswer) }) {
		w.fatalf("a ticket gets no answer: %v", w.answers)
	}
}

func (w *world) step(event Event) {
	from, earlier, open := w.node.Phase(), w.sent, slices.Clone(w.jobs)
	for _, effect := range w.node.Step(w.now, event) {
		switch e := effect.(type) {
		case Request:
			w.sent = append(w.sent, e)
			w.jobs = append(w.jobs, &job{Request: e})
			w.history.add("requests", nameOf(e.Op))
		case Cancel:
			w.jobs[slices.IndexFunc(w.jobs, func(j *job) bool { return j.ID == e.ID })].cancelled = true
		case Hurry:
			w.jobs[slices.IndexFunc(w.jobs, func(j *job) bool { return j.ID == e.ID })].Urgent = true
		case Answer:
			if w.answers[e.Ticket-1] != pendingAnswer {
				w.fatalf("ticket %d gets a second answer: %v", e.Ticket, e.Err)
			}
			w.answers[e.Ticket-1] = outcomeOf(e.Err)
			w.note(fmt.Sprint("answer: ", e.Err))
		case Log:
			w.note(fmt.Sprint(e.Message, e.Args))
		}
	}
	phase := w.node.Phase()
	w.history.add("phases", string(phase))
	if _, has := w.node.Due(); !has && len(w.node.pending) == 0 && phase != Starting && phase != Retired {
		w.fatalf("the node has neither a timer nor a request")
	}
	if phase != from && w.phaseChanged != nil {
		w.phaseChanged(w, from, earlier, open)
	}
}

// nameOf returns the type of an op, and its server if it has one: "Promote b".
func nameOf(op Op) string { return strings.TrimSpace(reflect.TypeOf(op).Name() + " " + op.Server()) }

// runUntil lets time pass until a condition holds, and reports whether that was within a limit.
func (w *world) runUntil(limit time.Duration, holds func() bool) bool {
	for end := w.now.Add(limit); !holds(); w.advance() {
		if !w.now.Before(end) {
			return false
		}
	}
	return true
}

func (w *world) run(d time.Duration) { w.runUntil(d, func() bool { return false }) }

// advance ends one job, or else moves the clock.
func (w *world) advance() {
	j := w.nextJob()
	if j != nil && !j.due.After(w.now) {
		w.finish(j)
		return
	}
	if w.now = w.now.Add(beat); j != nil && j.due.Before(w.now) {
		w.now = j.due
	}
	w.write()
	if due, has := w.node.Due(); has && !due.After(w.now) || w.health() != w.view.Down {
		w.tick()
	}
}

// nextJob returns the job that ends first, or nil. Those for one server, or for the pool, run in their order.
func (w *world) nextJob() (next *job) {
	var busy []string
	for _, j := range w.jobs {
		if _, is := j.Op.(Admit); !is {
			if slices.Contains(busy, j.Op.Server()) {
				continue
			}
			busy = append(busy, j.Op.Server())
		}
		switch {
		case j.cancelled:
			j.due = w.now
		case w.held[nameOf(j.Op)]:
			continue
		case j.due.IsZero():
			j.due = w.now.Add(w.durationOf(j.Op))
		}
		if next == nil || j.due.Before(next.due) {
			next = j
		}
	}
	return next
}

func (w *world) durationOf(op Op) time.Duration {
	address := op.Server()
	if store, is := op.(Store); is {
		address = store.State.Primary
	}
	switch {
	case address != "" && w.server(address).hung && !w.failing[nameOf(op)]: // otherwise, its connection has timed out already
		return timeout
	case w.chance != nil && w.chance.IntN(10) == 0:
		return time.Duration(w.chance.Int64N(int64(timeout)))
	}
	return latency
}

// mustRun reports whether an op is one of those that are never cancelled, and do not fail.
func mustRun(op Op) bool {
	switch op.(type) {
	case Publish, Keep, TakeOut, Install:
		return true
	}
	return false
}

func (w *world) finish(j *job) {
	w.jobs = slices.DeleteFunc(w.jobs, func(other *job) bool { return other == j })
	_, isReturn := j.Op.(Return) // the pool knows whether it has put a server into use
	isUnlucky := func() bool { return w.chance != nil && !mustRun(j.Op) && w.chance.IntN(40) == 0 }
	result := failure(j.Op, Status{Address: j.Op.Server(), Err: errSilent, IsSilent: j.Op.Server() != "" && w.server(j.Op.Server()).hung})
	switch {
	case j.cancelled && mustRun(j.Op):
		w.fatalf("%s is cancelled", nameOf(j.Op))
	case !isReturn && isUnlucky(): // only the reply is lost, or the Cancel comes too late
		w.execute(j.Op)
	case !j.cancelled && !w.failing[nameOf(j.Op)] && !isUnlucky():
		result = w.execute(j.Op)
	}
	w.replicate()
	if _, is := j.Op.(Poll); !is || result.Err != nil {
		w.note(fmt.Sprint(nameOf(j.Op), ": ", cmp.Or[any](result.Err, "ok")))
	}
	w.step(Reply{ID: j.ID, Result: result})
}
