package admin

import (
	"net/http"
	"os/exec"
	"slices"
	"sync"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/state/advice"
)

// status is the reply to /api/status.
type status struct {
	// Level is that of the first finding.
	Level findings.Level `json:"level"`
	// Findings has the most urgent one first. If all is well, it has one of LevelOK.
	Findings []findings.Finding `json:"findings"`
	// Now and Servers cover the last 6 to 16 seconds.
	Now     point         `json:"now"`
	Servers []serverPoint `json:"servers"`
	// Pools and Quorums are the states that the findings are about. A server that this proxy cannot use is down in them.
	Pools   []api.PoolState   `json:"pools"`
	Quorums []findings.Quorum `json:"quorums"`
}

// lastStatus keeps the latest status for FiguresAge.
type lastStatus struct {
	mu sync.Mutex
	at time.Time
	status
}

// expire makes the next status a new one.
func (s *lastStatus) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at = time.Time{}
}

// status returns the current status. Callers must not change it.
func (a *Admin) status() status {
	last := &a.lastStatus
	last.mu.Lock()
	defer last.mu.Unlock()
	if time.Since(last.at) >= findings.FiguresAge {
		unwritable := a.opt.unwritableDisks() // first, because it can wait
		r := a.read()
		r.UnwritableDisks = unwritable
		r.SlowDisks, _ = a.opt.slowDisks()
		if a.opt.OutdatedClients != nil && !r.Blocked {
			r.Outdated = a.opt.OutdatedClients()
		}
		r.Certificates = a.opt.certificates()
		if a.opt.StaleCredentials != nil {
			r.StaleCredentials = a.opt.StaleCredentials()
		}
		if a.opt.Counters != nil {
			r.HiddenCounters = a.opt.Counters.HiddenCounters()
		}
		if a.opt.Misfits != nil {
			r.Misfits = a.opt.Misfits.Recent(r.At)
		}
		if a.opt.PatternMistakes != nil {
			r.Misfits.Patterns.Locks, r.Misfits.Patterns.Counters = a.opt.PatternMistakes()
		}
		r.HasServerCLI, r.FromFlags, r.FlagLocks = hasServerCLI(), a.opt.FromFlags, a.opt.FlagLocks
		r.Machines = a.machines.at(r.At)
		before := a.history.before(r)
		carryOver(before, r)
		list := findings.Diagnose(before, r)
		last.at = time.Now()
		last.status = status{
			Level: list[0].Level, Findings: list, Now: pointBetween(before, r), Servers: serverPoints(before, r),
			Pools: r.Pools, Quorums: r.Quorums,
		}
	}
	return last.status
}

// statusFor returns the status with the prefixes that the sender of r may see. Only then is a full node sampled.
func (a *Admin) statusFor(r *http.Request) status {
	if a.opt.AwaitFirstProbes != nil {
		a.opt.AwaitFirstProbes(r.Context())
	}
	if a.opt.CheckFiles != nil && r.URL.Query().Get("fresh") == "true" {
		a.opt.CheckFiles(r.Context())
		a.lastStatus.expire()
	}
	if r.URL.Query().Get("cached") == "false" {
		a.lastStatus.expire()
	}
	if a.opt.LookForIgnorers != nil {
		a.opt.LookForIgnorers(r.Context())
	}
	s := a.status()
	if a.opt.Anchored == nil || !slices.ContainsFunc(s.Findings, func(f findings.Finding) bool { return f.PrefixesHidden }) {
		return s
	}
	if _, err := a.authorize(r); err != nil && !a.activityIsPublic() {
		return s
	}
	s.Findings = slices.Clone(s.Findings)
	for i := range s.Findings {
		if f := &s.Findings[i]; f.PrefixesHidden {
			f.ShowPrefixes(func() (api.Anchored, bool) { return a.opt.Anchored(r.Context(), f.Pool) })
		}
	}
	return s
}

// hasServerCLI reports whether advice.ServerCLI is in the PATH.
func hasServerCLI() bool {
	_, err := exec.LookPath(advice.ServerCLI)
	return err == nil
}
