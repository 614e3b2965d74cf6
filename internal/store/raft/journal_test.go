package raftstore

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

const testAddress = "10.0.0.1:7390"

func open(t *testing.T, folder string) *journal {
	t.Helper()
	j, err := openJournal(folder, testAddress, slog.New(slog.DiscardHandler))
	succeed(t, err)
	return j
}

// filled returns a folder with a journal of ten entries, and its file.
func filled(t *testing.T) (folder, file string) {
	t.Helper()
	folder = filepath.Join(t.TempDir(), "raft")
	j := open(t, folder)
	for i := range uint64(10) {
		succeed(t, j.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("entry")}))
	}
	succeed(t, j.close())
	return folder, filepath.Join(folder, journalName)
}

func TestFilesAreOnlyForTheOwner(t *testing.T) {
	folder, _ := filled(t)
	succeed(t, filepath.WalkDir(folder, func(name string, e fs.DirEntry, err error) error {
		succeed(t, err)
		info, err := e.Info()
		succeed(t, err)
		if info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v", name, info.Mode())
		}
		return nil
	}))
}

func TestIncompleteRecordIsForgotten(t *testing.T) {
	folder, file := filled(t)
	info, err := os.Stat(file)
	succeed(t, err)
	succeed(t, os.Truncate(file, info.Size()-3))
	for range 2 { // the second time, a new entry follows
		j := open(t, folder)
		last, _ := j.LastIndex()
		succeed(t, j.StoreLog(&raft.Log{Index: last + 1, Term: 2}))
		succeed(t, j.close())
	}
	j := open(t, folder)
	var l raft.Log
	if err := j.GetLog(11, &l); err != nil || l.Term != 2 {
		t.Errorf("got %+v, %v", l, err)
	}
	succeed(t, j.close())
}

func TestReplacedEntriesAreDeletedWithTheNewOnes(t *testing.T) {
	folder, _ := filled(t)
	j := open(t, folder)
	succeed(t, j.DeleteRange(6, 10))
	if last, _ := j.LastIndex(); last != 10 {
		t.Errorf("the last entry is %d before the new ones are stored", last)
	}
	succeed(t, j.StoreLogs([]*raft.Log{{Index: 6, Term: 2}, {Index: 7, Term: 2}}))
	succeed(t, j.DeleteRange(1, 3))
	succeed(t, j.close())
	j = open(t, folder)
	first, _ := j.FirstIndex()
	last, _ := j.LastIndex()
	var l raft.Log
	if err := j.GetLog(6, &l); first != 4 || last != 7 || err != nil || l.Term != 2 {
		t.Errorf("the entries are %d to %d, with %+v (%v)", first, last, l, err)
	}
	succeed(t, j.close())
}

func TestVoteIsStoredWithItsTerm(t *testing.T) {
	folder, _ := filled(t)
	j := open(t, folder)
	succeed(t, j.SetUint64([]byte(keyVoteTerm), 7))
	if term, _ := j.GetUint64([]byte(keyVoteTerm)); term != 0 {
		t.Errorf("the term %d is stored before the vote", term)
	}
	succeed(t, j.Set([]byte(keyVote), []byte("h:1")))
	succeed(t, j.close())
	j = open(t, folder)
	term, _ := j.GetUint64([]byte(keyVoteTerm))
	if vote, err := j.Get([]byte(keyVote)); term != 7 || string(vote) != "h:1" || err != nil {
		t.Errorf("the vote is %q in term %d (%v)", vote, term, err)
	}
	succeed(t, j.close())
}

func TestErrorsOfTheFolderTellWhatToDo(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(t *testing.T, folder, file string) (open string)
		address string
		want    []string
	}{
		"missing": {want: []string{"cannot create the folder", "create the folder above it"}, prepare: func(_ *testing.T, folder, _ string) string {
			return filepath.Join(folder, "a", "b")
		}},
		"a file": {want: []string{"the folder cannot be used", "must own it"}, prepare: func(_ *testing.T, _, file string) string { return file }},
		"in use": {want: []string{"in use by another process", "needs its own"}, prepare: func(t *testing.T, folder, _ string) string {
			j := open(t, folder)
			t.Cleanup(func() { succeed(t, j.close()) })
			return folder
		}},
		"damaged": {want: []string{"the file is damaged", "delete the folder"}, prepare: func(t *testing.T, folder, file string) string {
			b, err := os.ReadFile(file)
			succeed(t, err)
			b[len(b)/2] ^= 1
			succeed(t, os.WriteFile(file, b, 0o600))
			return folder
		}},
		"another file": {want: []string{"the file is damaged"}, prepare: func(t *testing.T, folder, file string) string {
			succeed(t, os.WriteFile(file, []byte("something else"), 0o600))
			return folder
		}},
		"another member": {address: "10.0.0.2:7390", want: []string{"belongs to the member " + testAddress, "use another folder"},
			prepare: func(_ *testing.T, folder, _ string) string { return folder }},
	} {
		t.Run(name, func(t *testing.T) {
			folder, file := filled(t)
			opened, address := test.prepare(t, folder, file), testAddress
			if test.address != "" {
				address = test.address
			}
			_, err := Open(Settings{Address: address, Members: []string{address}, Data: opened, Log: slog.New(slog.DiscardHandler)})
			if err == nil {
				t.Fatal("there is no error")
			}
			for _, want := range append(test.want, "topology.raft.data: ", opened) {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("%q does not contain %q", err, want)
				}
			}
		})
	}
}

func TestJournalIsWrittenAnewAfterAnError(t *testing.T) {
	folder, _ := filled(t)
	j := open(t, folder)
	succeed(t, j.file.Close()) // the next write fails
	if err := j.StoreLog(&raft.Log{Index: 11, Term: 1}); err == nil {
		t.Error("there is no error")
	}
	if last, _ := j.LastIndex(); last != 10 {
		t.Errorf("the last entry is %d", last)
	}
	succeed(t, j.SetUint64([]byte(keyTerm), 5))
	succeed(t, j.StoreLog(&raft.Log{Index: 11, Term: 5}))
	succeed(t, j.close())
	j = open(t, folder)
	var l raft.Log
	if err := j.GetLog(11, &l); err != nil || l.Term != 5 {
		t.Errorf("got %+v, %v", l, err)
	}
	succeed(t, j.close())
}
