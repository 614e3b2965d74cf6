// Package scripts recognises the Lua scripts that client libraries use to take, extend and release locks, and
// describes what each of them does.
//
// A script is atomic on one server, but not on the several servers of a quorum. So Ringmain never runs these scripts.
// Instead, it takes, extends or releases the lock itself, and replies in the form that the library expects.
//
// EVAL contains the text of a script, and EVALSHA only its SHA-1. This package recognises a script by either of them.
// Often, two libraries or two releases of a library send the same script, but with a different layout, or with
// different quotes, names and comments. So this package converts the text to a normal form without these differences,
// and looks up the digest of the normal form in a fixed list. If somebody has changed anything else in a script, the
// script is unknown.
//
// The list also has scripts that a quorum does not support, for example because they use hashes, lists or messages. If
// a client sends such a script, the error can then name the library and an alternative.
//
// All functions may be called concurrently. They take time proportional to the length of the text. A text of more
// than 8 KiB is always unknown.
package scripts

import (
	"crypto/sha1"
	_ "embed" // known.txt
	"encoding/hex"
	"strings"
)

// Class is what a script does with its lock.
type Class uint8

const (
	// Release releases the lock if the token holds it.
	Release Class = iota + 1
	// Extend gives the lock a new TTL if the token holds it.
	Extend
	// Acquire takes the lock if it is free.
	Acquire
	// AcquireOrExtend takes the lock if it is free, and extends it if the token holds it.
	AcquireOrExtend
	// ExtendOrAcquire has the same effect as AcquireOrExtend, but libraries use such a script to extend a lock. The
	// script only takes the lock again if the lock has expired in the meantime.
	ExtendOrAcquire
	// Query returns the remaining time or the holder of the lock.
	Query
	// Unsupported scripts do something that is not possible on a quorum.
	Unsupported
)

// Unit is the unit of a script's TTL argument.
type Unit uint8

const (
	Milliseconds Unit = iota + 1
	Seconds
	UnixMilliseconds // the argument is the time at which the lock expires
)

// Shape is the form of a reply.
type Shape uint8

const (
	Integer Shape = iota + 1
	Status        // a simple string
	Bulk          // a bulk string
	Null          // null, in the client's protocol; the script returns false or nil
	Failure       // an error; Text is the complete message
	// KeyCount is the number of keys that were changed.
	KeyCount
	// TTL is the remaining time of the lock in milliseconds. If there are several locks, it is the shortest of their
	// remaining times. TTLSeconds is the same in seconds, rounded as Redis does.
	TTL
	TTLSeconds
	// Holder is an array with two elements: the holder's token and the remaining milliseconds. If the lock is free, the
	// elements are null and -2.
	Holder
)

// Reply describes what a script replies in a certain case, for example if the lock is free. If this case cannot occur,
// the Reply is zero.
type Reply struct {
	Shape Shape
	Int   int64
	Text  string
}

// Entry describes a script. If several versions of the script do the same, they share one Entry. Entries are immutable.
type Entry struct {
	// Libraries has the names of the libraries that send the script. Some names also include a function or version of
	// the library: "redis-py extend".
	Libraries []string
	Class     Class
	// Why tells users why an Unsupported script is not supported, and what to do instead.
	Why string
	// Publishes is set if the library's script for a release publishes a message.
	Publishes bool
	// Misleads is set if the script's keys usually belong in a pool: they are no locks, or the library's other scripts are Unsupported.
	Misleads bool

	// Keys is the number of keys that the script needs. If it is 0, the script accepts any number of keys, and uses the
	// same token for all of them.
	Keys int
	// Args is the number of arguments that the script needs after its keys. The script ignores further arguments.
	Args int

	// Token, TTL, Prefix, Adds and New are the positions of arguments in ARGV. The first position is 1, and 0 means
	// that the script has no such argument.
	Token int
	TTL   int
	Unit  Unit
	// Some scripts only compare the first bytes of the token with the first bytes of the lock's value. Prefix is the
	// position of the argument that says how many bytes they compare. Without this argument, a script compares the
	// whole token.
	Prefix int
	// Adds is the position of the argument that says how to use the TTL. If this argument is "0", the script adds the
	// TTL to the remaining time. Otherwise, the TTL replaces the remaining time.
	Adds int
	// New is the position of the argument that says whether the script takes the lock if it is free. The script only
	// does so if the argument is "yes".
	New int
	// Selects is set if the script works in the database whose number is its first argument, whichever the client has selected.
	Selects bool
	// Each is set if the script releases each key that the token holds, even if the token does not hold the other keys.
	Each bool
	// Persists is set if the script makes the lock permanent when the TTL is zero or less. Locks on a quorum do not
	// support this.
	Persists bool

	// OK is the reply after success. For a Query, OK is the reply if the token holds the lock. Some scripts can both
	// take and extend a lock: they reply OK if they have taken the lock, and Again if they have extended it. Gone is
	// the reply if the lock is free, and Other is the reply if another token holds the lock.
	OK, Again, Gone, Other Reply

	id string // the entry's name in known.txt
}

// BySHA finds a script by its SHA-1: 40 hexadecimal digits, in upper or lower case.
func BySHA(sha string) (*Entry, bool) {
	if len(sha) != 2*sha1.Size {
		return nil, false
	}
	e, ok := byDigest[strings.ToLower(sha)]
	return e, ok
}

// Recognise finds the script with this text. The layout, the quotes, the comments and the names of variables can differ from
// the known script, and further variables may name its keys and arguments.
func Recognise(text string) (*Entry, bool) {
	if len(text) > maxText {
		return nil, false
	}
	sum := sha1.Sum([]byte(text))
	if e, ok := byDigest[hex.EncodeToString(sum[:])]; ok {
		return e, ok
	}
	form, err := fingerprint(text)
	if err != nil {
		return nil, false
	}
	e, ok := byForm[form]
	return e, ok
}

// known is the text of known.txt. Each line has the digest of a script or of a normal form, and the id of its entry in
// the variable table.
//
//go:embed known.txt
var known string

// byDigest maps the SHA-1 of a script's text to its entry. byForm does the same for the fingerprint of the normal form.
var byDigest, byForm = index()

// index reads known.txt. SHA-1 digests of texts are longer than fingerprints of normal forms, so their length tells
// them apart.
func index() (digests, forms map[string]*Entry) {
	entries := make(map[string]*Entry, len(table))
	for i := range table {
		entries[table[i].id] = &table[i]
	}
	digests, forms = map[string]*Entry{}, map[string]*Entry{}
	for line := range strings.Lines(known) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		entry := entries[fields[1]]
		if len(fields[0]) == 2*sha1.Size {
			digests[fields[0]] = entry
		} else {
			forms[fields[0]] = entry
		}
	}
	return digests, forms
}
