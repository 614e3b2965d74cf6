package integration

import (
	"encoding/json"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
)

const allIsWell = findings.AllIsWell

// verdictFinding is a finding of /api/status.
type verdictFinding struct {
	Level, Kind, Text, Action string
	Nodes                     []string
}

func (d *deployed) findings() []verdictFinding {
	d.t.Helper()
	_, body := d.http.get(d.t, "/api/status")
	var status struct{ Findings []verdictFinding }
	succeed(d.t, json.Unmarshal([]byte(body), &status))
	return status.Findings
}

// advises waits for a finding of this kind whose action contains a text, and returns it.
func (d *deployed) advises(kind, text string) (found verdictFinding) {
	d.t.Helper()
	var latest []verdictFinding
	defer func() {
		if found.Kind == "" {
			d.t.Logf("the findings are %+v", latest)
		}
	}()
	d.await("there is the finding "+kind+" with "+text, func() bool {
		latest = d.findings()
		for _, f := range latest {
			if f.Kind == kind && strings.Contains(f.Action, text) {
				found = f
			}
		}
		return found.Kind != ""
	})
	return found
}

// awaitNode waits until the state of a node in the API meets a condition. what continues the sentence "node a …".
func (d *deployed) awaitNode(name, what string, condition func(api.ServerState) bool) {
	d.t.Helper()
	d.await("node "+name+" "+what, func() bool {
		return slices.ContainsFunc(d.http.poolState(d.t).Servers, func(s api.ServerState) bool {
			return s.Node == name && !s.Replica && condition(s)
		})
	})
}

// awaitEndOf waits until there is no finding of a kind.
func (d *deployed) awaitEndOf(kind string) {
	d.t.Helper()
	d.await("the finding "+kind+" ends", func() bool {
		return !slices.ContainsFunc(d.findings(), func(f verdictFinding) bool { return f.Kind == kind })
	})
}

// statusIs waits until ringmain status exits with a code, and prints all texts.
func (d *deployed) statusIs(code int, texts ...string) {
	d.t.Helper()
	var out string
	matches := false
	defer func() {
		if !matches {
			d.t.Logf("ringmain status has printed:\n%s", out)
		}
	}()
	levels := map[string]int{"warning": 3, "critical": 4}
	d.await("ringmain status prints "+strings.Join(texts, ", "), func() bool {
		latest := d.findings()
		if out = latest[0].Text + " " + latest[0].Action; levels[latest[0].Level] != code { // saves starting a process
			return false
		}
		var err error
		out, err = d.runWithin(testTimeout, "status")
		exit, failed := errors.AsType[*exec.ExitError](err)
		matches = err == nil && code == 0 || failed && exit.ExitCode() == code
		for _, text := range texts {
			matches = matches && strings.Contains(out, text)
		}
		return matches
	})
}

// follows runs the last command of Ringmain in the action of a finding, with the address or the dump of a server for its
// placeholder. server can be nil.
func (d *deployed) follows(f verdictFinding, server *redistest.Server) {
	d.t.Helper()
	commands := regexp.MustCompile("`ringmain ([^`]+)`").FindAllStringSubmatch(f.Action, -1)
	if commands == nil {
		d.t.Fatalf("there is no command in %+v", f)
	}
	command := commands[len(commands)-1][1]
	if server != nil {
		command = strings.Replace(command, "NEW_ADDRESS", server.Addr(), 1)
		command = strings.Replace(command, "FILE", filepath.Join(server.Dir(), "dump.rdb"), 1)
	}
	d.submit(strings.Fields(command)...)
}
