package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/admin/api"
	"ringmain/internal/wording"
)

// storeRunbook is the section for a slow store.
const storeRunbook = "The store is slow"

// diagnoseStore reports what makes the store slow. All pools share it, so the findings name none.
func diagnoseStore(r *reading) (list []finding) {
	steps := stepsAt(r.site)
	if len(r.slowDisks) > 0 {
		list = append(list, aboutDisks(r.slowDisks, steps))
	}
	i := slices.IndexFunc(r.pools, func(p api.PoolState) bool { return p.Fleet != nil && p.Fleet.StoreAnswers }) // or it is store_silent
	if r.slowStore != nil && i >= 0 {
		list = append(list, finding{Level: levelWarning, Kind: "slow_store", Text: "The store is slow: failovers and changes take longer.",
			Action: fmt.Sprintf("This member's calls to the store (%s) take %s. Check the disks and the load of its servers, and the network to them. %s",
				r.pools[i].Fleet.Store, lengthOf(r.slowStore.own), steps.runbook(storeRunbook))})
	}
	return list
}

func aboutDisks(disks []api.SlowDisk, steps proxySteps) finding {
	const maxShown = 5
	f := finding{Level: levelWarning, Kind: "slow_disk"}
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
	f.Action = strings.Join(sentences[:min(len(sentences), maxShown)], " ") + " " + steps.relieveStoreDisk() + " " + steps.runbook(storeRunbook)
	return f
}

// store reports the speed of the store, if this proxy uses one. slow is the verdict on its calls.
func (e emitter) store(opt *Options, slow bool) {
	disks, isMember := opt.slowDisks()
	if !isMember {
		return
	}
	e.gauge(descs.storeSlow, oneIf(slow || len(disks) > 0))
	for _, d := range disks {
		e.gauge(descs.slowDisk, d.Sync.Seconds(), strings.ToValidUTF8(d.Member, "?"))
	}
	if calls := opt.storeCalls(); calls != nil {
		e.histogram(descs.storeDuration, calls, coarse)
	}
}
