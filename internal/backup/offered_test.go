package backup

import (
	"bufio"
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/localserver"
	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/resp"
)

// offerRecords offers a file with these records in database 0, and without a checksum.
func offerRecords(t *testing.T, records string) *offered {
	path := filepath.Join(t.TempDir(), "dump.rdb")
	succeed(t, os.WriteFile(path, []byte("REDIS0009\xfe\x00"+records+"\xff"+strings.Repeat("\x00", 8)), 0o600))
	server, _ := redistest.ServerPath()
	programs, err := localserver.Find(t.Context(), server)
	succeed(t, err)
	file, err := Loader{Programs: programs}.offer(t.Context(), Input{Path: path}, "secret")
	succeed(t, err)
	t.Cleanup(file.close)
	return file
}

const stringRecord = "\x00\x03key\x05saved"

func TestKeysAreOnlyListedIfTheServerHasFoundTheSame(t *testing.T) {
	const ancientList, emptySet = "\x01\x04list\x01\x01a", "\x02\x03set\x00"
	for records, want := range map[string]bool{stringRecord: true, stringRecord + ancientList: false, stringRecord + emptySet: false} {
		if got := offerRecords(t, records).facts.Lists; got != want {
			t.Errorf("%q: Lists is %v", records, got)
		}
	}
}

func TestValuesNeedThePasswordAndAnUnchangedFile(t *testing.T) {
	file := offerRecords(t, stringRecord)
	ask := func(password, encodings string) string {
		request := resp.AppendCommand(resp.AppendCommand(nil, move.FileGreeting, password, encodings), move.FileValues, "0", "0", "10")
		var replies strings.Builder
		(&Gate{password: "secret"}).serveFile(bufio.NewReaderSize(bytes.NewReader(request), maxRequest), &replies, file)
		return replies.String()
	}
	if got := ask("secret", "{}"); !strings.Contains(got, "saved") {
		t.Errorf("the replies are %q", got)
	}
	if got := ask("wrong", "{}") + ask("secret", `{"port": 1}`); got != "" {
		t.Errorf("an invalid greeting gets %q", got)
	}
	succeed(t, os.Truncate(file.file.Name(), 1000))
	if got := ask("secret", "{}"); strings.Contains(got, "saved") || !strings.Contains(got, "has changed") {
		t.Errorf("after a change, the replies are %q", got)
	}
}

func TestFilesOfABackupAreLoadedTogetherAsFarAsTheyFit(t *testing.T) {
	var inputs Inputs
	for _, memory := range []int64{40, 50, 20, 0, 200, 10} {
		inputs = append(inputs, Input{entry: &File{}, sniffed: sniffed{head: head{memory: memory}}})
	}
	expect := func(memory int64, want ...int) {
		t.Helper()
		if got := inputs.Batches(t.Context(), memory); !slices.EqualFunc(got, want, func(batch Inputs, n int) bool { return len(batch) == n }) {
			t.Errorf("%d bytes give %d batches, want those of %v files", memory, len(got), want)
		}
	}
	expect(0, 1, 1, 1, 1, 1, 1)
	expect(100, 2, 1, 1, 1, 1)
	inputs[4].Path = offerRecords(t, stringRecord).file.Name()
	inputs[4].memory = 1 << 30 // far more than its key takes
	expect(1000, 3, 1, 2)
	inputs[0].entry.MayHaveStrays = true
	expect(0, 6)
}
