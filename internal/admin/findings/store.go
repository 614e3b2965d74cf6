package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/wording"
)

// diagnoseStore reports what makes the store slow, or keeps it from writing. All pools share it, so the findings name none.
func diagnoseStore(r *Reading) (list []Finding) {
	steps := stepsAt(r.Site)
	if len(r.UnwritableDisks) > 0 {
		list = append(list, aboutUnwritableDisks(r))
	}
	if len(r.SlowDisks) > 0 {
		list = append(list, aboutDisks(r.SlowDisks, steps))
	}
	i := slices.IndexFunc(r.Pools, func(p api.PoolState) bool { return p.Fleet != nil && p.Fleet.StoreAnswers }) // or it is store_silent
	if r.SlowStore != nil && i >= 0 {
		list = append(list, Finding{Level: LevelWarning, Kind: KindSlowStore, Text: "The store is slow: failovers and changes take longer.",
			todo: say(fmt.Sprintf("This member's calls to the store (%s) take %s. Check the disks and the load of its servers, and the network to them.",
				r.Pools[i].Fleet.Store, lengthOf(r.SlowStore.Own)))})
	}
	return list
}

func aboutDisks(disks []api.SlowDisk, steps proxySteps) Finding {
	const maxShown = 5
	f := Finding{Level: LevelWarning, Kind: KindSlowDisk}
	var sentences []string
	for _, d := range disks {
		place := "this member"
		if d.Member != "" {
			place = d.Member
			f.Addresses = append(f.Addresses, d.Member)
		}
		sentences = append(sentences, fmt.Sprintf("On %s, a sync in %s takes %s.", place, d.Folder, lengthOf(d.Sync.Seconds())))
	}
	f.Text = "The store's disk is slow on " + cmp.Or(disks[0].Member, "this member") + ": failovers and changes can take longer."
	if len(f.Addresses) > 1 {
		f.Text = "The store's disks are slow on " + wording.Enumerate(f.Addresses) + ": failovers and changes take longer."
	}
	f.todo.text = strings.Join(sentences[:min(len(sentences), maxShown)], " ") + " " + steps.relieveStoreDisk()
	return f
}

func aboutUnwritableDisks(r *Reading) Finding {
	f := Finding{Level: LevelWarning, Kind: KindStoreUnwritable}
	var places []string
	for _, d := range r.UnwritableDisks {
		if d.Member != "" {
			f.Addresses = append(f.Addresses, d.Member)
		}
		place := cmp.Or(d.Member, "this member")
		places = append(places, place)
		f.todo = join(f.todo, say(fmt.Sprintf("On %s, a write in %s fails: %s.", place, d.Folder, d.Cause)))
	}
	effect := "nothing can fail over"
	if slices.ContainsFunc(r.Pools, func(p api.PoolState) bool { return p.Fleet != nil && 2*len(places) < p.Fleet.Expected }) {
		effect = "failovers depend on the other members"
	}
	f.Text = fmt.Sprintf("The store cannot write to its disk on %s: %s.", wording.Enumerate(places), effect)
	cure := "Make room on that disk, or make the folder writable for Ringmain's user, but delete nothing in it."
	if r.Site.InChart() {
		cure = "If the volume is full, raise its size with " + r.Site.Kubectl("edit pvc data-POD") + ", where POD is the first part of the address. " +
			"If it shares the disk of its machine, make room there."
	}
	f.todo = join(f.todo, say(cure+" The member then goes on without a restart."))
	return f
}
