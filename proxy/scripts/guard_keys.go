package scripts

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file has the part of a guard that decides which keys are with those of the script. stray(k) returns k unless it is. wide(s) is
// true unless all keys that begin with s are, as far as router.Snapshot.ExtensionsTogether can tell.

const (
	// luaStray has placeholders for strayStart, and for the expressions for the hash tags of `first` and `k`.
	luaStray = `local first,tag,routes=KEYS[1]
		local function stray(k)
			if k==first then return end
			%s tag=tag or %s
			if (%s)~=tag then return k end
		end `
	// luaAnchoredStray has placeholders for strayStart, the hash tag of `k`, and guardRule.Spread.
	luaAnchoredStray = `local spread,routes
		local function stray(k)
			%s local part=%s %s
		end `
	// luaKeylessStray has a placeholder for strayStart.
	luaKeylessStray = `local routes local function stray(k) %s return k end `

	luaKeyText = `if type(k)=='number' then k=('%.17g'):format(k) elseif type(k)~='string' then return end `
	// luaDeclared lets the hash tags of all KEYS pass. Its placeholder is the hash tag of `k`.
	luaDeclared = `if not declared then declared={} for _,k in ipairs(KEYS) do declared[%[1]s]=true end end
		if declared[%[1]s] then return end `

	// luaWide has a placeholder for luaAnchoredWide. The calls of stray fill the tables.
	luaWide = `local function wide(s,isSearch)
			if stray(s..'1') or stray(s..'2') then return true end
			for p in pairs(routes or {}) do if #p>#s and p:sub(1,#s)==s then return true end end
			%s
		end `
	// luaAnchoredWide has placeholders for the hash tag of `s`, for guardRule.LaterTags, and for the part of `s` after the opening of a tag.
	luaAnchoredWide = `if (%s)~=s then return end
		if isSearch and %t then return true end
		for _,start in ipairs({s,%s}) do
			for p in pairs(spread) do if p:sub(1,#start)==start or start:sub(1,#p)==p then return true end end
		end`
)

// Routes returns the value of guardRule.Routes for the result of router.Snapshot.Borders.
func Routes(borders map[string]bool) string {
	if len(borders) == 0 {
		return ""
	}
	var table strings.Builder
	prefixes := slices.Sorted(maps.Keys(borders))
	for _, prefix := range prefixes {
		fmt.Fprintf(&table, "[%s]=%t,", quote(prefix), borders[prefix])
	}
	code := "routes=routes or {" + table.String() + "} local inside "
	for _, n := range slices.Backward(lengthsOf(prefixes)) {
		code += fmt.Sprintf("if inside==nil then inside=routes[k:sub(1,%d)] end ", n)
	}
	return code + "if not inside then return k end "
}

// spreadCode returns the value of guardRule.Spread for the prefixes that a pool spreads.
func spreadCode(prefixes []string) string {
	var table, tests strings.Builder
	for _, prefix := range prefixes {
		fmt.Fprintf(&table, "[%s]=true,", quote(prefix))
	}
	for _, n := range lengthsOf(prefixes) {
		fmt.Fprintf(&tests, "if spread[part:sub(1,%d)] then return k end ", n)
	}
	return "spread=spread or {" + table.String() + "} " + tests.String()
}

// lengthsOf returns the distinct lengths of some texts, in ascending order.
func lengthsOf(texts []string) (lengths []int) {
	for _, text := range texts {
		lengths = append(lengths, len(text))
	}
	slices.Sort(lengths)
	return slices.Compact(lengths)
}

// strayFunction returns the Lua function stray, or "" if the script may use no keys, or all.
func strayFunction(rule guardRule) string {
	variables, start := rule.strayStart()
	switch {
	case rule.Spread != "":
		return variables + fmt.Sprintf(luaAnchoredStray, start, rule.tagOf("k"), rule.Spread)
	case rule.allowsNoKeys(), rule.OnlyFlushes:
		return ""
	case rule.Keyless:
		return variables + fmt.Sprintf(luaKeylessStray, start)
	}
	return variables + fmt.Sprintf(luaStray, start, rule.tagOf("first"), rule.tagOf("k"))
}

// strayStart returns the beginning of the Lua function stray, and the declarations that it needs.
func (rule guardRule) strayStart() (variables, code string) {
	code = luaKeyText + rule.Routes
	if rule.OtherPools {
		variables, code = fmt.Sprintf("local loose=%t ", rule.Refuse), code+"if loose then return end "
	}
	if rule.Mixed {
		variables, code = variables+"local declared ", code+fmt.Sprintf(luaDeclared, rule.tagOf("k"))
	}
	return variables, code
}

// wideFunction returns the Lua function wide.
func wideFunction(rule guardRule) string {
	if rule.Spread == "" {
		return fmt.Sprintf(luaWide, "")
	}
	opened := "nil"
	if rule.HashTag != "" {
		opened = "s:match(" + quote(literalInPattern(rule.HashTag[0])+"(.*)") + ")"
	}
	return fmt.Sprintf(luaWide, fmt.Sprintf(luaAnchoredWide, rule.tagOf("s"), rule.LaterTags, opened))
}

// tagOf returns a Lua expression for the hashed part of the key in a variable.
func (rule guardRule) tagOf(key string) string {
	if rule.HashTag == "" {
		return key
	}
	pattern := fmt.Sprintf("^[^%[1]s]*%[1]s([^%[2]s]+)%[2]s", literalInPattern(rule.HashTag[0]), literalInPattern(rule.HashTag[1]))
	return key + ":match(" + quote(pattern) + ") or " + key
}

// literalInPattern returns what stands for a character in a pattern of Lua.
func literalInPattern(c byte) string {
	if isAlphanumeric(c) {
		return string(c)
	}
	return "%" + string(c)
}
