package scripts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/command"
)

// A *flush* is a command that takes all keys of a database away at once. A script may only call those that its account may use, which
// its guard checks. This stops mistakes, but is no border: a script can hide from its guard, or be unknown to Ringmain.

// flushes has these commands.
var flushes = []*command.Command{command.ByName([]byte("flushall")), command.ByName([]byte("flushdb")), command.ByName([]byte("swapdb"))}

// FlushesOrSwaps reports whether a command is FLUSHALL, FLUSHDB or SWAPDB.
func FlushesOrSwaps(cmd *command.Command) bool { return slices.Contains(flushes, cmd) }

// flushSet has a bit for each element of flushes.
type flushSet uint8

// flushesWhere returns the flushes that meet a condition.
func flushesWhere(meets func(*command.Command) bool) (set flushSet) {
	for i, cmd := range flushes {
		if meets(cmd) {
			set |= 1 << i
		}
	}
	return set
}

// names returns the names of the commands in the set.
func (set flushSet) names() (names []string) {
	for i, cmd := range flushes {
		if set&(1<<i) != 0 {
			names = append(names, cmd.Name)
		}
	}
	return names
}

// barredFor returns the flushes that the account of a session may not use.
func barredFor(s Session) flushSet {
	return flushesWhere(func(cmd *command.Command) bool { return !s.Permits(cmd) })
}

// flushesAmong returns the flushes whose names are among the arguments of a call.
func flushesAmong(args [][]byte) flushSet {
	return flushesWhere(func(cmd *command.Command) bool {
		return slices.ContainsFunc(args, func(arg []byte) bool { return command.IsWord(arg, cmd.Name) })
	})
}

// flushesQuotedIn returns the flushes whose names stand in quotes in a text, also in code within a string.
func flushesQuotedIn(text string) flushSet {
	return flushesWhere(func(cmd *command.Command) bool { return isQuotedIn(text, cmd.Name) })
}

func isQuotedIn(text, name string) bool {
	for i := range max(0, len(text)-len(name)-1) {
		if c, end := text[i], i+1+len(name); (c == '\'' || c == '"' || c == '[') &&
			strings.IndexByte(`'"]\`, text[end]) >= 0 && strings.EqualFold(text[i+1:end], name) {
			return true
		}
	}
	return false
}

// mayFlush reports whether a call needs a guard if its account may not flush. args are its keys and further arguments. A script that
// cannot be parsed only gets the guard on suspicion.
func (s *Script) mayFlush(args [][]byte) bool {
	a := s.analysed()
	return a.flushes != 0 || a.anyName && (a.parsed || flushesAmong(args) != 0)
}

// IsWithheld reports whether each call of a script is refused for a flush that the account of a session may not use. Servers must not get it
// from that session: a proxy that has not seen the text would let the account call it by its digest.
func (s *Script) IsWithheld(from Session) bool {
	sure := s.analysed().sureFlushes | s.hiddenFlushes()
	return sure != 0 && sure&barredFor(from) != 0
}

// WithheldText returns the error for a command that would give servers a script for which IsWithheld is true.
func (s *Script) WithheldText(from Session) string {
	return barredText(((s.analysed().sureFlushes | s.hiddenFlushes()) & barredFor(from)).names()[0])
}

// flushLogPause is the least time between two lines in the log about a script whose flush depends on a condition.
const flushLogPause = time.Second

// flushesToLog returns the names of the flushes that a call probably uses, and may use. now is by Loop.Elapsed.
func (s *Script) flushesToLog(inArguments, barred flushSet, now time.Duration) []string {
	used := s.flushesWith(inArguments) &^ barred
	if used&(s.analysed().sureFlushes|inArguments) == 0 && used != 0 {
		if now < s.nextFlushLog {
			return nil
		}
		s.nextFlushLog = now + flushLogPause
	}
	return used.names()
}

// flushesWith returns the flushes that a call of a script or library probably uses, given those among its arguments.
func (s *Script) flushesWith(inArguments flushSet) flushSet {
	if a := s.analysed(); !a.anyName {
		return a.flushes
	}
	return s.analysed().flushes | inArguments
}

// hiddenFlushes returns the flushes that a script names, and could call without its guard.
func (s *Script) hiddenFlushes() flushSet {
	if a := s.analysed(); a.parsed && a.reflects {
		return a.flushes
	}
	return 0
}

// barredText returns the error for a flush in a script.
func barredText(name string) string {
	return command.Named(name).Denied(barredFlush.text())
}

// barredReply returns the error reply for the first command of a set, which must not be empty.
func (set flushSet) barredReply() []byte { return []byte("-" + barredText(set.names()[0]) + "\r\n") }

// barCheck returns the Lua code with which the function check refuses the commands of a set.
func (set flushSet) barCheck() string {
	if set == 0 {
		return ""
	}
	code := "if type(name)=='string' and #name<9 then local word=name:lower() "
	for _, name := range set.names() {
		code += fmt.Sprintf("if word=='%s' then return {err=%q} end ", name, barredText(name))
	}
	return code + "end "
}
