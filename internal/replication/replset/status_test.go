package replset

import "testing"

func TestAServerWithoutAMarkerIsOnlyOverwrittenByThePrimaryOfItsData(t *testing.T) {
	primary := Status{ReplID: "h", Offset: 100, PreviousReplID: "before", ForkedAt: 10}
	for name, test := range map[string]struct {
		server  Status
		foreign bool
	}{
		"a stranger":                      {Status{ReplID: "other"}, true},
		"a replica without a link":        {Status{IsReplica: true, ReplID: "h", Offset: 90}, false},
		"the former primary":              {Status{ReplID: "before", Offset: 12}, false},
		"a replica that is detached":      {Status{ReplID: "own", Offset: 90, PreviousReplID: "h", ForkedAt: 90}, false},
		"one that has taken writes since": {Status{ReplID: "own", Offset: 95, PreviousReplID: "h", ForkedAt: 90}, true},
	} {
		test.server.Keys = 1
		if reason := test.server.UnrelatedTo(&primary); (!reason.IsZero()) != test.foreign {
			t.Errorf("%s: %+v", name, reason)
		}
	}
}
