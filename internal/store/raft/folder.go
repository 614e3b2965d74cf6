package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"
)

// openJournal opens the journal in a folder, or creates it. If another process has opened it,
// openJournal returns an error.
func openJournal(folder, address string, log *slog.Logger) (*journal, error) {
	if err := os.Mkdir(folder, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("cannot create the folder: %w; create the folder above it, and let Ringmain's user write there", err)
	}
	lock := flock.New(filepath.Join(folder, "lock"), flock.SetFlag(os.O_CREATE|os.O_RDWR))
	if locked, err := lock.TryLock(); err != nil {
		return nil, fmt.Errorf("the folder cannot be used: %w; Ringmain's user must own it, on a file system with locks", err)
	} else if !locked {
		return nil, fmt.Errorf("the folder %s is in use by another process: each proxy needs its own", folder)
	}
	j := &journal{folder: folder, lock: lock, log: log, disk: disk{folder: folder}, trying: make(chan struct{}, 1),
		contents: contents{values: map[string][]byte{}}, stopped: make(chan struct{})}
	if err := j.load(address); err != nil {
		return nil, errors.Join(err, j.close())
	}
	return j, nil
}

// load reads the journal's file. If there is no file, load creates one for the member with the
// given address.
func (j *journal) load(address string) error {
	name := filepath.Join(j.folder, journalName)
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		j.who.Address = address
		return j.rewrite()
	}
	if err != nil {
		return fmt.Errorf("the journal cannot be read: %w", err)
	}
	valid, err := j.read(b)
	if err != nil {
		return j.damaged(err)
	}
	switch {
	case j.who.Address == address, j.who.Address == alone:
	case address == alone:
		return fmt.Errorf("the folder %s belongs to the member %s: start it with this address and its list of members", j.folder, j.who.Address)
	default:
		return fmt.Errorf("the folder %s belongs to the member %s, not to %s: use another folder for each address, or delete it if that member no longer exists",
			j.folder, j.who.Address, address)
	}
	if j.file, err = os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0); err == nil {
		err = j.file.Truncate(int64(valid))
	}
	if err != nil {
		return fmt.Errorf("the journal cannot be written: %w", err)
	}
	j.size, j.rewrittenSize = int64(valid), int64(valid)
	if j.who.Address != address {
		return j.takeAddress(address)
	}
	return nil
}

// takeAddress gives an address to a member that was alone, so that others can join it. Nobody else has ever had a vote or an entry,
// so the member can change the cluster by itself.
func (j *journal) takeAddress(address string) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	r := &record{Identity: &identity{address, j.who.Cluster}}
	if j.who.Cluster != 0 {
		index, term := j.last()
		r.Entries = append(r.Entries, onlyMember(address, index+1, term))
	}
	return j.write(r)
}

// stop makes all later writes fail.
func (j *journal) stop() {
	j.writing.Lock()
	defer j.writing.Unlock()
	close(j.stopped)
}

// close closes the files. Afterwards, other processes can use the folder.
func (j *journal) close() error {
	var err error
	if j.file != nil {
		err = j.file.Close()
	}
	return errors.Join(err, j.lock.Close())
}

// syncFolder makes the names of new files durable.
func (j *journal) syncFolder() error {
	d, err := os.Open(j.folder)
	if err != nil {
		return err
	}
	err = j.disk.sync(d)
	return errors.Join(err, d.Close())
}
