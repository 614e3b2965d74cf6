package scripts

import (
	"bytes"
	"slices"
	"strings"

	"ringmain/resp"
)

// Function is a function that a server has loaded.
type Function struct {
	Name  []byte // as the library spells it; in calls, the name is not case-sensitive
	flags []string
	code  []byte // the code of the whole library
}

// ReadOnly reports whether the function has the flag no-writes.
func (f *Function) ReadOnly() bool { return slices.Contains(f.flags, "no-writes") }

// Library returns the library of a function, for the method Proven. It is not a script that a server could run.
func (k *Known) Library(f *Function) *Script { return k.keepHere(f.code) }

// luaRegister replaces redis.register_function with a function that only stores the callback.
const luaRegister = `t.callbacks={}
	function t.register_function(f,callback)
		if type(f)=='table' then f,callback=f.function_name,f.callback end
		t.callbacks[f]=callback
	end `

// guardedFunction returns a script with a guard that does the same as a function: it runs the code of the library, and
// then calls the function. The rule must refuse. The result is in the store of this loop only.
func (k *Known) guardedFunction(f *Function, rule guardRule) *Script {
	library := k.Library(f)
	return k.derive(library, guard{rule: rule, function: string(f.Name)}, func() string {
		_, code := cutShebang(library.Body)
		body := "#!lua flags=" + strings.Join(f.flags, ",") + "\nreturn (function(redis,load) load() return redis.callbacks[" +
			quote(string(f.Name)) + "](KEYS,ARGV) end)(redis,function() "
		a := *library.analysed()
		code, a.tailCalls = withoutTailCalls(code, a.tailCalls), nil
		return guarded(body+code+"\nend)", &a, rule, luaRegister)
	})
}

// renameFunction is like renameScript, for the result of guardedFunction.
func renameFunction(reply []byte, guarded *Script, name []byte) []byte {
	if !resp.IsError(reply) {
		return reply
	}
	return bytes.ReplaceAll(renameScript(reply, guarded, name), []byte("user_script:"), []byte("user_function:"))
}

// findFunction finds a function in a server's reply to FUNCTION LIST WITHCODE, in RESP2 or RESP3. As on the servers,
// names are not case-sensitive.
func findFunction(list, name []byte) (f Function, found bool) {
	eachElement(list, func(library []byte) {
		fields := fieldsOf(library)
		eachElement(fields["functions"], func(b []byte) {
			function := fieldsOf(b)
			known, _ := resp.Bulk(function["name"])
			if found || !bytes.EqualFold(known, name) {
				return
			}
			code, _ := resp.Bulk(fields["library_code"])
			f, found = Function{Name: known, code: code}, true
			eachElement(function["flags"], func(b []byte) {
				flag, isBulk := resp.Bulk(b)
				if !isBulk { // a simple string
					flag = bytes.TrimSpace(b[1:])
				}
				f.flags = append(f.flags, string(flag))
			})
		})
	})
	return f, found
}

// eachElement calls f with each element of an array, set or map. If b is anything else, it does nothing.
func eachElement(b []byte, f func([]byte)) {
	n, rest, _ := resp.Array(b)
	for range n {
		element, after, err := resp.Element(rest)
		if err != nil {
			return
		}
		rest = after
		f(element)
	}
}

// fieldsOf returns the values of a map, or of an array in which each name is followed by its value.
func fieldsOf(b []byte) map[string][]byte {
	fields, name, isValue := map[string][]byte{}, "", false
	eachElement(b, func(element []byte) {
		if isValue {
			fields[name] = element
		} else {
			text, _ := resp.Bulk(element)
			name = string(text)
		}
		isValue = !isValue
	})
	return fields
}
