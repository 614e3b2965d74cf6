package topology

import (
	"strings"
	"testing"

	"ringmain/resp"
)

func TestSettingsThatWouldDefeatAFailoverAreRefused(t *testing.T) {
	for setting, harms := range map[string]bool{
		"repl-diskless-load flushdb":   true,
		"repl-diskless-load swapdb":    false,
		"replica-serve-stale-data no":  true,
		"replica-serve-stale-data yes": false,
		"min-replicas-to-write 1":      true,
		"min-replicas-to-write 0":      false,
	} {
		words := strings.Fields(setting)
		reason, err := hasHarmfulSetting(func(args ...string) ([]byte, error) {
			if args[2] != words[0] {
				return []byte("*0\r\n"), nil
			}
			return resp.AppendCommand(nil, words...), nil
		})
		if err != nil || (reason != "") != harms || harms && !strings.Contains(reason, "("+setting+")") {
			t.Errorf("%s: %q, %v", setting, reason, err)
		}
	}
}

func TestAServerWithoutAMarkerIsOnlyOverwrittenByThePrimaryOfItsData(t *testing.T) {
	primary := replicationStatus{history: "h", offset: 100, previous: "before", forkedAt: 10}
	for name, test := range map[string]struct {
		server  replicationStatus
		foreign bool
	}{
		"a stranger":                      {replicationStatus{history: "other"}, true},
		"a replica without a link":        {replicationStatus{isReplica: true, history: "h", offset: 90}, false},
		"the former primary":              {replicationStatus{history: "before", offset: 12}, false},
		"a replica that is detached":      {replicationStatus{history: "own", offset: 90, previous: "h", forkedAt: 90}, false},
		"one that has taken writes since": {replicationStatus{history: "own", offset: 95, previous: "h", forkedAt: 90}, true},
	} {
		test.server.keys = 1
		if reason := test.server.foreignData(&primary); (reason != "") != test.foreign {
			t.Errorf("%s: %q", name, reason)
		}
	}
}
