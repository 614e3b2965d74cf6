package findings

import (
	"fmt"
	"time"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/move"
)

// checkBackups reports a missing backup, a fall in the number of keys, and an incomplete restore. now is the time of the reading.
func (d *poolFindings) checkBackups(now time.Time) {
	b := d.Backups
	utc := func(t time.Time) string { return t.UTC().Format(time.DateTime) + " UTC" }
	dismiss := func(kind string) string { return d.command("dismiss %s --pool %s", kind, d.Name) }
	if HasIncompleteRestore(&d.PoolState) {
		d.add(LevelWarning, "restore_incomplete",
			fmt.Sprintf("A restore into pool %s began at %s, and is incomplete: keys of %s may be missing.",
				d.Name, utc(b.Restores[0].Began), b.Restores[0].Source()),
			"Unless its command still runs, it was interrupted: run "+d.proxies.restore("`ringmain restore`")+
				" again with the same files and --yes, and only then start the applications. "+
				"To do without the remaining keys, run "+dismiss("restore_incomplete")+". "+d.runbook("Restore a backup"))
	}
	if b.IsOverdue(now) {
		d.add(LevelWarning, "backup_overdue", fmt.Sprintf("Pool %s has had no backup since %s.", d.Name, utc(b.LastSuccess)),
			d.proxies.repeatBackup()+" If you want no regular backups, run "+
				dismiss("backup_overdue")+". "+d.runbook("Backups have stopped"))
	}
	if b.Fall.At.IsZero() {
		return
	}
	fall := fmt.Sprintf("The keys of pool %s fell from %d to %d before its backup of %s", d.Name, b.Fall.From, b.Fall.To, utc(b.Fall.At))
	release := d.proxies.pruner() + " spares the last backup from before until you run " + dismiss("keys_fell") + ". " + d.runbook("The number of keys has fallen")
	if b.LacksKeys() {
		d.add(LevelWarning, "keys_fell", fall+".", "If that was an accident, restore an earlier backup. Then make a new one, which ends this warning. "+release)
	} else {
		d.add(LevelNotice, "keys_fell", fmt.Sprintf("%s, and are back at %d.", fall, b.Keys), release)
	}
}

// HasIncompleteRestore reports whether a restore has begun, and is not copying keys now. Its command may be loading the next file.
func HasIncompleteRestore(p *api.PoolState) bool {
	isCopying := p.Move.Active() && p.Move.Change == move.RestoreFiles
	return len(p.Backups.Restores) > 0 && !isCopying
}
