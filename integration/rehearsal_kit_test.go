package integration

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/pagetest"
	"ringmain/internal/testkit/redistest"
)

// rehearsal follows a page of the manual as its reader would. The page's blocks mean:
//
//   - yaml: write config.yaml.
//   - diff: edit it.
//   - console: run each line that begins with "$ ", and compare its output with the lines below, see package pagetest. A command that
//     ends in "&" starts a server or a proxy.
//
// The page's addresses stand for free ports, and its hosts for folders.
type rehearsal struct {
	t         *testing.T
	dir       string
	file      string                       // config.yaml, as the page has it
	addresses map[string]string            // by the page's address
	programs  map[string]*redistest.Server // by the page's address
}

// rehearsalProxy is where the pages' clients connect.
const rehearsalProxy = "127.0.0.1:6380"

// rehearsalShell passes systemctl to the test, gives a restore the tests' server, and makes redis-cli print as on a terminal.
const rehearsalShell = `
set -o pipefail
ssh() { if [ "$2" = systemctl ]; then echo "$*" >&3; read -r <&4; else (cd "$1"; eval "${*:2}"); fi; }
ringmain() { if [ "$1" = restore ]; then set -- "$@" --server "$tested_server"; fi; command ringmain "$@"; }
scp() { cp "$1" "${2/://}" "$3"; }
redis-cli() {
  if [ "$1" = -h ]; then local port=port_of_${2#redis-}; set -- -p "${!port:?}" "${@:3}"; fi
  command redis-cli --no-raw "$@"
}
`

var (
	// addressOnPage also matches the options that name a server.
	addressOnPage = regexp.MustCompile(`(?:127\.0\.0\.1|redis-[a-z]\d):\d+|(-p|--port) (\d+)|-h (redis-[a-z]\d)`)
	// observes matches commands that change nothing, and so can be repeated until their output matches.
	observes = regexp.MustCompile(`^(ringmain (status|plan|check)\b.*|ringmain rehome|redis-cli .* (GET|DBSIZE|INFO)\b.*)$`)
)

func newRehearsal(t *testing.T) *rehearsal {
	r := &rehearsal{t: t, dir: t.TempDir(), addresses: map[string]string{}, programs: map[string]*redistest.Server{}}
	succeed(t, os.Mkdir(filepath.Join(r.dir, "bin"), 0o700))
	succeed(t, os.Symlink(currentProgram(t), filepath.Join(r.dir, "bin", "ringmain")))
	return r
}

func (r *rehearsal) path() string {
	return "PATH=" + filepath.Join(r.dir, "bin") + ":" + os.Getenv("PATH")
}

// variables returns those of rehearsalShell. It needs the ports of hosts that a loop names, which localise cannot see.
func (r *rehearsal) variables() []string {
	server, _ := redistest.ServerPath()
	list := []string{r.path(), "tested_server=" + server}
	for onPage, address := range r.addresses {
		if name, isServer := strings.CutPrefix(strings.TrimSuffix(onPage, ":6379"), "redis-"); isServer {
			_, port := hostPort(address)
			list = append(list, "port_of_"+name+"="+port)
		}
	}
	return list
}

// address returns the free address that stands for one of the page.
func (r *rehearsal) address(onPage string) string {
	if r.addresses[onPage] == "" {
		r.addresses[onPage] = redistest.FreeAddress(r.t)
	}
	return r.addresses[onPage]
}

// localise replaces the page's addresses and folders.
func (r *rehearsal) localise(text string) string {
	text = strings.ReplaceAll(text, "/var/lib/", "./")
	return addressOnPage.ReplaceAllStringFunc(text, func(found string) string {
		switch match := addressOnPage.FindStringSubmatch(found); {
		case match[1] != "":
			_, port := hostPort(r.address("127.0.0.1:" + match[2]))
			return match[1] + " " + port
		case match[3] != "":
			_, port := hostPort(r.address(match[3] + ":6379"))
			return "-p " + port
		}
		return r.address(found)
	})
}

// asOnPage puts the page's addresses into a program's output.
func (r *rehearsal) asOnPage(text string) string {
	for onPage, address := range r.addresses {
		text = regexp.MustCompile(regexp.QuoteMeta(address)+`\b`).ReplaceAllLiteralString(text, onPage)
	}
	return text
}

// writeFile writes the config.yaml of the proxy that listens at an address of the page, with timeouts that a busy machine does not reach.
func (r *rehearsal) writeFile(folder, listener, text string) {
	text = strings.Replace(r.localise(text), "    nodes:\n", "    "+unhurried+"\n    moves: {"+patientPause+"}\n    nodes:\n", 1)
	head := fmt.Sprintf("listeners: ['%s']\nadmin: {address: '%s'}\nloops: 1\n", r.address(listener), r.address("admin of "+listener))
	succeed(r.t, os.WriteFile(filepath.Join(r.dir, folder, "config.yaml"), []byte(head+text), 0o600))
}

// start runs a localised command that listens at an address of the page, until the end of the test.
func (r *rehearsal) start(onPage, command string) {
	server, _ := redistest.ServerPath()
	command = strings.Replace(command, "redis-server", strconv.Quote(server), 1)
	script := fmt.Sprintf("cd %q; export %q; exec %s", r.dir, r.path(), command)
	address := r.address(onPage)
	r.programs[onPage] = redistest.StartProgram(r.t, redistest.Program{
		Name: command, Path: "bash", NoPort: true, Within: testTimeout,
		Args:  func(int, string) ([]string, error) { return []string{"-c", script}, nil },
		Ready: func(ctx context.Context, _ string) error { return redistest.AnswersPing(ctx, address) },
	})
}

// control executes "HOST systemctl ACTION UNIT".
func (r *rehearsal) control(words []string) {
	program := r.programs[words[0]+map[string]string{"redis": ":6379", "ringmain": ":6380"}[words[3]]]
	switch {
	case program == nil:
		r.t.Fatalf("%v: no such host or unit", words)
	case words[2] == "start":
		succeed(r.t, program.Restart())
	case words[2] == "stop":
		succeed(r.t, program.Terminate(testTimeout))
	default:
		r.t.Fatalf("%v: no such action", words)
	}
}

// follow carries out all blocks in a part of a page.
func (r *rehearsal) follow(text string) {
	r.t.Helper()
	for _, block := range pagetest.Blocks(text) {
		switch block.Language {
		case "yaml":
			r.file = block.Content
			r.writeFile(".", rehearsalProxy, r.file)
		case "diff":
			r.patch(block.Content)
		case "console":
			for _, step := range block.Steps() {
				r.run(step.Command, step.Output)
			}
		default:
			r.t.Fatalf("this block would not be tested:\n%s", block.Content)
		}
	}
}

func (r *rehearsal) patch(diff string) {
	r.t.Helper()
	var before, after string
	for line := range strings.Lines(diff) {
		if line[0] != '+' {
			before += line[1:]
		}
		if line[0] != '-' {
			after += line[1:]
		}
	}
	if strings.Count(r.file, before) != 1 {
		r.t.Fatalf("the edit\n%sdoes not fit the file\n%s", diff, r.file)
	}
	r.file = strings.Replace(r.file, before, after, 1)
	r.writeFile(".", rehearsalProxy, r.file)
}

// run executes a command, which must print what is wanted. It must succeed, unless that is a finding or a refusal.
func (r *rehearsal) run(command, want string) {
	r.t.Helper()
	if background, ok := strings.CutSuffix(command, " &"); ok {
		onPage := rehearsalProxy
		if match := addressOnPage.FindStringSubmatch(command); match != nil {
			onPage = "127.0.0.1:" + match[2]
		}
		r.start(onPage, r.localise(background))
		return
	}
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(4 * testTimeout); ; <-tick.C {
		out, err := runShell(r.t, r.dir, rehearsalShell+r.localise(command), r.variables(), r.control)
		out = r.asOnPage(out)
		if pagetest.Matches(want, out, err) {
			r.t.Logf("$ %s\n%s", command, out)
			return
		}
		if !observes.MatchString(command) || time.Now().After(end) {
			r.t.Fatalf("$ %s\n%s(error: %v), but the page has:\n%s", command, out, err, want)
		}
	}
}

// runShell runs a script in dir until a command fails, and returns its output. For each line that the script writes to descriptor 3,
// it calls control with the words, and then answers on descriptor 4.
func runShell(t *testing.T, dir, script string, environment []string, control func(words []string)) (string, error) {
	t.Helper()
	requests, requestsEnd, err := os.Pipe()
	succeed(t, err)
	defer func() { _ = requests.Close() }()
	answersEnd, answers, err := os.Pipe()
	succeed(t, err)
	defer func() { _ = answers.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 4*testTimeout)
	defer cancel()
	var out bytes.Buffer
	shell := exec.CommandContext(ctx, "bash", "-ec", script)
	shell.Dir = dir
	shell.Env = append(os.Environ(), environment...)
	shell.ExtraFiles = []*os.File{requestsEnd, answersEnd}
	shell.Stdout = &out
	shell.Stderr = &out
	succeed(t, shell.Start())
	succeed(t, requestsEnd.Close())
	succeed(t, answersEnd.Close())
	for lines := bufio.NewScanner(requests); lines.Scan(); {
		control(strings.Fields(lines.Text()))
		_, _ = answers.WriteString("\n") // the shell's status tells if it has ended
	}
	err = shell.Wait()
	return out.String(), err
}
