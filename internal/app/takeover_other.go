//go:build !linux || foreign

package app

import (
	"errors"
	"net"
	"os"
	"time"
)

var errNoTakeover = errors.New("upgrades without a restart need Linux")

// upgradeRequests returns a channel that never gets a signal, because upgrades only work on Linux.
func upgradeRequests() (requests <-chan os.Signal, stop func()) { return nil, func() {} }

func inheritedFile(fd int, name string) *os.File { return os.NewFile(uintptr(fd), name) }

func duplicateListener(*netListener) (*os.File, error) { return nil, errNoTakeover }

func duplicateTCP(net.Listener) (*os.File, error) { return nil, errNoTakeover }

func inheritListener(_ string, file *os.File) (*netListener, error) {
	return nil, errors.Join(errNoTakeover, file.Close())
}

func handOver(l *netListener) error { return l.Stop() }

func setLingerTime(*netLoop, time.Duration) {}

func ownFile(*netListener) {}
