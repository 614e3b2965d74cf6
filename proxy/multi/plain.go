package multi

import (
	"ringmain/internal/command"
	"ringmain/proxy/locate"
)

// A pool with split_transactions: plain, and a cache without that setting, only split plain transactions (scripts.Checker.IsPlain). Every
// transaction begins as one, so its keys are only compared when another command follows.

// admits is called for each command after MULTI, before it is queued. If the keys so far may not be apart in a transaction with this
// command, but are, admits answers with the error and returns false.
func (tx *Transaction) admits(s Client, cmd *command.Command, args [][]byte) bool {
	if tx.notPlain || s.Checker().IsPlain(cmd, args) {
		return true
	}
	tx.notPlain = true
	if tx.watches || tx.whole || tx.Aborted {
		return true
	}
	c, splits := s.Checker(), true
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { splits = splits && c.SplitsAll(cmd, args, false) })
	if splits {
		return true
	}
	text := tx.makeWhole(s)
	if text != "" {
		tx.Abort()
		s.Fail(text)
	}
	return text == ""
}

// makeWhole checks the queued commands again, as those of a transaction that must run at one place. It returns the first error.
func (tx *Transaction) makeWhole(s Client) (text string) {
	tx.Placed, tx.spread = false, false
	c := s.Checker()
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		var keys locate.Keys
		switch {
		case text != "" || tx.Refused:
		case !tx.checkWhole(s, c, &keys, cmd, args):
			tx.Refused = true
		case keys.Text != "":
			text = keys.Text
		case keys.Found:
			tx.setPlace(keys.Place, c.Snapshot)
		}
	})
	return text
}
