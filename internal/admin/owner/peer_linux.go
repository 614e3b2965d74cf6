package owner

import (
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// prefix makes the socket abstract: it needs no file, and is reachable exactly where the loopback addresses are.
const prefix = "@ringmain-"

func peerOf(fd int) (peer, error) {
	c, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return peer{}, err
	}
	// The containers of a pod share their network, but a process outside this PID namespace and its descendants has the id 0.
	return peer{uid: int(c.Uid), unmapped: int(c.Uid) == overflowUID() && !mapsAllUsers(), outside: c.Pid == 0}, nil
}

// overflowUID returns the id that the kernel reports for users without a mapping.
func overflowUID() int {
	text, _ := os.ReadFile("/proc/sys/kernel/overflowuid")
	if uid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
		return uid
	}
	return 65534
}

// mapsAllUsers reports whether every user has an id of its own in this process's user namespace.
func mapsAllUsers() bool {
	text, _ := os.ReadFile("/proc/self/uid_map")
	return slices.Equal(strings.Fields(string(text)), []string{"0", "0", "4294967295"})
}
