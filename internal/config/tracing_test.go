package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const tracedPool = "\npools: {main: {nodes: [{name: a, address: '127.0.0.1:1'}]}}"

func TestHeadersOfTheCollectorAreReadAndHidden(t *testing.T) {
	file := filepath.Join(t.TempDir(), "headers")
	if err := os.WriteFile(file, []byte("api-key=hunter2==\r\n\r\nAuthorization=Basic%20aHVudGVyMg,x_team = cache\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := mustParse(t, "tracing: {endpoint: 'https://collector:4318/base/', headers_file: '"+file+"'}"+tracedPool)
	got, err := c.Tracing.Header()
	want := map[string][]string{"Api-Key": {"hunter2=="}, "Authorization": {"Basic aHVudGVyMg"}, "X_team": {"cache"}}
	if err != nil || !reflect.DeepEqual(map[string][]string(got), want) {
		t.Errorf("got %d headers, %v", len(got), err)
	}
	if got := c.Tracing.URL(); got != "https://collector:4318/base/v1/traces" {
		t.Errorf("the URL is %s", got)
	}
	next := mustParse(t, "tracing: {endpoint: 'https://collector:4318/v1/traces'}"+tracedPool)
	if got := next.Tracing.URL(); got != "https://collector:4318/v1/traces" {
		t.Errorf("the URL is %s", got)
	}
	if text := fmt.Sprint(c.Tree(), c.Warnings, next.Changes(c), c.Changes(next)); strings.Contains(text, "hunter2") || strings.Contains(text, "aHVu") {
		t.Error("the headers are shown")
	}
	if len(c.Warnings) > 0 {
		t.Errorf("warnings: %v", c.Warnings)
	}
	for _, change := range c.Changes(next) {
		if instead := c.NeedsRestart(next, change); instead != "" {
			t.Errorf("%s: %s", change.Path, instead)
		}
	}
}

func TestInvalidTracingIsRefused(t *testing.T) {
	t.Setenv("RINGMAIN_TEST_SECRET", "hunter2")
	t.Setenv("RINGMAIN_TEST_BAD", "api-key=hunter2\x01")
	for text, want := range map[string]string{
		"endpoint: 'localhost:4318'":                     "tracing.endpoint: must be a URL such as http://localhost:4318",
		"endpoint: 'grpc://a:4317'":                      "tracing.endpoint: must be a URL",
		"endpoint: 'http://:4318'":                       "tracing.endpoint: must be a URL",
		"endpoint: 'http://user:hunter2@a:4318'":         "tracing.endpoint: must not contain a login",
		"endpoint: 'http://a/?key=hunter2'":              "tracing.endpoint: must not contain ? or #",
		"endpoint: 'http://" + strings.Repeat("a", 2000): "tracing.endpoint: must be at most 1024 bytes",
		"sample: 1.1":                       "tracing.sample: must be 0 to 1",
		"sample: -1":                        "tracing.sample: must be a number",
		"headers_env: RINGMAIN_TEST_SECRET": "tracing.headers_env: the headers must be written as name=value",
		"headers_env: RINGMAIN_TEST_BAD":    "tracing.headers_env: the headers must be written as name=value",
		"headers_env: RINGMAIN_TEST_NONE":   "tracing.headers_env: environment variable",
		"headers_file: api-key=hunter2":     "tracing.headers_file: ",
		"headers_file: a, headers_env: B":   "tracing: give either headers_file or headers_env",
		"ca_file: testdata/none.pem":        "tracing.ca_file: ",
		"sampler: 0.1":                      "write sample;",
	} {
		if strings.HasPrefix(text, "endpoint: 'http://aaa") {
			text += "'"
		}
		_, err := Parse("f", []byte("tracing: {"+text+"}"+tracedPool))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.60s:\ngot %v\nwant %s", text, err, want)
		}
	}
}

func TestTracingWarnings(t *testing.T) {
	t.Setenv("RINGMAIN_TEST_SECRET", "api-key=hunter2")
	for text, want := range map[string]string{
		"endpoint: 'http://127.0.0.1:4317'":                                         "port 4317 is usually for OTLP over gRPC",
		"endpoint: 'http://10.0.0.1:4318', headers_env: RINGMAIN_TEST_SECRET":       "the headers are not encrypted",
		"endpoint: 'http://localhost:4318', slow: false":                            "sends no traces",
		"endpoint: 'http://localhost:4318', headers_env: RINGMAIN_TEST_SECRET":      "",
		"endpoint: 'http://[::1]:4318', headers_env: RINGMAIN_TEST_SECRET":          "",
		"endpoint: '', slow: false":                                                 "",
		"endpoint: '${RINGMAIN_TEST_NONE:-}', slow: true, sample: 0.5, ca_file: ''": "",
	} {
		c := mustParse(t, "tracing: {"+text+"}"+tracedPool)
		got := fmt.Sprint(c.Warnings)
		if want == "" && len(c.Warnings) > 0 || !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want %q", text, got, want)
		}
	}
}
