package simtest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	realfleet "ringmain/internal/fleet"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/state"
)

// This file checks what a fleet of sidecars promises once it has come to rest.

var errNeedlessRefusal = errors.New("a lock or a counter fails although the patterns are settled")

func (p *sidecar) fleet() *realfleet.Fleet { return p.pools.Rerouter("main").(*realfleet.Fleet) }

func (p *sidecar) isSettled() bool {
	plan := p.fleet().Plan()
	isOpen := func(one state.Pattern) bool { return one.Stage != state.StageSettled }
	return plan != nil && len(plan.Patterns.All()) > 0 && !slices.ContainsFunc(plan.Patterns.All(), isOpen)
}

// awaitSettled waits until locks and new counters no longer depend on the cache. That must hold for all later sidecars, too, which may
// only have the quorum's record of it.
func (r *sidecarRun) awaitSettled() {
	r.awaitAll((*sidecar).isSettled, "has unsettled patterns")
	r.await(func() string {
		lacksRecord := func(host *server) bool {
			text, _ := host.Get(0, "__ringmain:r:text:"+patterns.RecordName)
			return !strings.Contains(text, "lock:*")
		}
		if 2*len(slices.DeleteFunc(slices.Clone(r.quorum), lacksRecord)) < len(r.quorum) {
			return "the quorum has no record of the settled patterns"
		}
		return ""
	})
	r.settled = true
}

// mustSucceed reports whether no single fault may fail a command that is sent now. That leaves out extensions and releases, because a lock
// may be on only two servers.
func (r *sidecarRun) mustSucceed(args []string) bool {
	if !r.settled || args == nil {
		return false
	}
	return args[0] == "INCR" && strings.HasPrefix(args[1], "counter:") || args[0] == "RINGMAIN.LOCK" || args[0] == "SET" && strings.HasPrefix(args[1], "lock:")
}

// hasLostAGrant reports whether a server may have failed between granting a lock and storing its number. Only two may have had the lock.
func (r *sidecarRun) hasLostAGrant(sent time.Duration, reply []byte) bool {
	return r.quorumStruck >= sent && strings.HasPrefix(string(reply), "-NOQUORUM the fencing number could not be stored")
}

// awaitMembers waits until as many sidecars act as members as max_members allows.
func (r *sidecarRun) awaitMembers() {
	standsBy := func(p *sidecar) bool { return !p.fleet().IsMember() }
	r.await(func() string {
		all, members := len(r.serving()), len(slices.DeleteFunc(r.serving(), standsBy))
		if members == min(all, r.file.Topology.MaxMembers) {
			return ""
		}
		return fmt.Sprintf("%d of %d sidecars are members", members, all)
	})
}
