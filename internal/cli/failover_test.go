package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/api"
)

func (f *fakeOperator) FailOver(ctx context.Context, pool, node string, request api.Failover) (api.FailedOver, error) {
	if f.machines != nil {
		return f.machines.failOver(ctx, pool, node, request)
	}
	f.requests = append(f.requests, fmt.Sprintf("failover %s %s %v", pool, node, request))
	if request.Force {
		api.TellCosts(ctx, []api.Cost{{Pool: pool, Kind: api.CostLost, Text: "Writes are lost."}})
	}
	if request.From == "h:2" {
		return api.FailedOver{Done: true, Former: "h:1", Primary: "h:1"}, f.err
	}
	return api.FailedOver{Done: true, Former: "h:1", Primary: "h:2"}, f.err
}

func TestFailoverAndReplicasReachTheRunningProgram(t *testing.T) {
	for line, want := range map[string][2]string{
		"failover a":                       {"failover main a {  false}", "main/a: the primary is h:2, in place of h:1\n"},
		"failover rest b":                  {"failover rest b {  false}", "rest/b: the primary is h:2"},
		"failover rest/b --from h:2":       {"failover rest b {h:2  false}", "rest/b: the primary is h:1, as before\n"},
		"failover main a --to h:2 --force": {"failover main a { h:2 true}", "warning: Writes are lost.\nmain/a: the primary is h:2"},

		"servers main add c h:3 --replica h:4 --replica h:5": {"add main c h:3 1 true,h:4,h:5", "FROM"},
		"servers main replicas a h:4 h:5":                    {"replicas main a  0 true,h:4,h:5", "The node can get these replicas"},
		"servers main replicas a none --yes":                 {"replicas main a  0 false", "The list has changed"},
	} {
		t.Run(line, func(t *testing.T) {
			f := &fakeOperator{}
			startAPI(t, f, token, token)
			code, stdout, stderr := callHere(t, strings.Fields(line)...)
			if code != ExitOK || !strings.HasPrefix(stdout, want[1]) || strings.Join(f.requests, ",") != want[0] {
				t.Errorf("exit code %d, %q, %q, requests %q", code, stdout, stderr, f.requests)
			}
		})
	}
}

func TestAmbiguousFailoverSendsNothing(t *testing.T) {
	f := &fakeOperator{}
	startAPI(t, f, token, token)
	expectFailure(t, "several pools have a node", "failover", "b")
	for _, line := range []string{"failover", "failover a --force", "failover a --from=", "failover main a h:1",
		"servers main replicas a", "servers main remove a --replica h:1"} {
		if code, _, stderr := callHere(t, strings.Fields(line)...); code != ExitUsage {
			t.Errorf("%s: exit code %d, %q", line, code, stderr)
		}
	}
	if len(f.requests) > 0 {
		t.Errorf("requests: %q", f.requests)
	}
}

func TestServersAndTopShowRolesStatesAndLag(t *testing.T) {
	r := &api.Replication{Copies: 1, MinCopies: 1, Replicas: []api.Replica{
		{Address: "h:2", State: api.ReplicaJoining, LagBytes: new(int64(2048))},
		{Address: "h:3", State: api.ReplicaOut, Reason: "does not answer"},
	}}
	startAPI(t, &fakeOperator{replication: r}, token, token)
	_, stdout, _ := callHere(t, "servers", "main")
	figures := &topFigures{PoolList: api.PoolList{Pools: []api.PoolState{
		{Name: "main", Servers: []api.ServerState{{Node: "a", State: "up", Replication: r}}},
	}}}
	load := figures.since(&topFigures{}).servers
	screen := strings.Join(newTopTable(load, 100).lines(load[0]), "\n")
	for text, wants := range map[string][]string{
		stdout: {"a 10.0.0.1:6379 1 up 25.0% primary -", "a h:2 - joining - replica 2.0KiB", "Node a has only one copy",
			"Replica h:3 of node a does not answer"},
		screen:           {"has only one copy", "replica h:2: joining, lag 2.0KiB", "replica h:3: out, does not answer"},
		load[0].String(): {"- 1 2048"},
	} {
		for _, want := range wants {
			if !strings.Contains(strings.Join(strings.Fields(text), " "), want) {
				t.Errorf("%q is missing in\n%s", want, text)
			}
		}
	}
}
