package replio

import (
	"errors"
	"fmt"
	"testing"

	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// Package replset takes the hash of "" for a server whose statistics have never been reset.
func TestOnlyAResetOfTheStatisticsHasAName(t *testing.T) {
	never := state.ShortHash("")
	if resetIn("cmdstat_get:calls=1") != never || resetIn("cmdstat_config|resetstat:calls=1") == never {
		t.Error("resetIn does not tell a server with a reset from one without")
	}
}

func TestServerThatRefusesTheHandshakeIsAlive(t *testing.T) {
	for err, want := range map[error]state.Code{
		fmt.Errorf("%w (SELECT 9: ERR DB index is out of range)", remote.ErrHandshakeRefused): state.AnswersWithError,
		fmt.Errorf("%w (AUTH: WRONGPASS invalid password)", remote.ErrHandshakeRefused):       state.WrongPassword,
		errors.New("is unreachable"): "",
	} {
		if got := lifeIn(err); got != want {
			t.Errorf("%v: %q, want %q", err, got, want)
		}
	}
}

func TestOnlyValkey9AnswersWhileItsDiskHoldsUpACopy(t *testing.T) {
	for version, want := range map[string]bool{"valkey_version:9.0.3": true, "valkey_version:8.1.0": false, "redis_version:9.0.0": false} {
		info := version + "\r\nrun_id:r\r\nmaster_replid:h\r\nrole:slave\r\nmaster_sync_in_progress:1\r\n"
		if got := poll(answering(map[string]string{"INFO": bulkOf(info)}), "b"); got.Err != nil || got.MayAwaitDisk != want {
			t.Errorf("%s: %+v", version, got)
		}
	}
}
