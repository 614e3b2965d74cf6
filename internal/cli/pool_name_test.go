package cli

import (
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/state"
)

func TestOnlyPoolNeedsNoName(t *testing.T) {
	for _, c := range []struct{ only, line, request, complaint string }{
		{"main", "adopt --empty", "adopt main true", ""},
		{"main", "move --cancel", `move main {"cancel":true`, ""},
		{"main", "servers", "", ""},
		{"main", "servers add c h:1 --weight 2 --yes", "add main c h:1 2 false", ""},
		{"main", "servers remove b", "remove main b  0 true", ""},
		{"main", "servers replicas a h:2 --yes", "replicas main a  0 false,h:2", ""},
		{"main", "servers main remove add --yes", "remove main add  0 false", ""},
		{"main", "servers add", "", "add: missing argument NAME"},
		{"main", "servers add redis://h:1 --yes", "", "add: write HOST:PORT instead of a URL"},
		{"main", "servers remvoe b --yes", "", `"remvoe"`},
		{"main", "servers remove main b --yes", "", `unexpected argument "b"`},
		{"main", "servers move remove b --yes", "", "there is no pool move"},

		// A name is passed on as it is, and Ringmain refuses an unknown one.
		{"main", "adopt mian --empty", "adopt mian true", ""},
		{"main", "adopt  --empty", "adopt  true", ""},
		{"main", "servers mian remove b --yes", "remove mian b  0 false", ""},

		{"add", "servers add", "", ""},
		{"reset", "servers reset", "", ""},
		{"add", "servers add remove b --yes", "remove add b  0 false", ""},
		{"add", "servers add add c h:1 --yes", "add add c h:1 1 false", ""},
		{"add", "servers remove b --yes", "remove add b  0 false", ""},
		{"add", "servers add remvoe b --yes", "", "add is also the name of a pool"},
		{"remove", "servers remove b --yes", "", "remove is also the name of a pool"},

		{"", "adopt --empty", "", "missing argument POOL: write main or rest"},
		{"", "clean --yes", "", "missing argument POOL"},
		{"", "rehome --yes", "", "missing argument POOL"},
		{"", "move --cancel", "", "missing argument POOL"},
		{"", "servers remove c --yes", "", "missing argument POOL"},
	} {
		t.Run(c.only+": "+c.line, func(t *testing.T) {
			f := &fakeOperator{only: c.only}
			startAPI(t, f, token, token)
			code, _, stderr := callHere(t, strings.Split(c.line, " ")...)
			want := ExitOK
			if c.complaint != "" {
				want = ExitUsage
			}
			got := strings.Join(f.requests, ",")
			if code != want || !strings.Contains(stderr, c.complaint) || !strings.HasPrefix(got, c.request) || c.request == "" && got != "" {
				t.Errorf("exit code %d, requests %q, errors %q", code, got, stderr)
			}
		})
	}
}

func TestCommandsTakeTheOnlyPoolThatFits(t *testing.T) {
	replicated := &api.Replication{Replicas: []api.Replica{{Address: "h:2", State: api.ReplicaInSync}}}
	pools := []api.PoolState{
		{Name: "cache", Setup: api.SetupCache, Managed: true, Move: &move.Status{Phase: move.Copying},
			Servers: []api.ServerState{{Node: "a", Condition: state.Condition{Code: state.ForeignData, Unadopted: true}}}},
		{Name: "main", Setup: api.SetupDurable, Managed: true, Move: &move.Status{Phase: move.Done},
			Servers: []api.ServerState{{Node: "a", State: "up", Replication: replicated}}},
	}
	for line, want := range map[string]string{
		"failover a": "failover main a", "rebuild a h:2": "rebuild main a", "rehome": "rehome main", "adopt": "adopt cache false",
		"move --cancel": "move cache", "move": "\npool main:", "servers": "\nPool main:\n",
		"adopt --empty": "missing argument POOL", "clean --yes": "missing argument POOL", "servers remove a --yes": "missing argument POOL",
		"drain a": "write cache/a or main/a",
	} {
		t.Run(line, func(t *testing.T) {
			f := &fakeOperator{pools: pools}
			startAPI(t, f, token, token)
			_, stdout, stderr := callHere(t, strings.Fields(line)...)
			if got := strings.Join(f.requests, ",") + stdout + stderr; !strings.Contains(got, want) {
				t.Errorf("no %q in %s", want, got)
			}
		})
	}
}
