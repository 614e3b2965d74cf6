package simredis

import (
	"fmt"
	"strings"
	"time"
)

const errDiskFull = "MISCONF Errors writing to the AOF file: No space left on device"

// appendOnlyFile is the state of a process's append-only file.
type appendOnlyFile struct {
	// rewrites counts those that have begun. The latest one ends at rewrittenAt.
	rewrites    int
	rewrittenAt time.Time
	// beforeCopy is what the disk has until the first rewrite after a full copy ends, at copySavedAt.
	beforeCopy  Snapshot
	copySavedAt time.Time
}

// Rewrite begins a rewrite of the append-only file, unless one is in progress. The file stays complete meanwhile.
func (s *Server) Rewrite() {
	if now := s.loop.Now(); !now.Before(s.file.rewrittenAt) {
		s.file.rewrites++
		s.file.rewrittenAt = now.Add(s.RewriteTime)
	}
}

// beginFirstFile is called before a full copy replaces the data. Redis stops appending then, and begins a new file once it has loaded.
func (s *Server) beginFirstFile() {
	if s.RewriteTime == 0 {
		return
	}
	s.file.beforeCopy = s.OnDisk()
	s.file.rewrites++
	s.file.rewrittenAt = s.loop.Now().Add(s.SyncLoad + s.RewriteTime)
	s.file.copySavedAt = s.file.rewrittenAt
}

// LacksFirstFile reports whether the server has had a full copy, and its disk still has the data from before.
func (s *Server) LacksFirstFile() bool { return s.loop.Now().Before(s.file.copySavedAt) }

// OnDisk returns what the server would load from an append-only file with appendfsync always.
func (s *Server) OnDisk() Snapshot {
	if s.LacksFirstFile() {
		return s.file.beforeCopy
	}
	return s.Snapshot().AppendOnly()
}

// tellsOfDisk reports whether INFO has the section Persistence. The model leaves it out unless a test has given the server a disk.
func (s *Server) tellsOfDisk() bool { return s.DiskFull || s.RewriteTime > 0 }

// writePersistence writes the fields of INFO persistence.
func (s *Server) writePersistence(text *strings.Builder) {
	written := "ok"
	if s.DiskFull {
		written = "err"
	}
	fmt.Fprintf(text, "aof_enabled:1\r\naof_last_write_status:%s\r\n", written)
	if s.RewriteTime == 0 {
		return
	}
	loads, rewrites := 0, 0
	if now := s.loop.Now(); now.Before(s.loadedAt) {
		loads = 1
	} else if now.Before(s.file.rewrittenAt) {
		rewrites = 1
	}
	fmt.Fprintf(text, "loading:%d\r\naof_rewrite_in_progress:%d\r\naof_rewrite_scheduled:0\r\n", loads, rewrites)
	fmt.Fprintf(text, "aof_rewrites:%d\r\naof_last_bgrewrite_status:ok\r\n", s.file.rewrites)
}

// writeRefusal returns the error with which the server answers writes, or "".
func (s *Server) writeRefusal() string {
	switch {
	case s.DiskFull:
		return errDiskFull
	case s.primary != "":
		return errReadOnly
	}
	return ""
}
