package scripts

import (
	"bytes"
	"fmt"

	"ringmain/proxy/locate"
	"ringmain/router"
)

// A script is *misplaced* if it has used an undeclared key on its own node, although the key belongs to another one. It has then missed
// the key's value, or left it unchanged. A report names only the first undeclared key, and only its beginning. Where any further key is
// likely to be elsewhere, a doubt counts, too.

// Misplaced is such a script, with the pool in which it has run.
type Misplaced struct {
	Pool   string
	Script Digest
}

// MisplacedScripts collects up to maxMisplaced scripts until Take is called.
type MisplacedScripts = takeSet[Misplaced]

const maxMisplaced = 64

const (
	// doubtWord is the word in a report that tells of a doubt. No beginning of a key has a space.
	doubtWord = " "
	// luaDoubt continues luaReport. Its placeholder is the condition for doubtWord.
	luaDoubt = ` if not words[1] and (%s) then words[1],used=true,used..'\t` + doubtWord + `' end`
	// luaUnreported is that condition for a pool of several servers: the command may have further keys, or a pattern, or the key is not
	// together with the first one. Its placeholder is the hashed part of `k`.
	luaUnreported = `c~=1 and n>1 or (function() local part=%s words[2]=words[2] or part return part~=words[2] end)()`
	// luaOtherPool is the condition that the key is in another pool. Its placeholder is guardRule.Routes.
	luaOtherPool = `(function() %s end)()`
)

// doubtCode returns the Lua code that adds doubtWord to a report, or "" if all keys are on one server.
func (rule guardRule) doubtCode() string {
	switch unreported, otherPool := fmt.Sprintf(luaUnreported, rule.tagOf("k")), fmt.Sprintf(luaOtherPool, rule.Routes); {
	case rule.allowsNoKeys(): // the guard does not look at keys
		return ""
	case rule.Several && rule.Routes != "":
		return fmt.Sprintf(luaDoubt, unreported+" or "+otherPool)
	case rule.Several:
		return fmt.Sprintf(luaDoubt, unreported)
	case rule.Routes != "":
		return fmt.Sprintf(luaDoubt, otherPool)
	}
	return ""
}

// A report has at most maxReportedKey bytes of a key, see luaReport.
const maxReportedKey = 64

// showsMisplaced reports whether a call that f has sent to the place at is misplaced. several is guardRule.Several.
func (r report) showsMisplaced(f locate.Finder, at router.Place, several bool) bool {
	name, key, _ := bytes.Cut(r.use, []byte(" "))
	start, _, isGarbled := bytes.Cut(key, []byte("?"))
	isWhole := !isGarbled && len(key) < maxReportedKey
	switch {
	case len(key) == 0:
		return false
	case bytes.EqualFold(name, []byte("spublish")): // subscribers listen on all servers
		return false
	case at.HashSlot != 0: // a Redis Cluster refuses the keys of its other nodes itself
		return isWhole && f.Snapshot.PoolOf(f.Scope, key).Name != f.Snapshot.Servers[at.Server].Pool
	case r.hasDoubt:
		return true
	case !several: // the guard has checked the routes
		return false
	case !isWhole && !f.Snapshot.ExtensionsTogether(f.Scope, start):
		return true
	}
	place := f.Place(start)
	return place.Server != at.Server || place.Database != at.Database
}
