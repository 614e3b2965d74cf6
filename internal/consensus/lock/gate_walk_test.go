package lock

import (
	"math/rand/v2"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

// gateWalk adds and removes tasks at random, and checks that each ends exactly once.
type gateWalk struct {
	*gate
	t           *testing.T
	world       *world
	rng         *rand.Rand
	hasMajority bool // a majority of the servers can vote
	seed        uint64

	all        []*task
	ended      int
	runningFor map[string]*task // running tasks, by key
}

// task returns a random task. The task fails the test if it runs twice, runs together with another task on one of
// its keys, or is refused although it must not be.
func (w *gateWalk) task() *task {
	keys := []string{"a", "b", "c", "d"}
	w.rng.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	t := &task{keys: keys[:1+w.rng.IntN(3)], size: 10, urgent: w.rng.IntN(4) == 0, patient: w.rng.IntN(4) == 0}
	duration, ran := time.Duration(w.rng.IntN(400))*time.Millisecond, false
	endsAtOnce := duration%3 == 0
	end := func() {
		w.ended++
		for _, k := range t.keys {
			delete(w.runningFor, k)
		}
		w.leave(t)
	}
	t.run = func() {
		for _, k := range t.keys {
			if ran || w.runningFor[k] != nil {
				w.t.Fatalf("seed %d: task ran twice, or two tasks on %s at once", w.seed, k)
			}
			w.runningFor[k] = t
		}
		ran = true
		if endsAtOnce || !w.hasMajority {
			end()
			return
		}
		w.world.after(duration, end)
	}
	t.refuse = func() {
		if ran || t.ended || t.urgent || t.patient {
			w.t.Fatalf("seed %d: refused %+v", w.seed, t)
		}
		w.ended++
		t.refused = true
		w.leave(t)
	}
	w.all = append(w.all, t)
	return t
}

// step makes one random change, and checks that no urgent task waits behind a task that is not urgent.
func (w *gateWalk) step() {
	switch w.rng.IntN(8) {
	case 0, 1, 2, 3:
		w.enter(w.task())
	case 4:
		t := w.task()
		t.keys, t.patient = t.keys[:1], true
		w.enterFirst(t)
	case 5:
		if t := w.all[w.rng.IntN(len(w.all))]; !t.running && !t.ended {
			w.ended++
			w.leave(t)
		}
	case 6:
		w.hasMajority = w.rng.IntN(3) > 0
	case 7:
		w.world.pass(time.Duration(w.rng.IntN(300)) * time.Millisecond)
	}
	for key, queue := range w.queues {
		for i, t := range queue {
			behindOther := i > 0 && !queue[i-1].urgent && !queue[i-1].running
			if t.urgent && (behindOther || t.awaitsCapacity) {
				w.t.Fatalf("seed %d: a task on %s must not wait, but does", w.seed, key)
			}
		}
	}
}

func TestRandomTasksInGateEndExactlyOnce(t *testing.T) {
	for seed := range uint64(1000) {
		w := &gateWalk{t: t, world: &world{now: time.Hour}, rng: rand.New(rand.NewPCG(seed, 1)), hasMajority: true, seed: seed, runningFor: map[string]*task{}}
		w.gate = &gate{queues: map[string][]*task{}, capacity: newCapacity(newMachine(w.world, 1, w.world.now), func() bool { return w.hasMajority })}
		w.capacity.window = voting.NewWindow(1 + w.rng.IntN(3))
		w.all = append(w.all, &task{ended: true}) // so that step always finds a task
		for range 150 {
			w.step()
		}
		w.world.pass(time.Minute)
		eventsLeft := w.world.step(w.world.now + time.Hour)
		tasksLeft := len(w.queues) + w.queued + w.bytes + len(w.capacity.queue) + w.capacity.window.InProgress()
		if eventsLeft || tasksLeft > 0 || w.ended != len(w.all)-1 {
			t.Fatalf("seed %d: %d of %d have ended, %d queues, %d wait for capacity", seed, w.ended, len(w.all)-1, len(w.queues), len(w.capacity.queue))
		}
	}
}
