package raftstore

import (
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Ringmain logs a problem only if it lasts longer than patience. A restart of a member takes less time, so it causes
// no message.
const patience = 5 * time.Second

// repeat is the minimum time between two log messages while a problem lasts. The texts of network errors contain
// port numbers, so the text of the same problem can differ from attempt to attempt. Without this minimum, Ringmain
// could log a message after each attempt.
const repeat = time.Minute

// The type watch logs what operators need to know about the cluster: a message when there is a problem, and another
// one when the problem is solved.
type watch struct {
	log  *slog.Logger
	away map[string]bool // members that do not answer this leader

	leadsSince time.Time // zero unless this member was the leader at the last check
	since      time.Time // when the current problem began
	logged     string    // the problem that was logged last, or "" if it is solved
	quietUntil time.Time // before this time, no other message about the current problem is logged
}

func newWatch(log *slog.Logger) watch {
	return watch{log: log, away: map[string]bool{}}
}

// logLead logs that this member has become the leader, which members no longer answer it, and which ones answer again.
func (m *member) logLead(r *raft.Raft, leads bool) {
	w := &m.watch
	if !leads {
		w.leadsSince = time.Time{}
		return
	}
	if w.leadsSince.IsZero() {
		w.leadsSince = time.Now()
		w.log.Info("this proxy leads the Raft cluster", "members", len(m.set.Members))
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		address := string(s.Address)
		switch isAway := address != m.set.Address && m.peers.silentFor(address) > patience; {
		case isAway && !w.away[address] && time.Since(w.leadsSince) > patience:
			w.away[address] = true
			w.log.Warn("a member of the Raft cluster does not answer", "member", address)
		case !isAway && w.away[address]:
			delete(w.away, address)
			w.log.Info("a member of the Raft cluster answers again", "member", address)
		}
	}
}

// report stores the reason why the store cannot be used. If the store can be used, trouble is "". report logs the
// reason only if the problem lasts longer than patience.
func (m *member) report(trouble string) {
	w := &m.watch
	old := m.trouble.Swap(&trouble)
	if trouble == "" {
		if w.logged != "" {
			w.log.Info("the Raft cluster can be used")
		}
		w.logged, w.since, w.quietUntil = "", time.Time{}, time.Time{}
		return
	}
	if old == nil || *old == "" {
		w.since = time.Now()
	}
	if now := time.Now(); trouble != w.logged && now.Sub(w.since) > patience && now.After(w.quietUntil) {
		w.logged, w.quietUntil = trouble, now.Add(repeat)
		w.log.Warn("the Raft cluster cannot be used yet, so no server is taken out of service or put back into service", "cause", trouble)
	}
}

// The type adapter logs the messages of the Raft library. It logs all of them at the level debug, because they are
// for developers.
type adapter struct{ log *slog.Logger }

func libraryLog(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	if log.Enabled(context.Background(), slog.LevelDebug) {
		l.RegisterSink(adapter{log})
	}
	return l
}

// Accept implements hclog.SinkAdapter.
func (a adapter) Accept(_ string, _ hclog.Level, message string, args ...any) {
	a.log.Debug("raft: "+message, args...)
}
