package simtest

const keepsWhatIsSaved = "A node that has no replica in sync is as safe as one Redis: its keys are unavailable while its server is " +
	"down, and it keeps what that server has saved."

// The exemptions of the careless ledger for a start.
var (
	fileFitsOtherPool = exempt("a start finds no record of its own pool, and its file has a node of the other pool, or all its servers",
		"docs/moves.md", "leads to a record with further servers, although no node has the same name and address in both.")
	fileHasOnlyNewServers = exempt("a start finds no record on the servers in its file",
		"docs/moves.md", "So the file must still list one of the present nodes: with new servers alone, the pool begins empty.")
	adoptBeginsAPool = exempt("the operator has run adopt since the start",
		"docs/backup.md", "Dumps at new addresses wait for `adopt`, which makes them a separate pool.")
)

// The exemptions of the careless ledger for what clients read.
var (
	keyWasRestored = exempt("since the key's last write, a server with this key has loaded other data, or the pool another record",
		"docs/guarantees.md", keepsWhatIsSaved)
	operatorVouched = exempt("the operator has run adopt or rehome since the key was written or hidden",
		"docs/guarantees.md", "You vouch for old data with `reload --force` or `adopt` | **old**")
	operatorGaveUpKeys = exempt("the operator has confirmed a loss of keys since the key's last write",
		"docs/moves.md", "**A dead server** leaves without its keys.")
	backupShowsItsKeys = exempt("the key belongs to a restored server by its backup, and the server has no newer marker",
		"docs/backup.md", "A restore brings back all that was deleted since: sessions that have ended, jobs that are done.")
	newerRecordElsewhere = exempt("a server has a newer record than a restored one that is in use and does not list it",
		"docs/moves.md", "The newest record counts, also if a fleet's store has an older plan.")
	leftoverMayBeNeeded = exempt("the pool has lost keys since the move that has left the key behind",
		"docs/backup.md", "`rehome` leaves them out, unless the pool has lost keys since.")
)

// The exemptions of the careless ledger for the deletion of a last copy.
var (
	emptiedByAdopt = exempt("a server is flushed during adopt --empty",
		"docs/guarantees.md", "All else needs `rebuild --yes`, `adopt --empty`, `failover --force` or [`clean --yes`](reload.md#remove-leftovers)")
	deletedByClean = exempt("a stray is deleted during clean --leftovers",
		"docs/backup.md", "`ringmain rehome` brings strays home, and `ringmain clean --leftovers` deletes them")
	revivedLeftover = exempt("a server without weight has an overwritten value from a dump of the middle of a move",
		"docs/backup.md", "It then also leaves out the leftovers of a move in their dumps.")
	ownerFailsAfterLastLook = exempt("the key's owner loses it after Ringmain's last look, while the deletion is on its way",
		"docs/guarantees.md", keepsWhatIsSaved)
	ownerLosesLaterWrite = exempt("the key's owner restarts with the current record, but without a later write of the key",
		"docs/guarantees.md", keepsWhatIsSaved)
)
