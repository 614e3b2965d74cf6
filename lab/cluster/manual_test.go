package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ringmain/internal/testkit/pagetest"
)

// drill runs commands of the manual in a shell, for a release with the name "ringmain".
type drill struct {
	*release
	// shell precedes each command. It selects the namespace and a folder, and keeps what a page has defined.
	shell string
	// hasRun has each command in backticks that the drill is to run.
	hasRun map[string]bool
}

var (
	quotedCommand   = regexp.MustCompile("`((?:kubectl|helm) [^` ]+ [^`]+)`")
	shellDefinition = regexp.MustCompile(`^(export |\w+\(\) )`)
)

// newDrill takes the commands of the runbooks, and of these sections of docs/kubernetes.md.
func newDrill(r *release, headings ...string) *drill {
	d := &drill{release: r, hasRun: map[string]bool{}, shell: fmt.Sprintf("cd %q\n", r.TempDir())}
	for _, program := range []string{"kubectl", "helm"} {
		d.shell += fmt.Sprintf("%s() { command %[1]s --kubeconfig \"$%s\" --namespace %s \"$@\"; }\n", program, kubeconfigVariable, r.namespace.name)
	}
	text := d.read("docs/runbooks.md")
	for _, heading := range headings {
		text += d.section(heading)
	}
	for _, command := range commandsIn(strings.ReplaceAll(text, `\|`, "|")) {
		d.hasRun[command] = false
	}
	return d
}

func commandsIn(text string) (commands []string) {
	for _, match := range quotedCommand.FindAllStringSubmatch(text, -1) {
		commands = append(commands, match[1])
	}
	return commands
}

// read returns the files of the repository that match a pattern.
func (d *drill) read(pattern string) (all string) {
	d.Helper()
	paths, err := filepath.Glob(filepath.Join(root, pattern))
	if len(paths) == 0 {
		d.Fatalf("no file matches %s (%v)", pattern, err)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		d.check(path, err)
		all += string(text)
	}
	return all
}

// section returns a section of docs/kubernetes.md, without its subsections.
func (d *drill) section(heading string) string {
	d.Helper()
	_, text, found := strings.Cut(d.read("docs/kubernetes.md"), "# "+heading+"\n")
	if !found {
		d.Fatalf("docs/kubernetes.md has no section %q", heading)
	}
	text, _, _ = strings.Cut(text, "\n#")
	return text
}

// attempt returns all that a command prints.
func (d *drill) attempt(command string) (string, error) {
	d.Helper()
	folder, err := filepath.Abs(chart)
	d.check("the chart", err)
	command = strings.NewReplacer("CHART", folder, "deploy/helm/ringmain", folder).Replace(command)
	ctx, cancel := context.WithTimeout(d.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", d.shell+command)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	d.Logf("$ %s\n%.400s", command, out)
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", command, err, out)
	}
	return string(out), err
}

// do is attempt for a command that must succeed.
func (d *drill) do(command string) string {
	d.Helper()
	out, err := d.attempt(command)
	d.check("the command", err)
	return out
}

// printed returns the manual's only command that matches a pattern, and counts it as run. values has pairs of a placeholder and its value.
func (d *drill) printed(pattern string, values ...string) string {
	d.Helper()
	var found []string
	for command := range d.hasRun {
		if regexp.MustCompile(pattern).MatchString(command) {
			found = append(found, command)
		}
	}
	if len(found) != 1 {
		d.Fatalf("the manual has these commands for %q: %q", pattern, found)
	}
	d.hasRun[found[0]] = true
	return strings.NewReplacer(values...).Replace(found[0])
}

// enter runs the result of printed.
func (d *drill) enter(pattern string, values ...string) string {
	d.Helper()
	return d.do(d.printed(pattern, values...))
}

// follow runs blocks, and compares the output of those for a console.
func (d *drill) follow(blocks ...pagetest.Block) {
	d.Helper()
	for _, block := range blocks {
		if block.Language != "console" {
			d.do("set -e\n" + block.Content)
			continue
		}
		for _, step := range block.Steps() {
			if out, err := d.attempt(step.Command); !pagetest.Matches(step.Output, out, err) {
				d.Fatalf("$ %s\n%s(error: %v), but the page has:\n%s", step.Command, out, err, step.Output)
			}
			if shellDefinition.MatchString(step.Command) {
				d.shell += step.Command + "\n"
			}
		}
	}
}

// blocks returns those of a section of docs/kubernetes.md. values are as for printed.
func (d *drill) blocks(heading string, values ...string) []pagetest.Block {
	return pagetest.Blocks(strings.NewReplacer(values...).Replace(d.section(heading)))
}

// advised returns the distinct commands in the recorded findings that match a pattern.
func (d *drill) advised(pattern string) []string {
	d.Helper()
	const folder = "internal/admin/findings/testdata/"
	recorded := d.read(folder+"kinds/*") + d.read(folder+"shared.txt") + d.read(folder+"clauses.txt")
	text := strings.NewReplacer(" -n prod", "", ".prod.", "."+d.namespace.name+".").Replace(recorded)
	wanted := regexp.MustCompile(pattern)
	commands := slices.DeleteFunc(commandsIn(text), func(command string) bool { return !wanted.MatchString(command) })
	if len(commands) == 0 {
		d.Fatalf("no finding advises %q", pattern)
	}
	slices.Sort(commands)
	return slices.Compact(commands)
}
