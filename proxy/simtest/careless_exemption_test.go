package simtest

const keepsWhatIsSaved = "A node that has no replica in sync is as safe as one Redis: its keys are unavailable while its server is " +
	"down, and it keeps what that server has saved."

const noRecordInFile = "If none that answers has the pool's record, as when all are new, the pool begins empty or waits for `adopt`."

// The exemptions of the careless ledger for a start.
var (
	fileFitsOtherPool = exempt("a start finds no record of its own pool, and its file has a node of the other pool, or all its servers",
		"docs/guarantees.md", "If they have only another pool's record, it can take that pool for its own.")
	fileHasOnlyNewServers = exempt("a start finds no record on the servers in its file",
		"docs/guarantees.md", noRecordInFile)
	adoptBeginsAPool = exempt("the operator has run adopt since the start",
		"docs/guarantees.md", "dumps at new addresses wait for `adopt`, which makes them a separate pool.")
)

// The exemptions of the careless ledger for what clients read.
var (
	keyWasRestored = exempt("since the key's last write, a server with this key has loaded other data, or the pool another record",
		"docs/guarantees.md", keepsWhatIsSaved)
	operatorVouched = exempt("the operator has run adopt or rehome since the key was written or hidden",
		"docs/guarantees.md", "**You vouch for old data** with `reload --force` or `adopt`, or in a durable pool with `rehome`.")
	operatorGaveUpKeys = exempt("the operator has confirmed a loss of keys since the key's last write",
		"docs/guarantees.md", "**A dead server leaves without its keys,** which a durable pool wants you to confirm with `--force`.")
	backupShowsItsKeys = exempt("the key belongs to a restored server by its backup, and the server has no newer marker",
		"docs/guarantees.md", "A restore brings back all that was deleted since, such as ended sessions and finished jobs.")
	newerRecordElsewhere = exempt("a server has a newer record than a restored one that is in use and does not list it",
		"docs/guarantees.md", "The newest record counts, also if a fleet's store has an older plan.")
	leftoverMayBeNeeded = exempt("the pool has lost keys since the move that has left the key behind",
		"docs/guarantees.md", "leaves out the leftovers of a move unless the pool has lost keys since.")
)

// The exemptions of the careless ledger for the deletion of a last copy.
var (
	emptiedByAdopt = exempt("a server is flushed during adopt --empty",
		"docs/guarantees.md", "All other deletions need `adopt --empty`, `rebuild --yes`, `failover --force` or `clean --yes`.")
	deletedByClean = exempt("a stray is deleted during clean --leftovers",
		"docs/guarantees.md", "`clean --leftovers` deletes strays, too")
	revivedLeftover = exempt("a server without weight has an overwritten value from a dump of the middle of a move",
		"docs/guarantees.md", "If a server that has left starts from a dump of that move, its keys count as leftovers.")
	ownerFailsAfterLastLook = exempt("the key's owner loses it after Ringmain's last look, while the deletion is on its way",
		"docs/guarantees.md", keepsWhatIsSaved)
	ownerLosesLaterWrite = exempt("the key's owner restarts with the current record, but without a later write of the key",
		"docs/guarantees.md", keepsWhatIsSaved)
)
