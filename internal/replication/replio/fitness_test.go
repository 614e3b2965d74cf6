package replio

import (
	"strings"
	"testing"

	"ringmain/internal/state/advice"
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
		why, err := hasHarmfulSetting(func(args ...string) ([]byte, error) {
			if args[2] != words[0] {
				return []byte("*0\r\n"), nil
			}
			return resp.AppendCommand(nil, words...), nil
		})
		reason := advice.Clause(advice.Subject{}, why)
		if err != nil || (reason != "") != harms || harms && !strings.Contains(reason, "("+setting+")") {
			t.Errorf("%s: %q, %v", setting, reason, err)
		}
	}
}
