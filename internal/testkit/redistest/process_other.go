//go:build !linux

package redistest

import (
	"fmt"
	"net"
	"syscall"
	"time"
)

// childAttributes returns no attributes on these systems. So if this process is killed, its child processes continue to run.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }

// listening returns nil if some process listens on the port.
func listening(_, port int) error {
	c, err := net.DialTimeout("tcp4", fmt.Sprintf("127.0.0.1:%d", port), time.Second)
	if err != nil {
		return err
	}
	return c.Close()
}

// waitUntilStopped does not wait on these systems.
func waitUntilStopped(int) error { return nil }
