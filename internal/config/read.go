package config

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// File is the place of a configuration. It can also be a pipe, which can only be read once.
type File struct {
	Path string
	// Optional is set if Path is DefaultFile and may be missing, see LoadDefault.
	Optional bool
}

// Load reads the file once, and returns the configuration and its text. The error is like that of the function Load.
func (f File) Load() (*Config, []byte, error) {
	data, err := ReadFile(f.Path)
	var c *Config
	switch {
	case err == nil:
		c, err = Parse(f.Path, data)
	case f.Optional && errors.Is(err, fs.ErrNotExist):
		c, err = withoutFile(err)
	}
	return c, data, err
}

// Reload is like Load for a file that has been read before. It refuses a pipe.
func (f File) Reload() (*Config, error) {
	if err := f.CanReload(); err != nil {
		return nil, err
	}
	c, _, err := f.Load()
	return c, err
}

// CanReload returns an error if the file is a pipe or a device. A second read would find it empty, or wait forever.
func (f File) CanReload() error {
	if !isStream(f.Path) {
		return nil
	}
	return fmt.Errorf("%s is a pipe or a device, which cannot be read again: restart Ringmain, and give --config a regular file if you need reloads or upgrades", f.Path)
}

// isStream reports whether path exists, but is neither a regular file nor a folder.
func isStream(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// ReadFile reads a configuration file. If the file is too large, ReadFile reads only one byte more than the maximum size. This is
// enough for Parse to return an error. While it waits for a pipe or a terminal, SIGINT and SIGTERM make it fail.
func ReadFile(path string) ([]byte, error) {
	if !isStream(path) {
		return readAll(path)
	}
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var data []byte
	done := make(chan error, 1)
	go func() {
		var err error
		data, err = readAll(path)
		done <- err
	}()
	select {
	case err := <-done:
		return data, err
	case <-interrupted.Done(): // opening a pipe cannot be cancelled, so the goroutine ends with the process
		return nil, fmt.Errorf("configuration: stopped while waiting for the end of %s", path)
	}
}

// readAll does the work of ReadFile.
func readAll(path string) ([]byte, error) {
	f, err := os.Open(path)
	switch {
	case err == nil:
		defer func() { _ = f.Close() }()
	case path == "/dev/stdin": // it cannot be opened if it is a socket, or a pipe of another user
		f = os.Stdin
	default:
		return nil, fmt.Errorf("configuration: %w%s", err, whereabouts(path, err))
	}
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if errors.Is(err, syscall.EISDIR) {
		return nil, fmt.Errorf("configuration: %s is a directory: give the name of a file in it", path)
	}
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return data, nil
}

// descriptor matches the paths of a process's open files.
var descriptor = regexp.MustCompile(`^/dev/stdin$|^/(dev|proc/\w+)/fd/\d+$`)

// folderOf returns the folder of a configuration file. An open file of the process has none, so the result is the working directory.
func folderOf(path string) string {
	if descriptor.MatchString(path) {
		return "."
	}
	return filepath.Dir(path)
}

// whereabouts returns a text to add to an error if the configuration file is missing. The text names the working
// directory if path is relative, and all files that have the same name but another extension. If err is another error,
// whereabouts returns "".
func whereabouts(path string, err error) string {
	workingDir, absErr := filepath.Abs(".")
	if !errors.Is(err, fs.ErrNotExist) || absErr != nil || path == "" {
		return ""
	}
	addition := ""
	if !filepath.IsAbs(path) {
		addition = " in the working directory " + workingDir
	}
	others, _ := filepath.Glob(strings.TrimSuffix(path, filepath.Ext(path)) + ".y*ml")
	others = slices.DeleteFunc(others, func(other string) bool { return other == path }) // path itself is in the list if it is a broken link
	switch {
	case len(others) > 0:
		addition += ", but there is " + strings.Join(others, ", ")
	case path == DefaultFile:
		addition += ": give the name of the configuration file with --config"
	}
	return addition
}
