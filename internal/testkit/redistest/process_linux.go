package redistest

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// childAttributes returns attributes for child processes. With these attributes, the kernel kills the child when this
// process ends. If somebody presses Ctrl-C in the terminal, the child does not get the signal, so the test decides when the
// child ends.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// waitUntilStopped waits until SIGSTOP has stopped every thread of the child process with the given pid. Until then, a
// thread on another processor can still answer a request.
func waitUntilStopped(pid int) error {
	for {
		err := unix.Waitid(unix.P_PID, pid, nil, unix.WSTOPPED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

var errNotListening = errors.New("the port does not listen yet")

// listening returns nil if the process with the given pid listens on the IPv4 port. If another process listens there, it
// returns an error.
func listening(pid, port int) error {
	inodes, err := listenerInodes(port)
	if err != nil {
		return err
	}
	fds := fmt.Sprintf("/proc/%d/fd", pid)
	entries, err := os.ReadDir(fds)
	if err != nil {
		return err
	}
	for _, e := range entries {
		target, err := os.Readlink(fds + "/" + e.Name())
		if err == nil && inodes[target] {
			return nil
		}
	}
	return errNotListening
}

// listenerInodes returns the names of the sockets that listen on port. The names are written as in /proc/PID/fd.
func listenerInodes(port int) (map[string]bool, error) {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return nil, err
	}
	const listen = "0A"
	inodes := map[string]bool{}
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) < 10 || f[3] != listen {
			continue
		}
		_, hex, _ := strings.Cut(f[1], ":")
		if n, err := strconv.ParseUint(hex, 16, 16); err == nil && int(n) == port {
			inodes["socket:["+f[9]+"]"] = true
		}
	}
	return inodes, nil
}
