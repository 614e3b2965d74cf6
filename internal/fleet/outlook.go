package fleet

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
	"ringmain/internal/wording"
)

// Outlook tells operators how the list of servers is going to change if cfg is this proxy's configuration, and what the change
// waits for. It is zero if there is nothing to tell. It does not wait for the store. Any goroutine may call it.
func (f *Fleet) Outlook(cfg *config.Pool) rerouting.Outlook {
	file, used := rerouting.LayoutOf(cfg), f.Layout()
	record, live := f.filesWith(cfg)
	names := f.namingIn(used.Servers)
	switch {
	case f.Plan() == nil, cfg.FromPlan:
		return rerouting.Outlook{}
	case live != nil:
		o := outlook(f.pool, record, file, used, live, names)
		if !f.isDurable() {
			o.ListChange = listChange(record, file, used, live)
		}
		return o
	case state.Fingerprint(names.layout(file)) == state.Fingerprint(used):
		return rerouting.Outlook{}
	case f.files.register == nil:
		const text = "this proxy only follows, so its nodes change nothing: the list changes when the files of all members have changed"
		return rerouting.Outlook{Message: advice.Say(text, advice.EditNodes|advice.NamesFile)}
	}
	return rerouting.Outlook{Message: advice.Say("the list cannot change while the topology.store does not answer", advice.NoSteps)}
}

// outlook is Outlook for a member. names is for used, and the other parameters are those of coordination.Files.Judge.
func outlook(pool string, record *coordination.Files, file, used state.Layout, live []string, names naming) rerouting.Outlook {
	isInUse := state.Fingerprint(names.layout(file)) == state.Fingerprint(used)
	if g := record.Goal; g != nil {
		var o rerouting.Outlook
		if g.Trouble != "" && !(record.KeepsData && record.Move.Active()) { // the direct clients have gone
			o = rerouting.Stopped("the change of the list has stopped: ", g)
		} else if to := names.layout(g.Layout()); state.Fingerprint(used) != state.Fingerprint(to) {
			o.Text = fmt.Sprintf("the list is changing (%s)", state.Differences(used, to))
		}
		if state.Fingerprint(file) == state.Fingerprint(g.Layout()) {
			return o
		}
		withdraws := g.Unconfirmed && isInUse // so it needs no advice to use --force
		if withdraws {
			return rerouting.Outlook{Message: fileOutlook(pool, record, file, used, live, names)}
		}
		if o.Text != "" {
			next := fileOutlook(pool, record, file, used, live, names)
			o.Text += ". Then " + next.Text
			o.Asks.Steps |= next.Asks.Steps
			return rerouting.Outlook{Message: o.Message, Retries: o.Retries}
		}
	}
	if isInUse {
		return rerouting.Outlook{}
	}
	return rerouting.Outlook{Message: fileOutlook(pool, record, file, used, live, names)}
}

// listChange returns api.PoolState.ListChange. The parameters are those of coordination.Files.Judge.
func listChange(record *coordination.Files, file, used state.Layout, live []string) string {
	switch verdict, _ := record.Judge(file, used, live); {
	case isFor(record.Goal, file):
		if record.Goal.Trouble == "" {
			return api.ListAgreed
		}
	case state.Fingerprint(file) == state.Fingerprint(used):
	case verdict == coordination.Agreed, verdict == coordination.AwaitsMissing:
		return api.ListAgreed
	case verdict == coordination.AwaitsFiles, verdict == coordination.AwaitsStandbys:
		return api.ListAwaitsFiles
	}
	return ""
}

// fileOutlook says what becomes of the nodes in a member's file.
func fileOutlook(pool string, record *coordination.Files, file, used state.Layout, live []string, names naming) advice.Message {
	const editNodesInFile = advice.EditNodes | advice.NamesNodes | advice.NamesFile
	to := names.layout(file)
	steps, change := state.Steps(used.Servers, to.Servers), "the list stays as it is"
	if state.Fingerprint(to) != state.Fingerprint(used) {
		change = fmt.Sprintf("the list will change (%s)", state.Differences(used, to))
	}
	verdict, awaited := record.Judge(file, used, live)
	named := slices.Sorted(slices.Values(slices.DeleteFunc(slices.Clone(awaited), func(name string) bool { return name == "" })))
	switch unnamed := len(awaited) - len(named); {
	case verdict == coordination.NoEdit && file.Databases != used.Databases:
		return advice.Say(fmt.Sprintf("the databases in this file are outdated, and change nothing: the fleet reroutes %v", used.Databases),
			advice.NamesFile|advice.NamesDatabases)
	case verdict == coordination.NoEdit && file.Hashing != used.Hashing:
		return advice.Say(fmt.Sprintf("the hash settings in this file are outdated, and change nothing: the fleet has %v", used.Hashing),
			advice.NamesFile)
	case verdict == coordination.NoEdit:
		return advice.Say(fmt.Sprintf("the configured nodes are outdated, and change nothing: replace them with those that ringmain servers %s shows", pool),
			advice.EditNodes|advice.RunCommand)
	case verdict == coordination.AwaitsStandbys:
		return advice.Say(fmt.Sprintf("%s when these standbys have the same nodes and moves.keep_data as the members: %s. Edit the files, then reload or restart", change, some(named)),
			advice.EditNodes)
	case record.Census.Limited && record.Census.Age == pace.Never && verdict != coordination.AwaitsFiles && verdict != coordination.AwaitsKeepData:
		return advice.Say(change+" if all standbys have the same nodes, too", advice.NamesNodes)
	case verdict == coordination.OldFile && len(steps) > 0 && record.Census.Size > 0:
		return advice.Say(fmt.Sprintf("the nodes in this file are an earlier list, which only comes back if most of the fleet's %d proxies are started with it: to go back now, run ringmain servers %s %v",
			record.Census.Size, pool, steps[0]), editNodesInFile|advice.RunCommand)
	case verdict == coordination.OldFile && len(steps) > 0:
		return advice.Say(fmt.Sprintf("the nodes in this file are an earlier list, which a single new member does not bring back: to go back, run ringmain servers %s %v", pool, steps[0]),
			editNodesInFile|advice.RunCommand)
	case verdict == coordination.OldFile:
		return advice.Say("the nodes in this file change nothing, because a single new member cannot stop a change", editNodesInFile)
	case verdict == coordination.AwaitsFiles && len(named) > 0:
		return advice.Say(fmt.Sprintf("%s when these members have the same nodes, too: %s. Edit their files, then reload or restart them", change, some(named)),
			editNodesInFile)
	case verdict == coordination.AwaitsFiles:
		return advice.Say(fmt.Sprintf("%s when all members have told their nodes: it waits for %s", change, wording.Count(unnamed, "member")),
			advice.NoSteps)
	case verdict == coordination.AwaitsKeepData:
		return advice.Say(change+" "+whenAllKeepData(record, named), advice.EditNodes)
	case verdict == coordination.AwaitsMissing && len(named) > 0:
		return advice.Say(fmt.Sprintf("%s within %v, unless one of these members returns with other nodes: %s", change, coordination.GoneAfter, some(named)),
			advice.NoSteps)
	case verdict == coordination.AwaitsMissing:
		return advice.Say(fmt.Sprintf("%s within %v, unless a member appears with other nodes", change, coordination.GoneAfter), advice.NoSteps)
	}
	return advice.Say(change+" in a moment, because all live members have these nodes", advice.NoSteps)
}

// some joins the first elements of a list, and counts the others.
func some[E any](list []E) string {
	const shown = 5
	var texts []string
	for _, e := range list[:min(shown, len(list))] {
		texts = append(texts, fmt.Sprint(e))
	}
	if len(list) > shown {
		texts = append(texts, fmt.Sprintf("and %d more", len(list)-shown))
	}
	return strings.Join(texts, ", ")
}
