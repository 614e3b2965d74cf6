package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// checkMembers reports what a member knows about the store and the other members of its fleet.
func (d *poolFindings) checkMembers() {
	f := d.Fleet
	if f == nil {
		return
	}
	d.checkPasswords()
	var live int
	var silent, gone []string
	for _, m := range f.Members {
		switch m.State {
		case api.MemberLive:
			live++
		case api.MemberSilent:
			silent = append(silent, m.Name)
		case api.MemberGone:
			gone = append(gone, m.Name)
		}
	}
	seemsNew := f.Expected > 1 && len(f.Members) == 0 && d.View != nil && d.View.PermitSeconds <= 0
	switch {
	case !f.StoreAnswers && seemsNew && len(d.reading.UnwritableDisks) == 0:
		runbook := runbookAt(d.site, false, rowOf(KindStoreSilent).runbook)
		first := fmt.Sprintf("A new fleet begins only when all %d members have started: the log names those that are missing. ", f.Expected)
		d.add(LevelWarning, KindStoreSilent, "This member has not reached the store of pool "+d.Name+" yet.",
			runbook.between(first+"If the fleet has run before, see ", ".").with(advice.ReadLog))
	case d.awaitsNewQuorum():
		d.add(LevelWarning, KindStoreSilent, "The fleet of pool "+d.Name+" has no store yet.",
			page("docs/quorums.md#set-up-the-servers").between("It begins once its quorum is initialised: see ", "."))
	case !f.StoreAnswers:
		text := "The fleet of pool " + d.Name + " has lost its store: it cannot react if a server fails."
		step := d.proxies.restoreStore(f)
		if f.Store == "quorum" { // an empty one in its place would repeat numbers
			step = "The store is on a quorum, and is back as soon as this proxy can use most of that quorum's servers."
		}
		if len(d.reading.UnwritableDisks) > 0 { // their data is intact
			step = "It is back as soon as most members run, and can write to their disks."
		}
		d.add(LevelWarning, KindStoreSilent, text, say(step))
	case live < f.Expected:
		missing := "the others"
		if len(silent)+len(gone) == f.Expected-live { // otherwise, some have never run, or have been replaced
			missing = strings.Join(append(silent, gone...), " and ")
		}
		d.add(LevelWarning, KindMembers, fmt.Sprintf("Only %d of %d members in the fleet of pool %s are live.", live, f.Expected, d.Name),
			say(d.proxies.startMembers(f, missing)))
	case d.View != nil && !d.View.Rival.IsZero():
		about := advice.Subject{Pool: d.Name, Site: d.site}
		d.add(LevelWarning, KindNoCoordinator, "This member does not coordinate pool "+d.Name+": another proxy on its servers does not share its store.",
			say(wording.Sentence(advice.Obstacle(about, d.View.Rival))).with(advice.PoolSteps(about, d.View.Rival)))
	case d.View != nil && !slices.ContainsFunc(f.Members, func(m api.Member) bool { return m.Coordinator && m.State == api.MemberLive }):
		d.add(LevelWarning, KindNoCoordinator, "The fleet of pool "+d.Name+" has no coordinator: it cannot react if a server fails.",
			say("A member takes over within seconds, if enough servers take writes. If none does, their logs say why."))
	case len(silent) > 0:
		d.add(LevelNotice, KindMembers, fmt.Sprintf("The fleet of pool %s has no news from %s.", d.Name, wording.Enumerate(silent)),
			say("This is normal while a member restarts or leaves."))
	}
}

// storeLosesNoKey follows advice that empties the store.
const storeLosesNoKey = " No key is lost, because the servers have the plan."

// restoreStore returns the action for a store that does not answer.
func restoreStore(f *api.FleetState) string {
	switch {
	case f.Expected > 1:
		return fmt.Sprintf("At least %d of its %d members must run and reach each other. If that many have lost their disks, "+
			"stop all members, empty the data folder of each (`topology.raft.data`), and start them.", f.Expected/2+1, f.Expected) + storeLosesNoKey
	case f.Store == "raft":
		return "Look in the log for errors of this member's disk. If its data is damaged, stop it, empty its data folder, and start it." + storeLosesNoKey
	}
	return "Check that " + cmp.Or(f.Store, "the store") + " runs, and that this member reaches it. " +
		"If it has lost its data, start an empty one at the same addresses, never a backup." + storeLosesNoKey
}
