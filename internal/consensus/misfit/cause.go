// Package misfit keeps track of commands that do not fit the set-up: those that Ringmain refuses, and those that show a lock, a job queue or a
// list of tags in a cache. Libraries often hide a refusal, or mistake it for a held lock, so only the operator can notice either.
package misfit

// Cause is why a command is refused, although Redis would execute it.
type Cause uint8

// The causes. None stands for success, and for the errors that Redis has, too, or that have findings of their own.
const (
	None Cause = iota
	LongTTL
	ShortTTL
	NoTTL
	LongHold
	Delete
	UnknownScript
	Unsupported
	Expiry
	NotInteger
	Database
	OtherKeys
	Transaction
	Tracking
	NoPattern
	NoFencing
	MaxKeys
	Overload
	Other

	// From here on, a pool refuses a transaction or a script.
	Splittable
	Apart
	UndeclaredKey
	NoKeys
	Search
	LeavesRefuge
	NotQueueable
	TooLarge

	// Causes is the number of causes, with None.
	Causes
)

// IsInPool reports whether the cause is that of a transaction or a script on ordinary keys.
func (c Cause) IsInPool() bool { return c >= Splittable }

// Explanation describes a Cause to operators.
type Explanation struct {
	// Reason is a clause. Cure is a sentence, with settings in backticks.
	Reason, Cure string
	// ChangesTerms is set if the cure changes what the servers of the quorum store, so that a reload is not enough.
	ChangesTerms bool
}

const toPool = "leave these keys in their pool, with an earlier pattern that has `mode: owner`"

var explanations = [Causes]Explanation{
	LongTTL: {Reason: "the TTL is above max_ttl", ChangesTerms: true,
		Cure: "Ask for a shorter TTL, or raise the pattern's `max_ttl`, to at most 1h. Longer locks need `mode: owner`, and are only as safe as their pool."},
	ShortTTL: {Reason: "the TTL is below min_ttl", Cure: "Ask for a longer TTL, or lower the pattern's `min_ttl`.", ChangesTerms: true},
	NoTTL:    {Reason: "the lock has no TTL", Cure: "Give the lock a timeout in the application, or set the pattern's `default_ttl`."},
	LongHold: {Reason: "the lock was held for longer than max_hold", Cure: "Look for a holder that hangs, or raise the pattern's `max_hold`."},
	Delete: {Reason: "it would also release another client's lock",
		Cure: "Release locks with their tokens, or set the pattern's `allow_del` if a lock may have two holders."},
	UnknownScript: {Reason: "a quorum cannot run this script", ChangesTerms: true,
		Cure: "Use a library from docs/locks.md#client-libraries, or " + toPool + "."},
	Unsupported: {Reason: "a quorum does not support it", ChangesTerms: true,
		Cure: "Use the commands in docs/locks.md#commands, or " + toPool + ". Counters then start over."},
	Expiry: {Reason: "counters on a quorum have neither TTLs nor scripts", ChangesTerms: true,
		Cure: "Keep rate limits in a pool: give them a pattern with `mode: owner`, first in `counters`. Do this only for rate limits, because these keys then start over."},
	NotInteger: {Reason: "counters on a quorum hold only integers", ChangesTerms: true,
		Cure: "If the pattern catches cached values, narrow it, or give them other names."},
	Database:  {Reason: "its database is not listed", Cure: "Add the database to `databases`."},
	OtherKeys: {Reason: "its keys do not all match the same pattern", Cure: "Send separate commands, or name the keys so that one pattern matches all."},
	Transaction: {Reason: "a quorum does not support this transaction", ChangesTerms: true,
		Cure: "Send the commands without MULTI and WATCH, or " + toPool + ". Counters then start over."},
	Tracking:  {Reason: "the client could cache the value", Cure: "Exclude these keys from CLIENT TRACKING."},
	NoPattern: {Reason: "its key is no lock on a quorum", Cure: "Add a pattern for the key to `locks`.", ChangesTerms: true},
	NoFencing: {Reason: "these locks have no fencing numbers", Cure: "Give the pattern `fencing: auto`, on a quorum with `persistence: fsync_always`."},
	MaxKeys: {Reason: "the quorum has reached max_keys",
		Cure: "Raise the pattern's `max_keys`, or find the client that creates so many counters."},
	Overload: {Reason: "too many commands wait", Cure: "Send fewer commands at once, and check the disks of the quorum."},
	Other:    {Reason: "its arguments are invalid on a quorum", Cure: "Correct the command in the application."},

	Splittable: {Reason: "the transaction's keys have different hash tags (CROSSSLOT)",
		Cure: "Give the keys one hash tag, as in {cart7}:items and {cart7}:total. If the transaction need not be atomic, set `split_transactions` to true."},
	Apart: {Reason: "the keys that it uses together have different hash tags (CROSSSLOT)",
		Cure: "Give keys that a script, WATCH or one command uses together one hash tag, as in {cart7}:items and {cart7}:total."},
	UndeclaredKey: {Reason: "it uses an undeclared key with another hash tag",
		Cure: "Give all keys of the script one hash tag, because it would miss those on other servers, and report success."},
	NoKeys:       {Reason: "it uses keys, but declares none", Cure: "Pass the script its keys in KEYS."},
	Search:       {Reason: "it would only reach one server of several", Cure: "Send KEYS, SCAN and other commands on all keys outside of the script."},
	LeavesRefuge: {Reason: "it names a database while its keys are rerouted", Cure: "Select the database before the script instead."},
	NotQueueable: {Reason: "it cannot be in this transaction", Cure: "Send that command without MULTI."},
	TooLarge:     {Reason: "the transaction is too large", Cure: "Send smaller transactions, or raise `limits.request` and `limits.arguments`."},
}

// Explain returns the zero Explanation for None.
func (c Cause) Explain() Explanation { return explanations[c] }
