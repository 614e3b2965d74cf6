package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/wording"
)

// statusInterval is the pause between the requests of ringmain status --wait.
const statusInterval = 250 * time.Millisecond

// filesGrace is how long a proxy can take to learn the list of a member that has just started.
const filesGrace = 2 * time.Second

// awaitComplete returns the first status in which nothing is missing. After patience, it returns an error that says what still is. If
// extends is set, the patience begins anew whenever a server gets further with a load, a copy or a save. It also waits for a change of a
// cache's list, but that alone is no error, because a rolling deployment must go on during a long move.
func (o *operator) awaitComplete(ctx context.Context, patience time.Duration, extends bool) (v verdict, _ error) {
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(patience, cancel)
	defer timeout.Stop()
	reached := ""
	var complete *verdict // the latest status, if nothing is missing in it
	var firstComplete time.Time
	quiet := *o
	quiet.flags = nil // only the waitFor below reports
	response := "a response of the Ringmain at " + o.address
	missing := response
	o.flags.waitFor(limited, missing, func(ctx context.Context) {
		for ctx.Err() == nil {
			var what string
			var err error
			if v, err = quiet.verdict(ctx); err == nil {
				what = v.missing()
			}
			if err == nil && what == "" && len(v.Quorums) > 0 {
				what, err = quiet.missingLocks(ctx)
			}
			if err == nil && what == "" {
				v, err = quiet.freshVerdict(ctx)
				what = v.missing()
			}
			switch {
			case err == nil && what == "":
				complete, firstComplete = new(v), cmp.Or(firstComplete, time.Now())
				missing = v.changingList(time.Since(firstComplete) < filesGrace)
			case err == nil:
				complete, missing = nil, what
			case ctx.Err() == nil:
				complete, missing = nil, response
			}
			if missing == "" {
				return
			}
			if now := api.ProgressOfCopies(v.Pools); extends && now != "" && now != reached {
				reached = now
				timeout.Reset(patience)
			}
			progress.Set(ctx, missing)
			select {
			case <-ctx.Done():
			case <-time.After(statusInterval):
			}
		}
	})
	switch {
	case missing == "":
		return v, nil
	case ctx.Err() != nil:
		return v, errors.New("interrupted")
	case complete != nil:
		return *complete, nil
	}
	advice := "run ringmain status without --wait for the cause"
	if strings.HasPrefix(missing, heldLocks) { // of which the status says nothing
		advice = "wait again before you stop a server, or their holders could lose them"
	}
	return v, fmt.Errorf("after %v, still waiting for %s: %s", patience, printable(missing), advice)
}

// heldLocks begins the results of missingLocks.
const heldLocks = "the held locks to be on all servers of quorum "

// missingLocks is missing for the locks that a server lacks after it has been away.
func (o *operator) missingLocks(ctx context.Context) (string, error) {
	var list api.LackingList
	if err := o.ask(ctx, http.MethodGet, "/api/lacking-locks", &list); err != nil {
		return "", err
	}
	for _, q := range list.Quorums {
		if q.Seconds > 0 {
			cause := cmp.Or(q.Error, wording.Count(q.Locks, "lock")+" must be extended or end")
			return fmt.Sprintf("%s%s, for up to max_ttl (%s)", heldLocks, q.Quorum, cause), nil
		}
	}
	return "", nil
}

// cannotFailOver has the kinds of findings with which a pool cannot react to the stop of a further machine. Without a coordinator,
// the states of its replicas can also be outdated.
var cannotFailOver = []findings.Kind{
	findings.KindStoreUnwritable, findings.KindStoreSilent, findings.KindMembers, findings.KindNoCoordinator, findings.KindTrouble,
}

// missing names the first thing that keeps the set-up from doing without a machine, or returns "". Warnings alone do not, such as
// that of different versions during an upgrade. Nor does a certificate, whose renewal waits for this.
func (v verdict) missing() string {
	for _, f := range v.Findings {
		if f.Level == "critical" && f.Kind != findings.KindCertificateEnds || f.Kind == findings.KindStopping {
			return "all commands to work (" + strings.TrimSuffix(f.Text, ".") + ")"
		}
	}
	for _, f := range v.Findings {
		if slices.Contains(cannotFailOver, f.Kind) {
			return "the means to fail over (" + strings.TrimSuffix(f.Text, ".") + ")"
		}
	}
	for _, p := range v.Pools {
		if what := missingInPool(p); what != "" {
			return what
		}
	}
	for _, q := range v.Quorums {
		if q.Voting < len(q.Servers) {
			return fmt.Sprintf("all servers of quorum %s to vote", q.Name)
		}
	}
	return ""
}

// changingList names a change of a cache's list that goes on by itself, or returns "". If mayLag is set, that includes one which seems
// to wait for other members' files.
func (v verdict) changingList(mayLag bool) string {
	for _, p := range v.Pools {
		if p.ListChange == api.ListAgreed || mayLag && p.ListChange == api.ListAwaitsFiles {
			return "the change of the servers of pool " + p.Name
		}
	}
	return ""
}

func missingInPool(p api.PoolState) string {
	for _, s := range p.Servers {
		if state := s.Word(); state != "up" && state != "drained" {
			return fmt.Sprintf("%s/%s, which is %s", p.Name, s.Node, state)
		}
		for _, r := range cmp.Or(s.Replication, &api.Replication{}).Replicas {
			if r.State != api.ReplicaInSync || r.Stalls {
				return fmt.Sprintf("replica %s of %s/%s to be in sync", r.Address, p.Name, s.Node)
			}
		}
		if unsaved := s.Unsaved(); len(unsaved) > 0 {
			return fmt.Sprintf("server %s of %s/%s, which %s", unsaved[0].Address, p.Name, s.Node, unsaved[0].Reason)
		}
	}
	return ""
}
