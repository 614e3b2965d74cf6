package deploy

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"ringmain/internal/config"
	"ringmain/internal/testkit/tier"
)

// evaluate renders a template that can use those of the chart, and decodes its JSON. files/input.json has input.
func evaluate(t *testing.T, values, template string, input, result any) {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(input)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "files", "input.json"), string(text))
	write(t, filepath.Join(dir, "templates", "result.yaml"), "result: "+template)
	out, err := helm(t, values, "template", release, dir, "--show-only", "templates/result.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal([]byte(out), &struct{ Result any }{result}); err != nil {
		t.Fatal(err)
	}
}

// The bounds that ranges have. A setting without a range in the chart is found by the least and the largest.
var (
	durations = []string{"0s", "1ms", "10ms", "50ms", "100ms", "1s", "3s", "5s", "30s", "1m", "10m", "1h", "2h", "24h", "8760h"}
	integers  = []int{0, 1, 16, 20, 100, 10_000, 65_536, 1e6, 1e7, 1 << 24, 1e8, 1<<31 - 2}
	sizes     = []int{1, 1 << 10, 1 << 20, 16 << 20, 1 << 30, 16 << 30, 64 << 30, 1 << 40}
)

// samplesOf returns values in YAML on both sides of the bounds that a kind of setting can have.
func samplesOf(kind string) (all []string) {
	for step := -1; step <= 1; step++ {
		switch kind {
		case "Duration":
			for _, text := range durations {
				d, _ := time.ParseDuration(text)
				all = append(all, (d + time.Duration(step)*time.Microsecond).String())
			}
		case "Integer":
			for _, n := range integers {
				all = append(all, fmt.Sprint(n+step))
			}
		case "Size":
			for _, n := range sizes {
				all = append(all, config.Size(n+step).String())
			}
		case "Number":
			for _, n := range []float64{0, 0.001, 0.1, 0.25, 1} {
				all = append(all, fmt.Sprintf("%.4f", n+float64(step)/10_000))
			}
		}
	}
	return all
}

// samplesBelow returns the samples of all settings in a definition of the configuration's schema, each as `key: value`.
func samplesBelow(t *testing.T, definition string) (all []string) {
	var schema struct {
		Definitions map[string]struct {
			Properties map[string]struct {
				Ref string `json:"$ref"`
			}
		}
	}
	if err := json.Unmarshal([]byte(config.Schema), &schema); err != nil {
		t.Fatal(err)
	}
	properties := schema.Definitions[definition].Properties
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		kind := filepath.Base(properties[key].Ref)
		for _, value := range samplesOf(kind) {
			all = append(all, key+": "+value)
		}
		if schema.Definitions[kind].Properties != nil {
			for _, setting := range samplesBelow(t, kind) {
				all = append(all, key+": {"+setting+"}")
			}
		}
	}
	return all
}

// doubtfulValues returns values of the chart, of which Ringmain refuses about half.
func doubtfulValues(t *testing.T) (all []string) {
	add := func(format string, values ...string) {
		for _, v := range values {
			all = append(all, "{"+fmt.Sprintf(format, v)+"}")
		}
	}
	const (
		lock     = `quorum: {enabled: true, locks: [{keys: "l:*", %s}]}`
		counter  = `quorum: {enabled: true, counters: [{keys: "c:*", %s}]}`
		existing = `existingServers: {urls: ["rediss://a"]}, pool: {%s}`
	)
	add(lock, samplesBelow(t, "Lock")...)
	add(counter, samplesBelow(t, "Counter")...)
	allowed := regexp.MustCompile(regexp.MustCompile(`\^\(on_node_return.*\)`).FindString(read(t, chart, "values.schema.json")) + ":")
	add("pool: {%s}", slices.DeleteFunc(samplesBelow(t, "Pool"), func(s string) bool { return !allowed.MatchString(s) })...)
	for _, section := range []string{"Limits", "Timeouts", "Log", "Slowlog", "Tracing"} {
		add("config: {"+strings.ToLower(section)+": {%s}}", samplesBelow(t, section)...)
	}
	add(lock, "max_ttl: 1 Hour", "max_ttl: 1 hour 1 min", "max_ttl: 5min30s", "max_ttl: 1.2.3s", "max_ttl: .5h", "max_ttl: 1.m", "max_ttl: +1m", "max_ttl: 1m 30s",
		"max_ttl: 60M", "max_ttl: 1.5m1.5s", "max_ttl: 1H5M", "max_ttl: 10000us", "max_ttl: null", "max_ttl: 0", "max_ttl: 1d", "default_ttl: 0",
		"max_ttl: 2m, min_ttl: 2m, default_ttl: 120s", "max_ttl: 2m, max_hold: 90s", `drift_factor: "0.1.1"`, "drift_factor: 0.00001", `drift_factor: "0.00001"`,
		`split_retries: "+3"`, "mode: Owner", "mode: owner, max_ttl: 60s, pad_ttl: 'yes'", "mode: owner, fencing: AUTO",
		"mode: owner, max_ttl: 2m", "mode: owner, allow_del: true",
		"mode: owner, quorum: safe", "mode: owner, min_ttl: null", `max_ttl: "${TTL}"`, `max_ttl: "${TTL:-24h}"`, `max_ttl: "${TTL:-1h}"`, `max_ttl: "${"`)
	add("members: {extraEnv: [{name: KNOWN}]}, "+lock, `max_ttl: "${KNOWN}", default_ttl: 5m`, `max_ttl: "${KNOWN:-24h}"`, `min_ttl: "${KNOWN}", max_ttl: 1h`)
	add(counter, `max_keys: "1_000"`, `max_keys: "200_000_000"`, "mode: owner, max_keys: 1000000", "mode: owner, repair: 'off'",
		`repair: 'off'}, {keys: d`, `repair: 'OFF'}, {keys: d, repair: 'off'`, `mode: owner}, {keys: d, repair: 'off'`)
	patterns := []string{`""`, `"*"`, `"lock:*"`, `"lock:a"`, `"lock"`, `"lock:"`, `"loc?"`, `"counter:*"`, `'l\ock:a'`, `'lock\*'`, `"__ringmain:*"`, `'\__ringmain:a'`, `"__ring*"`,
		`"${APP}:*"`, `"$${APP}:*"`, `"{a}:*"`, `"a, b"`, `"[ab]*"`, `"5"`, strings.Repeat("k", 1024), strings.Repeat("k", 1025)}
	add(`quorum: {enabled: true, locks: [{keys: "lock:*"}, {keys: %s}]}`, patterns...)
	add(`quorum: {enabled: true}, pool: {near_cache: {keys: [%s]}}`, patterns...)
	add(`pool: {near_cache: {keys: %s}}`, append(patterns, "null", "[]", "5", "[null]", "["+strings.Repeat("k,", 100)+"]", "["+strings.Repeat("k,", 101)+"]")...)
	add(`quorum: {enabled: true, locks: [{keys: %s, mode: owner}]}, pool: {near_cache: {keys: ["lock:a"]}}`, patterns...)
	for _, format := range []string{"pool: {%s}", "setup: durable, pool: {%s}", "setup: durable, servers: {zones: [a, b]}, pool: {%s}", existing,
		`existingServers: {urls: ["redis://a"]}, pool: {on_node_down: reroute, %s}`} {
		add(format, "", "on_node_return: flush", "on_node_return: Invalidate", "refuge_database: 15", "refuge_database: 14", "moves: {keys: forget}", "moves: null",
			"moves: {keep_data: ['a:1']}", "moves: {keep_data: a}", "moves: {keep_data: []}", "reads: Primary", "near_cache: {keys: [a]}", "near_cache: null",
			"tls: true", "tls: 'no'", "tls: {}", "tls: null", "tls: {verify: CA}", "tls: {verify: ca, ca_file: /f}", "tls: {cert_file: /f}", "tls: {optional: true}",
			"tls: {server_name: a.example}", "tls: {server_name: 'a b'}", "tls: {server_name: '::1'}", "timeouts: {request: 1m, slow: 1m}")
	}
	add(existing, "reads: any", "reads: any, near_cache: {keys: a}", "on_node_down: reroute, reads: replica", `hash_tag: ""`, `hash_tag: "{"`, `hash_tag: "[]"`,
		`hash_tag: "é"`, `hash_tag: "a "`, "hash_tag: 12", "hash_tag: null")
	add("servers: {count: 255}, pool: {distribution: %s}", config.Distributions()...)
	add(`existingServers: {urls: ["redis://a:6379", "%s"]}`, "redis://b", "valkey://b/0", "redis://A/", "rediss://b", "valkeys://b", "redis://b:0", "redis://b:65535",
		"redis://b:65536", "redis://b:", "redis://b:c", "redis://:1", "redis://[::1]", "redis://[::1]:1", "redis://::1", "redis://10.0.0.255", "redis://10.0.0.256",
		"redis://10.0.1", "redis://b..c", "redis://b_1.c.", "redis://b!", "redis://${HOST}")
	add("config: {limits: {memory: %s}}", `"64 mi"`, "64Gib", "1025gi", "16383KiB")
	add("config: {tracing: {%s}}", "endpoint: 'http://a:4318'", "endpoint: 'HTTPS://[::1]/v1/traces'", "endpoint: 'a:4318'", "endpoint: 'grpc://a'", "endpoint: 'http://u:p@a'",
		"endpoint: 'http://a?b'", "endpoint: 'http://a:b'", "endpoint: 'http://'", "endpoint: ''", "headers_file: /f, headers_env: H", "endpoint: 'http://${INJECTED}:4318'")
	add("databases: [%s]", "0, 13", "0, 14", "0, 1, 12", "0, 1, 13", "0, 0", "1")
	return all
}

// The chart's checks run on all values in one call of Helm. Only what they miss is left to a call of its own, with the schema.
func TestChartRefusesExactlyWhatASidecarWouldRefuse(t *testing.T) {
	tier.Long(t)
	t.Setenv("KNOWN", "10m")
	t.Setenv("INJECTED", "collector")
	all := doubtfulValues(t)
	var results []struct{ File, Problems string }
	evaluate(t, "", `{{- $results := list }}{{ range .Files.Get "files/input.json" | fromJsonArray }}
		{{- $root := dict "Values" (mergeOverwrite (deepCopy $.Values) (fromYaml .)) "Release" $.Release "Files" $.Files }}
		{{- $results = append $results (dict "file" (include "ringmain.config" (list $root "sidecar")) "problems" (include "ringmain.problems" $root)) }}
		{{- end }} {{ toJson $results }}`, all, &results)
	file, refused := filepath.Join(t.TempDir(), "sidecar.yaml"), 0
	for i, r := range results {
		write(t, file, r.File)
		switch _, err := config.LoadWithoutSecrets(file); {
		case err == nil && r.Problems != "":
			t.Errorf("%.200s works, but the chart says: %s", all[i], r.Problems)
		case err != nil && r.Problems == "":
			if _, refusal := helm(t, all[i], "template", release, chart); refusal == nil {
				t.Errorf("the chart accepts %.200s, but a sidecar says: %v", all[i], err)
			}
		case err != nil:
			refused++
		}
	}
	if refused < len(all)/4 || refused > len(all)*3/4 {
		t.Errorf("%d of %d values are refused: the test does too little", refused, len(all))
	}
}

// sidecarInManual matches the example of docs/kubernetes.md that has no values.
var sidecarInManual = regexp.MustCompile("(?s)```yaml\n(      initContainers:\n.*?)```")

func TestManualHasTheSidecarOfTheNotes(t *testing.T) {
	printed := sidecarInManual.FindStringSubmatch(read(t, root, "docs", "kubernetes.md"))
	if printed == nil {
		t.Fatal("the manual has no snippet")
	}
	var withoutQuorum strings.Builder
	for line := range strings.Lines(printed[1]) {
		if !strings.Contains(line, "quorum-password") {
			withoutQuorum.WriteString(strings.Replace(line, "ringmain-quorum", "ringmain", 1))
		}
	}
	for enabled, want := range map[bool]string{true: printed[1], false: withoutQuorum.String()} {
		var notes string
		values := fmt.Sprintf("{image: {repository: registry.example/ringmain}, quorum: {enabled: %t}}", enabled)
		evaluate(t, values, `{{ include (print .Template.BasePath "/NOTES.txt") . | toJson }}`, nil, &notes)
		if got := snippet.FindString(notes); got != want {
			t.Errorf("with %s, the notes have\n%s\nbut the manual has\n%s", values, got, want)
		}
	}
}
