package lock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// newBusyScene returns a scene with one proxy. service is the time that a server needs for each request.
func newBusyScene(t *testing.T, service time.Duration) *scene {
	sc := newScene(t, 3, 1)
	sc.service = service
	return sc
}

// replies counts the replies to commands by their first word.
type replies map[string]int

func (r replies) total() (sum int) {
	for _, count := range r {
		sum += count
	}
	return sum
}

// burst requests many locks at once. The result is updated with each reply.
func (sc *scene) burst(locks int) replies {
	got := replies{}
	for i := range locks {
		sc.proxies[0].command(fmt.Sprintf("SET lock:%d t%d NX PX 60000", i, i), func(reply string) {
			word, _, _ := strings.Cut(reply, " ")
			got[strings.TrimSpace(word)]++
		})
	}
	return got
}

func (sc *scene) expectGateEmpty() {
	sc.t.Helper()
	g := &sc.proxies[0].engine.gate
	if len(g.queues) != 0 || g.queued != 0 || g.bytes != 0 || len(g.capacity.queue) != 0 || g.capacity.window.InProgress() != 0 {
		sc.t.Errorf("the gate still has %d queues, %d commands, %d bytes, %d waiting for capacity, %d in progress", len(g.queues), g.queued, g.bytes, len(g.capacity.queue), g.capacity.window.InProgress())
	}
}

func TestBurstOfLocksIsGrantedWithinServerCapacity(t *testing.T) {
	sc := newBusyScene(t, 50*time.Microsecond)
	const locks = 10_000 // the servers are busy for half a second, and the timeout is 50 ms
	got := sc.burst(locks)
	if !sc.until(func() bool { return got.total() == locks }) || got["+OK"] != locks {
		t.Errorf("of %d: %v", locks, got)
	}
	sc.expectGateEmpty()
}

func TestLocksBeyondServerCapacityAreRefused(t *testing.T) {
	sc := newBusyScene(t, 200*time.Microsecond)
	const locks = 15_000 // the servers are busy for three seconds
	began := sc.now
	got := sc.burst(locks)
	if !sc.until(func() bool { return got.total() == locks }) {
		t.Fatalf("of %d: %v", locks, got)
	}
	if took := sc.now - began; took > maxCapacityWait+2*checkEvery {
		t.Errorf("the last reply came after %v", took)
	}
	if got["+OK"] < locks/6 || got["+OK"]+got["-NOQUORUM"] != locks {
		t.Errorf("of %d: %v", locks, got)
	}
	sc.expectGateEmpty()
	sc.service = 0
	sc.pass(3 * time.Second)
	for _, s := range sc.servers {
		held := 0
		for k := range s.keys {
			if strings.HasPrefix(k, "lock:") {
				held++
			}
		}
		if held != got["+OK"] {
			t.Errorf("a server has %d locks, %d were granted", held, got["+OK"])
		}
	}
}

func TestSlowServersGetFewerRequestsAtOnce(t *testing.T) {
	sc := newBusyScene(t, 500*time.Microsecond) // a hundred requests within the timeout
	const locks = 4000
	got := sc.burst(locks)
	if !sc.until(func() bool { return got.total() == locks }) || got["+OK"] < 1000 {
		t.Errorf("of %d: %v", locks, got)
	}
	sc.service = 50 * time.Microsecond // the servers are fast again
	sc.pass(3 * time.Second)
	const more = 8000
	before := sc.proxies[0].engine.Stats().Granted
	for i := range more {
		sc.proxies[0].command(fmt.Sprintf("SET lock:more:%d t NX PX 60000", i), func(string) {})
	}
	sc.pass(maxCapacityWait)
	if n := sc.proxies[0].engine.Stats().Granted - before; n != more {
		t.Errorf("%d of %d are granted once the servers have recovered", n, more)
	}
	sc.expectGateEmpty()
}

func TestHoldersDoNotWaitForCapacity(t *testing.T) {
	sc := newBusyScene(t, 50*time.Microsecond)
	sc.expect(0, "SET lock:a t NX PX 60000", "+OK")
	sc.expect(0, "SET lock:b t NX PX 60000", "+OK")
	sc.burst(10_000)
	others := replies{}
	for range 3 { // clients that want the same lock, and came first
		sc.proxies[0].command("SET lock:a other NX PX 60000", func(reply string) { others[reply]++ })
	}
	began := sc.now
	sc.expect(0, "SET lock:a t IFEQ t PX 60000", "+OK")
	if others["$-1\r\n"] != 3 {
		t.Errorf("the commands before a holder's got %v", others)
	}
	sc.expect(0, "RINGMAIN.FENCE lock:a t", ":")
	sc.expect(0, "DELIFEQ lock:b t", ":1")
	sc.expect(0, "DELIFEQ lock:a t", ":1")
	if took := sc.now - began; took > 250*time.Millisecond {
		t.Errorf("the holder's commands took %v", took)
	}
}

func TestClientsWaitingForLockAreNotRefusedForLackOfCapacity(t *testing.T) {
	sc := newBusyScene(t, 200*time.Microsecond)
	const locks = 15_000 // the servers are busy for three seconds
	got := sc.burst(locks)
	reply := ""
	sc.proxies[0].command("RINGMAIN.LOCK lock:w t PX 60000 WAIT 10000", func(r string) { reply = r })
	cancelled := false
	cancel := sc.proxies[0].command("RINGMAIN.LOCK lock:gone t PX 60000 WAIT 10000", func(string) { cancelled = true })
	sc.pass(time.Millisecond)
	cancel()
	if !cancelled {
		t.Error("the waiting command was not cancelled")
	}
	if !sc.until(func() bool { return reply != "" }) || reply[0] != '*' {
		t.Errorf("%q", reply)
	}
	if !sc.until(func() bool { return got.total() == locks }) {
		t.Error("some commands got no reply")
	}
	sc.pass(time.Second)
	sc.expectGateEmpty()
}

func TestCommandsWaitForMajorityThatReturnsSoon(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.cutOff(0, 0, 1)
	got := sc.burst(100)
	sc.pass(voting.ReconnectTime / 2)
	if len(got) > 0 {
		t.Errorf("without a majority: %v", got)
	}
	sc.restore(0, 0, 1)
	if got["+OK"] != 100 {
		t.Errorf("with a majority again: %v", got)
	}
	sc.expectGateEmpty()
}

func TestCommandsWaitOnlyBrieflyForMajority(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.cutOff(0, 0, 1)
	expectRefusalAfter := func(least, most time.Duration) {
		t.Helper()
		began := sc.now
		sc.expect(0, "SET lock:a t NX PX 10000", "-NOQUORUM 1/3 servers")
		if took := sc.now - began; took < least || took > most {
			t.Errorf("refused after %v, want %v to %v", took, least, most)
		}
	}
	expectRefusalAfter(voting.ReconnectTime, voting.ReconnectTime+2*checkEvery)
	// If less than ten seconds pass between two commands, this is still the same outage, so the second one is refused at
	// once.
	for range 5 {
		expectRefusalAfter(0, 0)
		sc.pass(10*time.Second - time.Second)
	}
	sc.pass(2 * time.Second)
	expectRefusalAfter(voting.ReconnectTime, voting.ReconnectTime+2*checkEvery) // this may be a new outage
	sc.expectGateEmpty()
}

func TestReleaseOfSeveralLocksDoesNotWaitAndCannotBeCancelled(t *testing.T) {
	sc := newBusyScene(t, 50*time.Microsecond)
	sc.expect(0, "SET lock:a t NX PX 60000", "+OK")
	sc.expect(0, "SET lock:b t NX PX 60000", "+OK")
	sc.burst(10_000)
	c := voting.Command{Name: "evalsha", Protocol: 2, Keys: []int{3, 4}}
	// This is the script with which bsm/redislock releases locks.
	for _, arg := range []string{"EVALSHA", "9470c810040e272ee6c579d8d4331aaf6332a7b1", "2", "lock:a", "lock:b", "t"} {
		c.Args = append(c.Args, []byte(arg))
	}
	reply := ""
	if cancel := sc.proxies[0].engine.Do(c, func(r []byte, _ *misfit.Error) { reply = string(r) }); cancel != nil {
		cancel()
	}
	sc.pass(250 * time.Millisecond)
	sc.expectHeld("lock:a", "- - -")
	sc.expectHeld("lock:b", "- - -")
	if reply != "+OK\r\n" {
		t.Errorf("%q", reply)
	}
}

// newGate returns a gate with capacity for one operation.
func newGate() (*gate, *world) {
	w := &world{now: time.Hour}
	g := &gate{queues: map[string][]*task{}, capacity: newCapacity(newMachine(w, 1, w.now), func() bool { return true })}
	g.capacity.window = voting.NewWindow(1)
	return g, w
}

// taskOf returns a task that runs until the test calls leave.
func taskOf(keys ...string) *task { return &task{keys: keys, run: func() {}} }

// The task plain is at the head of its key's queue, and waits for capacity. Then enterFirst is called with another task
// of this key, which must still run after plain.
func TestFirstTaskWaitsForTaskThatAwaitsCapacity(t *testing.T) {
	g, _ := newGate()
	g.capacity.window = voting.NewWindow(2)
	one, two, plain, first := taskOf("x"), taskOf("y"), taskOf("k"), taskOf("k")
	g.enter(one)
	g.enter(two)
	g.enter(plain)
	g.enterFirst(first)
	g.leave(one)
	if g.leave(two); !plain.running || first.running {
		t.Error("the tasks of a key do not run one by one, in order")
	}
	if g.leave(plain); !first.running {
		t.Error("the next task does not run")
	}
	g.leave(first)
}

// The task of a lock's holder does not wait for capacity. So if another task (first) is put before it, this other task
// must not wait for capacity either.
func TestTaskPutBeforeHolderDoesNotWaitForCapacity(t *testing.T) {
	g, _ := newGate()
	plain, holder, first := taskOf("k"), taskOf("k"), taskOf("k")
	holder.urgent, first.patient = true, true
	g.enter(plain)
	g.enter(holder)
	g.enterFirst(first)
	g.enter(taskOf("x")) // this task waits for capacity
	g.capacity.window.Begin()
	if g.leave(plain); !first.running {
		t.Error("a task before a holder's waits for capacity")
	}
	if g.leave(first); !holder.running {
		t.Error("a holder's task waits for capacity")
	}
}

// The task of a lock's holder waits for key a, behind two other tasks (both and third). One of these (both) also waits for
// key b, behind a fourth task (inLine). The holder's task needs all of them to end, so none of them may wait for capacity.
func TestHolderDoesNotWaitForTasksOnOtherKeys(t *testing.T) {
	g, _ := newGate()
	inLine, both, third, holder := taskOf("b"), taskOf("a", "b"), taskOf("a"), taskOf("a")
	holder.urgent = true
	g.enter(taskOf("x"))
	for _, o := range []*task{inLine, both, third} {
		g.enter(o)
	}
	g.enter(holder)
	for _, o := range []*task{inLine, both, third, holder} {
		if !o.running {
			t.Fatal("a holder's task waits for one that needs capacity")
		}
		g.leave(o)
	}
}

// Many tasks wait for one key, and the first of them for capacity. When it has waited too long and is refused, the others
// have waited as long and must be refused, too. Only one task (late) arrived later, so it may still wait.
func TestTasksBehindRefusedTaskAreRefusedToo(t *testing.T) {
	g, w := newGate()
	g.enter(taskOf("x"))
	refused := 0
	for range maxQueued {
		o := taskOf("k")
		o.refuse = func() {
			refused++
			o.refused = true
			g.leave(o)
		}
		g.enter(o)
	}
	w.pass(maxCapacityWait / 2)
	late := taskOf("y", "k")
	late.refuse = func() { t.Error("refused at once") }
	g.leave(g.queues["k"][maxQueued-1]) // makes room in the full queue
	g.enter(late)
	if w.pass(maxCapacityWait/2 + 2*checkEvery); refused != maxQueued-1 || !late.awaitsCapacity {
		t.Errorf("%d of %d are refused", refused, maxQueued-1)
	}
}
