package scripts

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/command"
)

// A check is the Lua code with which a guard examines the arguments of one command. It sees the command's name in `name`
// and its n arguments in the table `a`. If the script must not send the command, the check sets `bad` to the offending
// key, or to an empty string. It can set `text` to a special error.
// guard_keys.go has stray and wide.

// checks has a check for each command.
type checks struct {
	code     []string       // the distinct checks; the first one is empty
	byName   map[string]int // an index in code
	all      string         // byName as text, such as " append=01 auth=00"
	unlisted int            // the index of the check for commands that are not in the command table
}

// checkFirstKey is the check of most commands. The guard has a shortcut for it.
const checkFirstKey = "bad=bad or stray(a[1]) "

// unlistedKeyCheck asks the server for the keys of a command.
const unlistedKeyCheck = `local _,keys=pcall(P,'command','getkeys',name,...)
	if type(keys)=='table' then for _,k in ipairs(keys) do bad=bad or stray(k) end end `

// keyChecks is for scripts that declare keys, and keylessChecks for the others.
var (
	keyChecks     = newChecks(keyCheck, unlistedKeyCheck)
	keylessChecks = newChecks(keylessCheck, refuseKeys)
)

func newChecks(checkOf func(*command.Command) string, unlisted string) *checks {
	c := &checks{code: []string{"", checkFirstKey, unlisted}, byName: map[string]int{}, unlisted: 2}
	var all []byte
	for cmd := range command.All() {
		code := checkOf(cmd)
		i := slices.Index(c.code, code)
		if i < 0 {
			i, c.code = len(c.code), append(c.code, code)
		}
		c.byName[cmd.Name] = i
		all = fmt.Appendf(all, " %s=%02d", cmd.Name, i)
	}
	c.all = string(all)
	return c
}

// keyCheck returns the check for the keys of a command.
func keyCheck(cmd *command.Command) (code string) {
	for sub := range cmd.Subcommands() {
		if check := keyCheck(sub); check != "" {
			_, word, _ := strings.Cut(sub.Name, "|")
			code += fmt.Sprintf("if tostring(a[1]):lower()=='%s' then %send ", word, check)
		}
	}
	switch cmd.Name {
	case "sort", "sort_ro":
		return checkFirstKey + checkSort
	case "migrate":
		return "if a[3]~='' then bad=stray(a[3]) end " + specCheck(command.KeySpec{Keyword: "keys", Begin: 6, Last: -1})
	}
	for _, spec := range cmd.Keys {
		code += specCheck(spec)
	}
	return code
}

// specCheck returns the check for the keys that a KeySpec describes.
func specCheck(s command.KeySpec) string {
	const each = "for j=%s,%s,%d do bad=bad or stray(a[j]) end "
	const after = "for i=%d,n do if tostring(a[i]):lower()=='%s' then %send end "
	keyword := strings.ToLower(s.Keyword)
	switch {
	case keyword != "" && s.Last < 0:
		return fmt.Sprintf(after, s.Begin, keyword, fmt.Sprintf(each, "i+1", fmt.Sprintf("i+(n-i)/%d", max(s.Limit, 1)), 1)+"break ")
	case keyword != "":
		return fmt.Sprintf("for i=%d,n do if tostring(a[i]):lower()=='%s' and tostring(a[i-1]):lower()~='%[2]s' then bad=bad or stray(a[i+1]) end end ", s.Begin, keyword)
	case s.Find == command.FindNumKeys:
		first := s.Begin + s.First
		last := fmt.Sprintf("math.min(n,%d+((tonumber(a[%d]) or 0)-1)*%d)", first, s.Begin+s.Count, s.Step)
		return fmt.Sprintf(each, fmt.Sprint(first), last, s.Step)
	case s.Last == 0:
		return fmt.Sprintf("bad=bad or stray(a[%d]) ", s.Begin)
	case s.Last < 0:
		return fmt.Sprintf(each, fmt.Sprint(s.Begin), fmt.Sprintf("n-%d", -s.Last-1), s.Step)
	}
	return fmt.Sprintf(each, fmt.Sprint(s.Begin), fmt.Sprint(s.Begin+s.Last), s.Step)
}

// checkSort checks the options of SORT. The part of a pattern before its '*' must keep all its keys with the script's.
var checkSort = `local i=2
	while i<n and not bad do
		local option,k=tostring(a[i]):upper(),tostring(a[i+1])
		if option=='STORE' then bad=stray(a[i+1]) i=i+1
		elseif option=='BY' or option=='GET' then
			local star=k:find('*',1,true)
			if star and wide(k:sub(1,star-1)) then
				bad,text=k,option..'` + sortDenied.text() + `'
			end
			i=i+1
		end
		i=i+1
	end `

var (
	refuseKeys = `bad,text='',"the script calls '"..name:lower()..
		"' but declares no keys:` + passTheKeys.text() + `" `
	refuseOneServer = `bad,text='',"'"..name:lower().."` + reachesOneServer.text() + `" `
)

// keylessCheck returns the check for a command in a script that declares no keys, and may therefore run on any server.
func keylessCheck(cmd *command.Command) string {
	switch {
	case !keyless(cmd):
		return refuseKeys
	case !runsAnywhere(cmd):
		return refuseOneServer
	}
	return ""
}

// keyless reports whether a command and all its subcommands have no keys.
func keyless(cmd *command.Command) bool {
	for sub := range cmd.Subcommands() {
		if !keyless(sub) {
			return false
		}
	}
	return len(cmd.Keys) == 0 && !cmd.Untested
}

// runsAnywhere reports whether a script may call cmd, a command without keys, on any server. This is the case if the
// result is the same on all servers, or if servers refuse the command in scripts anyway.
func runsAnywhere(cmd *command.Command) bool {
	for sub := range cmd.Subcommands() {
		if !runsAnywhere(sub) {
			return false
		}
	}
	if cmd.IsContainer() || cmd.Flags&command.NoScript != 0 {
		return true
	}
	switch cmd.Policy {
	case command.Local, command.AllLoops, command.AnyServer, command.Publish, command.Select, command.PoolInfo:
		return true
	}
	return false
}
