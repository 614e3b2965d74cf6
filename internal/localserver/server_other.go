//go:build !unix

package localserver

import "os/exec"

// isolate leaves a server on this process's console, so that it ends when the console is closed.
func isolate(*exec.Cmd) {}
