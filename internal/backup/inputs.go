package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"ringmain/internal/move"
)

// Input is an RDB file to restore.
type Input struct {
	// Path is as the user knows it.
	Path string
	// Saved is when its backup began, or else the time that it records, or else when it was last changed.
	Saved time.Time
	// sniffed is the file to load, which may be a temporary one.
	sniffed
	// backup and entry are nil unless a manifest lists the file.
	backup *Manifest
	entry  *File
	// log is nil unless the keys are from an append-only file.
	log *appendLog
	// namedAs is the path of a dump that the user has named itself, or "".
	namedAs string
	// fingerprint stands for the contents.
	fingerprint string
	// notes is nil unless a Finder has made the Input.
	notes *notes
}

func dumpInput(file sniffed) Input {
	return Input{Path: file.path, Saved: cmp.Or(file.recorded, file.info.ModTime()), sniffed: file, notes: &notes{}}
}

// location returns the path of the file to load.
func (in Input) location() string { return cmp.Or(in.path, in.Path) }

// changed orders the inputs that were saved in the same second. The files of a backup keep the order of its manifest.
func (in Input) changed() time.Time {
	switch {
	case in.entry != nil:
		return in.Saved
	case in.log != nil:
		return in.log.changed
	}
	return in.info.ModTime()
}

// Name returns the end of the path, which stands for the file in requests and their results.
func (in Input) Name() string {
	return strings.ToValidUTF8(in.Path[max(0, len(in.Path)-move.MaxFileName):], "?")
}

// Inputs is the files of a restore.
type Inputs []Input

func refuseUnfinished(dir string) error {
	if exists(filepath.Join(dir, ManifestName+unfinished)) {
		return fmt.Errorf("the backup in %s is unfinished, and may lack keys: wait for its end, or use another one", dir)
	}
	return nil
}

const useAnother = "use another copy of it"

// check refuses what is no dump, or differs from its entry.
func (in Input) check(ctx context.Context) error {
	switch {
	case in.entry != nil:
		return in.checkEntry(ctx)
	case in.info.Size() == 0:
		return fmt.Errorf("%s is empty: %s", in.Path, useAnother)
	case in.kind != dumpFile:
		return fmt.Errorf("%s %w", in.Path, errUnknownKind)
	}
	return nil
}

func (in Input) checkEntry(ctx context.Context) error {
	file, info, err := openRegular(in.path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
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
