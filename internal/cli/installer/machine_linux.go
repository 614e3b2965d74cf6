package installer

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/gofrs/flock"
	"github.com/google/renameio/v2"
)

// lockMachine makes this the only installation on the machine. Until unlock, it also outlasts the end of its ssh connection.
func lockMachine() (unlock func(), _ error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("only root can install services: run it with sudo")
	}
	lock := flock.New("/etc", flock.SetFlag(os.O_RDONLY)) // a file for the lock would be a change
	if locked, err := lock.TryLock(); err != nil {
		return nil, fmt.Errorf("cannot lock /etc: %w", err)
	} else if !locked {
		return nil, errors.New("another installation is running on this machine: try again when it has ended")
	}
	ignored := make(chan os.Signal, 1)
	signal.Notify(ignored, syscall.SIGHUP, syscall.SIGPIPE)
	return func() {
		signal.Stop(ignored)
		_ = lock.Close()
	}, nil
}

func hasPermissions(path string, p permissions) bool {
	var info syscall.Stat_t
	return syscall.Stat(path, &info) == nil && p == permissions{os.FileMode(info.Mode).Perm(), int(info.Uid), int(info.Gid)}
}

// writeDraft puts a file's next version on the disk, beside the file.
func writeDraft(path, text string, p permissions) (pendingFile, error) {
	f, err := renameio.TempFile(filepath.Dir(path), path)
	if err != nil {
		return nil, err
	}
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Chown(p.user, p.group), f.Chmod(p.mode), f.Sync()); err != nil {
		return nil, errors.Join(err, f.Cleanup())
	}
	return f, nil
}
