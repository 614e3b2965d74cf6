package findings

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
)

// withVoters adds a quorum of three with a max_keys of 100, and edits its first n servers.
func withVoters(n int, edit func(*QuorumServer)) func(*Reading) {
	return all(withQuorum("votes", "votes", "votes"), func(r *Reading) {
		q := &r.Quorums[0]
		for i := range n {
			edit(&q.Servers[i])
		}
		q.MaxKeys, q.Voting = 100, len(q.serversThat(func(s QuorumServer) bool { return s.State == voting.StateVotes }))
	})
}

func refusing(obstacle voting.Obstacle) func(*QuorumServer) {
	return func(s *QuorumServer) {
		s.State, s.Cause, s.Obstacle = voting.StateBarred, voting.RefusesWrites, obstacle
	}
}

func refusingQuorum(obstacle voting.Obstacle) func(*Reading) {
	return withVoters(3, refusing(obstacle))
}

var (
	newQuorum       = withVoters(3, func(s *QuorumServer) { s.State, s.Cause = voting.StateBarred, voting.NoIdentity })
	wipedQuorum     = all(newQuorum, func(r *Reading) { r.Quorums[0].Initialised = true })
	firstQuarantine = all(withVoters(3, func(s *QuorumServer) { s.State, s.QuarantineSeconds = voting.StateQuarantine, 62 }),
		func(r *Reading) { r.Quorums[0].FirstQuarantine = true })
	quorumNearLimits = all(withVoters(1, func(s *QuorumServer) {
		s.Memory, s.MaxMemory, s.Clients, s.MaxClients, s.Keys, s.Unsaved, s.LagSeconds = 95, 100, 9, 10, 90, true, 0.25
	}), func(r *Reading) { r.Quorums[0].Epochs = 60_000 })
)

func TestQuorumWarnsBeforeALimitAndIsCriticalAtIt(t *testing.T) {
	slow := withVoters(1, func(s *QuorumServer) { s.LagSeconds = 0.2 })
	for name, c := range map[string]struct {
		trouble func(*Reading)
		level   Level
		kinds   []Kind
	}{
		"below the limits": {withVoters(3, func(s *QuorumServer) { s.Memory, s.MaxMemory, s.Clients, s.MaxClients, s.Keys = 89, 100, 89, 100, 89 }),
			LevelOK, []Kind{KindOK}},
		"without limits": {withVoters(3, func(s *QuorumServer) { s.Memory, s.Clients = 1<<30, 5000 }), LevelOK, []Kind{KindOK}},
		"near all": {quorumNearLimits, LevelWarning,
			[]Kind{KindQuorumNearlyFull, KindQuorumMaxKeys, KindQuorumMaxClients, KindQuorumUnsaved, KindQuorumSlow, KindQuorumEpochs}},
		"one at max_keys":     {withVoters(1, func(s *QuorumServer) { s.Keys = 100 }), LevelWarning, []Kind{KindQuorumMaxKeys}},
		"most at max_keys":    {withVoters(2, func(s *QuorumServer) { s.Keys = 100 }), LevelCritical, []Kind{KindQuorumMaxKeys}},
		"no room for a proxy": {withVoters(1, func(s *QuorumServer) { s.Clients, s.MaxClients = 3, 5 }), LevelWarning, []Kind{KindQuorumMaxClients}},
		"most time out":       {withVoters(2, func(s *QuorumServer) { s.LagSeconds, s.TimesOut = 0.4, true }), LevelCritical, []Kind{KindQuorumSlow}},
		"one refuses":         {withVoters(1, refusing(voting.NoReplicas)), LevelWarning, []Kind{KindQuorumDegraded}},
		"most are full": {withVoters(2, func(s *QuorumServer) { refusing(voting.OutOfMemory)(s); s.Memory, s.MaxMemory = 2, 1 }),
			LevelCritical, []Kind{KindQuorumRefuses}},
		"the proxy is slow": {all(slow, stalling(manyStalls, 1e9)), LevelWarning, []Kind{KindSlowProxy}},
		"first quarantine":  {firstQuarantine, LevelNotice, []Kind{KindQuorumQuarantine}},
	} {
		list := Diagnose(readingAt(0), readingAt(10, c.trouble))
		var kinds []Kind
		for _, f := range list {
			kinds = append(kinds, f.Kind)
		}
		if list[0].Level != c.level || !slices.Equal(kinds, c.kinds) {
			t.Errorf("%s: %+v", name, list)
		}
	}
}

func TestEmptyQuorumIsOnlyNewIfNobodyKnowsBetter(t *testing.T) {
	planned := func(initialised bool, nodes ...string) func(*Reading) {
		return all(newQuorum, inPool(func(p *api.PoolState) {
			p.Patterns = &api.Patterns{Planned: []api.Pattern{{Quorum: "safe", Nodes: nodes, Initialised: initialised}}}
		}))
	}
	for name, c := range map[string]struct {
		trouble func(*Reading)
		isNew   bool
	}{
		"never seen":        {newQuorum, true},
		"only planned":      {planned(false, "x", "y", "z"), true},
		"other servers":     {planned(true, "u", "v", "w"), true},
		"seen by the proxy": {wipedQuorum, false},
		"seen by the fleet": {planned(true, "x", "y", "z"), false},
	} {
		f := Diagnose(readingAt(0), readingAt(10, c.trouble))[0]
		whole := f.Text + f.Action
		if (f.Kind == KindQuorumNew) != c.isNew || strings.Contains(whole, "quorum init") != c.isNew || strings.Contains(whole, "lost") == c.isNew {
			t.Errorf("%s: %+v", name, f)
		}
	}
}

// backupWithout adds the healthy quorum safe, and a backup that lacks a quorum.
func backupWithout(quorum string) func(*Reading) {
	return all(withQuorum("votes", "votes", "votes"), func(r *Reading) { r.Quorums[0].HasNumbers = true },
		inPool(func(p *api.PoolState) { p.Backups.LacksQuorum = quorum }))
}

func TestBackupWithoutAQuorumIsAWarningWhileItsNumbersAreInUse(t *testing.T) {
	for name, c := range map[string]struct {
		trouble func(*Reading)
		warns   bool
	}{
		"left out":         {backupWithout("safe"), true},
		"saved":            {backupWithout(""), false},
		"quorum removed":   {backupWithout("gone"), false},
		"patterns removed": {all(backupWithout("safe"), func(r *Reading) { r.Quorums[0].HasNumbers = false }), false},
	} {
		found := Diagnose(readingAt(0), readingAt(10, c.trouble))
		if slices.ContainsFunc(found, func(f Finding) bool { return f.Kind == KindBackupLacksQuorum && f.Level == LevelWarning }) != c.warns {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

func TestUnfinishedRestoreOfAQuorumIsNamed(t *testing.T) {
	for _, empty := range []func(*Reading){newQuorum, wipedQuorum} {
		f := Diagnose(readingAt(0), readingAt(10, empty, func(r *Reading) { r.Quorums[0].Restoring = true }))[0]
		if f.Level != LevelCritical || !strings.Contains(f.Action, "restore --only-counters") || strings.Contains(f.Action, "quorum init") {
			t.Errorf("got %+v", f)
		}
	}
}

func TestFleetOnANewQuorumHasLostNothing(t *testing.T) {
	onIt := inPool(func(p *api.PoolState) { p.View, p.Fleet = &api.View{}, &api.FleetState{Store: "quorum"} })
	for _, f := range Diagnose(readingAt(0), readingAt(10, newQuorum, onIt, inState(0, "down", "is not in use yet"))) {
		if whole := f.Text + f.Action; strings.Contains(whole, "lost") || strings.Contains(whole, "restore") {
			t.Errorf("%+v", f)
		}
	}
}
