package installer

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// lockMachine makes this the only installation on the machine. Until unlock, it also outlasts the end of its ssh connection.
func lockMachine() (unlock func(), _ error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("only root can install services: run it with sudo")
	}
	dir, err := os.Open("/etc") // a file for the lock would be a change
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errors.Join(errors.New("another installation is running on this machine: try again when it has ended"), dir.Close())
	}
	ignored := make(chan os.Signal, 1)
	signal.Notify(ignored, syscall.SIGHUP, syscall.SIGPIPE)
	return func() {
		signal.Stop(ignored)
		_ = dir.Close()
	}, nil
}

func hasPermissions(path string, p permissions) bool {
	var info syscall.Stat_t
	return syscall.Stat(path, &info) == nil && p == permissions{os.FileMode(info.Mode).Perm(), int(info.Uid), int(info.Gid)}
}
