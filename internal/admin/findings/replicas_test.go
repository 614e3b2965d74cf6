package findings

import (
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

func TestJoiningReplicaThatCannotConnectGetsItsAddressAndFix(t *testing.T) {
	for want, c := range map[string]state.Condition{
		"db1:7001, because it gets no answer: open port 7001 between the servers, for IPv4 and IPv6. It also tries 10.0.0.1:7001": {
			Address: "db1:7001", OtherServers: "10.0.0.1:7001", Cause: state.NoAnswer,
		},
		"[fd00::1]:1, because it gets no answer: open port 1 between the servers, for IPv6": {Address: "[fd00::1]:1", Cause: state.NoAnswer},
		"db1:1, because it cannot resolve that name, or is refused":                         {Address: "db1:1", Cause: state.RefusesConnections},
		"10.0.0.1:1, because it is refused, or reaches another server there":                {Address: "10.0.0.1:1", Cause: state.RefusesConnections},
		"the primary has lost its account":                                                  {Cause: state.WrongPassword},
		"tls-ca-cert-file":                                                                  {Cause: state.TLSFails},
		"set tls-replication yes":                                                           {Name: "tls-replication", Detail: "no"},
		"set tls-replication no":                                                            {Name: "tls-replication", Detail: "yes"},
		"listens on loopback (bind ::1)":                                                    {Name: "bind", Detail: "::1"},
		"password, or set protected-mode no":                                                {Name: "protected-mode", Detail: "yes"},
	} {
		c.Code = state.CannotConnect
		joins := inNode(func(n *api.Replication) { n.Replicas[0].Condition, n.Replicas[0].Reason = c, advice.Clause(nodeA, c) })
		f := Diagnose(readingAt(0), readingAt(10, durably, withReplica(api.ReplicaJoining), joins))[0]
		if f.Level != LevelWarning || !strings.Contains(f.Action, want) || !strings.Contains(f.Action, "A replica cannot connect") ||
			strings.Contains(f.Action, "buffer") {
			t.Errorf("got %+v, want %q", f, want)
		}
	}
}

func TestBuffersAreOnlyBlamedAfterACopyHasBrokenOff(t *testing.T) {
	for _, last := range []state.Code{"", state.Lagging, state.CopyFails} {
		dropped := inNode(func(n *api.Replication) {
			if last != "" {
				n.Replicas[1].Setbacks = &api.Setbacks{Count: 1, Condition: state.Condition{Code: last}}
			}
		})
		f := Diagnose(readingAt(0), readingAt(10, durably, withReplica(api.ReplicaJoining), dropped))[0]
		if !strings.Contains(f.Action, "look in its log") || strings.Contains(f.Action, "buffer") != (last == state.CopyFails) {
			t.Errorf("after %q: %s", last, f.Action)
		}
	}
}
