package voting

import (
	"testing"

	"ringmain/internal/testkit/mutant"
)

func TestMutantsAreCaught(t *testing.T) {
	mutant.Catch(t, []mutant.Mutant{{
		Promise: mutant.Order, Name: "a batch overtakes a call on its key",
		File: "batch.go", Code: "«usedIn[key] <= at»", Wrong: `key != ""`,
		Test: "TestBatchesKeepTheOrderOnEachKey", Says: "the same key:",
	}, {
		Promise: mutant.Locks, Name: "a server votes although it has dropped writes",
		File: "examine.go", Code: "if «f.hasDroppedWrites» {", Wrong: "false",
		Test: "TestServerThatHasDroppedWritesFromItsFileWaitsForTheirLocks", Says: "is barred because",
	}, {
		Promise: mutant.Locks, Name: "a quarantine that has ended stays so",
		File: "longer_ttl.go", Code: "s.quarantine(«now-s.loss.at», s.loss.reason)", Wrong: "now - min(s.loss.at, s.quarantineEnd)",
		Test: "TestNewProxyWaitsForTheLongerLocksThatARestartHasLost", Says: "is barred because",
	}, {
		Promise: mutant.Locks, Name: "a clock watch only covers the proxy's own locks",
		File: "longer_ttl.go", Code: "cover(«next.ttl»)", Wrong: "q.MaxTTL",
		Test: "TestClockWatchCoversTheLongerMaxTTL", Says: "a longer limit:",
	}, {
		Promise: mutant.Locks, Name: "a queued call joins the next era",
		File: "batch.go", Code: "«cmp.Or(c.Era, s.q.era)»", Wrong: "cmp.Or(c.Era, 0)",
		Test: "TestQueuedCallStaysInItsEra", Says: "the answer is",
	}, {
		Promise: mutant.Counters, Name: "saved counters: a restore takes a server with data",
		File: "restore.go", Code: `"EVAL", «restoreBegin», 4`, Wrong: `"redis.call('SET', KEYS[1], ARGV[1]) return 1"`,
		Test: "TestRestoreNeverOverwritesOtherData", Says: "is taken over",
	}, {
		Promise: mutant.Counters, Name: "saved counters: a minority counts as restored",
		File: "restore.go", Code: "case «identified+len(r.pending) <= len(servers)/2»:", Wrong: "false",
		Test: "TestRestoreGivesNoIdentityToAnEmptiedServer", Says: "without a majority: got <nil>",
	}, {
		Promise: mutant.Limits, Name: "a batch has no limit",
		File: "batch.go", Code: "«sizes[at]+len(c.Keys) <= maxBatchKeys»", Wrong: "true",
		Test: "TestBatchesKeepTheOrderOnEachKey", Says: "too many keys:",
	}})
}
