package production

import (
	"fmt"
	"regexp"
	"strconv"

	"ringmain/internal/backup"
)

// The units of the daily backup. Only Raft members have them, because a follower cannot make a backup.
const (
	BackupService = "ringmain-backup.service"
	BackupTimer   = "ringmain-backup.timer"
)

// firstBackupHour is when the first member makes its backup, in UTC.
const firstBackupHour = 2

// keepFlag matches the command of a BackupService up to the number of backups, and this number.
var keepFlag = regexp.MustCompile(`(?m)^(ExecStart=.* --keep[ =])(\d+)`)

// KeepBackups makes each member save the pool daily, and keep that many backups. So the loss of a machine neither ends the backups nor
// takes them all along. Existing units keep their edits.
func (s *Setup) KeepBackups(keep int) error {
	if keep < 1 || keep > backup.MaxKeep {
		return fmt.Errorf("--keep-backups must be 1 to %d, is %d", backup.MaxKeep, keep)
	}
	members := s.members()
	for i, host := range members {
		f := s.folders[host]
		switch service, exists := f[BackupService]; {
		case !exists:
			f[BackupService] = file{render("backup.service", "@KEEP@", strconv.Itoa(keep)), plain}
		case keepFlag.MatchString(service.text):
			f[BackupService] = file{keepFlag.ReplaceAllString(service.text, "${1}"+strconv.Itoa(keep)), service.mode}
		default:
			return fmt.Errorf("%s of %s has no --keep to change: edit it, or delete it", BackupService, host)
		}
		if _, exists := f[BackupTimer]; !exists {
			f[BackupTimer] = backupTimer(i, len(members))
		}
	}
	return nil
}

// backupTimer returns the timer of the member with an index, among so many.
func backupTimer(index, members int) file {
	hour := firstBackupHour + index*24/members
	return file{render("backup.timer", "@HOUR@", fmt.Sprintf("%02d", hour%24)), plain}
}

// BackupsOf says what a host does about backups, such as "daily, keeps 7". It returns "" if the host has no timer.
func (s *Setup) BackupsOf(host string) string {
	f := s.folders[host]
	if _, exists := f[BackupTimer]; !exists {
		return ""
	}
	if match := keepFlag.FindStringSubmatch(f[BackupService].text); match != nil {
		return "daily, keeps " + match[2]
	}
	return "as edited"
}
