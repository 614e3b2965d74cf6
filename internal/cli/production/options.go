package production

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/docker/go-units"

	"ringmain/internal/config"
)

// Options are the choices for a new set-up. Errors name them by the flags of `ringmain generate production`.
type Options struct {
	Server    string   // the name or absolute path of the servers' program
	MaxMemory string   // of each server, such as 512mb or 4gb
	Spread    []string // the prefixes of the keys that are spread over the nodes
	// KeepBackups is the number of daily backups that each member keeps, or 0 for no timer.
	KeepBackups int
	// TLS encrypts all connections. Certificates is a folder with the operator's own, and implies TLS.
	TLS          bool
	Certificates string
	Cache        string // the size of each server of a cache, or "" for none
	MoveIn       string // the URL of the server whose data the pool takes over, or ""
	// Quorum names the keys on a quorum. If it is nil, there is no quorum.
	Quorum *Patterns
}

var (
	programPath = regexp.MustCompile(`^(/[\w.+/-]*/|/)?\w[\w.+-]*$`)
	memorySize  = regexp.MustCompile(`^[1-9]\d{0,5}[mg]i?b$`)
)

// leastMemory is the lowest MaxMemory, in MiB.
const leastMemory = 64

func (o Options) checkServer() error {
	if !programPath.MatchString(o.Server) {
		return fmt.Errorf("--server must be a program's name or absolute path without spaces, such as valkey-server, is %.80q", o.Server)
	}
	return nil
}

// mebibytes returns the size that a flag has as a number.
func mebibytes(flag, size string) (int, error) {
	if bytes, err := units.RAMInBytes(size); err == nil && memorySize.MatchString(strings.ToLower(size)) && bytes >= leastMemory*units.MiB {
		return int(bytes / units.MiB), nil
	}
	return 0, fmt.Errorf("%s must be a size from %dmb, such as 512mb or 4gb, is %.80q", flag, leastMemory, size)
}

// MemoryFlag returns the lowest MaxMemory with at least so many bytes.
func MemoryFlag(bytes int64) string {
	size := max(leastMemory, (bytes-1)>>20+1)
	if size%1024 == 0 {
		return fmt.Sprint(size/1024, "gb")
	}
	return fmt.Sprint(size, "mb")
}

// spreadList returns prefixes as a list in YAML, in which nothing stands for a variable.
func spreadList(prefixes []string) (string, error) {
	if err := config.CheckSpread(prefixes); err != nil {
		return "", fmt.Errorf("--spread: %w", err)
	}
	return strings.ReplaceAll(append(config.Prefixes{}, prefixes...).String(), "${", "$${"), nil
}
