//go:build unix

package localserver

import (
	"os/exec"
	"syscall"
)

// isolate gives a server a process group of its own. So Ctrl-C reaches only this process, and a kill also reaches the server's forks.
func isolate(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	endWithParent(command.SysProcAttr)
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
}
