package backup

import (
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/wording"
)

const (
	// RoomForServers is the Job.MinFree that leaves what the pool's servers would need on the same disk.
	RoomForServers = -1
	// serversPerDisk is the most servers that a generated set-up puts on one machine.
	serversPerDisk = 3
)

var errTooLittleFree = errors.New("the disk is too full")

// freeLimit is the room that a backup must leave on the disk of a folder.
type freeLimit struct {
	dir   string
	bytes int64
}

// leavingRoom returns a destination that keeps to MinFree, beside the servers of some nodes.
func (j *Job) leavingRoom(to destination, nodes []*node) destination {
	limit := freeLimit{j.Dir, j.MinFree}
	switch j.MinFree {
	case 0:
		return to
	case RoomForServers:
		var used []int64
		for _, n := range nodes {
			used = append(used, n.info.Number("used_memory"))
		}
		_, size, _ := diskSpace(j.Dir) // check reports the error
		limit.bytes = roomForServers(used, size)
	}
	return limitedFolder{to, limit}
}

// limitedFolder checks a limit before a server is asked for its snapshot, and limitedFile before each write.
type limitedFolder struct {
	destination
	limit freeLimit
}

func (d limitedFolder) open(f *File, nodes int) (snapshotFile, error) {
	if err := d.limit.check(0); err != nil {
		return nil, err
	}
	file, err := d.destination.open(f, nodes)
	return limitedFile{file, d.limit}, err
}

type limitedFile struct {
	snapshotFile
	limit freeLimit
}

// Write implements io.Writer.
func (f limitedFile) Write(p []byte) (int, error) {
	if err := f.limit.check(len(p)); err != nil {
		return 0, err
	}
	return f.snapshotFile.Write(p)
}

// roomForServers gets the used memory of each node and the size of a disk, in bytes. An append-only file grows by its own size before
// a rewrite, which then needs that much again. The margin is for small files, which grow to 64 MB first, and for logs.
func roomForServers(used []int64, disk int64) int64 {
	room := min(disk/10, 1<<30)
	for _, bytes := range slices.Sorted(slices.Values(used))[max(0, len(used)-serversPerDisk):] {
		room += 2 * bytes
	}
	return room
}

// check returns an error unless the room is left after further bytes. It asks the disk each time, because others write there, too.
func (l freeLimit) check(further int) error {
	free, _, err := diskSpace(l.dir)
	if err != nil {
		return lasting{fmt.Errorf("cannot find the free room in %s (%w): if no server uses that disk, add --min-free 0", l.dir, err)}
	}
	if free-int64(further) < l.bytes {
		return lasting{fmt.Errorf("%w, as the backup would leave less than %s free: enlarge it, or delete old backups and lower --keep. "+
			"If no server uses that disk, give a lower --min-free", errTooLittleFree, wording.Size(l.bytes))}
	}
	return nil
}
