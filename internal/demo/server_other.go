//go:build !unix

package demo

import "os/exec"

// isolate leaves a server on the demo's console, so that it ends when the console is closed.
func isolate(*exec.Cmd) {}
