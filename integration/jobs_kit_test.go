package integration

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// jobSystems are small applications whose only setting for Redis is its address. Their arguments are a role, a URL and a folder.
//
// The role "work" is the framework's own worker. The role "produce" reads a number from each line of its input, enqueues a job for it,
// and answers "accepted" or the error. A job appends its number to the file "begun" in the folder, waits while the file "hold" exists,
// and appends its number to "ran". So the test learns of it without Redis.
var jobSystems = []jobSystem{
	{"BullMQ", node("bullmqapp.js")},
	{"Celery", interpreted("/usr/bin/python3", "python/celeryapp.py")},
	{"rq", interpreted("/usr/bin/python3", "python/rqapp.py")},
	{"Sidekiq", interpreted("/usr/bin/ruby", "ruby/sidekiqapp.rb")},
}

type jobSystem struct {
	name    string
	program func(*testing.T) []string
}

// jobTimeout limits a wait for jobs. It allows for workers that start on a starved machine, and for their pauses after an error.
const jobTimeout = 4 * testTimeout

// jobApp is a worker and a producer of a jobSystem.
type jobApp struct {
	t      *testing.T
	name   string
	folder string
	worker *redistest.Server
	// lostEarlier is lostWatches of the worker's log at the last call of forget.
	lostEarlier int

	requests io.Writer // to the producer; one goroutine at a time calls submit
	answers  *bufio.Scanner

	mu        sync.Mutex
	submitted int
	accepted  int
	due       []int    // accepted since the last call of forget
	refusals  []string // likewise
}

func startJobApp(t *testing.T, system jobSystem, address string) *jobApp {
	t.Helper()
	program := system.program(t)
	script, err := filepath.Abs(program[1])
	succeed(t, err)
	a := &jobApp{t: t, name: system.name, folder: t.TempDir()}
	arguments := func(role string) []string { return []string{script, role, "redis://" + address, a.folder} }
	a.worker = redistest.StartProgram(t, redistest.Program{
		Name: "the worker of " + a.name, Path: program[0], NoPort: true,
		Args: func(int, string) ([]string, error) { return arguments("work"), nil },
	})
	a.startProducer(exec.CommandContext(t.Context(), program[0], arguments("produce")...))
	return a
}

func (a *jobApp) startProducer(cmd *exec.Cmd) {
	t := a.t
	t.Helper()
	log := &logBuffer{}
	cmd.Stderr = log
	in, err := cmd.StdinPipe()
	succeed(t, err)
	out, err := cmd.StdoutPipe()
	succeed(t, err)
	succeed(t, cmd.Start())
	a.requests, a.answers = in, bufio.NewScanner(out)
	t.Cleanup(func() {
		_ = cmd.Wait() // the context has killed it
		if t.Failed() {
			t.Logf("log of the producer of %s:\n%s", a.name, log)
		}
	})
}

// submit has the producer enqueue a job, and waits for its answer.
func (a *jobApp) submit() {
	_, _ = fmt.Fprintln(a.requests, a.submitted) // if the producer has exited, the answer is missing
	answer := "the producer has exited"
	if a.answers.Scan() {
		answer = a.answers.Text()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if answer == "accepted" {
		a.accepted++
		a.due = append(a.due, a.submitted)
	} else {
		a.refusals = append(a.refusals, answer)
	}
	a.submitted++
}

// recorded returns how often each job is in a file of the folder.
func (a *jobApp) recorded(file string) map[int]int {
	text, _ := os.ReadFile(filepath.Join(a.folder, file)) // missing before the first job
	counts := map[int]int{}
	for line := range strings.Lines(string(text)) {
		if number, err := strconv.Atoi(strings.TrimSpace(line)); err == nil {
			counts[number]++
		}
	}
	return counts
}

// pending returns the jobs that are due, and have not run.
func (a *jobApp) pending() []int {
	ran := a.recorded("ran")
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.due), func(number int) bool { return ran[number] > 0 })
}

// forget excuses the pending jobs and the refusals so far.
func (a *jobApp) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due, a.refusals, a.lostEarlier = nil, nil, lostWatches(a.worker.Log())
}

func (a *jobApp) hasExited() bool {
	select {
	case <-a.worker.Done():
		return true
	default:
		return false
	}
}

// await waits for a condition that needs the worker.
func (a *jobApp) await(what string, condition func() bool) {
	a.t.Helper()
	met := happens(jobTimeout, func() bool { return a.hasExited() || condition() })
	a.mu.Lock()
	refusals := slices.Clone(a.refusals)
	a.mu.Unlock()
	if exited := a.hasExited(); exited || !met {
		a.t.Fatalf("%s: waiting until %s: the worker has exited: %v, pending jobs: %v, refusals: %q", a.name, what, exited, a.pending(), refusals)
	}
}

// resumes reports whether the worker runs new jobs after a crash. Earlier ones are excused, because a crash can take the job of a pop
// that is under way. So is a refusal, after which an application would try again.
func (a *jobApp) resumes(within time.Duration) bool {
	a.t.Helper()
	a.forget()
	defer a.forget()
	eventuallyWithin(a.t, jobTimeout, a.name+" accepts jobs", func() bool { a.submit(); return len(a.due) == someJobs })
	return happens(within, func() bool { return a.hasExited() || len(a.pending()) == 0 }) && !a.hasExited()
}

// replaceWorker does what a supervisor would.
func (a *jobApp) replaceWorker() {
	a.t.Helper()
	succeed(a.t, a.worker.Restart())
	jobApps{a}.submit(someJobs)
	jobApps{a}.finish("with a new worker")
}

// jobApps are applications that share a Redis or a Ringmain.
type jobApps []*jobApp

// startJobApps starts all jobSystems, and waits until each has run jobs.
func startJobApps(t *testing.T, address string) (apps jobApps) {
	t.Helper()
	for _, system := range jobSystems {
		apps = append(apps, startJobApp(t, system, address))
	}
	apps.submit(someJobs)
	apps.finish("after the start")
	return apps
}

// someJobs is enough for each kind of job and each queue of an application.
const someJobs = 3

// submit submits a number of jobs to each application.
func (apps jobApps) submit(jobs int) {
	var all sync.WaitGroup
	for _, a := range apps {
		all.Go(func() {
			for range jobs {
				a.submit()
			}
		})
	}
	all.Wait()
}

// flowing submits jobs to all applications until do returns. It calls do when jobs are running.
func (apps jobApps) flowing(do func()) {
	const interval, backlog = 200 * time.Millisecond, 10 // the limit spares a starved machine
	ctx, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	defer stop() // if do ends the test, the end of the producers ends the goroutines
	for _, a := range apps {
		all.Go(func() {
			tick := time.NewTicker(interval)
			defer tick.Stop()
			for ; ctx.Err() == nil; <-tick.C {
				if len(a.pending()) < backlog {
					a.submit()
				}
			}
		})
	}
	apps.awaitProgress()
	do()
	stop()
	all.Wait()
}

// awaitProgress waits until each worker has run some more jobs.
func (apps jobApps) awaitProgress() {
	before := map[*jobApp]int{}
	for _, a := range apps {
		before[a] = len(a.recorded("ran"))
	}
	for _, a := range apps {
		a.t.Helper()
		a.await("more jobs have run", func() bool { return len(a.recorded("ran")) >= before[a]+someJobs })
	}
}

// hold submits jobs, and returns when each worker is in the middle of one. They go on after release.
func (apps jobApps) hold(jobs int) (release func()) {
	for _, a := range apps {
		succeed(a.t, os.WriteFile(filepath.Join(a.folder, "hold"), nil, 0o600))
	}
	apps.submit(jobs)
	for _, a := range apps {
		a.await("a job has begun", func() bool {
			begun := a.recorded("begun")
			return slices.ContainsFunc(a.pending(), func(number int) bool { return begun[number] > 0 })
		})
	}
	return func() {
		for _, a := range apps {
			succeed(a.t, os.Remove(filepath.Join(a.folder, "hold")))
		}
	}
}

// finish waits until all jobs have run. None may have been refused, and no worker may have exited.
func (apps jobApps) finish(when string) {
	for _, a := range apps {
		a.t.Helper()
		a.await("all accepted jobs have run "+when, func() bool { return len(a.pending()) <= lostWatches(a.worker.Log())-a.lostEarlier })
		if len(a.refusals) > lostWatches(strings.Join(a.refusals, "\n")) {
			a.t.Fatalf("%s has refused jobs %s: %q", a.name, when, a.refusals)
		}
	}
}

// lostWatches counts the transactions in a log that a starved machine has delayed beyond watchGrace. For each, the manual allows that "rq
// marks the job as failed, and does not enqueue those that depend on it". `make torture` allows none.
func lostWatches(log string) int {
	if tier.IsTorture() {
		return 0
	}
	return strings.Count(log, strings.TrimPrefix(watchLost, "-EXECABORT "))
}

// String has the totals of each application.
func (apps jobApps) String() string {
	var parts []string
	for _, a := range apps {
		parts = append(parts, fmt.Sprintf("%s accepted %d and ran %d", a.name, a.accepted, len(a.recorded("ran"))))
	}
	return strings.Join(parts, ", ")
}
