package admin

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
)

func (operator *fakeOperator) FailOver(ctx context.Context, pool, node string, f api.Failover) (api.FailedOver, error) {
	return api.FailedOver{Done: true, Former: "h:1", Primary: "h:2"}, operator.record(ctx, "failover", pool, node, fmt.Sprint(f))
}

func TestFailoverNeedsTheTokenAndValidParameters(t *testing.T) {
	const path = "/api/pools/main/nodes/a/failover"
	for query, want := range map[string]string{
		"":                    "failover main a {  false}",
		"?from=h:1":           "failover main a {h:1  false}",
		"?to=h:2&force=true":  "failover main a { h:2 true}",
		"?to=h:2&force=maybe": "",
		"?to=h:2&to=h:3":      "",
		"?from=":              "",
		"?form=h:1":           "",
	} {
		operator := &fakeOperator{}
		a, _ := newOperatedAdmin(operator, rightToken)
		if w := postChange(a, path+query, "Bearer wrong"); w.Code != 401 || operator.requests != nil {
			t.Errorf("%s with a wrong token: %d %s", query, w.Code, w.Body)
		}
		w := postChange(a, path+query, "Bearer "+rightToken)
		if got := strings.Join(operator.requests, ","); got != want || (w.Code == 200) != (want != "") {
			t.Errorf("%s: %d %s, asked %q", query, w.Code, w.Body, got)
		}
	}
}

func TestNodeWithTooFewCopiesIsAFinding(t *testing.T) {
	inSync := api.Replica{Address: "r:1", State: api.ReplicaInSync}
	joining := api.Replica{Address: "r:2", State: api.ReplicaJoining}
	dead := api.Replica{Address: "r:3", State: api.ReplicaOut, Reason: "refuses connections"}
	for _, c := range []struct {
		copies, minCopies int
		replicas          []api.Replica
		level             findings.Level
		kind, says        string
	}{
		{2, 2, []api.Replica{inSync}, findings.LevelOK, "ok", "all 3 nodes are up, with 4 servers"},
		{1, 1, []api.Replica{dead}, findings.LevelWarning, "one_copy", "Replica r:3 of node a refuses connections. Start it"},
		{1, 1, []api.Replica{joining}, findings.LevelWarning, "one_copy", "Replica r:2 of node a is joining. If it does not catch up"},
		{1, 1, nil, findings.LevelWarning, "one_copy", "Give node a a replica"},
		{1, 2, []api.Replica{dead}, findings.LevelCritical, "too_few_copies", "writes are refused"},
		{2, 1, []api.Replica{inSync, dead}, findings.LevelWarning, "replica_out", "r:3"},
		{2, 1, []api.Replica{inSync, joining}, findings.LevelNotice, "replica_joins", "catching up"},
	} {
		r := readingAt(10, func(r *findings.Reading) {
			r.Pools[0].Servers[0].Replication = &api.Replication{Copies: c.copies, MinCopies: c.minCopies, Replicas: c.replicas}
		})
		found := findings.Diagnose(readingAt(0), r)
		if f := found[0]; len(found) != 1 || f.Level != c.level || string(f.Kind) != c.kind || !strings.Contains(f.Text+" "+f.Action, c.says) {
			t.Errorf("%+v: %+v", c, found)
		}
	}
}

func (operator *fakeOperator) Rebuild(ctx context.Context, pool, node, address string, preview bool) (api.Rebuilt, error) {
	return api.Rebuilt{Done: !preview}, operator.record(ctx, "rebuild", pool, node, address, fmt.Sprint(preview))
}

func TestRebuildNeedsTheTokenAndValidParameters(t *testing.T) {
	for path, want := range map[string]string{
		"nodes/a/rebuild?address=h:2":              "rebuild main a h:2 false",
		"nodes/a/rebuild?address=h:2&preview=true": "rebuild main a h:2 true",
		"nodes/a/rebuild?address=h:2&prevew=true":  "",
		"nodes/a/rebuild?address=h:2&address=h:3":  "",
		"nodes/a/rebuild":                          "",
	} {
		operator := &fakeOperator{}
		a, _ := newOperatedAdmin(operator, rightToken)
		if w := postChange(a, "/api/pools/main/"+path, "Bearer wrong"); w.Code != 401 || operator.requests != nil {
			t.Errorf("%s with a wrong token: %d %s", path, w.Code, w.Body)
		}
		w := postChange(a, "/api/pools/main/"+path, "Bearer "+rightToken)
		if got := strings.Join(operator.requests, ","); got != want || (w.Code == 200) != (want != "") {
			t.Errorf("%s: %d %s, asked %q", path, w.Code, w.Body, got)
		}
	}
}

func TestAllCopiesOnOneMachineAreANotice(t *testing.T) {
	found := findings.Diagnose(readingAt(0), readingAt(10, func(r *findings.Reading) {
		replicas := []api.Replica{{Address: "db:2", State: api.ReplicaInSync}}
		r.Pools[0].Servers[0].Replication = &api.Replication{Copies: 2, MinCopies: 1, OneMachine: "db", Replicas: replicas}
	}))
	if f := found[0]; len(found) != 1 || f.Kind != "one_machine" || f.Level != findings.LevelNotice || !strings.Contains(f.Action, "If db fails") {
		t.Errorf("%+v", found)
	}
}
