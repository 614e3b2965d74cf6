package replio

import (
	"errors"
	"strings"

	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
)

// saveCopy carries out replset.SaveCopy.
func saveCopy(ask remote.Asker) (skipped bool, _ error) {
	mode, err := ask.Setting(replset.ShieldSetting)
	if err != nil || mode == "" || mode == "disabled" {
		return err == nil || remote.IsRefusal(err), err
	}
	err = ask.Do("BGSAVE")
	reply, _ := errors.AsType[remote.ReplyError](err)
	forkFails := strings.TrimSpace(string(reply)) == "ERR" // that reply has no text
	return remote.IsRefusal(err) && !forkFails, err
}
