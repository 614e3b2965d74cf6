package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/admin/api"
	"ringmain/internal/wording"
)

// diagnoseStore reports what makes the store slow. All pools share it, so the findings name none.
func diagnoseStore(r *Reading) (list []Finding) {
	steps := stepsAt(r.Site)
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
