package simtest

import (
	"encoding/json"
	"os"
	osexec "os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// mistakes are changes to the files in mistakenFiles. Each replaces the text old with new, where NAME stands for the
// mistake's name. The new text makes the mistake only if the variable mistake contains this name. The test caughtBy must
// then fail.
var mistakes = []struct{ name, old, new, caughtBy string }{
	{"redirected commands of a hash slot are sent again all at once",
		"\tn.c.sendRedirected(n.queue)\n", "\tif mistake == NAME {\n\t\tn.sentAgain = true\n\t\tn.follow()\n\t\treturn\n\t}\n\tn.c.sendRedirected(n.queue)\n", "OfAClusterGet"},
	{"new commands do not wait while redirected ones are pending",
		"return o.pendingEpoch == epoch &&", "return (o.pendingEpoch == epoch || mistake == NAME) &&", "OfAClusterGet"},
	{"later commands do not wait for a request with several keys",
		"case count < 2:", "case count < 2 || mistake == NAME:", "OfAClusterGet"},
	{"a redirected command is sent again although it was executed",
		"\tconn.Send(n, n.seq,", "\tif mistake == NAME {\n\t\tconn.Send(session.Ignore{}, 0, n.text, true, false)\n\t}\n\tconn.Send(n, n.seq,", "OfAClusterGet"},
	{"a redirected command is sent again although a later one was executed",
		"n.Resender.Uses(c.FirstKey())", "n.Resender.Uses(c.FirstKey()) && mistake != NAME", "WhenHashSlotsReturn"},
	{"short requests do not count as pending when a longer one is redirected",
		"\t\t\tn.c.followNoted()\n", "\t\t\tif mistake != NAME {\n\t\t\t\tn.c.followNoted()\n\t\t\t}\n", "WhenHashSlotsReturn"},
	{"an MSET that is executed key by key keeps the first value of a repeated key",
		"groups = lastValues(groups)\n", "if mistake != NAME {\n\t\t\tgroups = lastValues(groups)\n\t\t}\n\t\tslices.Reverse(groups)\n", "OfAClusterGet"},
	{"a transaction is executed where its key may not have arrived yet",
		"return first != nil && !several", "return mistake != NAME && first != nil && !several", "WatchedKeysOfACluster"},
	{"a client keeps cached values although a hash slot has moved",
		"if s.Tracker() != nil && c.Servers", "if mistake != NAME && s.Tracker() != nil && c.Servers", "NeverKeepOldValues"},
	{"commands do not wait for those on the former shared connection",
		"case s.Loop.Servers.Server(p.Server).Switching():", "case mistake != NAME && s.Loop.Servers.Server(p.Server).Switching():", "ManyClientsGetTheirReplies"},
	{"a GET that fills the near cache follows no redirect", "if p.HashSlot == 0 {", "if p.HashSlot == 0 || mistake == NAME {", "OfAClusterGet"},
	{"the near cache answers without a permit",
		"s.core.Servers.Server(p.Server).HasPermit()", "(s.core.Servers.Server(p.Server).HasPermit() || mistake == NAME)", "ThatMissesAPlan"},
	{"the near cache keeps its values when a change is announced",
		"\t\tc.NearLoop.Invalidate()\n", "\t\tif mistake != NAME {\n\t\t\tc.NearLoop.Invalidate()\n\t\t}\n", "ThatMissesAPlan"},
}

// mistakenFiles are in package proxy, or below it.
var mistakenFiles = []string{
	"change.go", "near_cache.go", "session/place.go", "multi/place.go",
	"cluster/client.go", "cluster/command.go", "cluster/follow.go", "cluster/order.go", "cluster/split.go",
}

// buildMistaken builds the tests of this package with all mistakes. The environment variable RINGMAIN_MISTAKE selects
// one of them.
func buildMistaken(t *testing.T) (program string) {
	t.Helper()
	source, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replace := map[string]string{}
	for name, text := range makeMistakes(t, source) {
		replace[filepath.Join(source, name)] = write(name, text)
		folder := filepath.Dir(filepath.Join(source, name))
		pkg := filepath.Base(folder)
		replace[filepath.Join(folder, "mistake.go")] = write(pkg+"_mistake.go",
			"package "+pkg+"\n\nimport \"os\"\n\nvar mistake = os.Getenv(\"RINGMAIN_MISTAKE\")\n")
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	program = filepath.Join(dir, "simtest")
	// The program only runs for seconds, so a quick build counts for more than quick code.
	out, err := osexec.Command("go", "test", "-c", "-vet=off", "-gcflags=-N -l -dwarf=false", "-ldflags=-s -w", "-o", program,
		"-overlay", write("overlay.json", string(overlay)), ".").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// makeMistakes returns the texts of the mistakenFiles with all mistakes, by the name of the file. source is the folder of
// package proxy.
func makeMistakes(t *testing.T, source string) map[string]string {
	t.Helper()
	changed := map[string]string{}
	for _, name := range mistakenFiles {
		text, err := os.ReadFile(filepath.Join(source, name))
		if err != nil {
			t.Fatal(err)
		}
		changed[name] = string(text)
	}
	for _, m := range mistakes {
		found := 0
		for name, text := range changed {
			found += strings.Count(text, m.old)
			changed[name] = strings.Replace(text, m.old, strings.ReplaceAll(m.new, "NAME", "`"+m.name+"`"), 1)
		}
		if found != 1 {
			t.Fatalf("%s: %v must contain %q once", m.name, mistakenFiles, m.old)
		}
	}
	return changed
}

// replayed matches the part of a test's output that names the seed that has failed.
var replayed = regexp.MustCompile(`(?s)seed \d+ of .*?RINGMAIN_SEED`)

func TestMistakesInTheOrderOfCommandsAreCaught(t *testing.T) {
	tier.Long(t)
	program := buildMistaken(t)
	for _, m := range mistakes {
		t.Run(m.name, func(t *testing.T) {
			run := osexec.Command(program, "-test.run", m.caughtBy)
			run.Env = append(os.Environ(), "RINGMAIN_MISTAKE="+m.name,
				"RINGMAIN_SEED=", "RINGMAIN_FIRST_SEED=", "RINGMAIN_SEEDS=", "RINGMAIN_TORTURE=", "RINGMAIN_ALL=1")
			out, err := run.CombinedOutput()
			found := replayed.Find(out)
			if err == nil || found == nil || strings.Contains(string(found), "panic") {
				t.Fatalf("not caught: %v\n%s", err, out)
			}
			t.Logf("%.400s", found)
		})
	}
}
