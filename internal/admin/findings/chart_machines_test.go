package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
)

// onMachines gives a member of the chart the scaler's answer. Each Pod is written as POD=MACHINE, without the release's name.
func onMachines(pods string) func(*Reading) {
	return func(r *Reading) {
		if !r.Site.InChart() || !r.Site.IsMember() {
			return
		}
		r.Machines = api.Machines{}
		for pair := range strings.FieldsSeq(pods) {
			pod, machine, _ := strings.Cut(pair, "=")
			r.Machines["ringmain-"+pod] = machine
		}
	}
}

func TestMachineWithAMajorityIsReportedIfTheReleaseUsesOthers(t *testing.T) {
	const apart = "0=x 1=y 2=z "
	quorumOfFive := func(r *Reading) {
		withQuorum(slices.Repeat([]string{"votes"}, 5)...)(r)
		for i := range r.Quorums[0].Servers {
			r.Quorums[0].Servers[i].Node = fmt.Sprintf("ringmain-quorum-%d.ringmain-quorum.prod.svc:6379", i)
		}
	}
	for name, c := range map[string]struct {
		setup, pods     string
		level           Level
		cordoned, moved string
	}{
		"no answer":                  {setup: "durable"},
		"one machine":                {setup: "durable", pods: "0=x 1=x 2=x redis-a-0=x redis-b-0=x"},
		"all apart":                  {setup: "durable", pods: apart + "redis-a-0=x redis-b-0=y redis-a-1=x redis-b-1=z"},
		"most Pods are not there":    {setup: "durable", pods: "0=x redis-a-0=y"},
		"a cache's servers together": {setup: "cache", pods: apart + "redis-0=x redis-1=x redis-2=x"},
		"two of five":                {setup: "cache", pods: apart + "quorum-0=x quorum-1=x quorum-2=y quorum-3=y quorum-4=z"},

		"two members":         {"durable", "0=x 1=x 2=y redis-a-0=z", LevelWarning, "x y", "1"},
		"all members":         {"cache", "0=x 1=x 2=x redis-0=y", LevelWarning, "x", "2"},
		"two machines":        {"durable", "0=x 1=y 2=y redis-a-0=x redis-b-0=y", LevelNotice, "x y", "2"},
		"three of five":       {"cache", apart + "quorum-0=x quorum-1=x quorum-2=x quorum-3=y quorum-4=z", LevelWarning, "x", "quorum-2"},
		"what can move first": {"durable", "0=x 1=y 2=y redis-a-1=x redis-b-1=x", LevelWarning, "x", "redis-b-1"},
	} {
		f := Diagnose(readingAt(0), readingAt(10, inChart("ringmain-1", c.setup), quorumOfFive, onMachines(c.pods)))[0]
		steps := "`kubectl cordon " + c.cordoned + "` and `kubectl -n prod delete pod ringmain-" + c.moved + "`"
		if f.Level != c.level || c.level != LevelOK && (f.Kind != KindSharedMachine || !strings.Contains(f.Action, steps)) {
			t.Errorf("%s: level %d: %s %s", name, f.Level, f.Text, f.Action)
		}
	}
}
