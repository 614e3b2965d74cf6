package findings

import (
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
func variantsOfKinds() []func(*Reading) {
	dead, full := serverDown(state.Condition{Code: state.NoAnswer}), reporting("a", ServerReading{OOM: 1})
	noPermit := inPool(func(p *api.PoolState) { p.View.PermitSeconds = 0 })
	noStore := inStore(func(f *api.FleetState) { f.StoreAnswers = false })
	emptied := inPool(func(p *api.PoolState) { p.Servers[0].EmptiedAt = noon })
	list := []func(*Reading){
		all(), withQuorum("votes"), dead, full, emptied, noPermit, all(dead, noStore), all(unusable(0, "does not answer"), noPermit),
		all(dead, inState(1, "down", "")), all(dead, inState(1, "down", ""), inState(2, "down", "")),
		all(dead, inNode(func(n *api.Replication) { n.Heir = n.Replicas[0].Address })),
		serverDown(state.Condition{Code: state.NoAnswer, MayReturn: true}), serverDown(state.Condition{Code: state.WrongPassword}),
		serverDown(state.Condition{Code: state.ForeignData}), serverDown(state.Condition{Code: state.TooManyClients}),
		all(emptied, replicaOut(state.Condition{Code: state.Diverged})),
		all(replicaOut(state.Condition{Code: state.NoAnswer}), inNode(func(n *api.Replication) { n.CannotSave = true })),
		all(unwritable(3), noStore), failedFirstBackup(false), failedFirstBackup(true), otherPasswords(false),
		all(noStore, noPermit, inStore(func(f *api.FleetState) { f.Members = nil })),
		all(noStore, inStore(func(f *api.FleetState) { f.Expected = 1 })),
		all(noStore, inStore(func(f *api.FleetState) { f.Store, f.Expected = "etcd", 0 })),
		inStore(func(f *api.FleetState) { f.Members = f.Members[:1] }),
		inStore(func(f *api.FleetState) { f.Expected, f.Members[2].State = 0, api.MemberSilent }),
		inPool(func(p *api.PoolState) { p.Cluster = &api.ClusterState{HashSlots: 16000} }),
		inPool(func(p *api.PoolState) { p.Differs = "node d is missing" }),
		inPool(func(p *api.PoolState) { p.Backups.Fall, p.Backups.Keys = state.KeyFall{At: noon, From: 9, To: 1}, 9 }),
		all(serverDown(state.Condition{Code: state.Loading}), inPool(func(p *api.PoolState) { p.Condition.Code = state.LayoutUndecided })),
		withMove(move.Status{Phase: move.Copying, Change: move.RestoreFiles}), withMove(move.Status{Phase: move.Searching}),
		withMove(move.Status{Phase: move.Copying, Change: "add d", Examined: 1, Total: 2}),
		all(withMove(move.Status{Phase: move.Switching}), reporting("a", ServerReading{Waits: []api.Wait{{Cause: "held", Seconds: 2}}})),
		all(stalling(1, time.Minute), reporting("a", ServerReading{Waits: []api.Wait{{Cause: "reply", Seconds: 2}}})),
		all(withQuorum("votes", "barred", "votes"), func(r *Reading) {
			r.Quorums[0].Servers[1].Reason = voting.OtherQuorum
		}),
		func(r *Reading) {
			r.Certificates = []Certificate{{Server: "a:1", Urgency: 2, End: noon.Add(time.Hour)}, {Setting: "admin.tls", Urgency: 1}}
			r.Outdated = []api.OutdatedClients{{Kind: api.PreviousPassword, Connected: 1, Accounts: []string{"app"}, Addresses: []string{"c:1"}}}
		},
	}
	for _, obstacle := range []voting.Obstacle{voting.CannotSave, voting.NoReplicas, voting.Busy, voting.NoRights, voting.TooManyClients} {
		list = append(list, refusingQuorum(obstacle))
	}
	for _, differs := range []Quorum{{Difference: voting.OtherList}, {Difference: voting.OtherPatterns}, {Lagging: []string{"q0"}}, {Dissenter: "app-1"}} {
		list = append(list, all(withVoters(0, nil), func(r *Reading) {
			q := &r.Quorums[0]
			q.Difference, q.Lagging, q.Dissenter = differs.Difference, differs.Lagging, differs.Dissenter
		}))
	}
	list = append(list, firstQuarantine, withVoters(3, func(s *QuorumServer) { s.Keys = 100 }))
	for _, discovery := range []string{"sentinel", "cluster", "dns"} {
		list = append(list, all(dead, inPool(func(p *api.PoolState) { p.Discovery = discovery })))
	}
	for _, cause := range metric.WaitCauses() {
		list = append(list, reporting("a", ServerReading{Waits: []api.Wait{{Cause: string(cause), Replica: "r:1", Commands: 2, Seconds: 2}}}))
	}
	return list
}

// variantsOfConditions returns edits for the advice that depends on a condition's fields, on a risk, or on a text without a code.
func variantsOfConditions() (list []func(*Reading)) {
	conditions := []state.Condition{
		{Code: state.OtherPool, Claimed: true}, {Code: state.ReusedByOtherPool, Claimed: true}, {Code: state.LayoutUndecided, MayReturn: true},
		{Code: state.UnconfirmedSilent, MayReturn: true}, {Code: state.OldVersion, OfPrimary: true}, {Code: state.NodesRetired},
		{Code: state.NodeWaits, Cause: state.CannotSave}, {Code: state.NodeWaits, Cause: state.MixedNodes},
		{Code: state.IncompatibleCopy, Detail: "runs redis 7.0, which cannot load a copy from redis 8.0: install that version there"},
		{Code: state.IncompatibleCopy, Detail: "cannot load a copy with keys in database 20: restart it with databases 21"},
		{Code: state.AnswersWithError, Detail: "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."},
		conditionOf("holds data that is not known to be this pool's. Run: ringmain adopt main"),
		state.Untyped("is odd: see its log, run BGREWRITEAOF, correct the address, raise maxclients, and restart Ringmain"),
	}
	for _, code := range []state.Code{state.Loading, state.BusyWithScript, state.TooManyClients, state.WrongPassword, state.AnswersAgain} {
		conditions = append(conditions, state.Condition{Code: state.AwaitsServer, Trouble: code}, state.Condition{Code: state.UnconfirmedSilent, Trouble: code})
		list = append(list, all(serverDown(state.Condition{Code: state.NoAnswer}), replicaOut(state.Condition{Code: code})))
	}
	for _, c := range conditions {
		list = append(list, serverDown(c), replicaOut(c))
	}
	joining := inNode(func(n *api.Replication) { n.Replicas[0].State = api.ReplicaJoining })
	list = append(list, all(replicaOut(state.Condition{Code: state.Loading, Progress: "42 %"}), joining))
	for _, code := range []state.Code{state.CopyFails, state.CannotSave, state.TooManyClients, state.LinkLost} {
		for count := 1; count <= 3; count++ {
			c := state.Condition{Code: code}
			dropped := inNode(func(n *api.Replication) {
				n.Replicas[0].Setbacks = &api.Setbacks{Count: count, Condition: c, Reason: advice.Clause(nodeA, c)}
			})
			list = append(list, all(replicaOut(state.Condition{Code: state.NoAnswer}), dropped), all(replicaOut(state.Condition{}), joining, dropped))
		}
	}
	for _, risk := range risks() {
		list = append(list, inNode(func(n *api.Replication) { n.Risks = []api.Risk{risk} }))
	}
	for _, text := range []string{
		"node d is down", "a key (see the log) is too large", `node "d" is close to its maxmemory, and takes few keys at a time`,
		"the nodes in this file change nothing", "delete the copy with FLUSHALL there, or run ringmain reload --force",
	} {
		list = append(list, withMove(move.Status{Phase: move.Copying, Note: text}), withMove(move.Status{Phase: move.Failed, Since: noon, Note: text}),
			inPool(func(p *api.PoolState) {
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
