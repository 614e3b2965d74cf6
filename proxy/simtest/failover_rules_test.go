package simtest

import (
	"io"
	"testing"
)

func (s progressScene) run(seed uint64, trace io.Writer) error {
	return errorOf(runProgress(seed, trace, s.with(false)))
}

func (s failoverScene) run(seed uint64, trace io.Writer) error {
	return errorOf(runFailover(seed, trace, failoverHunt{scene: s}.runs()))
}

func (s failoverScene) runInAFleet(seed uint64, trace io.Writer) error {
	return errorOf(runFailover(seed, trace, failoverHunt{scene: s, fleet: true}.runs()))
}

func TestNodesKeepTheirWritesInRareCases(t *testing.T) {
	playScenes(t, map[string]func(uint64, io.Writer) error{
		"a force within an election": runForceWithinElection,
		"a tie":                      tieScene.run,
		"reused terms":               reusedTermsScene(true).run,
		"a rival's later term":       rivalScene(2).run,
		"stranded stand-ins":         strandedStandInsScene(false).run,
		"emptied in a takeover":      emptiedInATakeover.runInAFleet,
		"a half-marked replica":      halfMarkedReplica.runInAFleet,
	})
}

func TestNodesHealWithoutNeedlessChanges(t *testing.T) {
	playScenes(t, map[string]func(uint64, io.Writer) error{
		"a mute replica, a hung primary": muteAndHungScene.run,
		"an overdue subscription":        overdueSubscriptionScene.run,
		"a hidden replica":               hiddenReplicaScene.run,
		"a full disk at a start":         fullDiskAtAStartScene.run,
		"an unwritable successor":        unwritableSuccessorScene.run,
		"two full disks":                 twoFullDisksScene.run,
		"disks fill in turn":             alternatingDisksScene.run,
		"the last resort":                lastResortScene.run,
		"an idle fleet":                  idleFleetScene.run,
		"a dead coordinator":             deadCoordinatorScene.run,
		"a paused coordinator":           pausedCoordinatorScene.run,
		"members without a plan":         planlessMembersScene.run,
	})
}
