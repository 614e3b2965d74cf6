package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// cpuTime returns the CPU time that all threads of a process have used so far, in user mode and in the kernel. This time is
// more precise than the ticks in /proc/PID/stat.
func cpuTime(pid int) (time.Duration, error) {
	const wholeProcess = 2 // CPUCLOCK_SCHED of the kernel's clock ids
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|wholeProcess), &t); err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// ownCPUTime returns the CPU time used so far by this process and its finished child processes.
func ownCPUTime() (time.Duration, error) {
	var sum int64
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var u unix.Rusage
		if err := unix.Getrusage(who, &u); err != nil {
			return 0, fmt.Errorf("CPU time of this process: %w", err)
		}
		sum += u.Utime.Nano() + u.Stime.Nano()
	}
	return time.Duration(sum), nil
}

// residentBytes returns the resident memory of a process.
func residentBytes(pid int) (int64, error) { return statusBytes(pid, "VmRSS:") }

// statusBytes returns the size that follows a label in /proc/PID/status.
func statusBytes(pid int, label string) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, label); ok {
			kb, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
			return kb << 10, err
		}
	}
	return 0, fmt.Errorf("process %d has no resident memory", pid)
}

// versionOf returns the version of a running program, such as 1.2.3. It calls the program with --version. If this prints no
// version, versionOf returns "".
func versionOf(pid int) string {
	path, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return ""
	}
	cmd := exec.Command(path, "--version")
	cmd.Args[0] = filepath.Base(path) // predixy prints this name before its version, and the name of a folder could look like a version
	text, err := cmd.CombinedOutput()
	if err != nil && len(text) == 0 {
		return ""
	}
	return versionNumber.FindString(string(text))
}

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// busyPart measures how busy the CPUs are during the given time. It returns 0 if no CPU was busy, and 1 if all CPUs were
// always busy.
func busyPart(ctx context.Context, during time.Duration) (float64, error) {
	busy, all, err := machineTicks()
	if err != nil {
		return 0, err
	}
	pauseFor(ctx, during)
	busyLater, allLater, err := machineTicks()
	return float64(busyLater-busy) / float64(max(1, allLater-all)), err
}

// machineTicks returns how long the CPUs were busy since the start of the machine, and how long they were busy or idle
// in total. Both are sums over all CPUs, in clock ticks.
func machineTicks() (busy, all int64, err error) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0, err
	}
	line, _, _ := strings.Cut(string(text), "\n")
	// The first eight columns are user, nice, system, idle, iowait, irq, softirq and steal. The later columns are not
	// needed, because user and nice already include them.
	for i, word := range strings.Fields(line)[1:9] {
		n, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return 0, 0, fmt.Errorf("/proc/stat: %w", err)
		}
		all += n
		if i != 3 && i != 4 {
			busy += n
		}
	}
	return busy, all, nil
}

// fileLimit returns how many files a process can open.
func fileLimit() uint64 {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 0
	}
	return l.Cur
}

// raiseFileLimit raises the limit for this process and its child processes as far as the machine allows.
func raiseFileLimit() error {
	const enough = 100000
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return err
	}
	if l.Max < enough {
		higher := syscall.Rlimit{Cur: enough, Max: enough}
		if syscall.Setrlimit(syscall.RLIMIT_NOFILE, &higher) == nil {
			return nil
		}
	}
	// Set the limit even if it stays the same: child processes only inherit it after a call of Setrlimit.
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: l.Max, Max: l.Max})
}

// machine describes the machine for the report.
func machine() string {
	model := "unknown CPU"
	if text, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(text)) {
			if name, ok := strings.CutPrefix(line, "model name"); ok {
				model = strings.Trim(name, " \t:\n")
				break
			}
		}
	}
	var u unix.Utsname
	_ = unix.Uname(&u)
	return fmt.Sprintf("%s, Linux %s", model, unix.ByteSliceToString(u.Release[:]))
}

// loadAttributes returns attributes for the process of a load generator. With them, the kernel kills the load generator
// when this process ends, and Ctrl-C in the terminal does not stop the load generator.
func loadAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
