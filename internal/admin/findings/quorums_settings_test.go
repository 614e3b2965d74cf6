package findings

import (
	"strings"
	"testing"

	"ringmain/internal/consensus/voting"
)

func TestServersWithoutCONFIGGetTheWayForHostedServers(t *testing.T) {
	for name, causes := range map[string][]voting.Cause{
		"all servers":         {voting.NoConfig, voting.NoConfig, voting.NoConfig},
		"one in use":          {"", voting.NoConfig, ""},
		"all but the first":   {voting.NoIdentity, voting.NoConfig, voting.NoConfig},
		"one of a new quorum": {voting.NoIdentity, voting.NoConfig, voting.NoIdentity},
	} {
		q := Quorum{Name: "safe", Majority: 2}
		for _, cause := range causes {
			s := QuorumServer{Node: "q", State: voting.StateBarred, Cause: cause, Reason: "has " + string(cause)}
			if cause == "" {
				s.State = voting.StateVotes
				q.Voting++
			}
			q.Servers = append(q.Servers, s)
		}
		if got := diagnoseVotes(&Reading{}, q)[0].todo.text; !strings.Contains(got, "has no_config") || !strings.Contains(got, "If your servers are hosted") {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestProxyWithAShorterMaxTTLIsNotSaidToRefuseKeys(t *testing.T) {
	found := diagnoseQuorumSettings(&Reading{}, Quorum{Name: "safe", Difference: voting.LongerTTL})
	if len(found) != 1 || !strings.Contains(found[0].Text, "goes on with its own limit, but repairs no server") {
		t.Errorf("%+v", found)
	}
}
