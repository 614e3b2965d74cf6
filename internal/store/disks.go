package store

import "time"

// Disks is an optional interface of a Store whose members are the proxies themselves.
type Disks interface {
	// SlowDisks returns the members whose disks stay slow, sorted by Member. All members have the same list, within a moment. It does not
	// block, and any goroutine may call it.
	//
	// An idle store does not use its disks. So a call also makes all members measure theirs, at most every few seconds, and later
	// calls have the result.
	SlowDisks() []SlowDisk
	// UnwritableDisks has all members try their disks, and returns those that could not store a change, sorted by Member. It needs no
	// leader, and waits for at most half a second. Any goroutine may call it before Close.
	UnwritableDisks() []UnwritableDisk
}

// SlowDisk describes the disk of a member of a Store.
type SlowDisk struct {
	// Member is the member's topology.raft.address, or "" if it has none because it is alone.
	Member string
	// Folder is its topology.raft.data.
	Folder string
	// Sync is the longest of its last few syncs. While one hangs, it keeps growing.
	Sync time.Duration
}

// UnwritableDisk is the disk of a member that is full, or fails otherwise.
type UnwritableDisk struct {
	// Member and Folder are as in SlowDisk.
	Member, Folder string
	// Cause is the operating system's error.
	Cause string
}
