package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"
)

// schemaCheck returns a function that checks a file as an editor does, with a parser other than Ringmain's.
func schemaCheck(t *testing.T) func(file string) error {
	t.Helper()
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(Schema))
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("schema.json", document); err != nil {
		t.Fatal(err)
	}
	schema, err := compiler.Compile("schema.json") // also checks it against the metaschema
	if err != nil {
		t.Fatal(err)
	}
	return func(file string) error {
		var value any
		if err := yaml.Unmarshal([]byte(file), &value); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		return schema.Validate(value)
	}
}

var yamlBlock = regexp.MustCompile("(?s)```ya?ml\n(.*?)```")

// asExample returns a YAML text as a configuration file, or "" if it is something else, such as a manifest. An excerpt of a
// pool is put into one.
func asExample(text string) string {
	var keys map[string]any
	if yaml.Unmarshal([]byte(text), &keys) != nil || len(keys) == 0 {
		return ""
	}
	top, pool := true, true
	for key := range keys {
		top, pool = top && knownKey(key, reflect.TypeFor[Config]()), pool && knownKey(key, reflect.TypeFor[Pool]())
	}
	switch {
	case top || keys["pools"] != nil:
		return text
	case pool:
		return "pools:\n main:\n  " + strings.ReplaceAll(text, "\n", "\n  ")
	}
	return ""
}

func TestSchemaAcceptsEveryExample(t *testing.T) {
	check, found := schemaCheck(t), map[string]int{}
	try := func(path, text string) {
		if example := asExample(text); example != "" {
			found[filepath.Ext(path)]++
			if err := check(example); err != nil {
				t.Errorf("%s:\n%s\n%v", path, example, err)
			}
		}
	}
	pages, _ := filepath.Glob("../../*.*")
	for _, folder := range []string{"../../deploy", "../../docs"} {
		if err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			pages = append(pages, path)
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range pages {
		kind := filepath.Ext(path)
		if kind != ".md" && kind != ".yaml" {
			continue
		}
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if kind == ".yaml" {
			try(path, string(data))
		}
		for _, block := range yamlBlock.FindAllStringSubmatch(string(data), -1) {
			try(path, block[1])
		}
	}
	if t.Log(found); found[".yaml"] < 7 || found[".md"] < 15 {
		t.Errorf("too few examples: %v", found)
	}
	for _, text := range []string{fullFile(t), withNodes(t), withBlocks(t, "# users:", "# sentinel:", "# hedge:"),
		withBlocks(t, "# quorums:")} {
		if err := check(text); err != nil {
			t.Errorf("the full file, with or without some comment signs: %v", err)
		}
	}
}

func TestSchemaRejectsAnUnknownKeyAtEveryLevel(t *testing.T) {
	check := schemaCheck(t)
	rejects := func(file string) {
		if err := check(file); err == nil || !strings.Contains(err.Error(), "'nosuch' not allowed") && !strings.Contains(err.Error(), "'x-a' not allowed") {
			t.Errorf("%s: %v", file, err)
		}
	}
	rejects("nosuch: 1")
	eachSetting(reflect.TypeFor[Config](), "", func(path string, of reflect.Type) {
		if of.Kind() == reflect.Slice { // a single element without the list
			of = of.Elem()
		}
		if of.Kind() == reflect.Struct && of != reflect.TypeFor[Secret]() {
			rejects(fileSetting(path, "{nosuch: 1}", nil))
			rejects(fileSetting(path, "{x-a: 1}", nil))
		}
	})
	if err := check("x-a: &a {nosuch: 1}\n.b: &b {weight: 2}\npools: {main: {nodes: [{<<: *b, address: 'h:1'}]}}"); err != nil {
		t.Error(err)
	}
	rejects("x-a: &a {nosuch: 1}\npools: {main: {<<: *a}}")
}

func TestSchemaAndDecoderAgreeOnValues(t *testing.T) {
	check, choices, tried := schemaCheck(t), findChoices(t), map[reflect.Type]int{}
	values := []string{"null", "0", "7", "-7", "'7'", "10_000", "0.5", "true", "'Off'", "word", "250ms", "1h30m", "5 Minutes", "5 weeks",
		"64MiB", "64 mi", "64MB", "P99", "'h:1'", "[]", "['h:1']", "[[a]]"}
	eachSetting(reflect.TypeFor[Config](), "", func(path string, of reflect.Type) {
		if words := choices[path]; words != nil {
			for value, valid := range map[string]bool{words[0]: true, strings.ToUpper(words[len(words)-1]): true, "'${X}'": true, "null": true, words[0] + "x": false, "7": false} {
				if err := check(fileSetting(path, value, nil)); (err == nil) != valid {
					t.Errorf("%s: %s: %v", path, value, err)
				}
			}
			return
		}
		if tried[of]++; tried[of] > 3 { // settings of one type share their schema
			return
		}
		for _, value := range values {
			file := fileSetting(path, value, nil)
			_, d := decodeFile([]byte(file))
			decoded, err := len(d.problems) == 0, check(file)
			if decoded != (err == nil) && (decoded || !onlyTheDecoderRefuses(of, value)) && !isNoAddress(of, value) {
				t.Errorf("%s: the decoder says %v, the schema %v", file, d.problems, err)
			}
			if variable := "'${RINGMAIN_UNSET:-" + strings.Trim(value, "'") + "}'"; decoded && value != "null" && value[0] != '[' {
				if err := check(fileSetting(path, variable, nil)); err != nil {
					t.Errorf("%s: %s: %v", path, variable, err)
				}
			}
		}
	})
}

// onlyTheDecoderRefuses covers probable typing errors, and the spelling of numbers, which a schema does not see.
func onlyTheDecoderRefuses(of reflect.Type, value string) bool {
	return of.Kind() == reflect.Slice && strings.ContainsAny(value, " -") ||
		(of.Kind() == reflect.Float64 || of == reflect.TypeFor[Size]()) && (value == "10_000" || value == "-7")
}

// isNoAddress covers values that the decoder takes for an address, and Validate refuses.
func isNoAddress(of reflect.Type, value string) bool {
	if of.Kind() == reflect.Slice {
		of = of.Elem()
	}
	return (of == reflect.TypeFor[Node]() || of == reflect.TypeFor[Listener]()) && value != "null" && !strings.ContainsAny(value, ":[")
}

// findChoices must reach every call of oneOf.
func TestSchemaHasEveryChoice(t *testing.T) {
	found := map[string]bool{}
	for path := range findChoices(t) {
		found[path[strings.LastIndexByte(path, '.')+1:]] = true
	}
	files, _ := filepath.Glob("*.go")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range regexp.MustCompile(`v\.oneOf\([^,]*\.(\w+)",`).FindAllSubmatch(source, -1) {
			if !found[string(call[1])] {
				t.Errorf("%s: the choices of %s are missing: extend inUse in findChoices", file, call[1])
			}
		}
	}
}
