package admin

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/api"
)

func TestEventsAreSentences(t *testing.T) {
	const node = "|pool|main|node|a|address|a:1"
	for logged, want := range map[string]string{
		"server is down" + node + "|reason|it refuses connections|falls|1": "Node a of pool main is down: it refuses connections.",
		"server is down|pool|main|node|a/b:1|address|b:1":                  "Server a/b:1 of pool main is down.",
		"replica is out" + node + "|replica|b:1|reason|it lags|copies|1":   "Replica b:1 of node a of pool main is out: it lags (copies: 1).",
		"the node has a new primary" + node + "|term|2":                    "Node a of pool main has a new primary at a:1.",
		"server is not in use yet: it is tried" + node + "|cause|timeout":  "Node a of pool main is not in use yet: it is tried; timeout.",
		"server of a quorum may vote|quorum|safe|server|x":                 "Server x of quorum safe may vote.",
		"pool removed|pool|{node}":                                         "Pool {node} was removed.",
		"listening|address|:6380|pool|main|loops|2":                        "Ringmain accepts clients at :6380 (pool: main).",
		"listening|port|6380":                                              "Listening (port: 6380).",
		"traces are sent again|endpoint|e|note|":                           "Traces are sent again (endpoint: e).",
	} {
		parts := strings.Split(logged, "|")
		e := api.Event{Text: parts[0]}
		for pair := range slices.Chunk(parts[1:], 2) {
			e.Details = append(e.Details, [2]string(pair))
		}
		if got := sentenceOf(e); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestEachWordingIsForAMessageThatIsLogged(t *testing.T) {
	var code strings.Builder
	for _, folder := range []string{"..", "../../proxy"} {
		err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || filepath.Base(path) == "sentences.go" {
				return err
			}
			text, err := os.ReadFile(path)
			code.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for message := range wordings {
		if !strings.Contains(code.String(), strconv.Quote(message)) {
			t.Errorf("nothing logs %q", message)
		}
	}
}
