package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"ringmain/internal/move"
)

// Finder turns what the user names into RDB files, and never changes what it reads. Its user must call Close, also after an error.
// One goroutine may use it at a time.
type Finder struct {
	// Stdin is read for the path "-".
	Stdin io.Reader
	// Loader replays append-only files.
	Loader Loader
	// Report gets texts for progress.Set.
	Report func(text string)

	space workspace
	// aliases has pairs of a path in the workspace, and what the user knows it as.
	aliases []string
	// manifests has those beside named files, by folder. It has nil for a folder without one.
	manifests map[string]*Manifest
	// skipped is about files that belong to no input.
	skipped notes
	// seen counts the entries of folders.
	seen int
}

// Close deletes the temporary files, so the inputs can no longer be loaded.
func (f *Finder) Close() { f.space.remove() }

// Find returns the inputs in at least one path, the newest first. It checks all that it can without loading the dumps. Call it once.
func (f *Finder) Find(ctx context.Context, paths []string) (Inputs, error) {
	inputs, err := f.collect(ctx, wholeBackups(paths))
	if _, isShown := errors.AsType[severalBackups](err); isShown {
		return nil, err
	} else if err != nil {
		return nil, errors.New(f.show(err.Error()))
	}
	inputs[0].notes.list = append(inputs[0].notes.list, f.skipped.list...)
	for i := range inputs {
		in := &inputs[i]
		in.Path = f.show(in.Path)
		for k, note := range in.notes.list {
			in.notes.list[k].Text = f.show(note.Text)
		}
		if err := in.takeFingerprint(); err != nil {
			return nil, err
		}
		if in.log != nil {
			f.Report("a local server to replay " + in.Path)
			err = f.replay(ctx, in)
		} else {
			f.Report("the check of " + in.Path)
			err = in.check(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	if used := f.space.substitute(); used != "" {
		inputs[0].notes.add(false, "TMPDIR (%s) does not exist or is not writable, so %s is used instead.", os.TempDir(), used)
	}
	slices.SortStableFunc(inputs, func(a, b Input) int { return cmp.Or(b.Saved.Compare(a.Saved), b.changed().Compare(a.changed())) })
	return inputs, nil
}

// show replaces the temporary paths in a text, and the control characters that names in an archive may have.
func (f *Finder) show(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return '?'
		}
		return r
	}, strings.NewReplacer(f.aliases...).Replace(text))
}

var errTooManyInputs = fmt.Errorf("there are more than %d dumps and append-only files: name fewer at a time", move.MaxFiles)

// collect returns at least one input, or an error.
func (f *Finder) collect(ctx context.Context, paths []string) (inputs Inputs, _ error) {
	f.space.freeSpace, f.manifests = freeSpace, map[string]*Manifest{}
	for i, path := range paths {
		if slices.Contains(paths[:i], path) { // an archive would become other files each time
			return nil, fmt.Errorf("%s and %s are the same file: name it once", path, path)
		}
		found, err := f.inputsAt(ctx, path)
		if err != nil {
			return nil, err
		}
		for _, in := range found {
			k := slices.IndexFunc(inputs, func(other Input) bool { return os.SameFile(in.info, other.info) || in.Path == other.Path })
			switch {
			case k >= 0 && in.log != nil: // each of its parts stands for it
			case k >= 0:
				return nil, fmt.Errorf("%s and %s are the same file: name it once", inputs[k].Path, in.Path)
			case len(inputs) == move.MaxFiles && in.entry == nil:
				return nil, errTooManyInputs
			default:
				inputs = append(inputs, in)
			}
		}
	}
	return f.compareNamedDumps(ctx, inputs), nil
}

// inputsAt returns what a path stands for, which is at least one input.
func (f *Finder) inputsAt(ctx context.Context, path string) (Inputs, error) {
	if path == "-" {
		unpacked, err := f.unpack(ctx, "stdin", interruptibleReader{ctx, f.Stdin})
		if err != nil {
			return nil, err
		}
		return f.inputsAt(ctx, unpacked)
	}
	if isFolder(path) {
		return f.inputsBelow(ctx, path)
	}
	dir := filepath.Dir(path)
	if err := refuseUnfinished(dir); err != nil {
		return nil, err
	}
	if strings.HasSuffix(path, countersEnding) {
		return nil, fmt.Errorf("%s has the counters of a quorum: to restore them, name its folder, and add --only-counters", path)
	}
	if m, entry := f.entryOf(path); entry != nil {
		in, err := f.listedInput(ctx, dir, m, entry)
		return Inputs{in}, err
	}
	file, err := sniffFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist: name a backup, a server's folder, or RDB files", path)
	} else if err != nil {
		return nil, err
	}
	if file.kind == tarFile {
		if path, err = f.unpackFile(ctx, file); err != nil {
			return nil, err
		}
		return f.inputsBelow(ctx, path)
	}
	if manifest, isPart := manifestOf(file); isPart {
		file = manifest
	}
	in, err := f.inputOf(ctx, file)
	if in.log == nil && !f.space.has(path) {
		in.namedAs = path
	}
	return Inputs{in}, err
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// entryOf returns nil unless the manifest of a backup beside a file lists it.
func (f *Finder) entryOf(path string) (*Manifest, *File) {
	dir := filepath.Dir(path)
	if _, isRead := f.manifests[dir]; !isRead {
		f.manifests[dir], _ = readManifest(dir) // it may be another program's, and the server checks the file, too
	}
	if m := f.manifests[dir]; m != nil {
		if k := slices.IndexFunc(m.Files, func(f File) bool { return f.Name == filepath.Base(path) }); k >= 0 {
			return m, &m.Files[k]
		}
	}
	return nil, nil
}

// manifestOf returns the manifest of the log to which a file belongs. A log from before Redis 7 keeps its name as the first part.
func manifestOf(file sniffed) (manifest sniffed, isPart bool) {
	name := filepath.Base(file.path)
	if match := partName.FindStringSubmatch(name); match != nil {
		name = match[1]
	}
	manifest, err := sniffFile(filepath.Join(filepath.Dir(file.path), name+".manifest"))
	return manifest, err == nil && manifest.kind == logManifest
}

// inputOf returns the input for a dump, a log in one file, or the manifest of a log. It takes any other file for a bad dump.
func (f *Finder) inputOf(ctx context.Context, file sniffed) (_ Input, err error) {
	name := strings.TrimSuffix(filepath.Base(file.path), ".gz")
	switch {
	case partName.MatchString(name), strings.HasSuffix(name, ".base.rdb"):
		return Input{}, fmt.Errorf("%s belongs to an append-only file, whose manifest is missing or damaged, and has only some of its writes: "+
			"name a whole copy of the server's appendonlydir", file.path)
	case file.kind == logManifest:
		return logInput(file)
	}
	if file, err = f.uncompressed(ctx, file); err != nil {
		return Input{}, err
	}
	if file.kind == logFile || strings.HasSuffix(name, ".aof") && file.info.Size() > 0 {
		return logInput(file)
	}
	return dumpInput(file), nil
}

// listedInput returns the input for a file of the backup in dir.
func (f *Finder) listedInput(ctx context.Context, dir string, m *Manifest, entry *File) (Input, error) {
	in := Input{Path: filepath.Join(dir, entry.Name), Saved: m.Began, backup: m, entry: entry, notes: &notes{}}
	path, err := f.locate(ctx, in.Path, entry.Pieces)
	if err == nil {
		in.sniffed, err = sniffFile(path)
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, fs.ErrNotExist) {
		return in, fmt.Errorf("%s is missing, with the keys of node %q: bring it back, or name the other files to restore only these", failed.Path, entry.Node)
	}
	if err == nil {
		in.sniffed, err = f.uncompressed(ctx, in.sniffed)
	}
	return in, err
}

// locate returns where the contents of a backup's file are, which may be compressed, or in so many pieces.
func (f *Finder) locate(ctx context.Context, path string, pieces int) (string, error) {
	switch {
	case exists(path):
	case exists(path + ".gz"):
		return path + ".gz", nil
	case pieces > 0:
		return f.join(ctx, path, pieces)
	}
	return path, nil
}

// join returns the path of a new file with the contents of a file's pieces.
func (f *Finder) join(ctx context.Context, path string, pieces int) (string, error) {
	f.Report("the joining of " + f.show(path))
	joined, err := f.space.newPath()
	if err != nil {
		return "", err
	}
	return joined, f.space.create(ctx, joined, func(w io.Writer) error {
		for n := 1; n <= pieces; n++ {
			size, err := copyFile(w, pieceName(path, n))
			if err != nil {
				return err
			}
			f.space.release(pieceName(path, n), size)
		}
		return nil
	})
}

func (f *Finder) uncompressed(ctx context.Context, file sniffed) (sniffed, error) {
	if !file.isCompressed {
		return file, nil
	}
	path, err := f.unpackFile(ctx, file)
	if err != nil {
		return sniffed{}, err
	}
	return sniffFile(path)
}

func (f *Finder) unpackFile(ctx context.Context, file sniffed) (string, error) {
	stream, _, err := openRegular(file.path)
	if err != nil {
		return "", err
	}
	defer func() { _ = stream.Close() }()
	path, err := f.unpack(ctx, f.show(file.path), stream)
	if err != nil {
		return "", err
	}
	return path, os.Chtimes(path, time.Time{}, file.info.ModTime())
}

// unpack returns the path of a new file or folder with the contents of a stream that the user knows by a name.
func (f *Finder) unpack(ctx context.Context, name string, stream io.Reader) (string, error) {
	f.Report("the unpacking of " + name)
	path, err := f.space.newPath()
	if err != nil {
		return "", err
	}
	f.aliases = append(f.aliases, path, name)
	if err := f.space.unpack(ctx, path, stream); err != nil {
		return "", fmt.Errorf("%s %w", name, err)
	}
	return path, nil
}
