package redistest

import (
	"bufio"
	"cmp"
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
	sockets, err := socketsOf(pid)
	if err != nil {
		return err
	}
	if len(sockets) == 0 {
		return errNotListening
	}
	return findListener(sockets, port)
}

// socketsOf returns the names of the sockets of a process, as in /proc/PID/fd.
func socketsOf(pid int) (map[string]bool, error) {
	fds := fmt.Sprintf("/proc/%d/fd", pid)
	entries, err := os.ReadDir(fds)
	if err != nil {
		return nil, err
	}
	sockets := map[string]bool{}
	for _, e := range entries {
		if target, err := os.Readlink(fds + "/" + e.Name()); err == nil && strings.HasPrefix(target, "socket:") {
			sockets[target] = true
		}
	}
	return sockets, nil
}

// findListener returns nil if one of the sockets listens on port. Their names are written as in /proc/PID/fd.
//
// The kernel's table begins with the listeners. The rest is not read: tests leave thousands of closed connections in it, and
// listing these takes longer than starting a server.
func findListener(sockets map[string]bool, port int) error {
	table, err := os.Open("/proc/net/tcp")
	if err != nil {
		return err
	}
	defer table.Close()
	const listen = "0A"
	lines := bufio.NewScanner(table)
	lines.Scan() // the heading
	for lines.Scan() {
		f := strings.Fields(lines.Text())
		if len(f) < 10 || f[3] != listen {
			break
		}
		_, hex, _ := strings.Cut(f[1], ":")
		if n, err := strconv.ParseUint(hex, 16, 16); err == nil && int(n) == port && sockets["socket:["+f[9]+"]"] {
			return nil
		}
	}
	return cmp.Or(lines.Err(), errNotListening)
}
