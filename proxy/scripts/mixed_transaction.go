package scripts

import (
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
)

// Tags is what a Checker remembers about a transaction. The zero value has no keys yet.
type Tags struct {
	FirstKey []byte // a copy of the first key that was watched or queued; nil if there is none
	Mixed    bool   // a later key had another hash tag
	watches  bool   // so it cannot be split
}

// Splitting is a value of split_transactions.
type Splitting uint8

// The transactions that a pool splits.
const (
	SplitNone Splitting = iota
	SplitPlain
	SplitAll
)

// IsPlain reports whether a request may be in a plain transaction. With SplitPlain, it must have no anchored key: those are the data
// for which the pool stands in for one Redis.
func (c Checker) IsPlain(cmd *command.Command, args [][]byte) bool {
	if !cmd.FitsPlainTransaction(args) {
		return false
	}
	keys := cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok && len(c.Split) > 0; i, ok = keys.Next() {
		if c.Split[c.PoolName(args[i])] == SplitPlain && c.Snapshot.IsAnchored(c.Scope, args[i]) {
			return false
		}
	}
	return true
}

// Splits reports whether the pool of a key splits a transaction without WATCH. isPlain says whether IsPlain is true for all its commands.
func (c Checker) Splits(key []byte, isPlain bool) bool {
	pool := c.Snapshot.PoolOf(c.Scope, key)
	if splits, isSet := c.Split[pool.Name]; isSet {
		return splits == SplitAll || splits == SplitPlain && isPlain
	}
	return isPlain && pool.Reroutes // from the snapshot, because a follower only knows this from the plan
}

// SplitsAll reports whether some pool may split such a transaction, and Splits is true for all keys of a request.
func (c Checker) SplitsAll(cmd *command.Command, args [][]byte, isPlain bool) bool {
	if len(c.Split) == 0 && !isPlain {
		return false
	}
	keys := cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		if !c.Splits(args[i], isPlain) {
			return false
		}
	}
	return true
}

// joinsOtherTag reports whether the keys of a request have another hash tag than those of the transaction.
func (c Checker) joinsOtherTag(tx *Tags, keys *locate.Keys) bool {
	return keys.Found && tx.FirstKey != nil && !c.Together(tx.FirstKey, keys.First)
}

// RefusesInTransaction reports whether strict_keys forbids the transaction to watch or use these keys, too.
func (c Checker) RefusesInTransaction(tx *Tags, keys *locate.Keys) bool {
	return len(c.Strict) > 0 && c.joinsOtherTag(tx, keys) && c.IsStrict(tx.FirstKey)
}

// AddToTransaction is called once for WATCH and for each command with keys after MULTI, even if it fails. It counts mixed
// keys, at most once for a transaction. tx may be nil.
func (c Checker) AddToTransaction(tx *Tags, keys *locate.Keys, cmd *command.Command, args [][]byte) {
	switch {
	case tx == nil: // a WATCH has failed
		if keys.Mixed {
			c.CountKeys(keys, cmd, args)
		}
		return
	case tx.Mixed:
	case keys.Mixed:
		tx.Mixed = true
		c.Count(c.PoolName(keys.First), metric.MixedTransaction, []byte(cmd.Name), keys.Describe)
	case c.joinsOtherTag(tx, keys) && !c.IsStrict(tx.FirstKey):
		tx.Mixed = true
		both := locate.Keys{First: tx.FirstKey, Other: keys.First}
		c.Count(c.PoolName(tx.FirstKey), metric.MixedTransaction, []byte(cmd.Name), both.Describe)
	}
	if tx.FirstKey == nil && keys.Found && keys.Text == "" {
		tx.FirstKey = append([]byte{}, keys.First...)
	}
	tx.watches = tx.watches || cmd.Name == "watch"
	if !tx.Mixed && keys.Found && keys.Text == "" && c.Snapshot.IsAnchored(c.Scope, tx.FirstKey) {
		c.noteFamilies(tx.FirstKey, cmd, args, metric.MixedTransaction, []byte(cmd.Name))
	}
	if tx.Mixed && tx.FirstKey != nil && keys.Text == "" && (keys.Mixed || tx.watches || !c.Splits(tx.FirstKey, false)) {
		c.pairKeys(tx.FirstKey, cmd, args, metric.MixedTransaction, []byte(cmd.Name))
	}
}
