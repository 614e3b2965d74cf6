//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package raftstore

import "os"

// lockFile does nothing on these systems. If a second process starts with the same configuration, this process fails
// anyway, because the port is in use.
func lockFile(*os.File) error { return nil }
