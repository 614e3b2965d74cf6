package rotation

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ringmain/internal/api"
)

const (
	// settleTime passes before any difference is shown, because files and members are never read at the same moment.
	settleTime = 2 * time.Second
	// A step that is on its way from member to member becomes a notice after noticeTime, and a warning after stepTime. Kubernetes needs up
	// to two minutes to give all Pods a Secret.
	noticeTime, stepTime = 10 * time.Second, 5 * time.Minute
)

// difference identifies an api.PasswordDifference.
type difference struct{ member, kind, login string }

// grace says how long a difference must last to be shown, and to be a warning.
type grace struct{ notice, warning time.Duration }

var (
	noGrace   = grace{settleTime, settleTime}
	stepGrace = grace{noticeTime, stepTime}
)

// differences returns what is wrong with each member. list is the result of comparisons.
func (r *record) differences(list []comparison, live map[string]string) map[difference]grace {
	found := map[difference]grace{}
	add := func(d difference, g grace) {
		before := cmp.Or(found[d], g)
		found[d] = grace{min(before.notice, g.notice), min(before.warning, g.warning)}
	}
	allies, equals := map[[2]string]int{}, map[[2]string]int{} // by member and login
	for _, c := range list {
		if c.own.overlaps(c.theirs) {
			allies[[2]string{c.member, c.login}]++
		}
		if c.own == c.theirs {
			equals[[2]string{c.member, c.login}]++
		}
	}
	for _, c := range list {
		lacks, keeps := difference{c.member, api.LacksPassword, c.login}, difference{c.member, api.KeepsPassword, c.login}
		hasOneMore := c.theirs == passwordPair{c.own[0], c.own[0]} && c.own != c.theirs
		switch {
		case !c.own.overlaps(c.theirs): // no two neighbouring steps differ so much, and nothing tells which is the later
			belongTogether := c.roams || slices.Contains(r.Shared[pairName(c.member, c.other)], c.login)
			if belongTogether && allies[[2]string{c.member, c.login}] <= allies[[2]string{c.other, c.login}] {
				add(lacks, noGrace)
			}
		case !c.own.has(c.theirs[0]) && c.wasAway:
			add(lacks, noGrace)
		case !c.own.has(c.theirs[0]):
			add(lacks, stepGrace)
		case hasOneMore && equals[[2]string{c.member, c.login}] > equals[[2]string{c.other, c.login}]: // the other lacks a first step, or alone has a last one
			add(keeps, stepGrace)
			add(difference{c.other, api.LacksPassword, c.login}, stepGrace)
		case hasOneMore && c.wasAway: // it may also be the first to get the next password
			add(keeps, grace{settleTime, stepTime})
		case hasOneMore:
			add(keeps, stepGrace)
		}
	}
	anyIsAccepted := slices.ContainsFunc(slices.Collect(maps.Values(r.Members)), func(e entry) bool { return !e.IsRejected })
	for id, e := range r.Members {
		if e.IsRejected && anyIsAccepted {
			add(difference{member: live[id], kind: api.RejectedByServers}, noGrace)
		}
	}
	return found
}

// onsets has the time at which this member first saw each present difference.
type onsets map[difference]time.Duration

// review takes the present differences, and returns those that have lasted long enough, sorted.
func (since onsets) review(found map[difference]grace, now time.Duration) (list []api.PasswordDifference) {
	maps.DeleteFunc(since, func(d difference, _ time.Duration) bool { return found[d] == grace{} })
	for d, g := range found {
		if _, isKnown := since[d]; !isKnown {
			since[d] = now
		}
		if age := now - since[d]; age >= g.notice {
			list = append(list, api.PasswordDifference{Member: d.member, Kind: d.kind, Login: d.login, Missed: age >= g.warning})
		}
	}
	slices.SortFunc(list, func(a, b api.PasswordDifference) int {
		return cmp.Or(cmp.Compare(a.Member, b.Member), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Login, b.Login))
	})
	return list
}
