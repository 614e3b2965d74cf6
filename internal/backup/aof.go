package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// appendLog is an append-only file, which this package calls a log. Since Redis 7, it has a manifest and several parts.
type appendLog struct {
	// parts has at least one, in the order of their loading.
	parts []sniffed
	// lastWrite is the time that the log records for its end, or zero. changed is the latest modification time of a part.
	lastWrite, changed time.Time
}

var (
	// partName matches the names that a server gives to parts: its appendfilename, a number and an ending.
	partName     = regexp.MustCompile(`^(.+)\.(\d+)\.(base\.rdb|base\.aof|incr\.aof)(\.gz)?$`)
	manifestLine = regexp.MustCompile(`^file ("(?:[^"\\]|\\.)*"|\S+) seq \d+ type ([bhi])( .*)?\r?\n$`)
	timestamp    = regexp.MustCompile(`#TS:(\d{1,11})\r\n`)
)

// parseLogManifest returns the names of the parts that count, in the order of their loading. Its errors lack their subject.
func parseLogManifest(text string) (names []string, _ error) {
	const maxParts = 4096
	number, hasBase := 0, false
	for line := range strings.Lines(text) {
		if number++; line[0] == '#' {
			continue
		}
		var name, role string
		if match := manifestLine.FindStringSubmatch(line); match != nil {
			name, role = match[1], match[2]
		}
		if strings.HasPrefix(name, `"`) {
			name, _ = strconv.Unquote(name) // "" is refused
		}
		switch {
		case !filepath.IsLocal(name), filepath.Base(name) != name, slices.Contains(names, name), len(names) == maxParts, role == "b" && hasBase:
			return nil, fmt.Errorf("is damaged in line %d: %s", number, useAnother)
		case role == "b":
			names, hasBase = slices.Insert(names, 0, name), true
		case role == "i":
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, errors.New("lists no file: " + useAnother)
	}
	return names, nil
}

func readLogManifest(manifest sniffed) ([]string, error) {
	if manifest.isCompressed {
		return nil, fmt.Errorf("%s is compressed by itself: unpack the files in its folder first", manifest.path)
	}
	if manifest.info.Size() > maxManifest {
		return nil, fmt.Errorf("%s is too large for a manifest: %s", manifest.path, useAnother)
	}
	text, err := os.ReadFile(manifest.path)
	if err != nil {
		return nil, err
	}
	names, err := parseLogManifest(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s %w", manifest.path, err)
	}
	return names, nil
}

// logInput returns the input for the manifest of a log, or for a log in one uncompressed file.
func logInput(file sniffed) (Input, error) {
	in := dumpInput(file)
	log := &appendLog{parts: []sniffed{file}}
	var err error
	if file.kind == logManifest {
		if log.parts, err = listedParts(file); err != nil {
			return Input{}, err
		}
		if next := partAfter(log.parts[len(log.parts)-1].path); next != "" {
			in.notes.add(true, "%s is left out with its later writes, because the manifest beside it does not list it.", next)
		}
	}
	for _, part := range log.parts {
		if part.info.ModTime().After(log.changed) {
			log.changed = part.info.ModTime()
		}
	}
	log.lastWrite, err = lastWriteIn(log.parts)
	in.log, in.needsValkey, in.Saved = log, log.parts[0].needsValkey, cmp.Or(log.lastWrite, log.changed)
	if begun := log.parts[0].recorded; in.Saved.Before(begun) {
		in.Saved = begun
	}
	return in, err
}

func listedParts(manifest sniffed) (parts []sniffed, _ error) {
	names, err := readLogManifest(manifest)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		part, err := sniffFile(filepath.Join(filepath.Dir(manifest.path), name))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, fmt.Errorf("%s lists %q, which is missing: copy the whole folder again, while its server does not rewrite it", manifest.path, name)
		case err != nil:
			return nil, err
		case part.info.Size() == 0 && strings.HasSuffix(name, ".base.rdb"): // a server would go on without its keys
			return nil, fmt.Errorf("%s is empty: %s", part.path, useAnother)
		}
		parts = append(parts, part)
	}
	return parts, nil
}

// partAfter returns the path of a part with writes that follows the last listed one, or "". A copy has one if a rewrite began during it.
func partAfter(path string) string {
	last := partName.FindStringSubmatch(filepath.Base(path))
	if last == nil {
		return ""
	}
	number, _ := strconv.Atoi(last[2]) // no part follows an absurd one
	if last[3] == "incr.aof" {
		number++
	}
	next := filepath.Join(filepath.Dir(path), fmt.Sprintf("%s.%d.incr.aof", last[1], number))
	if info, err := os.Stat(next); err != nil || info.Size() == 0 {
		return ""
	}
	return next
}

// lastWriteIn returns the time that the parts of a log record near their end, or zero.
func lastWriteIn(parts []sniffed) (time.Time, error) {
	for _, part := range slices.Backward(parts) {
		if strings.HasSuffix(part.path, ".base.rdb") {
			return part.recorded, nil
		}
		if part.info.Size() > 0 {
			return lastTimestamp(part.path)
		}
	}
	return time.Time{}, nil
}

func lastTimestamp(path string) (time.Time, error) {
	const searched = 16 << 20
	file, info, err := openRegular(path)
	if err != nil {
		return time.Time{}, err
	}
	defer func() { _ = file.Close() }()
	end, err := io.ReadAll(io.NewSectionReader(file, max(0, info.Size()-searched), searched))
	found := timestamp.FindAllSubmatch(end, -1)
	if err != nil || found == nil {
		return time.Time{}, err
	}
	seconds, err := strconv.ParseInt(string(found[len(found)-1][1]), 10, 64)
	return time.Unix(seconds, 0), err
}

// endsBefore reports whether there is evidence that the log has no write after a dump of the same server. Without it, the log counts
// as newer, as it does for a server. A copy may have made modification times later, so only an early one proves something.
func (l *appendLog) endsBefore(dump sniffed) bool {
	const (
		// fileClockLag covers the coarse clock of file systems, and copyGap the time between the copies of two small files.
		fileClockLag = 50 * time.Millisecond
		copyGap      = 2 * time.Second
	)
	begun, changed, dumpChanged := l.parts[0].recorded, l.changed.Add(fileClockLag), dump.info.ModTime().Add(fileClockLag)
	switch {
	case !begun.Before(dump.recorded):
		return false
	case !l.lastWrite.IsZero(): // a log that was changed later has been cut on purpose, or has gone on without timestamps
		return l.lastWrite.Before(dump.recorded) && (changed.Before(dump.recorded) || changed.Before(dumpChanged.Add(copyGap)))
	}
	timesAreMadeUp := changed.Add(time.Second).Before(begun) || dumpChanged.Add(time.Second).Before(dump.recorded) // tar drops fractions
	return changed.Before(dump.recorded) && !timesAreMadeUp
}
