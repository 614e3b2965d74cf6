package config

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

func TestSchemaIsAsCurrentAsTheReference(t *testing.T) {
	text := generateSchema(t)
	if *update {
		if err := os.WriteFile("schema.json", []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if text != Schema {
		t.Error("schema.json is out of date: run go generate ./...")
	}
}

// keywords is a JSON Schema.
type keywords = map[string]any

// schemaWriter generates the schema. It follows the decoder, so the schema accepts every file that Ringmain accepts. Ranges
// and required keys depend on other settings, and are left to Validate.
type schemaWriter struct {
	*page
	choices     map[string][]string
	definitions keywords
}

func generateSchema(t *testing.T) string {
	w := &schemaWriter{newPage(t), findChoices(t), keywords{}}
	root := w.mapping("", reflect.ValueOf(*Default()))
	root["$schema"], root["title"], root["definitions"] = "http://json-schema.org/draft-07/schema#", "Ringmain configuration", w.definitions
	root["type"], root["patternProperties"] = "object", keywords{`^(x-|\.|<<$)`: true}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err := e.Encode(root); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// define stores a schema under a name, and returns a reference to it.
func (w *schemaWriter) define(name string, s keywords) keywords {
	if other, ok := w.definitions[name]; ok && !reflect.DeepEqual(other, s) {
		w.t.Errorf("%s has different defaults or choices in different places", name)
	}
	w.definitions[name] = s
	return keywords{"$ref": "#/definitions/" + name}
}

// mergeKey admits <<, for YAML parsers that do not resolve it.
var mergeKey = keywords{"^<<$": true}

var (
	booleanText  = anyCase("true|false|yes|no|on|off")
	durationText = `[-+]?(0|([0-9.]+ ?(ns|us|µs|μs|` + anyCase("ms|msec|s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?") + `) ?)+)`
)

// value returns the schema of the setting at path, whose default is v.
func (w *schemaWriter) value(path string, v reflect.Value) keywords {
	switch v.Interface().(type) {
	case Duration, HedgeAfter:
		s := single(durationText, "integer")
		if v.Type() == reflect.TypeFor[HedgeAfter]() {
			s = single(anyCase("p99")+"|"+durationText, "integer")
		}
		s["minimum"], s["maximum"] = 0, 0 // only 0 needs no unit
		return w.define(v.Type().Name(), s)
	case Size:
		s := single(`[0-9]+( ?[kmgKMG][iI][bB]?)?`, "integer")
		s["minimum"] = 0
		return w.define("Size", s)
	case Secret:
		return w.value(path, reflect.ValueOf(""))
	case Splitting:
		return w.define("Splitting", single(booleanText+"|"+anyCase("plain"), "boolean"))
	}
	switch v.Kind() {
	case reflect.String:
		if words := w.choices[path]; words != nil {
			other := strings.Join(words, "|")
			if v.String() == "" && !w.required[path] {
				other += "|"
			}
			return keywords{"anyOf": []any{keywords{"enum": words}, single(anyCase(other))}}
		}
		return w.define("Text", keywords{"type": []string{"string", "number", "boolean", "null"}})
	case reflect.Bool:
		return w.define("Boolean", single(booleanText, "boolean"))
	case reflect.Int:
		return w.define("Integer", single(`[-+]?[0-9]+|-?[0-9]{1,3}(_[0-9]{3})+`, "integer"))
	case reflect.Float64:
		return w.define("Number", single(`[0-9.]+`, "number"))
	case reflect.Slice:
		_, element, _ := below(v)
		one := w.value(path+"[]", element)
		return keywords{"anyOf": []any{keywords{"type": "array", "items": one}, one}}
	case reflect.Map:
		_, element, _ := below(v)
		return keywords{"type": []string{"object", "null"}, "patternProperties": mergeKey, "additionalProperties": w.value(path+".NAME", element)}
	}
	return w.define(v.Type().Name(), w.mapping(path, v))
}

// mapping returns the schema of a structure, with its short form.
func (w *schemaWriter) mapping(path string, v reflect.Value) keywords {
	s := keywords{"type": []string{"object", "null"}}
	switch reflect.New(v.Type()).Interface().(type) {
	case encoding.TextUnmarshaler:
		s["type"] = []string{"object", "string", "null"}
	case interface{ turnOn() }:
		s = single(booleanText, "object", "boolean")
	}
	properties := keywords{}
	index, _ := fieldsOf(v.Type())
	for key, i := range index {
		properties[key] = w.value(join(path, key), v.Field(i))
	}
	for _, f := range documentedFields(v.Type()) {
		key := f.Tag.Get("yaml")
		w.describe(properties[key].(keywords), join(path, key), v.Type(), f, v.FieldByIndex(f.Index))
	}
	s["properties"], s["patternProperties"], s["additionalProperties"] = properties, mergeKey, false
	return s
}

var markdownLink = regexp.MustCompile(`\[([^]]+)\]\([^)]+\)`)

// describe adds the description and the default of a field to its schema.
func (w *schemaWriter) describe(s keywords, path string, in reflect.Type, f reflect.StructField, v reflect.Value) {
	_, element, _ := below(v)
	var text string
	if comment := w.fields[in.Name()+"."+f.Name]; comment != "" {
		text = w.prose(in, w.sentence(path, comment, f.Name, element.Type().Name()))
	} else {
		text = w.intro(path, element.Type())
	}
	s["description"] = strings.ReplaceAll(markdownLink.ReplaceAllString(text, "$1"), `\|`, "|")
	switch kind := v.Kind(); {
	case w.required[path], kind == reflect.Struct, kind == reflect.Map, kind == reflect.Slice && v.Len() == 0, v.Type() == reflect.TypeFor[Splitting]():
	case kind == reflect.Slice && path == "listeners":
		s["default"] = []string{Default().Listeners[0].Address}
	default:
		s["default"] = v.Interface()
	}
}

// single returns the schema of a value that has one of the types, is left empty, or is a text. The text must match pattern or
// contain a variable.
func single(pattern string, types ...string) keywords {
	return keywords{"type": append(types, "string", "null"), "pattern": `^(` + pattern + `)$|\$\{`}
}

// anyCase makes a pattern ignore case, for which JSON Schema has no flag.
func anyCase(pattern string) string {
	var b strings.Builder
	for _, r := range pattern {
		if unicode.IsLower(r) {
			fmt.Fprintf(&b, "[%c%c]", r, unicode.ToUpper(r))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// eachSetting calls f for every key below t, with its path as in the reference.
func eachSetting(t reflect.Type, path string, f func(path string, t reflect.Type)) {
	switch t.Kind() {
	case reflect.Slice:
		f(path+"[]", t.Elem())
		eachSetting(t.Elem(), path+"[]", f)
	case reflect.Map:
		f(path+".NAME", t.Elem().Elem())
		eachSetting(t.Elem().Elem(), path+".NAME", f)
	case reflect.Struct:
		index, names := fieldsOf(t)
		for _, key := range names {
			f(join(path, key), t.Field(index[key]).Type)
			eachSetting(t.Field(index[key]).Type, join(path, key), f)
		}
	}
}

// fileSetting returns a file that has a value, in YAML, at path. beside has further entries for the mappings on the way, by path.
func fileSetting(path, value string, beside map[string]string) string {
	for keys := strings.Split(path, "."); len(keys) > 0; keys = keys[:len(keys)-1] {
		key, isList := strings.CutSuffix(keys[len(keys)-1], "[]")
		if isList {
			value = "[" + value + "]"
		}
		more := beside[strings.Join(keys[:len(keys)-1], ".")]
		if strings.Contains(" "+more, " "+key+":") {
			more = ""
		}
		value = fmt.Sprintf("{%s%s: %s}", more, key, value)
	}
	return value
}

var notAChoice = regexp.MustCompile(`^must be (\w+(?:(?:, | or )\w+)*), is "\?"$`)

// findChoices returns the words that a setting accepts, by path. It learns them from the complaints of validator.oneOf.
func findChoices(t *testing.T) map[string][]string {
	inUse := []map[string]string{ // some settings are only checked together with others
		{"pools.NAME": "on_node_down: reroute, nodes: 'h:1', ", "quorums.NAME": "nodes: 'h:1', "},
		{"pools.NAME": "discovery: sentinel, nodes: {master: m}, ", "pools.NAME.sentinel": "addresses: 'h:1', "},
	}
	choices := map[string][]string{}
	eachSetting(reflect.TypeFor[Config](), "", func(path string, of reflect.Type) {
		if of.Kind() != reflect.String {
			return
		}
		store, _, _ := strings.Cut(strings.TrimPrefix(path, "topology."), ".")
		for _, beside := range append(inUse, map[string]string{"topology": "store: " + store + ", "}) {
			c, _ := decodeFile([]byte(fileSetting(path, `"?"`, beside)))
			for _, p := range c.check() {
				if m := notAChoice.FindStringSubmatch(p.Message); m != nil {
					choices[path] = strings.Split(strings.Replace(m[1], " or ", ", ", 1), ", ")
				}
			}
		}
	})
	if len(choices) == 0 {
		t.Fatal("no setting has choices: has the message of oneOf changed?")
	}
	return choices
}
