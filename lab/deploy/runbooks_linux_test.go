package deploy

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/pagetest"
	"ringmain/internal/testkit/tier"
)

func TestEveryRunbookHasAnIncident(t *testing.T) {
	_, sections := pagetest.Sections(read(t, root, "docs", "runbooks.md"))
	for heading := range sections {
		if incidents[heading] == nil {
			t.Errorf("nothing tests the runbook %q", heading)
		}
	}
	if len(sections) != len(incidents) {
		t.Errorf("there are %d runbooks for %d incidents", len(sections), len(incidents))
	}
}

func TestRunbooksWorkAsPrintedOnGeneratedMachines(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	introduction, sections := pagetest.Sections(read(t, root, "docs", "runbooks.md"))
	for heading, incident := range incidents {
		t.Run(heading, func(t *testing.T) {
			t.Parallel()
			onSite(t, []string{"db1", "db2", "db3"}, func(s *site) {
				d := &drill{site: s, shell: drillShell}
				generate, install, _ := strings.Cut(d.recipe("machines.md", "Set up"), "\n")
				d.run(strings.Replace(generate, "--spread cache:", "--spread session:", 1))
				// On a busy machine, everysec would postpone writes to the file.
				d.run("sed -i 's/^appendfsync everysec/appendfsync always/' production/*/server.conf\n" + install)
				d.follow(introduction)
				d.do(`redis-cli -e -h db1 -p 6380 MSET $(seq 1000 | sed 's/.*/session:& user-&/')`)
				incident(d, sections[heading])
			})
		})
	}
}

// drill follows runbooks on a site that is set up as docs/machines.md says.
type drill struct {
	*site
	shell string // precedes each command, and keeps the variables and functions that the page has defined
}

// drillShell makes redis-cli print as on a terminal. Its other functions are for incidents, and concern node b unless they take a port.
const drillShell = `set -o pipefail
redis-cli() { command redis-cli --no-raw "$@"; }
server() { ssh db1 ringmain-server-cli -e -h $1 -p $2 "${@:3}"; }
signal() { ssh $2 "kill -$1 \$(cat /run/units/ringmain-server@7002)"; }
crash() { signal KILL $1; while signal 0 $1 2>/dev/null; do sleep 0.1; done; }
start() { ssh $1 systemctl start ringmain-server@7002; }
`

var (
	shellDefinition = regexp.MustCompile(`^(export |\w+\(\) )`)
	// observation matches commands that change nothing, and so can be repeated until their output matches.
	observation = regexp.MustCompile(`ringmain (status|rehome)$|^redis-cli .* (GET|DBSIZE)\b`)
)

// do runs a script that must succeed, and returns its trimmed output.
func (d *drill) do(script string) string {
	d.t.Helper()
	return strings.TrimSpace(d.run(d.shell + script))
}

// recipe returns the commands of a section to which a runbook links.
func (d *drill) recipe(page, heading string) (script string) {
	_, sections := pagetest.Sections(read(d.t, root, "docs", page))
	for _, block := range pagetest.Blocks(sections[heading]) {
		if block.Language == "sh" {
			script += block.Content
		}
	}
	if script == "" {
		d.t.Fatalf("%s has no commands below %q", page, heading)
	}
	return script
}

// follow runs the commands in a part of the page, and compares their output.
func (d *drill) follow(text string) {
	d.t.Helper()
	for _, block := range pagetest.Blocks(text) {
		if block.Language != "console" {
			d.t.Fatalf("this block would not be tested:\n%s", block.Content)
		}
		for _, step := range block.Steps() {
			d.expect(step.Command, step.Output)
			if shellDefinition.MatchString(step.Command) {
				d.shell += step.Command + "\n"
			}
		}
	}
}

func (d *drill) expect(command, shown string) {
	d.t.Helper()
	for end := time.Now().Add(testTimeout); ; time.Sleep(500 * time.Millisecond) {
		out, err := d.try(d.shell + command)
		if pagetest.Matches(shown, out, err) {
			d.t.Logf("$ %s\n%s", command, out)
			return
		}
		if !observation.MatchString(command) || time.Now().After(end) {
			d.t.Fatalf("$ %s\n%s(error: %v), but the page has:\n%s", command, out, err, shown)
		}
	}
}
