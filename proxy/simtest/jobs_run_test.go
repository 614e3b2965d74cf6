package simtest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/resp"
)

var errVanishedJob = errors.New("job vanishes in silence")

// jobRun adds queues to a failoverRun.
type jobRun struct {
	*failoverRun
	queues  []*jobQueue
	ending  bool // no more jobs are pushed
	emptied bool // the pool is whole again, so a worker ends at its next null
}

// jobQueue is a list with one producer and one worker. Its jobs therefore arrive in order, and only the pops that have failed since
// the last delivery can explain a gap.
type jobQueue struct {
	key              string
	producer, worker *client
	undelivered      []*job // in the order of their pushes
	failedPops       int    // since the last delivery
	pushes           int
}

type job struct {
	name string
	// acknowledged is when the push got its reply, or 0. Without one, the job may be missing or out of order.
	acknowledged time.Duration
}

// withJobs returns a play in which workers take jobs during the faults, and empty the queues afterwards.
func withJobs(faults func(*jobRun) error) func(*failoverRun) error {
	return func(pool *failoverRun) error {
		r := &jobRun{failoverRun: pool}
		if !r.serves(patience, r.processes...) {
			return fmt.Errorf("%w before the first job: %s", errNoProgress, r.describe())
		}
		for _, tag := range serverTags() {
			q := &jobQueue{key: tag + "jobs"}
			r.queues = append(r.queues, q)
			r.startProducer(q)
			r.startWorker(q)
		}
		r.pause(100 * time.Millisecond)
		if err := errors.Join(faults(r), r.recover()); err != nil {
			return err
		}
		return r.emptyQueues()
	}
}

func (r *jobRun) newClient(longestPause time.Duration) *client {
	c := &client{s: &r.scene, address: oneOf(r.failoverRun, r.processes...).address(r.w.Rand().IntN(2))}
	c.think = func() time.Duration { return r.between(0, longestPause) }
	c.greeting = oneOf(r.failoverRun, nil, []string{"HELLO", "3"})
	return c
}

func (r *jobRun) startProducer(q *jobQueue) {
	var latest *job
	c := r.newClient(400 * time.Millisecond)
	c.next = func() []string {
		if r.ending {
			return nil
		}
		q.pushes++
		latest = &job{name: fmt.Sprint("job-", q.pushes)}
		q.undelivered = append(q.undelivered, latest)
		return []string{"RPUSH", q.key, latest.name}
	}
	c.done = func(_ []string, reply []byte) {
		if reply != nil && !resp.IsError(reply) {
			latest.acknowledged = r.w.Now()
		}
	}
	q.producer = c
	c.start()
}

func (r *jobRun) startWorker(q *jobQueue) {
	var sent time.Duration
	var last, ends bool
	c := r.newClient(100 * time.Millisecond)
	c.next = func() []string {
		if ends {
			return nil
		}
		sent, last = r.w.Now(), r.emptied
		timeout := oneOf(r.failoverRun, "0.02", "0.3", "2")
		return oneOf(r.failoverRun, []string{"BLPOP", q.key, timeout}, []string{"BLMOVE", q.key, q.key + ":taken", "LEFT", "RIGHT", timeout})
	}
	c.done = func(args []string, reply []byte) {
		r.w.Logf(clientHost, "%q from %v gets %q", args, sent, reply)
		switch {
		case reply == nil || resp.IsError(reply):
			r.counts["failed pops"]++
			q.failedPops++
		case resp.IsNull(reply):
			ends = last
			if slices.ContainsFunc(q.undelivered, func(j *job) bool { return j.acknowledged != 0 && j.acknowledged < sent }) {
				r.counts["nulls in spite of a job"]++
			}
		case args[0] == "BLPOP":
			r.deliver(q, elements(reply)[1])
		default:
			name, _ := resp.Bulk(reply)
			r.deliver(q, string(name))
		}
	}
	q.worker = c
	c.start()
}

// deliver is called when the worker gets a job.
func (r *jobRun) deliver(q *jobQueue, name string) {
	r.counts["delivered jobs"]++
	at := slices.IndexFunc(q.undelivered, func(j *job) bool { return j.name == name })
	if at < 0 {
		r.failUnlessForgiven(q, errPhantom, "%s of %s is delivered twice or out of order", name, q.key)
		return
	}
	q.undelivered = slices.Delete(q.undelivered, at, at+1)
	r.explainGap(q, at)
}

// explainGap checks that each acknowledged job among the first n undelivered ones has a failed pop, and forgets both.
func (r *jobRun) explainGap(q *jobQueue, n int) {
	var lost []string
	for _, j := range q.undelivered[:n] {
		if j.acknowledged != 0 {
			lost = append(lost, j.name)
		}
	}
	if !failedPop.when(len(lost) <= q.failedPops) {
		r.failUnlessForgiven(q, errVanishedJob, "%s lacks %q, but %d pops have failed", q.key, lost, q.failedPops)
	}
	r.counts["explained losses"] += len(lost)
	q.undelivered = slices.DeleteFunc(q.undelivered, func(j *job) bool { return slices.Contains(lost, j.name) })
	q.failedPops = 0
}

// failUnlessForgiven is fail, unless the queue has been on a node that may lack acknowledged writes: see lossOfAllCopies and forcedPrimary.
func (r *jobRun) failUnlessForgiven(q *jobQueue, kind error, format string, args ...any) {
	if !slices.ContainsFunc(r.groups, func(g *replicaGroup) bool { return g.mayLackWrites && g.held[q.key] }) {
		r.fail(kind, format, args...)
	}
}

// emptyQueues lets the workers take what is still queued, and checks the jobs that remain.
func (r *jobRun) emptyQueues() error {
	r.queues = slices.DeleteFunc(r.queues, func(q *jobQueue) bool { return r.mayStayOut(r.decider(), q.key) })
	var producers, workers []*client
	for _, q := range r.queues {
		producers, workers = append(producers, q.producer), append(workers, q.worker)
	}
	r.ending = true
	r.emptied = r.soon(time.Minute, allEnded(producers)) && r.serves(2*patience, r.processes...)
	if !r.soon(time.Minute, allEnded(workers)) {
		return fmt.Errorf("%w: the queues are not emptied: %s", errNoProgress, r.describe())
	}
	for _, q := range r.queues {
		r.explainGap(q, len(q.undelivered))
	}
	return nil
}
