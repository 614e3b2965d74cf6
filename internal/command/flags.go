package command

import "math/bits"

// Flags are a command's flags in COMMAND INFO.
type Flags uint32

// The flags, in the order in which Redis prints them.
const (
	Write Flags = 1 << iota
	ReadOnly
	DenyOOM
	Module
	Admin
	PubSub
	NoScript
	Blocking
	Loading
	Stale
	SkipMonitor
	SkipSlowlog
	Asking
	Fast
	NoAuth
	MayReplicate
	NoMandatoryKeys
	NoAsyncLoading
	NoMulti
	MovableKeys
	AllowBusy
)

var flagNames = [...]string{
	"write", "readonly", "denyoom", "module", "admin", "pubsub", "noscript", "blocking", "loading", "stale",
	"skip_monitor", "skip_slowlog", "asking", "fast", "no_auth", "may_replicate", "no_mandatory_keys",
	"no_async_loading", "no_multi", "movablekeys", "allow_busy",
}

// Categories are ACL categories.
type Categories uint32

// The ACL categories, in the order in which Redis prints them.
const (
	CatKeyspace Categories = 1 << iota
	CatRead
	CatWrite
	CatSet
	CatSortedSet
	CatList
	CatHash
	CatString
	CatBitmap
	CatHyperLogLog
	CatGeo
	CatStream
	CatPubSub
	CatAdmin
	CatFast
	CatSlow
	CatBlocking
	CatDangerous
	CatConnection
	CatTransaction
	CatScripting
)

var categoryNames = [...]string{
	"@keyspace", "@read", "@write", "@set", "@sortedset", "@list", "@hash", "@string", "@bitmap", "@hyperloglog",
	"@geo", "@stream", "@pubsub", "@admin", "@fast", "@slow", "@blocking", "@dangerous", "@connection",
	"@transaction", "@scripting",
}

// AllCategories returns all ACL categories of the command. Some of them follow from its flags, and
// the others are in c.Categories.
func (c *Command) AllCategories() Categories {
	cats := c.Categories
	add := func(f Flags, implied Categories) {
		if c.Flags&f != 0 {
			cats |= implied
		}
	}
	add(Write, CatWrite)
	if cats&CatScripting == 0 {
		add(ReadOnly, CatRead)
	}
	add(Admin, CatAdmin|CatDangerous)
	add(PubSub, CatPubSub)
	add(Fast, CatFast)
	add(Blocking, CatBlocking)
	if cats&CatFast == 0 {
		cats |= CatSlow
	}
	return cats
}

// KeyFlags describe what a command does with the keys of one KeySpec.
type KeyFlags uint16

// The key flags, in the order in which Redis prints them. The first four flags say how the command
// uses the whole value of the key, and a KeySpec has at most one of these flags. The next four
// flags say what the command does with the data in the value. The other flags describe special
// cases.
const (
	KeyRO KeyFlags = 1 << iota // the value is only read
	KeyRW                      // read and changed
	KeyOW                      // overwritten without being read
	KeyRM                      // deleted
	KeyAccess
	KeyUpdate
	KeyInsert
	KeyDelete
	KeyNot        // not a key, but selects the server like a key, for example a channel
	KeyIncomplete // the KeySpec does not always find all keys
	KeyVariable   // the flags depend on the arguments
)

var keyFlagNames = [...]string{
	"RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key", "incomplete", "variable_flags",
}

// forEachName calls f for each bit that is set, with the name of this bit.
func forEachName(set uint32, names []string, f func(name string)) {
	for ; set != 0; set &= set - 1 {
		f(names[bits.TrailingZeros32(set)])
	}
}
