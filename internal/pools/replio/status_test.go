package replio

import (
	"testing"

	"ringmain/internal/pools/state"
)

// Package replset takes the hash of "" for a server whose statistics have never been reset.
func TestOnlyAResetOfTheStatisticsHasAName(t *testing.T) {
	never := state.ShortHash("")
	if resetIn("cmdstat_get:calls=1") != never || resetIn("cmdstat_config|resetstat:calls=1") == never {
		t.Error("resetIn does not tell a server with a reset from one without")
	}
}
