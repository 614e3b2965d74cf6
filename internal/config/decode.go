package config

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"

	"ringmain/internal/wording"
)

// If a file has more than maxBroken unreadable values, it is probably not a configuration at all. For such a file,
// Parse reports no errors about the readable values.
const maxBroken = 1000

// maxEntries is slightly more than any list or mapping may have. The decoder does not read longer ones.
const maxEntries = 1024

// mostEntries has the limits of the longer lists and mappings, by key.
var mostEntries = map[string]any{
	"listeners": maxListeners, "users": maxUsers, "routes": maxRoutes, "pools": maxPools, "nodes": maxServers, "quorums": maxQuorums,
	"locks": wording.Count(maxPatterns, "pattern"), "counters": wording.Count(maxPatterns, "pattern"),
}

// decoder stores the values of a syntax tree in the configuration. General YAML decoders stop at the first error, but
// this one continues. It also records the line of every value, and never shows secrets.
type decoder struct {
	// onlyPool is the argument of LoadPool, or "".
	onlyPool string
	// skipsSecrets is set by LoadWithoutSecrets.
	skipsSecrets bool

	problems Problems
	// lines has the line of each value, by path.
	lines map[string]int
	// pools has the names of the pools, in the order of the file.
	pools []string
	// given has the paths of the keys that have a value.
	given map[string]bool
	// broken has the paths of the values that the decoder could not read. Only the first error about such a value is
	// reported.
	broken []string
	// literal is set for the configuration of another program. In such a file, ${NAME} stands for itself, and every key
	// needs a value.
	literal bool
	// source is the text of the file.
	source *fileText
	// hints has a hint for each valid value that is probably a mistake.
	hints []Problem
	// replaced has each value that contains environment variables, by its path.
	replaced map[string]replacement
	// expanded is the total length of the environment variables that were inserted into values, in bytes.
	expanded int
}

// problem adds an error about a value, with the position of n in the file.
func (d *decoder) problem(n *yaml.Node, path, format string, args ...any) {
	if len(d.problems) >= maxProblems {
		return
	}
	d.problems = append(d.problems, Problem{Path: path, Line: n.Line, Column: n.Column, Message: fmt.Sprintf(format, args...)})
}

// unreadable adds an error about a value that cannot be read at all.
func (d *decoder) unreadable(n *yaml.Node, path, format string, args ...any) {
	d.broken = append(d.broken, path)
	d.problem(n, path, format, args...)
}

// tooMany reports an error and returns true if a list or mapping with this number of entries cannot be valid.
func (d *decoder) tooMany(n *yaml.Node, path string, entries int) bool {
	if entries <= maxEntries {
		return false
	}
	if most, known := mostEntries[path[strings.LastIndexByte(path, '.')+1:]]; known {
		d.unreadable(n, path, "must be at most %v, are %d", most, entries)
	} else {
		d.unreadable(n, path, "has far too many entries: %d", entries)
	}
	return true
}

// decode reads the value of n and stores it in v. The caller has already set v to its default.
func (d *decoder) decode(n *yaml.Node, v reflect.Value, path string) {
	if len(d.problems) >= maxProblems && !within(path, "admin") { // LoadAdmin must work with any other errors
		return
	}
	_, secret := v.Interface().(Secret)
	n, ok := d.target(n, path, secret)
	d.lines[path] = n.Line
	if !ok {
		return
	}
	if isNull(n) {
		if d.literal {
			d.unreadable(n, path, "must have a value; put a text such as null in quotes")
		}
		d.hintNull(n, v, path)
		return
	}
	if n.Kind == yaml.MappingNode && len(n.Content) == 2 && n.Content[0].Kind == yaml.MappingNode { // {{ name }} is valid YAML
		d.unreadable(n, path, "%s", unrenderedTemplate)
		return
	}
	d.given[path] = true
	text, scalar := scalarText(n)
	if scalar {
		if text, ok = d.finalText(n, text, path, secret); !ok {
			return
		}
		if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
			d.unmarshal(n, text, u, v.Type(), path)
			return
		}
	}
	switch v.Kind() {
	case reflect.Struct:
		d.decodeSection(n, text, v, path)
	case reflect.Map:
		d.decodeMap(n, v, path)
	case reflect.Slice:
		d.decodeList(n, text, scalar, v, path)
	default:
		d.decodeScalar(n, text, scalar, v, path)
	}
}

// finalText replaces the environment variables in the text of a single value, and returns the new text. If there is an
// error, it reports the error and returns false.
func (d *decoder) finalText(n *yaml.Node, text, path string, secret bool) (string, bool) {
	if d.source.notUTF8 && strings.Contains(text, "\ufffd") {
		d.unreadable(n, path, "contains a character that is not UTF-8: save the file as UTF-8, not as Latin-1, Windows-1252 or \"ANSI\"")
		return "", false
	}
	text, err := d.expand(text, path, secret)
	if err != nil {
		d.unreadable(n, path, "%v", err)
		return "", false
	}
	d.hintText(n, text, path, secret || isURL(text)) // a URL may have a password
	return text, true
}

// unmarshal is called for types that parse their text themselves, with the method UnmarshalText. t is the type of the
// value.
func (d *decoder) unmarshal(n *yaml.Node, text string, to encoding.TextUnmarshaler, t reflect.Type, path string) {
	if err := to.UnmarshalText([]byte(text)); err != nil {
		var suggestion valueError
		if _, replaced := d.replaced[path]; replaced && errors.As(err, &suggestion) {
			err = suggestion.Unwrap() // leave out the suggestion: it can contain a part of the variable, which is possibly a secret
		}
		d.unreadable(n, path, "%v", err)
		return
	}
	if why := d.explainMissingBlank(text, t); why != "" {
		d.unreadable(n, path, "%s", why)
	}
}

// decodeSection reads a section: a mapping such as the settings below tls. Some sections can also be turned on or off
// with a single value, as in tls: true. If there is a mapping, the section is on. text is the single value, or "" if
// there is a mapping.
func (d *decoder) decodeSection(n *yaml.Node, text string, v reflect.Value, path string) {
	if _, ok := v.Interface().(encoding.TextMarshaler); ok {
		d.unreadable(n, path, "must be a single value")
		return
	}
	if p, ok := v.Addr().Interface().(interface{ turnOn() }); ok {
		on, isSwitch := d.boolean(text)
		if on || !isSwitch {
			p.turnOn()
		}
		if isSwitch {
			return
		}
	}
	if why := d.explainMissingBlank(text, v.Type()); why != "" {
		d.unreadable(n, path, "%s", why)
		return
	}
	d.decodeStruct(n, v, path)
}

// entries returns the entries of a mapping, including those from a merge key (<<). It reports keys that occur twice. t
// is the Go type that stores the mapping.
func (d *decoder) entries(n *yaml.Node, path string, t reflect.Type) []entry {
	if n.Kind != yaml.MappingNode {
		d.unreadable(n, path, "must be a mapping%s; its keys can also be on lines of their own, indented", suchAs(t))
		return nil
	}
	first := map[string]int{}
	var list []entry
	var merged *yaml.Node
	for _, e := range writtenEntries(n) {
		before, twice := first[e.key]
		switch _, isWord := scalarText(e.at); {
		case e.at.Tag == "!!merge" && !d.literal:
			if merged != nil {
				d.problem(e.at, path, "has << twice: write it once, with a list such as <<: [*a, *b]")
			}
			merged = e.value
		case !isWord || e.at.Anchor != "" || e.at.Style&yaml.TaggedStyle != 0:
			d.problem(e.at, path, "has a key that is not a word")
		case endOfSecret(e.value, t) && !knownKey(e.key, t):
			d.problem(e.at, path, "has an unknown key without a value: a colon and a space must follow a key, and a password with a comma must be in quotes")
		case twice:
			d.problem(e.at, join(path, e.key), "is given twice, first on line %d", before)
		default:
			first[e.key] = e.at.Line
			list = append(list, e)
		}
	}
	if merged != nil {
		list = d.merge(list, first, merged, path, t)
	}
	return list
}

// endOfSecret reports whether an entry could be the second half of a secret. In {password: a,b}, for example, YAML
// reads b as a key. Messages must not show the key of such an entry.
func endOfSecret(value *yaml.Node, t reflect.Type) bool {
	if !isNull(value) || t.Kind() != reflect.Struct {
		return false
	}
	for i := range t.NumField() {
		if t.Field(i).Type == reflect.TypeFor[Secret]() {
			return true
		}
	}
	return false
}

// knownKey reports whether the structure t has this configuration key.
func knownKey(key string, t reflect.Type) bool {
	index, _ := fieldsOf(t)
	return has(index, key)
}

// explainMissingBlank is called for a text where a mapping is expected. If the text looks like a key and its value without
// a space between them, such as "name:a", explainMissingBlank returns an error message. Otherwise, it returns "".
func (d *decoder) explainMissingBlank(text string, t reflect.Type) string {
	m := joined.FindStringSubmatch(text)
	if m == nil || t.Kind() != reflect.Struct || d.literal {
		return ""
	}
	if _, err := splitAddress(text); err == nil && t == reflect.TypeFor[Node]() {
		return "" // it is the address of a server, and the host has the same name as a key
	}
	fields, _ := fieldsOf(t)
	if _, known := fields[m[1]]; !known {
		return ""
	}
	return missingBlank(m[1])
}

// decodeStruct reads a mapping into a structure. The value of each key is stored in the field whose yaml tag is this
// key.
func (d *decoder) decodeStruct(n *yaml.Node, v reflect.Value, path string) {
	fields, names := fieldsOf(v.Type())
	entries := d.entries(n, path, v.Type())
	for _, e := range entries {
		i, known := fields[e.key]
		if path == "" && (strings.HasPrefix(e.key, "x-") || strings.HasPrefix(e.key, ".")) {
			continue // Ringmain ignores these keys, so that a file can define anchors below them
		}
		key, _, _ := strings.Cut(e.key, ":") // if the space after the colon is missing, the key includes the value, which may be a password
		if !known && d.literal {
			d.lines[join(path, key)] = e.at.Line
			d.hint(join(path, key), "is left out: unknown key; known keys: %s", strings.Join(names, ", "))
			continue
		}
		if !known {
			suggestion := d.unknownKey(e, entries, path, v.Type())
			d.problem(e.at, join(path, key), "unknown key%s; known keys: %s", suggestion, strings.Join(names, ", "))
			continue
		}
		d.decode(e.value, v.Field(i), join(path, e.key))
	}
}

// fieldsOf returns the configuration keys of a structure in two forms. The result index has the index of the field for
// each key. The result names has all keys in the order of the fields.
func fieldsOf(t reflect.Type) (index map[string]int, names []string) {
	index = map[string]int{}
	for i := range t.NumField() {
		if key := t.Field(i).Tag.Get("yaml"); key != "" && key != "-" {
			index[key] = i
			names = append(names, key)
		}
	}
	return index, names
}

// decodeMap reads a mapping whose keys are names, such as the names of pools.
func (d *decoder) decodeMap(n *yaml.Node, v reflect.Value, path string) {
	m := reflect.MakeMap(v.Type())
	settings, _ := fieldsOf(v.Type().Elem().Elem())
	entries := d.entries(n, path, v.Type())
	if d.tooMany(n, path, len(entries)) {
		return
	}
	for _, e := range entries {
		if has(settings, e.key) && !hasServers(e.value) && !d.literal {
			d.unreadable(e.at, join(path, e.key), "is a setting of each of the %s, not a name: indent it and the lines below it further", path)
			continue
		}
		if knownKey(e.key, reflect.TypeFor[Config]()) && !hasServers(e.value) && !d.literal {
			d.unreadable(e.at, join(path, e.key), "is a key of the top level: begin it in the same column as %s", path)
			continue
		}
		if why := oddText(e.key); why != "" && !d.literal {
			d.hint(join(path, e.key), "%s", why)
		}
		value := reflect.New(v.Type().Elem().Elem())
		d.element(e.value, value, join(path, e.key))
		m.SetMapIndex(reflect.ValueOf(e.key), value)
		if path == "pools" {
			d.pools = append(d.pools, e.key)
		}
	}
	v.Set(m)
}
