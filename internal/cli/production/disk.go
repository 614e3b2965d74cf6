package production

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// maxFile limits the bytes of a file that read accepts.
const maxFile = 1 << 20

// Write creates dir, with a folder for each host that only the owner can enter. It fails if dir exists. After an error, nothing is left.
func (s *Setup) Write(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Lstat(dir); err == nil {
		return fmt.Errorf("%s exists, and may have the only copy of a pool's secrets: name a new folder with --out", dir)
	}
	draft, err := os.MkdirTemp(filepath.Dir(dir), ".ringmain-")
	if err == nil {
		defer func() { _ = os.RemoveAll(draft) }() // finds nothing after the rename
		if err = s.writeFolders(draft); err == nil {
			err = os.Rename(draft, dir)
		}
	}
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		err = cause.Err // without the name of the draft
	}
	if err != nil {
		return fmt.Errorf("cannot create %s: %w; name another place with --out", dir, err)
	}
	return nil
}

func (s *Setup) writeFolders(dir string) error {
	for host, files := range s.folders {
		if err := os.Mkdir(filepath.Join(dir, host), 0o700); err != nil {
			return err
		}
		for name, f := range files {
			if err := os.WriteFile(filepath.Join(dir, host, name), []byte(f.text), f.mode); err != nil {
				return err
			}
		}
	}
	return nil
}

// read returns the Hosts and the files of a set-up that Write has created. It ignores other folders, such as .git.
func read(dir string) (*Setup, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	s := &Setup{folders: map[string]folder{}}
	for _, entry := range entries {
		host := entry.Name()
		if _, err := os.Stat(filepath.Join(dir, host, machineFile)); !entry.IsDir() || errors.Is(err, fs.ErrNotExist) {
			continue
		}
		s.Hosts = append(s.Hosts, host)
		if s.folders[host], err = readFolder(filepath.Join(dir, host)); err != nil {
			return nil, err
		}
	}
	if len(s.Hosts) < 3 {
		return nil, fmt.Errorf("%s has the files of %d machines, not of three or more", dir, len(s.Hosts))
	}
	return s, nil
}

func readFolder(dir string) (folder, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	files := folder{}
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		info, err := os.Stat(name)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() || info.Size() > maxFile {
			return nil, fmt.Errorf("%s is not a file of at most 1 MiB", name)
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		files[entry.Name()] = file{string(text), info.Mode().Perm()}
	}
	return files, nil
}
