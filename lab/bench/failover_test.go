package main

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestEachFaultHasANameOfItsOwn(t *testing.T) {
	names := slices.Sorted(slices.Values(faultNames()))
	if len(slices.Compact(slices.Clone(names))) != len(names) {
		t.Errorf("the faults are %v", names)
	}
	err := run(t.Context(), strings.Fields("-failover -only nonsense"))
	if err == nil || !strings.Contains(err.Error(), "machine,coordinator,shutdown") {
		t.Errorf("the error for an unknown fault is %v", err)
	}
}

func TestAMachineHasAPrimaryThePreviousReplicaAndAMember(t *testing.T) {
	s := &site{}
	for range machineCount {
		s.primaries, s.replicas = append(s.primaries, &redistest.Server{}), append(s.replicas, &redistest.Server{})
		s.targets = append(s.targets, &target{server: &redistest.Server{}})
	}
	if !slices.Equal(s.processesOn(0), []*redistest.Server{s.primaries[0], s.replicas[2], s.targets[0].server}) {
		t.Error("machine 0 has other processes")
	}
	if got := nodesAround(2); got != [...]int{2, 1, 0} {
		t.Errorf("the nodes around machine 2 are %v", got)
	}
	if s.targets = s.targets[:1]; len(s.processesOn(0)) != 2 {
		t.Error("a sole proxy is on machine 0")
	}
}

func TestASystemThatDoesNotRecoverIsAResult(t *testing.T) {
	if got := timeUntil(t.Context(), time.Now().Add(-longestOutage), func() bool { return false }).String(); got != "needs an operator" {
		t.Errorf("the time is %q", got)
	}
	w := &writers{all: []*writer{{acknowledged: []string{"a", "b"}}}}
	if got, err := lossOf(t.Context(), w, time.Now()); got != "0 of 0 lost, 2 more not checked" || err != nil {
		t.Errorf("the loss is %q, %v", got, err)
	}
}

func TestLostWritesAreCountedOnEachClientsNode(t *testing.T) {
	nodes := []*redistest.Server{redistest.Start(t), redistest.Start(t)}
	d := &deployment{tags: []string{"{a}", "{b}"}, locate: func(client int) string { return nodes[client].Addr() }}
	w, err := startWriters(t.Context(), d, false)
	if err != nil {
		t.Fatal(err)
	}
	w.stop()
	if _, err := nodes[1].Do("FLUSHALL"); err != nil {
		t.Fatal(err)
	}
	if r, err := w.result(t.Context()); r.lost != len(w.all[1].acknowledged) || r.acknowledged < firstKeys || err != nil {
		t.Errorf("%v, %v", r, err)
	}
}

func TestClientsTurnAwayFromADeadSentinel(t *testing.T) {
	d := &directory{servers: []*redistest.Server{redistest.Start(t), redistest.Start(t)}}
	if err := d.servers[0].Stop(); err != nil {
		t.Fatal(err)
	}
	if reply := d.ask("PING"); reply != nil || d.failed.Load() != 1 {
		t.Fatalf("the reply is %v after %d failures", reply, d.failed.Load())
	}
	d.servers[0] = nil // asking it again would panic
	if reply := d.ask("PING"); reply != "PONG" {
		t.Errorf("the next reply is %v", reply)
	}
}

func TestDeathOfTheCoordinatorsMachineIsReportedForEachNode(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	o, err := parse(nil)
	if err != nil {
		t.Fatal(err)
	}
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	var report strings.Builder
	if err := reportMachineFault(t.Context(), &report, binary, failoverSystems[:2], machineFaults[1]); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`---\|\n\| Ringmain, fleet (\| [\d.]+ s ){3}\| 0 of \d+ lost \|\n$`).MatchString(report.String()) {
		t.Errorf("the report is:\n%s", &report)
	}
}

func TestFullRestartOfSentinelIsReportedWithBothTimes(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	var report strings.Builder
	if err := reportMachineFault(t.Context(), &report, "", failoverSystems[2:3], machineFaults[2]); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`\| Sentinel (\| [\d.]+ s ){2}\| \d+ of \d+ lost \|\n$`).MatchString(report.String()) {
		t.Errorf("the report is:\n%s", &report)
	}
}

func TestStarvedMachinesRunAgainAfterTheirRelief(t *testing.T) {
	server := redistest.Start(t)
	answers := func(within time.Duration) bool {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return redistest.AnswersPing(ctx, server.Addr()) == nil
	}
	relieve := starve(t.Context(), [][]*redistest.Server{{server}})
	stalls := await(t.Context(), "the server stands still", func() bool { return !answers(starvedRun) })
	if err := errors.Join(stalls, relieve()); err != nil {
		t.Fatal(err)
	}
	if !answers(longestOutage) {
		t.Error("the server stays stopped")
	}
}
