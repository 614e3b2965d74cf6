package scripts

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/command"
)

// A script *searches* if it calls a command on all keys, or on those that match a pattern. It only sees its own server, and would take a
// part of the keys for all. So in a pool of several servers, its guard refuses the command unless no match can be elsewhere.

// searchPatterns has Lua code for each such command, which sets p to its pattern unless that is '*'.
var searchPatterns = map[string]string{
	"keys":   "p=a[1] ",
	"scan":   "for i=2,n-1,2 do if tostring(a[i]):lower()=='match' then p=a[i+1] end end ",
	"dbsize": "", "randomkey": "", "flushdb": "", "flushall": "",
}

var searchNames = slices.Sorted(maps.Keys(searchPatterns))

// luaSearch has a placeholder for an element of searchPatterns. s is the part of the pattern before its first special character.
var luaSearch = `local p='*' %s p=tostring(p)
	local s=p:match('^[^*?[\\]*')
	if s==p and stray(p) or s~=p and wide(s,true) then
		return {err="ERR '"..name:lower().."` + missesKeys.text() + ` send it outside of the script, "..
			"or match only keys that have the script's hash tag. For keys that are not spread, ` + HowToAccept + `."}
	end `

// searchingChecks is keyChecks for a pool of several servers. onlySearchChecks lets all other commands pass.
var (
	searchingChecks  = newChecks(func(cmd *command.Command) string { return cmp.Or(searchCheck(cmd), keyCheck(cmd)) }, unlistedKeyCheck)
	onlySearchChecks = newChecks(searchCheck, "")
)

func isSearch(cmd *command.Command) bool {
	_, found := searchPatterns[cmd.Name]
	return found
}

// isWide reports whether a command that searches can match keys with any hash tag. args has nil for unknown arguments.
func isWide(cmd *command.Command, args [][]byte) bool {
	if cmd.Name != "keys" {
		return searchPatterns[cmd.Name] == ""
	}
	return len(args) > 1 && bytes.Contains(args[1], []byte("*")) && !bytes.Contains(args[1], []byte("{"))
}

// searchCheck returns the check for a command that searches, and "" for others.
func searchCheck(cmd *command.Command) string {
	if !isSearch(cmd) {
		return ""
	}
	return oneLine.Replace(fmt.Sprintf(luaSearch, searchPatterns[cmd.Name]))
}

// maySearch reports whether a script names a command that searches, or may call any.
func (s *Script) maySearch() bool { return s.analysed().searches || s.analysed().anyName }
