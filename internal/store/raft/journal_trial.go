package raftstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// A trial shows whether the journal could be written, without a change to store. It writes a new file, because a full disk still lets a
// process overwrite an old one, or fill its last block.

const (
	trialName = "trial"
	// trialSize is room for the entries of a failover.
	trialSize = 64 << 10

	writableAgain = "topology.raft.data can be written again"
)

// try makes a trial, and returns why the journal cannot be written, or "". If ctx ends while another trial runs, it returns what is known.
//
// A trial of a sound disk syncs nothing. After a failure, it does, and also mends the journal's file.
func (j *journal) try(ctx context.Context) (failure string) {
	select {
	case j.trying <- struct{}{}:
		defer func() { <-j.trying }()
	case <-ctx.Done():
		return j.disk.report().failure
	}
	before := j.disk.report()
	err := j.writeTrialFile(before.failure != "")
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) { // the journal's file is open already
		return before.failure
	}
	j.noteTrial(err)
	if err == nil && before.RefusesEntries {
		_ = j.compact() // notes and logs its result
	} else if err == nil && before.failure != "" {
		j.log.Info(writableAgain, "folder", j.folder)
	}
	return j.disk.report().failure
}

// noteTrial takes the result of a trial, or the error of a probe.
func (j *journal) noteTrial(err error) {
	if wasSound := j.disk.noteFailure(&j.disk.trialFailure, err); wasSound && err != nil {
		j.log.Error("cannot write to topology.raft.data: free or repair its disk before the next failover", "folder", j.folder, "cause", err)
	}
}

func (j *journal) writeTrialFile(syncs bool) error {
	f, err := os.OpenFile(filepath.Join(j.folder, trialName), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	filling := make([]byte, trialSize)
	_, _ = rand.Read(filling) // never fails; some file systems need no room for zeros
	if _, err = f.Write(filling); err == nil && syncs {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close(), os.Remove(f.Name()))
}
