//go:build !linux

package installer

import "errors"

func lockMachine() (unlock func(), _ error) {
	return nil, errors.New("the folders are for Linux machines with systemd: run apply.sh, which copies them there")
}

func hasPermissions(string, permissions) bool { return false }

func writeDraft(string, string, permissions) (pendingFile, error) { return nil, errors.ErrUnsupported }
