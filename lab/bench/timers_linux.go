package main

import (
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// sharpenTimers makes this process's timers accurate to about 0.1 ms, until stop is called. An idle Go program waits for them in
// epoll, in whole milliseconds, which would blur a relay's delay by more than a proxy adds. A timerfd keeps ending that wait.
func sharpenTimers() (stop func(), err error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("creating a timerfd: %w", err)
	}
	ticks := os.NewFile(uintptr(fd), "timerfd")
	every := unix.NsecToTimespec(int64(100 * time.Microsecond))
	if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Interval: every, Value: every}, nil); err != nil {
		_ = ticks.Close()
		return nil, fmt.Errorf("starting a timerfd: %w", err)
	}
	var reader sync.WaitGroup
	reader.Go(func() {
		var count [8]byte
		for {
			if _, err := ticks.Read(count[:]); err != nil {
				return
			}
		}
	})
	return func() {
		_ = ticks.Close()
		reader.Wait()
	}, nil
}
