package production

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"ringmain/internal/config"
)

// Options are the choices for a new set-up. Errors name them by the flags of `ringmain generate production`.
type Options struct {
	Server    string   // the name or absolute path of the servers' program
	MaxMemory string   // of each server, such as 512mb or 4gb
	Spread    []string // the prefixes of the keys that are spread over the nodes
	// KeepBackups is the number of daily backups that each member keeps, or 0 for no timer.
	KeepBackups int
}

var (
	programPath = regexp.MustCompile(`^(/[\w.+/-]*/|/)?\w[\w.+-]*$`)
	memorySize  = regexp.MustCompile(`^([1-9]\d{0,5})([mg])i?b$`)
)

// leastMemory is the lowest MaxMemory, in MiB.
const leastMemory = 64

func (o Options) checkServer() error {
	if !programPath.MatchString(o.Server) {
		return fmt.Errorf("--server must be a program's name or absolute path without spaces, such as valkey-server, is %.80q", o.Server)
	}
	return nil
}

// mebibytes returns MaxMemory as a number.
func (o Options) mebibytes() (int, error) {
	if match := memorySize.FindStringSubmatch(strings.ToLower(o.MaxMemory)); match != nil {
		n, _ := strconv.Atoi(match[1]) // has at most six digits
		if match[2] == "g" {
			n *= 1024
		}
		if n >= leastMemory {
			return n, nil
		}
	}
	return 0, fmt.Errorf("--maxmemory must be a size from %dmb, such as 512mb or 4gb, is %.80q", leastMemory, o.MaxMemory)
}

// spreadList returns Spread as a list in YAML, in which nothing stands for a variable.
func (o Options) spreadList() (string, error) {
	if err := config.CheckSpread(o.Spread); err != nil {
		return "", fmt.Errorf("--spread: %w", err)
	}
	return strings.ReplaceAll(append(config.Prefixes{}, o.Spread...).String(), "${", "$${"), nil
}
