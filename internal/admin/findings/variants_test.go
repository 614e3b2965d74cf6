package findings

import (
	"cmp"
	"fmt"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/metric"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/state/traits"
)

// all combines edits.
func all(edits ...func(*Reading)) func(*Reading) {
	return func(r *Reading) {
		for _, edit := range edits {
			edit(r)
		}
	}
}

// variantsOfKinds returns edits that bring about the advice which troublesOfKinds does not reach.
func variantsOfKinds() []scenario {
	dead, full := serverDown(state.Condition{Code: state.NoAnswer}), reporting("a", ServerReading{OOM: 1})
	noPermit := inPool(func(p *api.PoolState) { p.View.PermitSeconds = 0 })
	noStore := inStore(func(f *api.FleetState) { f.StoreAnswers = false })
	emptied := inPool(func(p *api.PoolState) { p.Servers[0].EmptiedAt = noon })
	list := []scenario{
		{"healthy", all()},
		{"healthy_quorum", withQuorum("votes")},
		{"dead", dead},
		{"full", full},
		{"emptied", emptied},
		{"no_permit", noPermit},
		{"rival_member", inPool(func(p *api.PoolState) { p.View.Rival = state.RivalOf(true, "a", "b:5000") })},
		{"silent_rival_member", inPool(func(p *api.PoolState) { p.View.Rival = state.RivalOf(false, "a", "b:5000") })},
		{"dead_without_store", all(dead, noStore)},
		{"unusable_without_permit", all(unusable(0, "does not answer"), noPermit)},
		{"two_dead", all(dead, inState(1, "down", ""))},
		{"all_dead", all(dead, inState(1, "down", ""), inState(2, "down", ""))},
		{"dead_with_heir", all(dead, inNode(func(n *api.Replication) { n.Heir = n.Replicas[0].Address }))},
		{"dead_may_return", serverDown(state.Condition{Code: state.NoAnswer, MayReturn: true})},
		{"wrong_password", serverDown(state.Condition{Code: state.WrongPassword})},
		{"foreign_data", serverDown(state.Condition{Code: state.ForeignData})},
		{"too_many_clients", serverDown(state.Condition{Code: state.TooManyClients})},
		{"emptied_and_diverged", all(emptied, replicaOut(state.Condition{Code: state.Diverged}))},
		{"replica_out_and_cannot_save", all(replicaOut(state.Condition{Code: state.NoAnswer}), inNode(func(n *api.Replication) { n.CannotSave = true }))},
		{"store_unwritable_and_silent", all(unwritable(3), noStore)},
		{"first_backup_failed", failedFirstBackup(false)},
		{"first_counter_backup_failed", failedFirstBackup(true)},
		{"other_passwords_not_missed", otherPasswords(false)},
		{"store_silent_without_members", all(noStore, noPermit, inStore(func(f *api.FleetState) { f.Members = nil }))},
		{"store_of_one_silent", all(noStore, inStore(func(f *api.FleetState) { f.Expected = 1 }))},
		{"etcd_silent", all(noStore, inStore(func(f *api.FleetState) { f.Store, f.Expected = "etcd", 0 }))},
		{"one_member", inStore(func(f *api.FleetState) { f.Members = f.Members[:1] })},
		{"silent_member", inStore(func(f *api.FleetState) { f.Expected, f.Members[2].State = 0, api.MemberSilent })},
		{"hash_slots_missing", inPool(func(p *api.PoolState) { p.Cluster = &api.ClusterState{HashSlots: 16000} })},
		{"list_differs", inPool(func(p *api.PoolState) { p.Differs = "node d is missing" })},
		{"keys_fell", inPool(func(p *api.PoolState) { p.Backups.Fall, p.Backups.Keys = state.KeyFall{At: noon, From: 9, To: 1}, 9 })},
		{"loading_and_undecided", all(serverDown(state.Condition{Code: state.Loading}), inPool(func(p *api.PoolState) { p.Condition.Code = state.LayoutUndecided }))},
		{"restore_copies", withMove(move.Status{Phase: move.Copying, Change: move.RestoreFiles})},
		{"move_searches", withMove(move.Status{Phase: move.Searching})},
		{"move_progresses", withMove(move.Status{Phase: move.Copying, Change: "add d", Examined: 1, Total: 2})},
		{"switch_holds", all(withMove(move.Status{Phase: move.Switching}), reporting("a", ServerReading{Waits: []api.Wait{{Cause: "held", Seconds: 2}}}))},
		{"stall_and_waits", all(stalling(1, time.Minute), reporting("a", ServerReading{Waits: []api.Wait{{Cause: "reply", Seconds: 2}}}))},
		{"voter_of_other_quorum", all(withQuorum("votes", "barred", "votes"), func(r *Reading) {
			r.Quorums[0].Servers[1].Reason = voting.OtherQuorum
		})},
		{"certificates_and_passwords", func(r *Reading) {
			r.Certificates = []Certificate{{Server: "a:1", Urgency: 2, End: noon.Add(time.Hour)}, {Setting: "admin.tls", Urgency: 1}}
			r.Outdated = []api.OutdatedClients{{Kind: api.PreviousPassword, Connected: 1, Accounts: []string{"app"}, Addresses: []string{"c:1"}}}
		}},
	}
	add := func(name string, edits ...func(*Reading)) { list = append(list, scenario{name, all(edits...)}) }
	add("voters/cannot_save", refusingQuorum(voting.CannotSave))
	add("voters/no_replicas", refusingQuorum(voting.NoReplicas))
	add("voters/busy", refusingQuorum(voting.Busy))
	add("voters/no_rights", refusingQuorum(voting.NoRights))
	add("voters/too_many_clients", refusingQuorum(voting.TooManyClients))
	add("quorum/other_list", withVoters(0, nil), func(r *Reading) { r.Quorums[0].Difference = voting.OtherList })
	add("quorum/other_patterns", withVoters(0, nil), func(r *Reading) { r.Quorums[0].Difference = voting.OtherPatterns })
	add("quorum/lagging", withVoters(0, nil), func(r *Reading) { r.Quorums[0].Lagging = []string{"q0"} })
	add("quorum/dissenter", withVoters(0, nil), func(r *Reading) { r.Quorums[0].Dissenter = "app-1" })
	add("first_quarantine", firstQuarantine)
	add("voters/many_keys", withVoters(3, func(s *QuorumServer) { s.Keys = 100 }))
	for _, discovery := range []string{"sentinel", "cluster", "dns"} {
		add("discovery/"+discovery, dead, inPool(func(p *api.PoolState) { p.Discovery = discovery }))
	}
	for _, cause := range metric.WaitCauses() {
		add("wait/"+string(cause), reporting("a", ServerReading{Waits: []api.Wait{{Cause: string(cause), Replica: "r:1", Commands: 2, Seconds: 2}}}))
	}
	return list
}

// variantsOfConditions returns edits for the advice that depends on a condition's fields, on a risk, or on a text without a code.
func variantsOfConditions() (list []scenario) {
	add := func(name string, edits ...func(*Reading)) { list = append(list, scenario{name, all(edits...)}) }
	addCondition := func(variant string, c state.Condition) {
		add("server/"+string(c.Code)+"+"+variant, serverDown(c))
		add("replica/"+string(c.Code)+"+"+variant, replicaOut(c))
	}
	addCondition("claimed", state.Condition{Code: state.OtherPool, Claimed: true})
	addCondition("claimed", state.Condition{Code: state.ReusedByOtherPool, Claimed: true})
	addCondition("may_return", state.Condition{Code: state.LayoutUndecided, MayReturn: true})
	addCondition("may_return", state.Condition{Code: state.UnconfirmedSilent, MayReturn: true})
	addCondition("of_primary", state.Condition{Code: state.OldVersion, OfPrimary: true})
	addCondition("bare", state.Condition{Code: state.NodesRetired})
	addCondition("cannot_save", state.Condition{Code: state.NodeWaits, Cause: state.CannotSave})
	addCondition("mixed_nodes", state.Condition{Code: state.NodeWaits, Cause: state.MixedNodes})
	addCondition("new_with_saved_role", state.Condition{Code: state.NodeWaits, Cause: state.NewWithSavedRole, Detail: "accept the risk"})
	addCondition("version", state.Condition{Code: state.IncompatibleCopy,
		Detail: "runs redis 7.0, which cannot load a copy from redis 8.0: install that version there"})
	addCondition("databases", state.Condition{Code: state.IncompatibleCopy,
		Detail: "cannot load a copy with keys in database 20: restart it with databases 21"})
	addCondition("busy", state.Condition{Code: state.AnswersWithError,
		Detail: "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."})
	addCondition("as_text", conditionOf("holds data that is not known to be this pool's. Run: ringmain adopt main"))
	addCondition("all_steps", state.Untyped("is odd: see its log, run BGREWRITEAOF, correct the address, raise maxclients, and restart Ringmain"))
	for _, code := range []state.Code{state.Loading, state.BusyWithScript, state.TooManyClients, state.WrongPassword, state.AnswersAgain} {
		addCondition(string(code), state.Condition{Code: state.AwaitsServer, Trouble: code})
		addCondition(string(code), state.Condition{Code: state.UnconfirmedSilent, Trouble: code})
		add("dead_with_replica/"+string(code), serverDown(state.Condition{Code: state.NoAnswer}), replicaOut(state.Condition{Code: code}))
	}
	joining := inNode(func(n *api.Replication) { n.Replicas[0].State = api.ReplicaJoining })
	add("joining_replica_loads", replicaOut(state.Condition{Code: state.Loading, Progress: "42 %"}), joining)
	for _, code := range []state.Code{state.CopyFails, state.CannotSave, state.TooManyClients, state.LinkLost} {
		for count := 1; count <= 3; count++ {
			c := state.Condition{Code: code}
			dropped := inNode(func(n *api.Replication) {
				n.Replicas[0].Setbacks = &api.Setbacks{Count: count, Condition: c, Reason: advice.Clause(nodeA, c)}
			})
			add(fmt.Sprintf("dropped/%s*%d", code, count), replicaOut(state.Condition{Code: state.NoAnswer}), dropped)
			add(fmt.Sprintf("rejoins/%s*%d", code, count), replicaOut(state.Condition{}), joining, dropped)
		}
	}
	counts := map[string]int{}
	for _, risk := range risks() {
		name := cmp.Or(risk.Aspect, risk.Kind)
		counts[name]++
		add(fmt.Sprintf("risk/%s.%d", name, counts[name]), inNode(func(n *api.Replication) { n.Risks = []api.Risk{risk} }))
	}
	for _, note := range []struct{ name, text string }{
		{"plain", "node d is down"}, {"log", "a key (see the log) is too large"},
		{"maxmemory", `node "d" is close to its maxmemory, and takes few keys at a time`},
		{"nodes", "the nodes in this file change nothing"}, {"commands", "delete the copy with FLUSHALL there, or run ringmain reload --force"},
	} {
		text := note.text
		add("move_note/"+note.name, withMove(move.Status{Phase: move.Copying, Note: text}))
		add("move_error/"+note.name, withMove(move.Status{Phase: move.Failed, Since: noon, Note: text}))
		add("outlook/"+note.name, inPool(func(p *api.PoolState) {
			p.Retries, p.Outlook, p.Trouble, p.View.PermitSeconds = true, text, text, 0
			p.OutlookAsks.Quotes, p.TroubleAsks.Quotes = []advice.Quote{{Text: text}}, []advice.Quote{{Text: text}}
		}))
	}
	return list
}

// risks returns a risk of each kind and aspect.
func risks() []api.Risk {
	list := []api.Risk{
		{Kind: api.RiskAllClients, Text: "has reached its maxclients: raise that limit."},
		{Kind: api.RiskEvictionOff, Text: "would evict keys. Give all servers of the node the same maxmemory and policy."},
		{Kind: api.RiskUnproven, Text: "cannot take over: set it up like the primary, and restart it."},
	}
	for _, role := range []state.SavedRole{state.RoleAtStart, state.RolePerhapsAtStart, state.RoleInFile, state.RolePerhapsInFile} {
		list = append(list, api.Risk{Kind: api.RiskSavedRole, Text: role.Danger(), Role: role})
	}
	strong := traits.Traits{Release: "redis 8.0", Modules: []string{"json"}, Commands: []string{"del", "set"}, Databases: 16,
		Saving: traits.SavesLog, Memory: traits.Memory{Policy: traits.NoEviction}, Events: new("KA")}
	for _, weak := range []traits.Traits{{Release: "redis 7.0"}, {Release: "redis 8.0"}, {Commands: []string{"set"}, Databases: 1, SaveFails: true,
		Saving: traits.SavesNothing, Memory: traits.Memory{Limit: 1 << 20, Policy: "allkeys-lru"}, Events: new(""), LimitsReplica: true}} {
		for _, w := range traits.CompareNode([]traits.Server{{Address: "r:1", Traits: weak}, {Address: "a:1", Traits: strong}}) {
			list = append(list, api.Risk{Address: w.Address, Kind: api.RiskWeaker, Aspect: string(w.Aspect), Text: w.Text})
		}
	}
	return list
}
