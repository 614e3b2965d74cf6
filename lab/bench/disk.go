package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// dataFolder returns the folder in which the servers store their data during the measurement -quorum.
func dataFolder(o options) string {
	if o.data != "" {
		return o.data
	}
	return os.TempDir()
}

// fileSystem returns the file system of a folder, such as "ext4 on /dev/vda".
func fileSystem(folder string) string {
	text, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return "an unknown file system"
	}
	if full, err := filepath.Abs(folder); err == nil {
		folder = full
	}
	if real, err := filepath.EvalSymlinks(folder); err == nil {
		folder = real
	}
	return mountOf(folder, string(text))
}

// mountOf returns the file system that contains a folder. table lists all mounted file systems. Each line of the table
// begins with a device, a mount point and a type.
func mountOf(folder, table string) string {
	longest, found := -1, "an unknown file system"
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		// If two file systems have the same mount point, the later file system hides the earlier one.
		point := strings.TrimSuffix(fields[1], "/")
		if (folder == point || strings.HasPrefix(folder, point+"/")) && len(point) >= longest {
			longest, found = len(point), fields[2]+" on "+fields[0]
		}
	}
	return found
}

// fsyncTime returns the median time to append a few bytes to a file in folder and sync them to the disk.
func fsyncTime(folder string) (time.Duration, error) {
	f, err := os.CreateTemp(folder, "ringmain-bench-")
	if err != nil {
		return 0, err
	}
	defer func() {
		_ = f.Close()
		_ = os.Remove(f.Name())
	}()
	const tries = 101
	times := make([]time.Duration, tries)
	for i := range times {
		began := time.Now()
		if _, err := f.WriteString("one command of a client\n"); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, fmt.Errorf("fsync in %s: %w", folder, err)
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[tries/2], nil
}

// appendTo appends text to an existing file.
func appendTo(file, text string) error {
	old, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(old, text...), 0o600)
}
