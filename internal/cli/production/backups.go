package production

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/backup"
)

// The units of the daily backup. Only Raft members have them, because a follower cannot make a backup.
const (
	backupService = "ringmain-backup.service"
	backupTimer   = "ringmain-backup.timer"
)

// firstBackupHour is when the first member makes its backup, in UTC.
const firstBackupHour = 2

// keepFlag matches the command of a backupService up to the number of backups, and this number.
var keepFlag = regexp.MustCompile(`(?m)^(ExecStart=.* --keep[ =])(\d+)`)

// KeepBackups makes each member save the pool daily, and keep that many backups. So the loss of a machine neither ends the backups nor
// takes them all along. Existing units keep their edits.
func (s *Setup) KeepBackups(keep int) error {
	if keep < 1 || keep > backup.MaxKeep {
		return fmt.Errorf("--keep-backups must be 1 to %d, is %d", backup.MaxKeep, keep)
	}
	members := slices.DeleteFunc(slices.Clone(s.Hosts), func(host string) bool { return !s.IsMember(host) })
	for i, host := range members {
		f := s.folders[host]
		switch service, exists := f[backupService]; {
		case !exists:
			f[backupService] = file{render("backup.service", "@KEEP@", strconv.Itoa(keep)), plain}
		case keepFlag.MatchString(service.text):
			f[backupService] = file{keepFlag.ReplaceAllString(service.text, "${1}"+strconv.Itoa(keep)), service.mode}
		default:
			return fmt.Errorf("%s of %s has no --keep to change: edit it, or delete it", backupService, host)
		}
		if _, exists := f[backupTimer]; !exists {
			hour := firstBackupHour + i*24/len(members)
			f[backupTimer] = file{render("backup.timer", "@HOUR@", fmt.Sprintf("%02d", hour%24)), plain}
		}
	}
	for _, f := range s.folders {
		if script := f["install.sh"]; !strings.Contains(script.text, backupTimer) {
			f["install.sh"] = file{script.text + "\n" + render("install.sh.backup"), script.mode}
		}
	}
	return nil
}

// BackupsOf says what a host does about backups, such as "daily, keeps 7". It returns "" if the host has no timer.
func (s *Setup) BackupsOf(host string) string {
	f := s.folders[host]
	if _, exists := f[backupTimer]; !exists {
		return ""
	}
	if match := keepFlag.FindStringSubmatch(f[backupService].text); match != nil {
		return "daily, keeps " + match[2]
	}
	return "as edited"
}
