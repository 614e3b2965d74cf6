package cli

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

var update = flag.Bool("update", false, "write testdata/status.txt")

// The replies are those of TestFindingsAreAsRecorded: one for each kind of finding on each platform.
func TestStatusPrintsEachFindingAsRecorded(t *testing.T) {
	replies, err := os.ReadFile("../admin/findings/testdata/replies.txt")
	if err != nil {
		t.Fatal(err)
	}
	path, err := filepath.Abs("testdata/status.txt") // configure changes the folder
	if err != nil {
		t.Fatal(err)
	}
	var reply atomic.Value
	routes := http.NewServeMux()
	routes.HandleFunc("/api/status", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, reply.Load()) })
	server := httptest.NewServer(routes)
	defer server.Close()
	configure(t, server.Listener.Addr().String(), "")

	var printed strings.Builder
	for line := range strings.Lines(string(replies)) {
		if strings.HasPrefix(line, "#") {
			printed.WriteString(line)
			continue
		}
		reply.Store(line)
		for _, args := range []string{"status", "status --json"} {
			code, stdout, stderr := callHere(t, strings.Fields(args)...)
			fmt.Fprintf(&printed, "$ ringmain %s\n%s%sexit status %d\n\n", args, stdout, stderr, code)
		}
	}
	if *update {
		if err := os.WriteFile(path, []byte(printed.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, err := os.ReadFile(path); err != nil || string(stored) != printed.String() {
		t.Errorf("the output differs from %s (%v): run the test with -update, and check the difference", path, err)
	}
}
