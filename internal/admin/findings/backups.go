package findings

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/move"
)

// checkBackups reports a missing or partial backup, a fall in the number of keys, and an incomplete restore. now is the time of the reading.
func (d *poolFindings) checkBackups(now time.Time) {
	b := d.Backups
	utc := func(t time.Time) string { return t.UTC().Format(time.DateTime) + " UTC" }
	dismiss := func(kind Kind) string { return d.command("dismiss %s --pool %s", kind, d.Name) }
	if HasIncompleteRestore(&d.PoolState) {
		d.add(LevelWarning, KindRestoreIncomplete,
			fmt.Sprintf("A restore into pool %s began at %s, and is incomplete: keys of %s may be missing.",
				d.Name, utc(b.Restores[0].Began), b.Restores[0].Source()),
			say("Unless its command still runs, it was interrupted: run "+d.proxies.restore("`ringmain restore`")+
				" again with the same files and --yes, and only then start the applications. "+
				"To do without the remaining keys, run "+dismiss(KindRestoreIncomplete)+"."))
	}
	if b.IsOverdue(now) {
		subject := "Pool " + d.Name + " has"
		if b.OfCounters {
			subject = "The counters and fencing numbers have"
		}
		text := fmt.Sprintf("%s had no backup since %s.", subject, utc(b.LastSuccess))
		if b.LastSuccess.IsZero() {
			text = fmt.Sprintf("%s no backup: no attempt has succeeded since the first at %s.", subject, utc(b.Attempt.Began))
		}
		d.add(LevelWarning, KindBackupOverdue, text,
			say(d.proxies.repeatBackup()+" If you want no regular backups, run "+
				dismiss(KindBackupOverdue)+"."))
	}
	if slices.ContainsFunc(d.reading.Quorums, func(q Quorum) bool { return q.Name == b.LacksQuorum && q.HasNumbers }) {
		d.add(LevelWarning, KindBackupLacksQuorum,
			fmt.Sprintf("The counters and fencing numbers of quorum %s are not in the last backup of pool %s.", b.LacksQuorum, d.Name),
			say("Give the backup's command the same quorums, locks and counters as this proxy, and make a new backup. "+
				"If you want no regular backups, run "+dismiss(KindBackupOverdue)+"."))
	}
	if b.Fall.At.IsZero() {
		return
	}
	fall := fmt.Sprintf("The keys of pool %s fell from %d to %d before its backup of %s", d.Name, b.Fall.From, b.Fall.To, utc(b.Fall.At))
	release := d.proxies.pruner() + " spares the last backup from before until you run " + dismiss(KindKeysFell) + "."
	if b.LacksKeys() {
		d.add(LevelWarning, KindKeysFell, fall+".", say("If that was an accident, restore an earlier backup. Then make a new one, which ends this warning. "+release))
	} else {
		d.add(LevelNotice, KindKeysFell, fmt.Sprintf("%s, and are back at %d.", fall, b.Keys), say(release))
	}
}

// HasIncompleteRestore reports whether a restore has begun, and is not copying keys now. Its command may be loading the next file.
func HasIncompleteRestore(p *api.PoolState) bool {
	isCopying := p.Move.Active() && p.Move.Change == move.RestoreFiles
	return len(p.Backups.Restores) > 0 && !isCopying
}
