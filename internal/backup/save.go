package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/wording"
)

// Job says what Save saves, and where.
type Job struct {
	// Dir must be new or empty.
	Dir string
	// Archive, unless it is nil, gets the backup as a tar archive, in place of Dir.
	Archive io.Writer
	// MinFree is the bytes that must stay free on the disk of Dir, or RoomForServers.
	MinFree int64
	// Manifest has the fields Ringmain, Pool, Series, Settings and QuorumsLeftOut of the result.
	Manifest Manifest
	// Quorums are those whose counters are saved.
	Quorums []Quorum
	// State returns the pool's present state in the running Ringmain. It is nil for a backup without a pool.
	State func(context.Context) (api.PoolState, error)
	// Target returns how to connect to a server of the pool.
	Target func(address string) health.Target
	// Wait limits the wait for a move to end, or for a node to return, before each attempt.
	Wait time.Duration
	// Report gets texts for progress.Set. Several goroutines call it.
	Report func(text string)
}

const (
	// attempts is how often Save fetches the snapshots before it gives up.
	attempts = 3
	// lookInterval is the pause between two looks at a pool or a server that is not ready.
	lookInterval = 250 * time.Millisecond
)

// destination takes the files of a backup. Its user must call complete or discard.
type destination interface {
	// reserve returns the name for a node's snapshot.
	reserve(node string) string
	reserveAs(owner, ending string) string
	// open begins the snapshot of one of so many nodes. Several goroutines may call it at once.
	open(f *File, nodes int) (snapshotFile, error)
	// drop gives up one file, clear the snapshots of an attempt, and discard the whole backup.
	drop(*File)
	clear()
	discard()
	// complete adds the manifest, whose Files are those that open has got.
	complete(*Manifest) error
}

// snapshotFile takes a snapshot. Sync follows the last Write of a whole one.
type snapshotFile interface {
	io.WriteCloser
	Sync() error
}

func (j *Job) claim(ctx context.Context) (destination, error) {
	if j.Archive != nil {
		return &packer{ctx: ctx, out: j.Archive}, nil
	}
	return claimFolder(j.Dir)
}

// Save writes a backup that has every key that the pool had during the whole call. After an error, nothing of it is left in Dir,
// and Archive lacks its end. A quorum that cannot be read is only an error if nothing else is saved: see Manifest.QuorumsMissed.
func Save(ctx context.Context, job Job) (*Manifest, error) {
	dir, err := job.claim(ctx)
	if err != nil {
		return nil, err
	}
	m, err := job.save(ctx, dir)
	if err == nil {
		err = explainDisk(dir.complete(m))
	}
	if err != nil {
		dir.discard()
		return nil, err
	}
	return m, nil
}

// save reads the counters last, so that they are not behind any number in the pool's keys.
func (j *Job) save(ctx context.Context, dir destination) (m *Manifest, err error) {
	if j.State == nil {
		m = new(j.Manifest)
		m.Format, m.Began, m.Files = countersFormat, time.Now().UTC().Truncate(time.Second), []File{}
	} else if m, err = j.savePool(ctx, dir); err != nil {
		return nil, err
	}
	return m, j.saveQuorums(ctx, dir, m)
}

func (j *Job) savePool(ctx context.Context, dir destination) (*Manifest, error) {
	for attempt := 1; ; attempt++ {
		before, err := j.awaitRest(ctx)
		if err != nil {
			return nil, err
		}
		m := j.Manifest
		m.Format = manifestFormat
		m.PoolID, m.Layout = before.nodes[0].marker.ID, before.nodes[0].marker.Layout
		m.Began = time.Now().UTC().Truncate(time.Second)
		m.Files, err = j.fetchAll(ctx, j.leavingRoom(dir, before.nodes), before, attempt)
		before.close()
		if err == nil {
			err = j.confirm(ctx, before)
		}
		switch {
		case err == nil:
			return &m, nil
		case ctx.Err() != nil, errors.As(err, new(lasting)):
			return nil, err
		case attempt == attempts:
			return nil, fmt.Errorf("%d attempts have failed, the last because %w. Try again when ringmain status says that all is well", attempts, err)
		}
		dir.clear()
	}
}

// awaitRest returns a view of the pool as soon as it is at rest. The caller must close it.
func (j *Job) awaitRest(ctx context.Context) (*view, error) {
	giveUp := time.Now().Add(j.Wait)
	for {
		v, err := j.look(ctx)
		if err == nil || errors.As(err, new(lasting)) {
			return v, err
		}
		if time.Now().After(giveUp) {
			return nil, fmt.Errorf("the pool is not ready after %v, because %w. See ringmain status, or give a longer --wait", j.Wait, err)
		}
		j.Report("the pool, because " + err.Error())
		if err := pause(ctx); err != nil {
			return nil, err
		}
	}
}

// pause waits for lookInterval, unless ctx ends.
func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(lookInterval):
		return nil
	}
}

// confirm returns an error unless each key has stayed on the same primary since an earlier view.
func (j *Job) confirm(ctx context.Context, before *view) error {
	after, err := j.look(ctx)
	if err != nil {
		return err
	}
	after.close()
	if !slices.EqualFunc(before.nodes, after.nodes, haveSameKeys) {
		return errors.New("keys have moved meanwhile")
	}
	if !before.moveSince.Equal(after.moveSince) && slices.ContainsFunc(before.nodes, func(n *node) bool { return n.marker.Strays }) {
		return errors.New("strays may have gone home meanwhile")
	}
	for i, n := range before.nodes {
		if n.marker.RunID != after.nodes[i].marker.RunID || termOf(n.marker) != termOf(after.nodes[i].marker) {
			return fmt.Errorf("node %q has got another primary meanwhile", n.name)
		}
	}
	return nil
}

func haveSameKeys(a, b *node) bool {
	return a.name == b.name && placementOf(a.marker) == placementOf(b.marker)
}

func termOf(m *state.Marker) uint64 {
	if m.Replication == nil {
		return 0
	}
	return m.Replication.Term
}

// fetchAll fetches the snapshots of all nodes at once, so that they are close in time. The first failure ends the others.
func (j *Job) fetchAll(ctx context.Context, dir destination, v *view, attempt int) ([]File, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer context.AfterFunc(ctx, v.close)()
	p := &fetchProgress{report: j.Report, nodes: len(v.nodes), attempt: attempt}
	p.add(0)
	files := make([]File, len(v.nodes))
	var work sync.WaitGroup
	for i, n := range v.nodes {
		files[i] = File{
			Name: dir.reserve(n.name), Node: n.name, Address: n.address, Server: n.info.Release(), Keys: n.keys,
			MayHaveStrays: n.marker.Strays, EmptiedAt: n.emptiedAt, MaxMemory: new(n.info.Number("maxmemory")),
		}
		work.Go(func() {
			err := fetchInto(ctx, dir, &files[i], n.conn, p)
			if _, isOfDisk := errors.AsType[*fs.PathError](err); isOfDisk || errors.Is(err, errTooLittleFree) {
				fail(lasting{explainDisk(err)})
			} else if err != nil {
				fail(n.about(err))
			}
		})
	}
	work.Wait()
	return files, context.Cause(ctx)
}

// fetchInto writes a snapshot to its destination, and completes its description.
func fetchInto(ctx context.Context, dir destination, f *File, from *primary, p *fetchProgress) error {
	file, err := dir.open(f, p.nodes)
	if err != nil {
		return err
	}
	w := &snapshotWriter{file: file, sum: sha256.New(), progress: p}
	if err = from.fetch(ctx, w); err == nil {
		err = file.Sync()
	}
	if err := cmp.Or(err, file.Close()); err != nil {
		return err
	}
	f.Bytes = w.bytes
	f.SHA256 = hex.EncodeToString(w.sum.Sum(nil))
	p.done.Add(1)
	p.add(0)
	return nil
}

// snapshotWriter writes to a file, and keeps track of what it has written.
type snapshotWriter struct {
	file     io.Writer
	sum      hash.Hash
	bytes    int64
	progress *fetchProgress
}

// Write implements io.Writer.
func (w *snapshotWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	w.sum.Write(p[:n])
	w.bytes += int64(n)
	w.progress.add(n)
	return n, err
}

// fetchProgress counts for all nodes. There is no total, because a server does not know the size of its snapshot in advance.
type fetchProgress struct {
	report         func(string)
	nodes, attempt int
	done, bytes    atomic.Int64
}

func (p *fetchProgress) add(bytes int) {
	text := fmt.Sprintf("[%d of %d nodes] %s fetched", p.done.Load(), p.nodes, wording.Size(p.bytes.Add(int64(bytes))))
	if p.attempt > 1 {
		text += fmt.Sprintf(", attempt %d of %d", p.attempt, attempts)
	}
	p.report(text)
}
