package backend

import (
	"sync"
	"time"

	"ringmain/internal/command"
)

// In a cache, a pending request only excuses a silence if it is a plausible *cause*: it can take long, it has not always been quick, and the
// server could begin it before the silence. See "Excuses" in DESIGN.md.

const (
	// maxScriptSilence is how long a script can keep a cache's server silent. With the default busy-reply-threshold, BUSY comes after 5 s.
	maxScriptSilence = 6 * time.Second
	// sameBatch is how long after an unanswered request another one can still be the cause, because a server answers a batch together.
	sameBatch = 100 * time.Millisecond
)

// work says how a request can keep a server busy. A later kind excuses more.
type work uint8

const (
	noWork      work = iota
	scriptWork       // the server answers BUSY if it takes long
	commandWork      // the server stays silent
)

// job is what a request, or a whole transaction, makes the server do.
type job struct {
	work work
	key  timingKey
}

// jobOf returns the job of a request that has the long timeout. Some only have that because they may wait for a slow one, as a SCRIPT LOAD
// and the other commands of a transaction do. Any other read has it because it may have silenced a server before.
func jobOf(request []byte, queued bool) job {
	words := wordsOf(request)
	args := [][]byte{words.next(), words.next()}
	if callsScript(request) {
		return job{scriptWork, timingKeyOf(args[1])}
	}
	switch cmd := command.Lookup(args); {
	case cmd == nil:
		return job{commandWork, neverQuick}
	case !cmd.Slow && (queued || cmd.Flags&command.ReadOnly == 0):
		return job{}
	case len(cmd.Keys) == 0: // as for KEYS, its time grows with the whole server's data
		return job{commandWork, neverQuick}
	default:
		return job{commandWork, timingKey(cmd.ID()) + 1}
	}
}

// add adds a command to the job of its transaction.
func (j *job) add(next job) {
	switch {
	case j.work == noWork:
		*j = next
	case next.work != noWork:
		*j = job{max(j.work, next.work), j.key.followedBy(next.key)}
	}
}

// findJob sets the job of a request to a cache that has the long timeout. EXEC stands for its transaction.
func (c *Conn) findJob(e *entry, request []byte) {
	var j job
	switch {
	case e.required: // Ringmain's own script is quick
	case e.queued:
		c.queuedJob.add(jobOf(request, true))
	case !e.script && formOf(request) == formExec:
		j, c.queuedJob = c.queuedJob, job{}
	default:
		j = jobOf(request, false)
	}
	e.work, e.timing = j.work, j.key
}

// countCause counts a request that the connection is sending, unless it has always been quick.
func (c *Conn) countCause(e *entry) {
	if opt := c.server.opt; e.work != noWork && !opt.Timings.isQuick(e.timing) {
		e.countedSlow = true
		opt.Facts.causes.add(e.work, c.server.loop.Now())
	}
}

// countBacklog counts the requests that have waited for the handshake. Until now, they could cause nothing.
func (c *Conn) countBacklog() {
	for p := c.queue.head; p < c.queue.tail; p++ {
		c.countCause(c.queue.at(p))
	}
}

// endJob is called when a request with a job is answered or given up. isDone is set if the server has executed it to its end.
func (c *Conn) endJob(e *entry, isDone bool) {
	s := c.server
	s.opt.Timings.note(e.timing, s.loop.Elapsed()-e.sent, isDone)
	if e.countedSlow {
		s.opt.Facts.causes.remove(e.work)
	}
	if e.countedSlow && isDone { // the next slow command may begin before the server answers anybody else
		s.opt.Facts.NoteAnswer(s.loop.Now())
	}
	e.work, e.countedSlow = noWork, false
}

// shareSilence tells all loops since when a cache's server has been silent on this connection, not counting stalls and transfers.
func (c *Conn) shareSilence(now time.Duration) {
	s := c.server
	if !s.opt.Reroutes || c.queue.len() == 0 {
		return
	}
	head := c.queue.at(c.queue.head)
	since := max(c.lastByte, c.deadlines.loopTime(head.deadline)-c.timeout(head))
	if !head.blocking && now-since > sameBatch {
		c.silence.isShared = true
		s.opt.Facts.NoteSilence(s.loop.Now().Add(since - now))
	}
}

// causes has the pending requests that may keep a cache's server busy, on all loops, and what is known of its silence. Requests that have
// always been quick do not take its lock.
type causes struct {
	mu      sync.Mutex
	pending [commandWork + 1]struct {
		count int
		since time.Time // count has been positive since then
	}
	// heard is the time of the latest known answer. silentSince is that of the first request since then that is known to have none, or zero.
	heard, silentSince time.Time
}

func (l *causes) add(w work, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending[w].count++; l.pending[w].count == 1 {
		l.pending[w].since = now
	}
}

func (l *causes) remove(w work) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending[w].count--
}

// plausible returns the longest work that can be the cause of the present silence, or of one that nobody has noticed yet.
func (l *causes) plausible() work {
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := commandWork; w > noWork; w-- {
		if p := l.pending[w]; p.count > 0 && (l.silentSince.IsZero() || p.since.Sub(l.silentSince) <= sameBatch) {
			return w
		}
	}
	return noWork
}

// NoteSilence says that a request has been without an answer since a time. In a cache, later commands then excuse nothing until NoteAnswer.
func (f *Facts) NoteSilence(since time.Time) {
	l := &f.causes
	l.mu.Lock()
	defer l.mu.Unlock()
	if !since.Before(l.heard) && (l.silentSince.IsZero() || since.Before(l.silentSince)) {
		l.silentSince = since
	}
}

// Silence returns for how long a request is known to have been without an answer, or 0.
func (f *Facts) Silence(now time.Time) time.Duration {
	l := &f.causes
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.silentSince.IsZero() {
		return 0
	}
	return now.Sub(l.silentSince)
}

// NoteAnswer says that the server has answered at a time, if only with BUSY.
func (f *Facts) NoteAnswer(at time.Time) {
	l := &f.causes
	l.mu.Lock()
	defer l.mu.Unlock()
	if at.After(l.heard) {
		l.heard = at
	}
	if at.After(l.silentSince) {
		l.silentSince = time.Time{}
	}
}
