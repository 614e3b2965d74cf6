package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// program is a server program on this machine.
type program struct {
	path   string // absolute
	title  string // such as "Redis 7.0.15"
	client string // the command-line client that comes with it
}

// oldestMajor is the first version of Redis whose replicas Ringmain sets up.
const oldestMajor = 7

const howToInstall = `The demo needs redis-server or valkey-server, 7.0 or later. To get one:

  Debian, Ubuntu   sudo apt install redis-server
  Fedora, RHEL     sudo dnf install valkey
  macOS            brew install valkey
  Windows          run the demo in WSL

If yours is not in PATH, name it with --server.
To try Ringmain without any server, run it without a command.`

// findProgram returns the program with this name or path. For "", it is the first usable one of the usual names.
func findProgram(ctx context.Context, name string) (program, error) {
	names := []string{"redis-server", "valkey-server"}
	if name != "" {
		names = []string{name}
	}
	var unusable error
	for _, name := range names {
		path, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		found, err := examine(ctx, path)
		if err == nil {
			return found, nil
		}
		unusable = cmp.Or(unusable, err)
	}
	if ctx.Err() != nil {
		return program{}, errStopped
	}
	missing := errors.New("there is no program " + strings.Join(names, " or "))
	return program{}, fmt.Errorf("%w.\n%s", cmp.Or(unusable, missing), howToInstall)
}

// versionLine matches the output of --version. Valkey 7 begins it with "Server".
var versionLine = regexp.MustCompile(`(?:(Redis) s|Valkey s|S)erver v=((\d+)[.\d]*)`)

// examine asks a program for its version.
func examine(ctx context.Context, path string) (program, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return program{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	command := exec.CommandContext(ctx, path, "--version")
	command.WaitDelay = time.Second
	out, err := command.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return program{}, fmt.Errorf("%s --version fails: %w", path, err)
	}
	match := versionLine.FindStringSubmatch(string(out))
	if match == nil {
		return program{}, fmt.Errorf("%s is neither Redis nor Valkey", path)
	}
	product := cmp.Or(match[1], "Valkey")
	found := program{path: path, title: product + " " + match[2], client: strings.ToLower(product) + "-cli"}
	if major, _ := strconv.Atoi(match[3]); major < oldestMajor {
		return program{}, fmt.Errorf("%s is %s, which is too old", path, found.title)
	}
	return found, nil
}
