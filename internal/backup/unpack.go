package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/flate"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const (
	// tarBlock is the unit of an archive, and maxPadding limits the zeros after its end. Both are in bytes.
	tarBlock   = 512
	maxPadding = 16 << 20

	unpackYourself = "unpack it yourself, and name the folder"
)

var errUnknownKind = errors.New("is not an RDB file, an append-only file or a tar archive: name one of these, and unpack any compression but gzip first")

// unpack stores a stream at a newPath, without its compression: an archive as a folder, and a dump or a log as a file. Its errors
// lack their subject.
func (w *workspace) unpack(ctx context.Context, path string, stream io.Reader) error {
	h, contents, err := openStream(stream)
	switch {
	case err != nil:
	case h.kind == tarFile:
		err = w.unpackTar(ctx, path, contents)
	case h.kind == dumpFile, h.kind == logFile:
		err = w.store(ctx, path, contents)
	default:
		if _, err := contents.Read(make([]byte, 1)); err == io.EOF {
			return errors.New("is empty: check the program that has written it. docker exec and kubectl exec only pass input on with -i")
		}
		return errUnknownKind
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("is cut off, and may lack keys: " + useAnother)
	case errors.Is(err, tar.ErrHeader), errors.Is(err, gzip.ErrHeader), errors.Is(err, gzip.ErrChecksum), errors.As(err, new(flate.CorruptInputError)):
		return fmt.Errorf("is damaged (%w): %s", err, useAnother)
	}
	return fmt.Errorf("cannot be unpacked: %w", err)
}

// unendingReader takes any end for an error. Package tar would accept one between two entries in place of the archive's closing blocks.
type unendingReader struct {
	ctx  context.Context
	from io.Reader
}

// Read implements io.Reader.
func (r unendingReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	switch {
	case err == io.EOF && n > 0:
		err = nil
	case err == io.EOF:
		err = io.ErrUnexpectedEOF
	}
	return n, cmp.Or(err, r.ctx.Err())
}

// unpackTar makes only files and folders, all of them new, so no path can lead out of dir through a link.
func (w *workspace) unpackTar(ctx context.Context, dir string, stream io.Reader) error {
	if err := w.makeFolder(dir); err != nil {
		return err
	}
	archive := tar.NewReader(unendingReader{ctx, stream})
	for range maxEntries {
		entry, err := archive.Next()
		if err == io.EOF {
			return checkPadding(stream)
		}
		if err == nil {
			err = w.unpackEntry(ctx, dir, entry, archive)
		}
		if err != nil {
			return err
		}
	}
	return errTooMany
}

// checkPadding reads what follows an archive. Only at the very end does gzip compare its checksum.
func checkPadding(stream io.Reader) error {
	length, err := readPadding(stream)
	if err == nil && length%tarBlock != 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

// readPadding reads the rest of a stream, which must consist of zeros.
func readPadding(stream io.Reader) (length int, _ error) {
	rest, err := io.ReadAll(io.LimitReader(stream, maxPadding))
	if err == nil && (len(rest) == maxPadding || len(bytes.Trim(rest, "\x00")) > 0) {
		err = errors.New("data follows its end, so it is damaged, or consists of several archives: " + useAnother)
	}
	return len(rest), err
}

func (w *workspace) unpackEntry(ctx context.Context, dir string, entry *tar.Header, contents io.Reader) error {
	switch {
	case entry.Typeflag == tar.TypeXGlobalHeader:
		return nil
	case !filepath.IsLocal(entry.Name):
		return fmt.Errorf("its entry %.100q leads outside of its folder: if you trust the archive, %s", entry.Name, unpackYourself)
	case entry.Typeflag == tar.TypeDir:
		return nil
	case entry.Typeflag != tar.TypeReg && entry.Typeflag != tar.TypeGNUSparse:
		return fmt.Errorf("its entry %.100q is a link or a special file: if you trust the archive, %s", entry.Name, unpackYourself)
	case strings.Count(filepath.ToSlash(entry.Name), "/") > maxDepth:
		return errTooMany
	}
	if err := w.checkRoom(entry.Size); err != nil {
		return err
	}
	in := bufio.NewReaderSize(contents, headSize)
	beginning, err := in.Peek(headSize)
	if err != nil && err != io.EOF {
		return err
	}
	contents = in
	if !mayBeNeeded(entry.Name, beginning) {
		contents = bytes.NewReader(beginning)
		w.budget -= entry.Size - int64(len(beginning)) // this limits the time for skipping
	}
	path := filepath.Join(dir, entry.Name)
	if err := w.store(ctx, path, contents); errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("it has %.100q twice: %s", entry.Name, unpackYourself)
	} else if err != nil {
		return err
	}
	return os.Chtimes(path, time.Time{}, entry.ModTime)
}

// pieceEnding matches the results of pieceName.
var pieceEnding = regexp.MustCompile(`(\.rdb|\.counters)\.\d{6,}$`)

// mayBeNeeded is false for a file that a restore passes over or refuses after a look at its beginning, such as a core dump.
func mayBeNeeded(name string, beginning []byte) bool {
	mayBeCommands := bytes.IndexAny(beginning, "*#") == 0
	return sniff(beginning).kind != otherFile || isGzip(beginning) || mayBeCommands || pieceEnding.MatchString(name) ||
		filepath.Base(name) == ManifestName || strings.HasSuffix(name, countersEnding)
}
