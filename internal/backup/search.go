package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ringmain/internal/move"
)

// These are the default names in a server's folder.
const usualDump, usualLog, usualLogFolder = "dump.rdb", "appendonly.aof", "appendonlydir"

var (
	// clutter matches what macOS and file systems add to a folder, and the files that a server has not completed.
	clutter = regexp.MustCompile(`^(\._.*|__MACOSX|lost\+found|\.snapshots?|\.zfs|temp-[\d.]+\.rdb|temp-rewriteaof-.*|temp-.*\.(incr|manifest))$`)
	// dataName matches the files that are not passed over in silence if they are damaged or unreadable.
	dataName = regexp.MustCompile(`\.(rdb|aof|aof\.manifest)(\.(gz|zst|xz|bz2|lz4))?$`)
)

// inputsBelow returns the one backup in a folder or below it, or else what each server there has saved last.
func (f *Finder) inputsBelow(ctx context.Context, dir string) (Inputs, error) {
	inputs, err := f.search(ctx, dir, 0)
	if err == nil && len(inputs) == 0 {
		err = fmt.Errorf("%s has no %s, no dump and no append-only file: name a backup, a server's folder, or an archive itself", dir, ManifestName)
	}
	if err == nil {
		f.noteDistantTimes(inputs)
	}
	return inputs, err
}

func (f *Finder) search(ctx context.Context, dir string, depth int) (Inputs, error) {
	if err := cmp.Or(ctx.Err(), refuseUnfinished(dir)); err != nil {
		return nil, err
	}
	if exists(filepath.Join(dir, ManifestName)) {
		return f.backupIn(ctx, dir)
	}
	if exists(filepath.Join(dir, noteName)) {
		return nil, fmt.Errorf("%s has no %s, so its archive was cut off, and may lack keys: use another backup", dir, ManifestName)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	if f.seen += len(entries); f.seen > maxEntries || depth > maxDepth {
		return nil, fmt.Errorf("%s is not searched, because %w: name the folder that has the data", dir, errTooMany)
	}
	if err := f.refuseSeveral(dir, entries); err != nil {
		return nil, err
	}
	var first *Input
	var own, below Inputs // own is of a server that has dir as its folder
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		var found Inputs
		switch {
		case clutter.MatchString(entry.Name()):
		case isFolder(path):
			found, err = f.search(ctx, path, depth+1)
		default:
			found, err = f.dataIn(ctx, path)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		for _, in := range found {
			if first = cmp.Or(first, &in); first.backup != in.backup {
				return nil, fmt.Errorf("%s has several backups, with %s and %s: %s", dir, first.Path, in.Path, f.advise(dir, "name the folder of one"))
			}
			if !isFolder(path) || in.kind == logManifest && filepath.Dir(in.path) == path {
				own = append(own, in)
			} else {
				below = append(below, in)
			}
		}
	}
	if len(below) > 0 && slices.ContainsFunc(own, usualNameIn(dir)) { // the subfolders of a server tend to have its old files
		return nil, f.refuseMixture(dir, append(own, below...))
	}
	own, err = f.latestOf(dir, own)
	return append(own, below...), err
}

// usualNameIn returns a test for the inputs that a server with default settings writes to a folder.
func usualNameIn(dir string) func(Input) bool {
	return func(in Input) bool {
		return in.path == filepath.Join(dir, usualDump) || in.path == filepath.Join(dir, usualLog) ||
			filepath.Dir(in.path) == filepath.Join(dir, usualLogFolder)
	}
}

// refuseMixture returns the error for inputs that may be several states of one server.
func (f *Finder) refuseMixture(dir string, found Inputs) error {
	var paths []string
	for _, in := range found {
		paths = append(paths, in.Path)
	}
	return fmt.Errorf("%s has several dumps or append-only files, which may be from different times (%.1000s): %s",
		dir, strings.Join(paths, ", "), f.advise(dir, "name those that you want"))
}

// advise completes advice to name something in dir, which may be within an archive.
func (f *Finder) advise(dir, advice string) string {
	if f.space.has(dir) {
		return "unpack the archive, and " + advice
	}
	return advice
}

func (f *Finder) backupIn(ctx context.Context, dir string) (inputs Inputs, _ error) {
	m, err := readManifest(dir)
	if err != nil {
		return nil, err
	}
	if len(m.Files) == 0 {
		return nil, fmt.Errorf("the backup in %s has no pool: to restore its counters, add --only-counters", dir)
	}
	for _, q := range m.Quorums {
		text := fmt.Sprintf("Quorum %s is not touched. If it is new or has lost its data, restore its counters with --only-counters "+
			"before any application uses it.", q.Name)
		f.skipped.list = append(f.skipped.list, Note{Text: text, OfCounters: true})
	}
	for i := range m.Files {
		in, err := f.listedInput(ctx, dir, m, &m.Files[i])
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, in)
	}
	return inputs, nil
}

// dataIn returns the input for a file that a search has met, or none.
func (f *Finder) dataIn(ctx context.Context, path string) (Inputs, error) {
	file, err := sniffFile(path)
	failed, isUnreadable := errors.AsType[*fs.PathError](err)
	switch {
	case err != nil && dataName.MatchString(path):
		return nil, err
	case isUnreadable && filepath.Base(path) == usualLogFolder:
		return nil, fmt.Errorf("%s cannot be read (%w): if it is a link, copy the folder that it leads to, as with cp -aL", path, failed.Err)
	case isUnreadable:
		f.skipped.add(false, "%s is left out, because this user cannot read it (%v).", path, failed.Err)
		return nil, nil
	case file.kind == tarFile:
		f.skipped.add(true, "%s is left out, because an archive is only read if you name it.", path)
		return nil, nil
	case file.kind == otherFile && !dataName.MatchString(path): // also a socket
		return nil, nil
	case file.info.Size() == 0 && filepath.Base(path) == usualLog:
		return nil, nil
	}
	if _, isPart := manifestOf(file); isPart {
		return nil, nil
	}
	in, err := f.inputOf(ctx, file)
	return Inputs{in}, err
}

// latestOf chooses among the dumps and logs of one folder. Two states of one server are never merged: that would bring deleted keys back.
func (f *Finder) latestOf(dir string, found Inputs) (Inputs, error) {
	if len(found) > move.MaxFiles {
		return nil, errTooManyInputs
	}
	var dumps, logs Inputs
	for _, in := range found {
		successor := slices.IndexFunc(found, func(other Input) bool { return filepath.Base(other.path) == filepath.Base(in.path)+".manifest" })
		switch {
		case in.log == nil:
			dumps = append(dumps, in)
		case successor >= 0:
			f.skipped.add(false, "%s is left out, because a server would load %s in its place.", in.Path, found[successor].Path)
		default:
			logs = append(logs, in)
		}
	}
	hasUsualName := usualNameIn(dir)
	switch {
	case len(logs) == 1 && len(dumps) == 1:
		return Inputs{newerOf(logs[0], dumps[0])}, nil
	case len(dumps) == 0 && (len(logs) < 2 || !slices.ContainsFunc(logs, hasUsualName)): // renamed copies from several servers
		return logs, nil
	case len(logs) > 0, len(dumps) > 1 && f.space.has(dir) && slices.ContainsFunc(dumps, hasUsualName):
		return nil, f.refuseMixture(dir, slices.Concat(logs, dumps))
	case len(dumps) > 1 && !f.space.has(dir):
		return nil, fmt.Errorf("%s has no %s, so it is not a complete backup: name the folder of one, or RDB files, as in %s",
			dir, ManifestName, filepath.Join(dir, "*.rdb"))
	case !hasUsualName(dumps[0]):
		f.skipped.add(false, "%s has no %s. If it is the backup of a pool, check that each node has a file.", dir, ManifestName)
	}
	return dumps, nil
}

// newerOf returns the log or the dump of a server, with a note about the other.
func newerOf(log, dump Input) Input {
	saved := dump.Saved.UTC().Format(time.DateTime)
	if log.log.endsBefore(dump.sniffed) {
		dump.notes.add(false, "The append-only file %s is left out, because it ends before the dump of %s UTC beside it. To restore it instead, name only it.",
			log.Path, saved)
		return dump
	}
	log.notes.add(false, "%s of %s UTC is left out for the append-only file beside it. If its server had appendonly off by then, name only the dump.",
		dump.Path, saved)
	return log
}

// compareNamedDumps looks beside each dump that the user has named. It notes a newer log that is not among the inputs. If a server's dump
// and log both are, as after DIR/*, only the newer one stays.
func (f *Finder) compareNamedDumps(ctx context.Context, inputs Inputs) Inputs {
	logs := map[string]Inputs{} // by folder
	for _, dump := range slices.Clone(inputs) {
		if dump.namedAs == "" {
			continue
		}
		dir := filepath.Dir(dump.namedAs)
		if _, isKnown := logs[dir]; !isKnown {
			logs[dir] = logsOfServer(ctx, dir)
		}
		if folder := filepath.Join(dir, usualLogFolder); len(logs[dir]) == 0 && mayHaveFiles(folder) {
			dump.notes.add(true, "%s is damaged or unreadable, and left out. Its append-only file may have later writes than %s.", folder, dump.Path)
		}
		for _, log := range logs[dir] {
			k := slices.IndexFunc(inputs, func(in Input) bool { return os.SameFile(in.info, log.info) })
			isUsual := filepath.Base(log.path) == usualLog || filepath.Base(filepath.Dir(log.path)) == usualLogFolder
			if k >= 0 && isUsual && strings.TrimSuffix(filepath.Base(dump.namedAs), ".gz") == usualDump {
				inputs[k] = newerOf(inputs[k], dump)
				inputs[k].namedAs = ""
				inputs = slices.DeleteFunc(inputs, func(in Input) bool { return in.namedAs == dump.namedAs })
				break
			}
			if k >= 0 && isUsual {
				dump.notes.add(false, "%s is merged with %s. If both are from one server, deleted keys return: name only their folder.", dump.Path, log.Path)
			}
			if k < 0 && !log.log.endsBefore(dump.sniffed) {
				dump.notes.add(true, "The append-only file %s is left out, although it seems to be newer than %s. For the latest writes, restore it instead.",
					log.Path, dump.Path)
			}
		}
	}
	return inputs
}

// mayHaveFiles is false for a folder that is absent or empty.
func mayHaveFiles(dir string) bool {
	entries, err := os.ReadDir(dir)
	return len(entries) > 0 || err != nil && exists(dir)
}

// logsOfServer returns the readable logs that a server with this folder may have written. The folder may as well be /tmp, so it only
// opens files with the names of logs.
func logsOfServer(ctx context.Context, dir string) (logs Inputs) {
	for _, pattern := range []string{"*/*.manifest", "*.aof"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, name := range names {
			file, err := sniffFile(filepath.Join(dir, name))
			if err != nil || ctx.Err() != nil || clutter.MatchString(filepath.Base(name)) || file.kind != logFile && file.kind != logManifest {
				continue
			}
			if log, err := logInput(file); err == nil {
				logs = append(logs, log)
			}
		}
	}
	return logs
}
