package traits

import (
	"encoding/binary"
	"fmt"

	"ringmain/resp"
)

// This file says what a server's traits mean for it as a replica, and as the next primary.

// MaySkip reports whether a replica is known to be unable to execute, or to keep, all that its primary can send.
func MaySkip(replica, primary Traits) bool {
	return replica.isOlderThan(primary) || replica.LacksDatabase(primary.Databases-1) || replica.LimitsReplica ||
		len(replica.MissingModules(primary)) > 0 || len(replica.MissingCommands(primary)) > 0
}

// ExecutesAlike reports whether a replica is known to run the same programs as its primary, and to lack nothing for its commands.
func ExecutesAlike(replica, primary Traits) bool {
	isSame := replica.Release != "" && replica.Release == primary.Release && replica.ModuleVersions == primary.ModuleVersions
	return isSame && !MaySkip(replica, primary)
}

const (
	// lastSharedFormat is the last format that Redis and Valkey have in common. Valkey continues at firstValkeyFormat.
	lastSharedFormat  = 11
	firstValkeyFormat = 80
)

// FormatOf returns the format of a reply to DUMP, or 0.
func FormatOf(reply []byte) int {
	dump, _ := resp.Bulk(reply)
	return FormatOfPayload(dump)
}

// FormatOfPayload is FormatOf for the string in that reply.
func FormatOfPayload(dump []byte) int {
	const footer = 2 + 8 // the format and a checksum
	if len(dump) < footer {
		return 0
	}
	return int(binary.LittleEndian.Uint16(dump[len(dump)-footer:]))
}

// ReadsDump reports whether a replica reads a format that its primary reads.
func ReadsDump(replica, primary Traits, format int) bool {
	if replica.Format == 0 || format == 0 {
		return !replica.isOlderThan(primary)
	}
	isForeign := replica.Format >= firstValkeyFormat && format > lastSharedFormat && format < firstValkeyFormat
	return format <= replica.Format && !isForeign
}

// ReadsFullCopy reports whether a replica reads the format in which its primary sends all data.
func ReadsFullCopy(replica, primary Traits) bool {
	adapts := primary.isValkeyFrom("9.1") // it sends the shared format to older replicas
	return ReadsDump(replica, primary, primary.Format) || adapts && ReadsDump(replica, primary, lastSharedFormat)
}

// RejectsFullCopy reports whether a replica would not even try to read all data of its primary.
func RejectsFullCopy(replica, primary Traits) bool {
	return !replica.TriesAnyFormat && !ReadsFullCopy(replica, primary)
}

// CannotLoad returns why a full copy would fail and leave a replica without its data, as a clause with advice, or "". usesModules is
// set if the primary may have data of modules.
func CannotLoad(replica, primary Traits, usesModules bool) string {
	missing := replica.MissingModules(primary)
	switch {
	case RejectsFullCopy(replica, primary):
		return fmt.Sprintf("runs %s, which cannot load a copy from %s: install that version there", replica.Release, primary.Release)
	case replica.LacksDatabase(primary.LastDatabase):
		return fmt.Sprintf("cannot load a copy with keys in database %d: restart it with databases %d", primary.LastDatabase,
			max(primary.Databases, primary.LastDatabase+1))
	case usesModules && len(missing) > 0:
		return fmt.Sprintf("cannot load a copy without the primary's modules (%s): load them", some(missing))
	case replica.LimitsReplica && replica.Memory.isSmallerThan(primary.Memory) && primary.Used > replica.Memory.Limit:
		return fmt.Sprintf("cannot keep a copy of %s within its maxmemory: raise that, and set replica-ignore-maxmemory yes", mebibytes(primary.Used))
	}
	return ""
}

// AwaitsSearch is the result of CannotLoad for as long as it is not known whether the primary has data of modules.
func AwaitsSearch(replica, primary Traits) string {
	return fmt.Sprintf("lacks the primary's modules (%s), so its copy waits until all keys are found not to need them: wait, or load them",
		some(replica.MissingModules(primary)))
}

// Harm is what a replica would do as the primary, although the present one does not. Larger values are worse.
type Harm int

// The harms.
const (
	NoHarm Harm = iota
	RefusesWhenFull
	Evicts
	RefusesUnsaved
)

// HarmOf returns the worst harm that a promotion would do at once. Of the primary, it only needs Memory and StopsWrites.
func HarmOf(candidate, primary Traits) Harm {
	switch {
	case candidate.StopsWrites && !primary.StopsWrites:
		return RefusesUnsaved
	case candidate.isFull() && WouldEvict(candidate, primary.Memory):
		return Evicts
	case candidate.isFull() && (candidate.Memory.isSmallerThan(primary.Memory) || candidate.Memory.eviction() < primary.Memory.eviction()):
		return RefusesWhenFull
	}
	return NoHarm
}

// WouldEvict reports whether a candidate would evict keys that its primary keeps: now, for its limit, or at any time, for its policy.
func WouldEvict(candidate Traits, primary Memory) bool {
	own, theirs := candidate.Memory.eviction(), primary.eviction()
	isTooSmall := candidate.isFull() && candidate.Memory.isSmallerThan(primary)
	return own > evictsNothing && theirs != evictsUnknown && (own > theirs || isTooSmall)
}

// isFull reports whether less than a tenth of the server's memory is left. A primary needs that for the buffers of its clients.
func (t Traits) isFull() bool { return t.Memory.Limit > 0 && t.Used >= t.Memory.Limit/10*9 }

// Explain returns a clause with advice about a candidate that would do this harm.
func (h Harm) Explain(candidate Traits) string {
	use := fmt.Sprintf("it uses %s of %s with maxmemory-policy %s: set maxmemory and the policy as on the primary",
		mebibytes(candidate.Used), mebibytes(candidate.Memory.Limit), candidate.Memory.Policy)
	switch h {
	case RefusesWhenFull:
		return "would refuse writes, because " + use
	case Evicts:
		return "would evict keys, because " + use
	case RefusesUnsaved:
		return "would refuse writes (MISCONF), because it cannot save: see its log, and correct the cause"
	}
	return ""
}
