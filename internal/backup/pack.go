package backup

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// packMemory is shared by the snapshots on their way into an archive, but each gets at least minPiece. Both are in bytes.
	packMemory = 32 << 20
	minPiece   = 4 << 20

	// noteName is the first file in an archive. Without a manifest beside it, the archive was cut off, whoever has unpacked it.
	noteName = "ringmain-backup.txt"
	noteText = `This is a backup of Ringmain. Give the archive, or this folder, to ringmain restore.
It is only complete with manifest.json, which lists the files that count, with their checksums.
A large file is in numbered pieces. To get an ordinary RDB file: cat a.rdb.* > a.rdb
`
)

// pieceName returns the name of a file's nth piece, counted from 1.
func pieceName(file string, n int) string { return fmt.Sprintf("%s.%06d", file, n) }

// packer is a destination that writes a tar archive, and needs no disk. Tar states a file's size before its contents, and a server does
// not. So a snapshot that outgrows its buffer is written in pieces.
type packer struct {
	snapshotNames
	ctx context.Context
	out io.Writer

	mu        sync.Mutex
	buffer    *bufio.Writer
	archive   *tar.Writer // nil before the first file
	snapshots []*packedSnapshot
}

// add writes a file. Several goroutines may call it at once.
func (p *packer) add(name string, contents []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.archive == nil {
		p.buffer = bufio.NewWriter(interruptibleWriter{p.ctx, p.out})
		p.archive = tar.NewWriter(p.buffer)
		if err := p.write(noteName, []byte(noteText)); err != nil {
			return err
		}
	}
	return p.write(name, contents)
}

func (p *packer) write(name string, contents []byte) error {
	err := p.archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(contents)), Mode: 0o600, ModTime: time.Now().Truncate(time.Second)})
	if err == nil {
		_, err = p.archive.Write(contents)
	}
	return explainOutput(err)
}

func explainOutput(err error) error {
	if err == nil {
		return nil
	}
	return lasting{fmt.Errorf("the archive cannot be written (%w): check the program or the disk that gets it", err)}
}

func (p *packer) open(f *File, nodes int) (snapshotFile, error) {
	s := &packedSnapshot{packer: p, file: f, held: make([]byte, 0, max(minPiece, packMemory/nodes))}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.snapshots = append(p.snapshots, s)
	return s, nil
}

// drop cannot take pieces back. Their names stay taken, so the manifest never lists them.
func (p *packer) drop(f *File) {
	if f.Pieces == 0 {
		p.release(f.Name)
	}
	p.snapshots = slices.DeleteFunc(p.snapshots, func(s *packedSnapshot) bool { return s.file == f })
}

func (p *packer) clear() {
	for len(p.snapshots) > 0 {
		p.drop(p.snapshots[0].file)
	}
}

// discard leaves the archive without its manifest and its end.
func (p *packer) discard() {}

func (p *packer) complete(m *Manifest) error {
	for _, s := range p.snapshots {
		if err := s.addRest(); err != nil {
			return err
		}
	}
	text, err := m.encode()
	if err != nil {
		return err
	}
	if err := p.add(ManifestName, text); err != nil {
		return err
	}
	if err := cmp.Or(p.archive.Close(), p.buffer.Flush()); err != nil {
		return explainOutput(err)
	}
	return explainOutput(p.awaitDelivery())
}

// awaitDelivery returns when the archive has left the kernel's buffers, which accept a small one even if nobody will read it.
func (p *packer) awaitDelivery() error {
	file, isFile := p.out.(*os.File)
	if !isFile {
		return nil
	}
	switch info, err := file.Stat(); {
	case err != nil:
		return err
	case info.Mode().IsRegular():
		return file.Sync()
	case info.Mode()&os.ModeNamedPipe != 0:
		return awaitEmptyPipe(p.ctx, file)
	}
	return nil
}

// packedSnapshot is a snapshot on its way into an archive. It counts its pieces in file, and holds its end until the backup is complete.
type packedSnapshot struct {
	packer *packer
	file   *File
	held   []byte
}

// Write implements io.Writer.
func (s *packedSnapshot) Write(p []byte) (written int, _ error) {
	for written < len(p) {
		if len(s.held) == cap(s.held) {
			if err := s.addPiece(); err != nil {
				return written, err
			}
		}
		n := min(len(p)-written, cap(s.held)-len(s.held))
		s.held = append(s.held, p[written:written+n]...)
		written += n
	}
	return written, nil
}

func (s *packedSnapshot) addPiece() error {
	s.file.Pieces++
	err := s.packer.add(pieceName(s.file.Name, s.file.Pieces), s.held)
	s.held = s.held[:0]
	return err
}

func (s *packedSnapshot) addRest() error {
	if s.file.Pieces == 0 {
		return s.packer.add(s.file.Name, s.held)
	}
	return s.addPiece()
}

// Sync implements snapshotFile. The archive is synced as a whole.
func (s *packedSnapshot) Sync() error { return nil }

// Close implements snapshotFile.
func (s *packedSnapshot) Close() error { return nil }
