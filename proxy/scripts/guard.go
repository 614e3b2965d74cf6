package scripts

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/parse"

	"ringmain/resp"
)

// A guard is Lua code that Ringmain adds to a script that may use other keys than its KEYS. It replaces redis.call and
// redis.pcall with functions that check the keys first. It has no line breaks, so that errors keep their line numbers.
// Servers keep no variables between two calls of a script, so a guard only contains what its script needs.

// guardRule says which keys a script may use, and what its guard does about others.
type guardRule struct {
	// Refuse makes a command with other keys fail. Otherwise, it is executed, and the reply has a report (see cutReport).
	Refuse bool
	// OtherPools makes a command fail if Routes gives one of its keys to another pool. With Refuse, all other keys pass.
	OtherPools bool
	// IsDefault is set if keys are refused without strict_keys, so that the operator can accept them.
	IsDefault bool
	// Mixed is for a call whose keys have several hash tags. A key may have any of these.
	Mixed bool
	// Keyless is for a call that declares no keys. Unless Spread or OtherPools is set, it may use none, and the following fields are empty.
	Keyless bool
	// HashTag has the pool's characters around hash tags. A key must have the hash tag of KEYS[1].
	HashTag string
	// Routes is the result of the function Routes. A key must be in the pool of KEYS[1].
	Routes string
	// Spread is the result of spreadCode if the script is anchored. It may then use all anchored keys, whatever their hash tags.
	Spread string
	// Several is set in a pool of several servers, see search.go. With OnlySearches, nothing else is checked.
	Several, OnlySearches bool
	// LaterTags is set if a search must have a whole hash tag, because one that follows its beginning could spread a match.
	LaterTags bool
	// Barred has the flushes that are refused, even without Refuse. With OnlyFlushes, which needs Refuse, nothing else is checked.
	Barred      flushSet
	OnlyFlushes bool
}

// refusesKeys reports whether the guard makes commands on some undeclared keys fail.
func (rule guardRule) refusesKeys() bool { return rule.Refuse || rule.OtherPools }

// allowsNoKeys reports whether any key breaks the rule.
func (rule guardRule) allowsNoKeys() bool {
	return rule.Keyless && rule.Spread == "" && !rule.OtherPools
}

// quote returns a Lua literal for any string.
func quote(text string) string {
	b := []byte{'\''}
	for _, c := range []byte(text) {
		if isAlphanumeric(c) {
			b = append(b, c)
		} else {
			b = fmt.Appendf(b, `\%03d`, c)
		}
	}
	return string(b) + "'"
}

func isAlphanumeric(c byte) bool { return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' }

// The parts of a guard. R is the real table redis, and t replaces it.
var (
	luaBegin = `local R,type,used,words=redis,type local P,t,s=R.pcall,{} `

	// luaCheck returns the error for a refused command. Its placeholders are the numbers of the checks by name, flushSet.barCheck,
	// luaLookUp, the checks, and luaRefuse or luaReport. Arguments of a wrong type are left to the server, which refuses them.
	luaCheck = `local checks={%s}
		local function check(name,...)
			%slocal c=checks[name] %s
			if c==0 or c==1 and not stray((...)) then return end
			local a,n,bad,text={...},select('#',...)
			%s
			if not bad then return end
			for i=1,n do if type(a[i])~='string' and type(a[i])~='number' then return end end
			%s
		end `
	luaLookUp = `if not c then
			if type(name)~='string' then return end
			local all='%s'
			local _,at=all:find(' '..name:lower()..'=',1,true)
			c=at and tonumber(all:sub(at+1,at+2)) or %d
			checks[name]=c
		end`
	luaRefuse        = `return {err='ERR '..(text or '` + nonLocalKey.text() + `')}`
	luaRefuseDefault = `return {err='ERR '..(text or '` + nonLocalKey.text() + `: declare it in KEYS, or give it the hash tag of KEYS[1], or ` +
		HowToAccept + `.')}`
	// luaSecondLook checks a command again, only for other pools. Its placeholder refuses it.
	luaSecondLook = `if loose then %s end
		loose=true local refusal=check(name,...) loose=false
		if refusal then return refusal end `
	luaRefuseKeyless = `return {err='ERR '..(text or "the script calls '"..name:lower()..
		"' on a key that is spread, but declares no keys:` + passTheKeys.text() + `")}`
	// luaReport has a placeholder for the hashed part of `k`. After the first use, the report has the first word of each hashed part, and
	// an empty one for those that do not fit. Each follows a tab.
	luaReport = `used=used or (name..' '..bad:sub(1,64)):sub(1,100):gsub('[^ -~]','?')
		local k=bad~='' and bad or tostring(a[1] or '')
		local word=(%s):match('^%%p?%%a*[%%p%%d]?'):sub(1,16):match('^[!-~]*')
		words=words or {[0]=0}
		if words[0]>=7 and not words[word] then word='' end
		if not words[word] then words[word],words[0],used=true,words[0]+1,used..'\t'..word end`

	luaPcall = `function t.pcall(...) return check(...) or P(...) end `

	// A server adds the line of the function that raises an error, which would be the guard's. So t.call raises the error
	// with a metatable, which puts in the line of its caller. Before Redis 7, errors were strings.
	luaCall = `local tables=rawget(R,'REDIS_VERSION_NUM')
		function t.call(...)
			local r=check(...)
			if not tables then if r then error(r.err,0) end return R.call(...) end
			r=r or P(...)
			if type(r)~='table' or not r.err then return r end
			local line=tonumber((select(2,pcall(error,'',3))):match(':(%d+):') or '')
			error(setmetatable(r,{__newindex=function(e,k,v) rawset(e,k,k=='line' and line or v) end}))
		end `
	luaOtherFields = `setmetatable(t,{__index=R,__newindex=R,__metatable=false}) `
	luaServer      = `s=rawget(_G,'server') and t `

	// luaHide hides the real redis.call from a script that reflects.
	luaHide = `local function none()
			local text='ERR ` + compilesCode.text() + `'
			error(tables and {err=text} or text,0)
		end
		local G=setmetatable({redis=t,server=s,load=none,loadstring=none},{__index=_G,__metatable=false})
		local function env() return G end
		G._G,G.getfenv=G,env
		return t,s,G,none,none,env `
)

var oneLine = strings.NewReplacer("\n", " ", "\t", "")

// guarded returns a script with a guard. more is Lua code that can add to the table t. Unless the rule refuses, the script
// must have been parsed, because it then becomes the body of a function.
func guarded(body string, a *analysis, rule guardRule, more string) string {
	shebang, code := cutShebang(body)
	if shebang == "" && strings.HasPrefix(body, "#!") {
		return body // no server accepts a shebang without a line break
	}
	code = withoutTailCalls(code, a.tailCalls)
	replaced := replacements(code, a.fields, a.anyName || a.reflects || more != "")
	guard := oneLine.Replace(luaBegin + more + strayFunction(rule) + checkFunction(a, rule) + replaced)
	switch {
	case rule.Refuse && a.reflects && !rule.OnlyFlushes:
		return shebang + "local redis,server,_G,load,loadstring,getfenv=(function() " + guard + oneLine.Replace(luaHide) + "end)();" + code
	case rule.Refuse:
		return shebang + "local redis,server=(function() " + guard + "return t,s end)();" + code
	}
	parameters := "redis,server"
	if strings.Contains(code, "...") {
		parameters += ",..."
	}
	return shebang + "return (function(main) " + guard + "local r=main(t,s) if used then return {{ok='" + reportMark + "'..used},r} end return r end)" +
		"(function(" + parameters + ") " + code + "\nend)"
}

// replacements returns the Lua code that fills t and s. Each part costs the server time in every call, so it only has the fields that
// the script's code uses, unless all is set.
func replacements(code string, used usedFields, all bool) string {
	var parts strings.Builder
	if all || used.pcall {
		parts.WriteString(luaPcall)
	}
	if all || used.call {
		parts.WriteString(luaCall)
	}
	if all || used.others {
		parts.WriteString(luaOtherFields)
	}
	if all || strings.Contains(code, "server") {
		parts.WriteString(luaServer)
	}
	return parts.String()
}

// checkFunction returns the Lua function check, and before it wide if a check needs that.
func checkFunction(a *analysis, rule guardRule) string {
	if rule.OnlyFlushes {
		return "local function check(name) " + rule.Barred.barCheck() + "end "
	}
	c, lookUp, verdict := keyChecks, "", fmt.Sprintf(luaReport, rule.tagOf("k"))+rule.doubtCode()
	switch {
	case rule.allowsNoKeys():
		c = keylessChecks
	case rule.OnlySearches:
		c = onlySearchChecks
	case rule.Several:
		c = searchingChecks
	}
	switch {
	case rule.OtherPools && !rule.Refuse:
		verdict = fmt.Sprintf(luaSecondLook, luaRefuseDefault) + verdict
	case rule.IsDefault:
		verdict = luaRefuseDefault
	case rule.Refuse && rule.Keyless && rule.Spread != "":
		verdict = luaRefuseKeyless
	case rule.Refuse:
		verdict = luaRefuse
	}
	if a.anyName {
		lookUp = fmt.Sprintf(luaLookUp, c.all, c.unlisted)
	}
	var numbers, code strings.Builder
	needed := make([]bool, len(c.code))
	for _, name := range a.names {
		i := c.byName[strings.ToLower(name)]
		needed[i] = true
		fmt.Fprintf(&numbers, "[%s]=%d,", quote(name), i)
	}
	for i, check := range c.code {
		if check != "" && (needed[i] || a.anyName) {
			fmt.Fprintf(&code, "if c==%d then %send ", i, check)
		}
	}
	wide := ""
	if strings.Contains(code.String(), "wide(") {
		wide = wideFunction(rule)
	}
	return wide + fmt.Sprintf(luaCheck, numbers.String(), rule.Barred.barCheck(), lookUp, code.String(), verdict)
}

// withoutTailCalls changes `return redis.call(…)` into `return true and redis.call(…)`, because Lua forgets the line of a
// tail call. returns is analysis.tailCalls.
func withoutTailCalls(code string, returns []int) string {
	if len(returns) == 0 {
		return code
	}
	text := strings.NewReader(code)
	buffered := bufio.NewReaderSize(text, 1<<13) // so large that the scanner adds no buffer of its own
	scanner, lexer := parse.NewScanner(buffered, ""), &parse.Lexer{}
	var out strings.Builder
	copied := 0
	for n := 0; len(returns) > 0; {
		token, err := scanner.Scan(lexer)
		if err != nil || token.Type == parse.EOF {
			break
		}
		if token.Type != parse.TReturn {
			continue
		}
		if end := len(code) - text.Len() - buffered.Buffered(); n == returns[0] && strings.HasSuffix(code[:end], "return") {
			out.WriteString(code[copied:end] + " true and ")
			copied, returns = end, returns[1:]
		}
		n++
	}
	return out.String() + code[copied:]
}

const reportMark = "__ringmain:uses "

// MaxReport is more than the size of a report, in bytes.
const MaxReport = 256

// report is what a guard that does not refuse says about a call.
type report struct {
	// use is the first command that has broken the rule, followed by a space and its key, or nil if there is no report.
	use []byte
	// words has the beginnings of all such keys.
	words [][]byte
	// hasDoubt is set if the guard has added doubtWord.
	hasDoubt bool
}

// cutReport separates a guard's report from the script's own reply. It only needs the first MaxReport bytes of the reply.
// protocol is the version of RESP. The results may be slices of reply.
func cutReport(reply []byte, protocol int) (own []byte, r report) {
	if len(reply) < len("*2\r\n") || reply[0] != '*' {
		return reply, report{}
	}
	rest, found := bytes.CutPrefix(reply[len("*2"):], []byte("\r\n+"+reportMark))
	if !found {
		return reply, report{}
	}
	line, own, _ := bytes.Cut(rest, []byte("\r\n"))
	if reply[1] == '1' { // nil ends a Lua array
		own = resp.AppendNull(nil, protocol)
	}
	fields := bytes.Split(line, []byte("\t"))
	words := slices.DeleteFunc(fields[1:], func(word []byte) bool { return string(word) == doubtWord })
	return own, report{use: fields[0], words: words, hasDoubt: len(words) < len(fields)-1}
}

// renameScript replaces the digest of a guarded script in an error reply by the name that the client knows.
func renameScript(reply []byte, guarded *Script, name []byte) []byte {
	if !resp.IsError(reply) {
		return reply
	}
	return bytes.ReplaceAll(reply, guarded.Digest[:], name)
}

// analysed analyses the script when it is first called.
func (s *Script) analysed() *analysis {
	if s.analysis == nil {
		s.analysis = analyse(s.Body)
	}
	return s.analysis
}

// proven reports whether the text of a script or library shows that it uses only its KEYS, so that it needs no guard. If
// keyless is set, it must use no keys, and work on any server.
func (s *Script) proven(keyless bool) bool {
	if keyless {
		return s.analysed().anyServer
	}
	return s.analysed().onlyKEYS
}

// reachesUndeclared reports whether a script or library may read or change keys that are not in KEYS. Counting them is not reading.
func (s *Script) reachesUndeclared() bool { return !s.analysed().onlyKEYS || s.analysed().sweeps }

// reports says whether a guard that does not refuse can be added to the script (some), and whether it then sees all
// commands of the script (all).
func (s *Script) reports() (some, all bool) { return s.analysed().parsed, !s.analysed().reflects }

// guard is a guarded form of a script. It has the digest and no pointer, so that the store limits the memory.
type guard struct {
	rule     guardRule
	function string // for a library
	digest   Digest
}

// maxGuards is the number of guarded forms that a script remembers.
const maxGuards = 64

// Guarded returns a script with the guard for a rule. The result is in the store of this loop only.
func (k *Known) Guarded(s *Script, rule guardRule) *Script {
	g := k.derive(s, guard{rule: rule}, func() string { return guarded(s.Body, s.analysed(), rule, "") })
	if loads := k.Shared.loadsOf(s.Digest).Load(); loads != g.loads {
		g.loads = loads
		g.loadAgain()
	}
	return g
}

// derive returns a guarded form of s from the store, or builds it.
func (k *Known) derive(s *Script, g guard, build func() string) *Script {
	i := slices.IndexFunc(s.guards, func(old guard) bool { return old.rule == g.rule && old.function == g.function })
	if i >= 0 {
		if found := k.current().find(s.guards[i].digest); found != nil {
			return found
		}
	}
	built := k.keepHere([]byte(build()))
	built.isDerived = true
	k.Shared.noteDerived(built.Digest)
	if g.digest = built.Digest; i < 0 {
		s.guards = append(s.guards[max(0, len(s.guards)+1-maxGuards):], g)
	}
	return built
}
