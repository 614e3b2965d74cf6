package serverinfo

import "testing"

func TestSavingIsOnlyWhatTheServerTells(t *testing.T) {
	rules, noRules := map[string]string{"save": "3600 1"}, map[string]string{"save": ""}
	for _, c := range []struct {
		info     Info
		settings map[string]string
		want     Saving
		failed   bool
	}{
		{"aof_enabled:1\r\naof_last_write_status:ok\r\n", nil, SavesAppendOnly, false},
		{"aof_enabled:1\r\naof_last_write_status:err\r\n", rules, SavesAppendOnly, true},
		{"aof_enabled:1\r\naof_last_bgrewrite_status:err\r\n", noRules, SavesAppendOnly, true},
		{"aof_enabled:0\r\nrdb_last_bgsave_status:ok\r\naof_last_write_status:err\r\n", rules, SavesSnapshots, false},
		{"aof_enabled:0\r\nrdb_last_bgsave_status:err\r\n", rules, SavesSnapshots, true},
		{"aof_enabled:0\r\n", noRules, SavesNothing, false},
		{"aof_enabled:0\r\n", nil, "", false},
		{"", noRules, "", false},
	} {
		if got, failed := c.info.Saving(c.settings), c.info.SaveFailed(); got != c.want || failed != c.failed {
			t.Errorf("%q with %v: %q, failed: %v", c.info, c.settings, got, failed)
		}
	}
}
