package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ringmain/internal/pools/move"
)

// Input is an RDB file to restore.
type Input struct {
	// Path is as the user knows it.
	Path string
	// Saved is when its backup began, or else when the file was last changed.
	Saved time.Time
	// backup and entry are nil unless a manifest lists the file.
	backup *Manifest
	entry  *File
	info   os.FileInfo
	// needsValkey is set if the file has the format of Valkey 9 or later, which Redis takes for a damaged one.
	needsValkey bool
}

// Name returns the end of the path, which stands for the file in requests and their results.
func (in Input) Name() string {
	return strings.ToValidUTF8(in.Path[max(0, len(in.Path)-move.MaxFileName):], "?")
}

// Inputs is the files of a restore.
type Inputs []Input

// FindInputs returns the files of the backup in a folder, or the named files, the newest first. It checks all that it can without loading
// them, and calls report with texts for progress.Set.
func FindInputs(ctx context.Context, paths []string, report func(string)) (inputs Inputs, err error) {
	if info, statErr := os.Stat(paths[0]); statErr == nil && info.IsDir() && len(paths) == 1 {
		inputs, err = inputsIn(paths[0])
	} else {
		inputs, err = inputsAt(paths)
	}
	if err != nil {
		return nil, err
	}
	for i := range inputs {
		in := &inputs[i]
		report("the check of " + in.Path)
		if err := in.check(ctx); err != nil {
			return nil, err
		}
		if k := slices.IndexFunc(inputs[:i], func(other Input) bool { return os.SameFile(in.info, other.info) }); k >= 0 {
			return nil, fmt.Errorf("%s and %s are the same file: name it once", inputs[k].Path, in.Path)
		}
	}
	slices.SortStableFunc(inputs, func(a, b Input) int { return b.Saved.Compare(a.Saved) })
	return inputs, nil
}

func refuseUnfinished(dir string) error {
	if exists(filepath.Join(dir, ManifestName+unfinished)) {
		return fmt.Errorf("the backup in %s is unfinished, and may lack keys: wait for its end, or use another one", dir)
	}
	return nil
}

func inputsIn(dir string) (inputs Inputs, _ error) {
	if err := refuseUnfinished(dir); err != nil {
		return nil, err
	}
	m, err := readManifest(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has no %s, so it is not a complete backup: name the folder of one, or RDB files, as in %s",
			dir, ManifestName, filepath.Join(dir, "*.rdb"))
	}
	if err != nil {
		return nil, err
	}
	for i := range m.Files {
		inputs = append(inputs, Input{Path: filepath.Join(dir, m.Files[i].Name), backup: m, entry: &m.Files[i]})
	}
	return inputs, nil
}

// inputsAt uses the manifest beside a file if that lists it.
func inputsAt(paths []string) (inputs Inputs, _ error) {
	manifests := map[string]*Manifest{}
	for _, path := range paths {
		dir := filepath.Dir(path)
		if err := refuseUnfinished(dir); err != nil {
			return nil, err
		}
		if _, isRead := manifests[dir]; !isRead {
			manifests[dir], _ = readManifest(dir) // it may be another program's, and the server checks the file, too
		}
		in := Input{Path: path}
		if m := manifests[dir]; m != nil {
			if k := slices.IndexFunc(m.Files, func(f File) bool { return f.Name == filepath.Base(path) }); k >= 0 {
				in.backup, in.entry = m, &m.Files[k]
			}
		}
		inputs = append(inputs, in)
	}
	return inputs, nil
}

const useAnother = "use another copy of it"

// An RDB file begins with one of these.
const redisSignature, valkeySignature = "REDIS", "VALKEY"

// check compares a file with its entry, and sets the remaining fields.
func (in *Input) check(ctx context.Context) error {
	file, info, err := openRegular(in.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && in.entry != nil:
		return fmt.Errorf("%s is missing, with the keys of node %q: bring it back, or name the other files to restore only these", in.Path, in.entry.Node)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s does not exist: name the folder of a backup, or RDB files", in.Path)
	case err != nil:
		return err
	}
	defer func() { _ = file.Close() }()
	in.info = info
	head := make([]byte, len(valkeySignature))
	n, _ := file.ReadAt(head, 0) // a shorter file has no signature
	signature := string(head[:n])
	in.needsValkey = signature == valkeySignature
	if in.entry == nil {
		in.Saved = info.ModTime()
		return in.checkKind(signature)
	}
	in.Saved = in.backup.Began
	if info.Size() < in.entry.Bytes {
		return fmt.Errorf("%s is truncated, with %d of its %d bytes: %s", in.Path, info.Size(), in.entry.Bytes, useAnother)
	}
	defer context.AfterFunc(ctx, func() { _ = file.Close() })()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != in.entry.SHA256 {
		return fmt.Errorf("%s is damaged, because its checksum differs from that in %s: %s", in.Path, ManifestName, useAnother)
	}
	return nil
}

// checkKind refuses what is no RDB file. A part of an append-only file may load like one, but lacks the later writes.
func (in *Input) checkKind(signature string) error {
	switch name := filepath.Base(in.Path); {
	case strings.HasSuffix(name, ".aof"), strings.HasSuffix(name, ".base.rdb"):
		return fmt.Errorf("%s belongs to an append-only file, and may lack the latest writes: start its server, and get a snapshot with redis-cli --rdb", in.Path)
	case signature == "":
		return fmt.Errorf("%s is empty: %s", in.Path, useAnother)
	case !strings.HasPrefix(signature, redisSignature) && !in.needsValkey:
		return fmt.Errorf("%s is not an RDB file: name a dump of Redis or Valkey, and unpack it first if it is compressed", in.Path)
	}
	return nil
}

// Batches returns the groups of files that must be loaded at the same time, because a key may be in several of them. The files of one
// backup without strays go one by one, so that a restore needs no more memory than the largest node.
func (inputs Inputs) Batches() []Inputs {
	mayOverlap := func(in Input) bool { return in.entry == nil || in.entry.MayHaveStrays || in.backup != inputs[0].backup }
	if slices.ContainsFunc(inputs, mayOverlap) {
		return []Inputs{inputs}
	}
	return slices.Collect(slices.Chunk(inputs, 1))
}
