package discovery

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ringmain/health"
)

// Settings are the parameters of New.
type Settings struct {
	// Sentinels are the addresses of the sentinels, host:port.
	Sentinels []string
	Username  string
	// Password returns the current password. Any goroutine may call it. If the sentinels require no
	// password, it is nil.
	Password func() string
	// NextPassword returns the next password to try after a sentinel has rejected the given passwords. If
	// there is no other password, the second result is false. NextPassword may block. It can be nil.
	NextPassword func(rejected []string) (string, bool)
	ClientName   string
	// TLS returns the settings for a new connection to a sentinel. It is nil without TLS.
	TLS func(address string) *tls.Config
	// Masters are the names of the primaries in the configuration of the sentinels.
	Masters []string
	// Replicas is set if the Watcher also asks for the replicas of each primary.
	Replicas bool
	// Timeout is the maximum time to connect to a sentinel. It is also the maximum time to wait for a
	// reply.
	Timeout time.Duration
	Log     *slog.Logger
}

const (
	// interval is the time between two rounds of questions to each sentinel. After a call of Soon, the
	// Watcher asks earlier.
	interval = 2 * time.Second
	// spacing is the minimum pause before the Watcher asks the same sentinel again.
	spacing = 50 * time.Millisecond
)

// Watcher asks sentinels for the addresses of primaries at regular intervals.
type Watcher struct {
	// Moved is called when the address of a primary has changed. master is the index of the primary in
	// Settings.Masters. The goroutine of Run calls Moved.
	Moved func(ctx context.Context, master int, to Answer)
	// ReplicasChanged is called in the same way if only the result of Replicas has changed. It is only needed with Settings.Replicas.
	ReplicasChanged func(ctx context.Context)

	settings  Settings
	sentinels []*sentinel
	news      chan round

	mu     sync.Mutex
	known  []Answer   // current address of each primary, in the order of Settings.Masters
	latest [][]Answer // latest[i][k] is the latest answer of sentinel k about primary i
	// replicas has the current replicas of each primary, and listed[k] those in the latest round of sentinel k.
	replicas [][]string
	listed   [][][]string
	// alive[k] is the field alive of the latest round of sentinel k.
	alive [][]int
	// responding says for each sentinel whether it responds.
	responding []bool
	failure    error // see Failure
}

// round has the answers of one sentinel about all primaries. If the sentinel has not answered all
// questions, err is set.
type round struct {
	sentinel int
	answers  []Answer
	replicas [][]string // by primary, like answers
	alive    []int      // by primary: how many of its replicas work, whichever server they follow
	err      error
}

// New returns a Watcher. It does not connect to the sentinels before Ask or Run is called.
func New(s Settings) *Watcher {
	health.Quiet()
	w := &Watcher{
		settings: s, news: make(chan round), known: make([]Answer, len(s.Masters)),
		latest: make([][]Answer, len(s.Masters)), responding: make([]bool, len(s.Sentinels)),
		replicas: make([][]string, len(s.Masters)), listed: make([][][]string, len(s.Sentinels)),
		alive: make([][]int, len(s.Sentinels)),
	}
	for i := range w.latest {
		w.latest[i] = make([]Answer, len(s.Sentinels))
	}
	for _, address := range s.Sentinels {
		w.sentinels = append(w.sentinels, newSentinel(address, s))
	}
	return w
}

// Ask asks all sentinels once. It returns when every sentinel has answered, or has failed to answer. It
// may only be called before Run.
func (w *Watcher) Ask(ctx context.Context) {
	rounds := make([]round, len(w.sentinels))
	var all sync.WaitGroup
	for i, s := range w.sentinels {
		all.Go(func() { rounds[i] = w.ask(ctx, i, s) })
	}
	all.Wait()
	for _, r := range rounds {
		w.note(r)
	}
	for master := range w.known {
		w.decide(master)
	}
}

// Close closes the connections to the sentinels. It is only needed if Run is never called.
func (w *Watcher) Close() {
	for _, s := range w.sentinels {
		s.close()
	}
}

// Primary returns the current address of a primary. If this address is unknown, the Answer is empty.
// Any goroutine may call it.
func (w *Watcher) Primary(master int) Answer {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.known[master]
}

// Unknown returns the reason why the address of a primary is not known, in the form "has no known primary: …". Any
// goroutine may call it.
func (w *Watcher) Unknown(master int) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, answers := range w.responding {
		if answers {
			return "has no known primary: no sentinel knows of " + w.settings.Masters[master]
		}
	}
	return "has no known primary: no sentinel answers"
}

// Failure returns the latest error of any sentinel, or nil. Any goroutine may call it.
func (w *Watcher) Failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failure
}

// Soon makes Run ask all sentinels again soon. It does not block, and any goroutine may call it.
func (w *Watcher) Soon() {
	for _, s := range w.sentinels {
		select {
		case s.soon <- struct{}{}:
		default:
		}
	}
}

// Run asks the sentinels at regular intervals until ctx ends. Then it waits until all its goroutines
// have ended.
func (w *Watcher) Run(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	for i, s := range w.sentinels {
		stop := context.AfterFunc(ctx, s.close)
		defer stop()
		all.Go(func() { w.keepAsking(ctx, i, s) })
		all.Go(func() { s.listen(ctx, w.Soon) })
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case r := <-w.news:
			w.note(r)
			for master := range w.settings.Masters {
				before := w.Replicas(master)
				if to, moved := w.decide(master); moved {
					w.Moved(ctx, master, to)
				} else if !slices.Equal(before, w.Replicas(master)) {
					w.ReplicasChanged(ctx)
				}
			}
		}
	}
}

// keepAsking asks one sentinel at each interval, and soon after a call of Soon.
func (w *Watcher) keepAsking(ctx context.Context, i int, s *sentinel) {
	for {
		select {
		case w.news <- w.ask(ctx, i, s):
		case <-ctx.Done():
			return
		}
		pause(ctx, spacing)
		select {
		case <-s.soon:
		case <-time.After(interval):
		case <-ctx.Done():
			return
		}
	}
}

// ask asks one sentinel for all primaries.
func (w *Watcher) ask(ctx context.Context, i int, s *sentinel) round {
	r := round{sentinel: i, answers: make([]Answer, len(w.settings.Masters)), replicas: make([][]string, len(w.settings.Masters))}
	r.alive = make([]int, len(w.settings.Masters))
	for master, name := range w.settings.Masters {
		r.answers[master], r.err = s.ask(ctx, name)
		for rejected := []string(nil); isRejection(r.err) && s.login.next(&rejected); {
			r.answers[master], r.err = s.ask(ctx, name)
		}
		if r.err != nil {
			clear(r.answers)
			break
		}
		if primary := r.answers[master].Address; w.settings.Replicas && primary != "" {
			r.replicas[master], r.alive[master] = s.askReplicas(ctx, w.settings.Log, name, primary)
		}
	}
	if ctx.Err() == nil {
		s.report(w.settings, r)
	}
	return r
}

// note stores the answers of one sentinel. The method decide needs them.
func (w *Watcher) note(r round) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.responding[r.sentinel], w.listed[r.sentinel] = r.err == nil, r.replicas
	w.alive[r.sentinel] = r.alive
	if r.err != nil {
		w.failure = fmt.Errorf("%s: %w", w.settings.Sentinels[r.sentinel], r.err)
	}
	for master, a := range r.answers {
		w.latest[master][r.sentinel] = a
	}
}

// decide computes the current address of a primary from the latest answers. moved is true if this
// address has changed.
func (w *Watcher) decide(master int) (to Answer, moved bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	was := w.known[master]
	w.known[master] = next(was, w.latest[master])
	if w.known[master].Address != was.Address {
		w.replicas[master] = nil
	}
	for k, a := range w.latest[master] { // if no sentinel can tell, the replicas stay
		if a.Address != "" && a == w.known[master] && w.listed[k][master] != nil {
			w.replicas[master] = w.listed[k][master]
			break
		}
	}
	return w.known[master], w.known[master].Address != was.Address
}

// pause waits for the duration d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
