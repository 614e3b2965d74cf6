package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"
	"time"
)

const (
	// quorumPatience is the longest time for which a quorum is tried again. That bridges a restart, but hardly delays the pool's backup.
	quorumPatience = 3 * time.Second
	// maxLockLife exceeds that of any valid configuration, and maxQuorumServers its number of servers.
	maxLockLife      = 2 * time.Hour
	maxQuorumServers = 64
)

// Quorum is one whose counters a Job saves.
type Quorum struct {
	Name    string
	Servers []string
	// LockLife is the time after which all its locks have ended.
	LockLife time.Duration
	// IsOptional is set if no pattern needs its numbers. It may have some from earlier, but a pool's backup is complete without them.
	IsOptional bool
	// Read passes each counter to its argument, and returns the quorum's random name and its highest fencing number.
	Read func(context.Context, CounterFunc) (id string, fence int64, _ error)
}

// SavedQuorum describes the counters of a quorum in a backup.
type SavedQuorum struct {
	Name string `json:"name"`
	// ID is its random name.
	ID      string   `json:"id"`
	Servers []string `json:"servers"`
	// LockLife is Quorum.LockLife in milliseconds.
	LockLife int64 `json:"lock_life_ms"`
	// Began is a time before the first counter was read. The file has each change that was acknowledged by then.
	Began time.Time `json:"began"`
	// Counters leaves out the deleted ones.
	Counters int64 `json:"counters"`
	// File and the other fields are like those of type File.
	File   string `json:"file"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
	Pieces int    `json:"pieces,omitempty"`
}

// MissedQuorum is one whose counters a backup should have, but lacks.
type MissedQuorum struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// Error implements error.
func (m MissedQuorum) Error() string {
	return fmt.Sprintf("the counters of quorum %q are not saved, because %s", m.Name, m.Reason)
}

func (q SavedQuorum) file() File {
	return File{Name: q.File, Bytes: q.Bytes, SHA256: q.SHA256, Pieces: q.Pieces}
}

var countersName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}\.counters$`)

func (q SavedQuorum) isValid() bool {
	return countersName.MatchString(q.File) && digest.MatchString(q.SHA256) && q.Bytes > 0 &&
		q.LockLife >= 0 && q.LockLife <= maxLockLife.Milliseconds() && len(q.Servers) > 0 && len(q.Servers) <= maxQuorumServers
}

// aboutQuorums returns what a list of backups adds to the number of keys.
func (m *Manifest) aboutQuorums() string {
	var b strings.Builder
	for _, q := range m.Quorums {
		fmt.Fprintf(&b, " (%s: %d counters)", q.Name, q.Counters)
	}
	for _, q := range m.QuorumsMissed {
		fmt.Fprintf(&b, " (%s: missing)", q.Name)
	}
	return b.String()
}

// saveQuorums adds each quorum to m, as saved, missed or left out.
func (j *Job) saveQuorums(ctx context.Context, dir destination, m *Manifest) error {
	for _, q := range j.Quorums {
		j.Report("the counters of quorum " + q.Name)
		saved, err := saveQuorum(ctx, j.leavingRoom(dir, nil), q)
		for giveUp := time.Now().Add(min(j.Wait, quorumPatience)); mayPass(err) && time.Now().Before(giveUp) && pause(ctx) == nil; {
			saved, err = saveQuorum(ctx, j.leavingRoom(dir, nil), q)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && q.IsOptional && len(m.Files) > 0:
			m.QuorumsLeftOut = append(m.QuorumsLeftOut, q.Name)
		case err != nil:
			m.QuorumsMissed = append(m.QuorumsMissed, MissedQuorum{q.Name, explainDisk(err).Error()})
		default:
			m.Quorums = append(m.Quorums, saved)
		}
	}
	if len(m.Files)+len(m.Quorums) == 0 {
		return m.QuorumsMissed[0]
	}
	return nil
}

// mayPass reports whether an error is about the servers, and not about the destination.
func mayPass(err error) bool {
	return err != nil && !errors.As(err, new(lasting)) && !errors.As(err, new(*fs.PathError))
}

// saveQuorum makes one attempt, and leaves no file if it fails.
func saveQuorum(ctx context.Context, dir destination, q Quorum) (saved SavedQuorum, err error) {
	f := &File{Name: dir.reserveAs(q.Name, countersEnding)}
	defer func() {
		if err != nil {
			dir.drop(f)
		}
	}()
	file, err := dir.open(f, packMemory/minPiece)
	if err != nil {
		return saved, err
	}
	saved = SavedQuorum{Name: q.Name, Servers: q.Servers, LockLife: q.LockLife.Milliseconds(), Began: time.Now().UTC().Truncate(time.Second)}
	sum, size := sha256.New(), new(byteCount)
	err = writeCounters(io.MultiWriter(file, sum, size), func(write CounterFunc) (fence int64, err error) {
		saved.ID, fence, err = q.Read(ctx, func(database int, key string, value *int64) error {
			if value != nil {
				saved.Counters++
			}
			return write(database, key, value)
		})
		return fence, err
	})
	if err == nil {
		err = file.Sync()
	}
	saved.File, saved.Bytes, saved.SHA256, saved.Pieces = f.Name, int64(*size), hex.EncodeToString(sum.Sum(nil)), f.Pieces
	if saved.Pieces > 0 { // an archive adds the last piece when it is completed
		saved.Pieces++
	}
	return saved, cmp.Or(err, file.Close())
}

// byteCount is a writer that only counts.
type byteCount int64

// Write implements io.Writer.
func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}
