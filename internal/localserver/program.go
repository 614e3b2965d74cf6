package localserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Program is a server program on this machine.
type Program struct {
	Path   string // absolute
	Title  string // such as "Redis 7.0.15"
	Client string // the command-line client that comes with it
	// IsValkey is false for Redis.
	IsValkey bool
}

const (
	// oldestMajor is the first version of Redis whose replicas Ringmain sets up.
	oldestMajor = 7
	// versionPatience limits the wait for a program's version.
	versionPatience = time.Minute
)

// HowToInstall continues a sentence that begins with who needs a server program.
const HowToInstall = `needs redis-server or valkey-server, 7.0 or later. To get one:

  Debian, Ubuntu   sudo apt install redis-server
  Fedora, RHEL     sudo dnf install valkey
  macOS            brew install valkey
  Windows          use WSL

If yours is not in PATH, name it with --server.`

// Find returns the program with this name or path. For "", it returns the usable ones with the usual names. Without an error, there is
// at least one.
func Find(ctx context.Context, name string) (usable []Program, _ error) {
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
			usable = append(usable, found)
		}
		unusable = cmp.Or(unusable, err)
	}
	if len(usable) > 0 {
		return usable, nil
	}
	return nil, cmp.Or(ctx.Err(), unusable, errors.New("there is no program "+strings.Join(names, " or ")))
}

// versionLine matches the output of --version. Valkey 7 begins it with "Server".
var versionLine = regexp.MustCompile(`(?:(Redis) s|Valkey s|S)erver v=((\d+)[.\d]*)`)

// examine asks a program for its version.
func examine(ctx context.Context, path string) (Program, error) {
	path, err := Absolute(path)
	if err != nil {
		return Program{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, versionPatience)
	defer cancel()
	command := exec.CommandContext(ctx, path, "--version")
	command.Env, command.WaitDelay = environment(), time.Second
	out, err := command.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return Program{}, fmt.Errorf("%s --version fails: %w", path, err)
	}
	match := versionLine.FindStringSubmatch(string(out))
	if match == nil {
		return Program{}, fmt.Errorf("%s is neither Redis nor Valkey", path)
	}
	product := cmp.Or(match[1], "Valkey")
	found := Program{Path: path, Title: product + " " + match[2], Client: strings.ToLower(product) + "-cli", IsValkey: match[1] == ""}
	if major, _ := strconv.Atoi(match[3]); major < oldestMajor {
		return Program{}, fmt.Errorf("%s is %s, which is too old", path, found.Title)
	}
	return found, nil
}
