package backup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// dumpAt returns the beginning of a dump that records a time.
func dumpAt(seconds uint32) string {
	return string(binary.LittleEndian.AppendUint32([]byte("REDIS0010\xfa\x0aredis-bits\xc0\x40\xfa\x05ctime\xc2"), seconds)) + "\xff"
}

type tarEntry struct {
	tar.Header
	contents string
}

func fileAt(seconds int64, name, contents string) tarEntry {
	return tarEntry{tar.Header{Name: name, ModTime: time.Unix(seconds, 0), Size: int64(len(contents))}, contents}
}

func tarOf(t testing.TB, entries ...tarEntry) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, e := range entries {
		err := w.WriteHeader(&e.Header)
		if err == nil {
			_, err = w.Write([]byte(e.contents))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	_ = w.Close() // a Buffer does not fail
	return b.Bytes()
}

func gzipOf(contents []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(contents) // a Buffer does not fail
	_ = w.Close()
	return b.Bytes()
}

const testBudget = 1 << 20

// unpackChecked unpacks a stream, and fails the test if that has made anything but files and folders in their place and within the budget.
func unpackChecked(t *testing.T, stream []byte) error {
	root := t.TempDir()
	w := workspace{dir: filepath.Join(root, "space"), budget: testBudget, freeSpace: func(string) (int64, error) { return 1 << 40, nil }}
	path, err := w.newPath()
	succeed(t, err)
	err = w.unpack(t.Context(), path, bytes.NewReader(stream))
	var total int64
	succeed(t, filepath.Walk(root, func(found string, info fs.FileInfo, err error) error {
		if err != nil || found == root || found == w.dir {
			return err
		}
		if !info.IsDir() {
			total += info.Size()
		}
		if !strings.HasPrefix(found, path) || info.Mode()&^(fs.ModeDir|0o700) != 0 || total > testBudget {
			t.Errorf("it has made %q with mode %v, and %d bytes", found, info.Mode(), total)
		}
		return nil
	}))
	return err
}

// badArchives returns archives by a part of their errors.
func badArchives(t testing.TB) map[string][]byte {
	dump := fileAt(1, "dump.rdb", dumpAt(1))
	special := func(name string, kind byte) []byte {
		return tarOf(t, tarEntry{Header: tar.Header{Name: name, Typeflag: kind, Linkname: ".."}}, fileAt(1, name+"/x", "x"))
	}
	flipped := gzipOf(tarOf(t, dump, fileAt(1, "log", strings.Repeat("x", 2*headSize))))
	flipped[len(flipped)-5]++
	var many []tarEntry
	for i := range testBudget / entryCost {
		many = append(many, fileAt(1, fmt.Sprint(i), ""))
	}
	large := dumpAt(1) + strings.Repeat("\x00", testBudget)
	return map[string][]byte{
		`"../x" leads outside`:        tarOf(t, fileAt(1, "../x", "x")),
		`"a/../../x" leads outside`:   tarOf(t, fileAt(1, "a/../../x", "x")),
		`"/dev/null/x" leads outside`: tarOf(t, fileAt(1, "/dev/null/x", "x")),
		`"soft" is a link`:            special("soft", tar.TypeSymlink),
		`"hard" is a link`:            special("hard", tar.TypeLink),
		`"pipe" is a link or`:         special("pipe", tar.TypeFifo),
		`"device" is a link or`:       special("device", tar.TypeChar),
		"twice":                       tarOf(t, dump, dump),
		"nested folders":              tarOf(t, fileAt(1, strings.Repeat("a/", maxDepth+1)+"x", "x")),
		"data follows its end":        slices.Concat(tarOf(t, dump), tarOf(t, dump)),
		"invalid checksum":            flipped,
		"too little room":             gzipOf(tarOf(t, fileAt(1, "dump.rdb", large))),
		"are to stay free":            gzipOf([]byte(large)),
		"set TMPDIR":                  gzipOf(tarOf(t, many...)),
		"is empty":                    nil,
		"is not an RDB file":          gzipOf(gzipOf(tarOf(t, dump))),
	}
}

func TestBadArchivesAreRefusedWithoutHarm(t *testing.T) {
	for want, archive := range badArchives(t) {
		if err := unpackChecked(t, archive); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestArchiveIsOnlyAcceptedWhole(t *testing.T) {
	plain := tarOf(t, fileAt(1, "a.rdb", dumpAt(1)+strings.Repeat("\x00", 2*headSize)), fileAt(1, strings.Repeat("long", 40), dumpAt(2)))
	for step, archive := range map[int][]byte{tarBlock / 4: plain, 1: gzipOf(plain)} {
		for length := 0; length <= len(archive); length += step {
			if err := unpackChecked(t, archive[:length]); (err == nil) != (length == len(archive)) {
				t.Fatalf("%d of %d bytes: %v", length, len(archive), err)
			}
		}
	}
}

func FuzzArchiveStaysInItsFolderAndIsOnlyAcceptedWhole(f *testing.F) {
	for _, archive := range badArchives(f) {
		f.Add(archive, "a")
	}
	f.Add(tarOf(f, fileAt(1, "./a/dump.rdb", dumpAt(1))), "../a")
	f.Add([]byte(dumpAt(1)), "a/./b//c")
	f.Fuzz(func(t *testing.T, stream []byte, name string) {
		if unpackChecked(t, stream) == nil && sniff(stream).kind == tarFile && unpackChecked(t, stream[:len(stream)-1]) == nil {
			t.Error("it is also accepted without its last byte")
		}
		// Few mutations of a header keep its checksum, so names get a valid archive.
		var named bytes.Buffer
		if w := tar.NewWriter(&named); w.WriteHeader(&tar.Header{Name: name}) == nil && w.Close() == nil {
			_ = unpackChecked(t, named.Bytes()) // it may refuse the name
		}
	})
}

func TestWorkspaceKeepsItsReserveWhileOthersFillTheDisk(t *testing.T) {
	free := int64(1 << 30)
	w := workspace{freeSpace: func(string) (int64, error) { return free, nil }}
	defer w.remove()
	path, err := w.newPath()
	succeed(t, err)
	succeed(t, w.store(t.Context(), filepath.Join(path, "a"), strings.NewReader("x")))
	free /= 4
	if err := w.store(t.Context(), filepath.Join(path, "b"), strings.NewReader("x")); !errors.Is(err, errNoRoom) {
		t.Errorf("got %v", err)
	}
}

func TestArchiveYieldsTheSnapshotsOfItsLastAttemptWhateverTheirSize(t *testing.T) {
	var archive bytes.Buffer
	p := &packer{ctx: t.Context(), out: &archive}
	attempt := func(snapshots ...string) *Manifest {
		m := &Manifest{Format: manifestFormat, Files: make([]File, len(snapshots))}
		for i, s := range snapshots {
			m.Files[i] = File{Name: p.reserve(fmt.Sprint("n", i)), Bytes: int64(len(s)), SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(s)))}
			w, err := p.open(&m.Files[i], packMemory/minPiece)
			succeed(t, err)
			_, err = w.Write([]byte(s))
			succeed(t, err)
		}
		return m
	}
	attempt(strings.Repeat("o", minPiece+1), "old")
	p.clear()
	want := []string{strings.Repeat("a", minPiece) + strings.Repeat("b", minPiece), "new"}
	succeed(t, p.complete(attempt(want...)))

	f := Finder{Stdin: &archive, Report: func(string) {}}
	defer f.Close()
	inputs, err := f.Find(t.Context(), []string{"-"})
	succeed(t, err)
	for i, name := range []string{"stdin/n0-2.rdb", "stdin/n1.rdb"} {
		if got, err := os.ReadFile(inputs[i].location()); string(got) != want[i] || inputs[i].Path != name {
			t.Errorf("%s has %d bytes, %v", inputs[i].Path, len(got), err)
		}
	}
}
