package backup

import (
	"bufio"
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

var endMark = strings.Repeat("0123456789", 4)

func TestSnapshotIsOnlyAcceptedWhole(t *testing.T) {
	data := "REDIS0010" + endMark[:39] + "\n\r\n" + strings.Repeat("x", 300)
	for _, reply := range []string{"\n\n$351\r\n" + data, "\n$EOF:" + endMark + "\r\n" + data + endMark} {
		for length := range len(reply) + 1 {
			var got bytes.Buffer
			err := copySnapshot(&got, bufio.NewReader(iotest.OneByteReader(strings.NewReader(reply[:length]))))
			if isWhole := length == len(reply); (err == nil) != isWhole || isWhole && got.String() != data {
				t.Fatalf("%d bytes of %.20q: %v, %q", length, reply, err, got.String())
			}
		}
	}
}

func FuzzSnapshotIsAPartOfTheReply(f *testing.F) {
	for _, seed := range []string{"$3\r\nabc", "$EOF:" + endMark + "\r\nabc" + endMark, "-ERR no\r\n", "$-1\r\n", "$\r\n", "\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, reply []byte) {
		var got bytes.Buffer
		_ = copySnapshot(&got, bufio.NewReader(bytes.NewReader(reply))) // most replies are invalid
		if !bytes.Contains(reply, got.Bytes()) {
			t.Errorf("%q gives %q", reply, got.Bytes())
		}
	})
}

// firstManifest is in format 1, which all later releases must read.
const firstManifest = `{"format": 1, "ringmain": "0.5.0", "pool": "main", "began": "2026-12-30T07:00:00Z", "files": [
{"name": "a.rdb", "node": "a", "address": "10.0.0.1:6379", "server": "redis 7.0.15", "keys": 3, "bytes": 200,
"sha256": "0000000000000000000000000000000000000000000000000000000000000000"}], "quorums_left_out": ["safe"]}`

func TestManifestOfFormat1IsRead(t *testing.T) {
	m, err := parseManifest([]byte(firstManifest))
	if err != nil || m.Began.Hour() != 7 || m.Files[0].Name != "a.rdb" || m.Files[0].Bytes != 200 {
		t.Errorf("got %+v, %v", m, err)
	}
}

func FuzzManifestNamesOnlyFilesInItsFolder(f *testing.F) {
	f.Add([]byte(firstManifest))
	f.Add([]byte(strings.Replace(firstManifest, "a.rdb", "../a.rdb", 1)))
	f.Add([]byte(`{"format": 2, "quorums": [{"file": "../a.counters", "servers": ["a:1"], "bytes": 1, "sha256": "` + strings.Repeat("0", 64) + `"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := parseManifest(text)
		if err != nil {
			return
		}
		for _, file := range m.allFiles() {
			if !filepath.IsLocal(file.Name) || filepath.Base(file.Name) != file.Name {
				t.Errorf("%q is accepted", file.Name)
			}
		}
	})
}

func TestEachNodeGetsAHarmlessFileNameOfItsOwn(t *testing.T) {
	var f folder
	for _, node := range []string{"a", "A", "a-2", "../a", "10.0.0.1:6379", "-rf", "nul", "ä", "ö", strings.Repeat("n", 300)} {
		if name := f.reserve(node); !fileName.MatchString(name) {
			t.Errorf("node %q gets %q, which no manifest may have", node, name)
		}
	}
	want := []string{"a.rdb", "A-2.rdb", "a-2-2.rdb", "_._a.rdb", "10.0.0.1_6379.rdb", "_rf.rdb", "_.rdb", "_-2.rdb", "_-3.rdb"}
	if !slices.Equal(f.files[:len(want)], want) {
		t.Errorf("got %q", f.files)
	}
}
