package backup

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// padded fills the last block, as the tar of macOS and BSD does on a pipe.
func padded(b []byte) []byte {
	const block = 20 * tarBlock
	return slices.Concat(b, make([]byte, block-len(b)%block))
}

func TestArchivesOfMacOSAreReadFromAFileAndFromAPipe(t *testing.T) {
	const appleDouble = "\x00\x05\x16\x07\x00\x02\x00\x00Mac OS X        "
	want := dumpAt(1) + strings.Repeat("\x00", 2*headSize)
	dump := fileAt(1, "monday/dump.rdb", want)
	dump.PAXRecords = map[string]string{"SCHILY.xattr.com.apple.provenance": "\x01\x00\xff"}
	plain := tarOf(t, fileAt(1, "._monday", appleDouble), tarEntry{Header: tar.Header{Name: "monday/", Typeflag: tar.TypeDir}},
		fileAt(1, "monday/.DS_Store", "\x00\x00\x00\x01Bud1"), fileAt(1, "monday/._dump.rdb", appleDouble), dump)
	for name, archive := range map[string][]byte{
		"uncompressed":    padded(plain),
		"compressed":      padded(gzipOf(plain)),
		"a single zero":   append(gzipOf(plain), 0),
		"several members": padded(slices.Concat(gzipOf(plain[:100]), gzipOf(nil), gzipOf(plain[100:]))),
		"only the dump":   padded(gzipOf([]byte(want))),
	} {
		file := filepath.Join(t.TempDir(), "monday.tgz")
		succeed(t, os.WriteFile(file, archive, 0o600))
		for _, path := range []string{file, "-"} {
			f := Finder{Stdin: iotest.HalfReader(bytes.NewReader(archive)), Report: func(string) {}}
			t.Cleanup(f.Close)
			inputs, err := f.Find(t.Context(), []string{path})
			if err != nil || len(inputs) != 1 {
				t.Fatalf("%s from %s: %d inputs, %v", name, path, len(inputs), err)
			}
			if got, err := os.ReadFile(inputs[0].location()); string(got) != want {
				t.Errorf("%s from %s: %d bytes, %v", name, path, len(got), err)
			}
		}
	}
}

func TestPaddingHidesNoDamage(t *testing.T) {
	plain := tarOf(t, fileAt(1, "dump.rdb", dumpAt(1)))
	whole, log := gzipOf(plain), gzipOf([]byte("*1\r\n$4\r\nPING\r\n"))
	for name, archive := range map[string][]byte{
		"data after the zeros":    append(padded(whole), 1),
		"text instead of zeros":   slices.Concat(whole, []byte("Connection closed.\n")),
		"two archives":            slices.Concat(padded(whole), padded(whole)),
		"a member has been wiped": slices.Concat(log, make([]byte, len(log)), log),
		"a member is missing":     padded(gzipOf(plain[:2*tarBlock])),
		"endless zeros":           slices.Concat(whole, make([]byte, maxPadding)),
	} {
		if unpackChecked(t, archive) == nil {
			t.Errorf("%s: it is accepted", name)
		}
	}
	for length := range len(bytes.TrimRight(whole, "\x00")) {
		if unpackChecked(t, padded(whole[:length])) == nil {
			t.Errorf("it is accepted with %d of %d bytes", length, len(whole))
		}
	}
}

func FuzzGzipMembersAreOnlyFollowedByZeros(f *testing.F) {
	f.Add([]byte("first"), []byte("second"), []byte{0, 0})
	f.Add([]byte{}, []byte{0}, []byte{0, 1})
	f.Fuzz(func(t *testing.T, first, second, tail []byte) {
		var got []byte
		_, contents, err := openStream(bytes.NewReader(slices.Concat(gzipOf(first), gzipOf(second), tail)))
		if err == nil {
			got, err = io.ReadAll(contents)
		}
		switch isPadding := len(bytes.Trim(tail, "\x00")) == 0; {
		case isPadding && (err != nil || !bytes.Equal(got, slices.Concat(first, second))):
			t.Errorf("got %q, %v", got, err)
		case !isPadding && !isGzip(tail) && err == nil:
			t.Error("the tail is accepted")
		}
	})
}
