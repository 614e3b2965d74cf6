package main

import (
	"fmt"
	"os/exec"
	"runtime"
)

// otherWork is a set of processes that keep all CPUs busy.
type otherWork []*exec.Cmd

// startOtherWork starts a process for each CPU. The goroutine that calls startOtherWork must also call stop.
func startOtherWork() (otherWork, error) {
	// When the thread that has started the processes ends, the kernel kills them. LockOSThread makes sure that this thread
	// does not end before the goroutine.
	runtime.LockOSThread()
	var w otherWork
	for range runtime.NumCPU() {
		cmd := exec.Command("sha256sum", "/dev/zero") // never ends by itself
		cmd.SysProcAttr = loadAttributes()
		if err := cmd.Start(); err != nil {
			w.stop()
			return nil, fmt.Errorf("keeping the CPUs busy: %w", err)
		}
		w = append(w, cmd)
	}
	return w, nil
}

// stop kills the processes, and waits until they have ended.
func (w otherWork) stop() {
	for _, cmd := range w {
		_ = cmd.Process.Kill()
	}
	for _, cmd := range w {
		_ = cmd.Wait() // returns an error, because the process was killed
	}
	runtime.UnlockOSThread()
}
