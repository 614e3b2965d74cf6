package production

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ringmain/internal/config"
)

// The limits of a folder: the bytes of each file, and their number.
const (
	maxFile  = 1 << 20
	maxFiles = 1000
)

// topNames are the generator's files and folders beside those of the machines.
var topNames = []string{ApplyScript, authorityCertificate, authorityKey, changeFile, sumFile, strings.TrimSuffix(nextFolder, "/")}

// Write creates dir, with a folder for each host that only the owner can enter. It fails if dir exists. After an error, nothing is left.
func (s *Setup) Write(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Lstat(dir); err == nil {
		return fmt.Errorf("%s exists, and may have the only copy of a pool's secrets: change it with --update, or name a new folder with --out", dir)
	}
	draft, err := os.MkdirTemp(filepath.Dir(dir), ".ringmain-")
	if err == nil {
		defer func() { _ = os.RemoveAll(draft) }() // finds nothing after the rename
		if err = s.writeFiles(draft); err == nil {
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

func (s *Setup) writeFiles(dir string) error {
	all := maps.Clone(s.top)
	if s.Progress.Steps > 0 {
		all[sumFile] = file{s.checksum(), secret}
	}
	if s.addsQuorum {
		all[newQuorumFile] = file{newQuorumText, plain}
	}
	followers := slices.DeleteFunc(slices.Clone(s.Hosts), s.IsMember)
	all[ApplyScript] = file{render(ApplyScript, "@MEMBERS@", strings.Join(s.members(), " "), "@FOLLOWERS@", strings.Join(followers, " ")), executable}
	for host, files := range s.folders {
		for name, f := range files {
			all[host+"/"+name] = f
		}
	}
	for name, f := range all {
		if err := f.write(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

func (f file) write(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(f.text), f.mode)
}

// Open returns the Hosts and the files of a set-up that Write has created. It ignores other folders, such as .git.
func Open(dir string) (*Setup, error) {
	if _, err := os.Stat(filepath.Join(dir, updateFolder)); err == nil {
		return nil, fmt.Errorf("another --update of %s is running, or was interrupted: then move all that is in %s back, and delete %s",
			dir, filepath.Join(dir, goneFolder), filepath.Join(dir, updateFolder))
	}
	s, err := read(dir)
	if err != nil {
		return nil, fmt.Errorf("%w; name the folder that the machines were installed from. %s", err, IfFolderIsLost)
	}
	return s, nil
}

func read(dir string) (*Setup, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	s := &Setup{folders: map[string]folder{}, top: folder{}}
	for _, entry := range entries {
		name := entry.Name()
		switch _, errMachine := os.Stat(filepath.Join(dir, name, MachineFile)); {
		case entry.IsDir() && !errors.Is(errMachine, fs.ErrNotExist):
			s.Hosts, s.folders[name] = append(s.Hosts, name), folder{}
			err = s.folders[name].read(filepath.Join(dir, name), ".")
		case slices.Contains(topNames, name):
			err = s.top.read(dir, name)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(s.Hosts) < 3 {
		return nil, fmt.Errorf("%s has the files of %d machines, not of three or more", dir, len(s.Hosts))
	}
	if err := checkHosts(s.Hosts); err != nil { // they become part of a script
		return nil, err
	}
	for _, host := range s.Hosts {
		if owner, _, _ := strings.Cut(s.folders[host][MachineFile].text, " "); owner != host && s.folders[owner] != nil {
			return nil, fmt.Errorf("%s is a copy of the folder %s: move it elsewhere", filepath.Join(dir, host), owner)
		}
	}
	return s, nil
}

// read adds the file or folder with a name in dir.
func (f folder) read(dir, name string) error {
	return fs.WalkDir(os.DirFS(dir), name, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", dir, err)
		case len(f) >= maxFiles:
			return fmt.Errorf("%s has more than %d files", dir, maxFiles)
		case !entry.IsDir():
			f[name], err = readFile(filepath.Join(dir, name))
		}
		return err
	})
}

// readFile is ReadText with the file's mode.
func readFile(path string) (file, error) {
	info, err := os.Stat(path)
	if err != nil {
		return file{}, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFile {
		return file{}, fmt.Errorf("%s is not a file of at most 1 MiB", path)
	}
	mode := info.Mode().Perm()
	if filepath.Base(path) == installScript { // also after a stay on Windows
		mode = executable
	}
	data, err := os.ReadFile(path)
	text := config.PlainText(data)
	if isPEMFile(path) {
		if err := config.CheckPEM(text); err != nil {
			return file{}, fmt.Errorf("%s %w", path, err)
		}
	}
	return file{text, mode}, err
}

// ReadText reads a file of a set-up, whichever line endings an editor has given it.
func ReadText(path string) (string, error) {
	f, err := readFile(path)
	return f.text, err
}
