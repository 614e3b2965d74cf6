package installer

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
)

// fileSet has the files of a machine: its configuration and units, and all that these name.
type fileSet struct {
	pathOf func(name string) string // where a file is read from
	stage  string                   // a folder with copies that name each other

	files    map[string]*file  // by name
	config   *config.Config    // names the copies; nil after an error
	outside  map[string]string // the user who needs each file that is elsewhere, by path
	servers  []*server
	warnings []string
}

// file is a file of a machine's folder.
type file struct {
	name, text string
	// forProxy and forServers say who needs a file that may be secret. Without either, everybody may read it.
	forProxy, forServers bool
	// isSettings is set if it has directives for servers.
	isSettings bool
}

func (f *file) configuresServers() bool { return f.isSettings || isUnit(f.name) }

const unitFolder = "/etc/systemd/system/"

// placeOf returns where a file of the folder is installed.
func placeOf(name string) string {
	switch {
	case name == production.ServersFile:
		return unitFolder + "ringmain.service.d/" + name
	case isUnit(name):
		return unitFolder + name
	}
	return production.Installed + name
}

// load reads and stages the files. After an error, the result has those that could be read.
func load(pathOf func(name string) string, stage string) (*fileSet, error) {
	s := &fileSet{pathOf: pathOf, stage: stage + "/", files: map[string]*file{}, outside: map[string]string{}}
	if _, err := s.add(production.MachineFile); err != nil {
		return s, fmt.Errorf("%w; this is not a machine's folder from ringmain generate production", err)
	}
	if s.line(production.MachineFile) == "" {
		return s, fmt.Errorf("%s is empty: copy it from %s", pathOf(production.MachineFile), production.Installed)
	}
	return s, cmp.Or(s.loadConfig(), s.loadUnits(), s.loadSteps(), s.loadQuorum())
}

// add reads and stages a file, unless the set has it.
func (s *fileSet) add(name string) (*file, error) {
	if f := s.files[name]; f != nil {
		return f, nil
	}
	return s.addFrom(name, s.pathOf(name))
}

func (s *fileSet) addFrom(name, path string) (*file, error) {
	text, err := production.ReadText(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	s.files[name] = &file{name: name, text: text}
	return s.files[name], writePrivate(s.stage+name, text)
}

// addNamed adds the file with a path in a setting, which a user needs, and returns where it can be read now. The file is nil if it is
// elsewhere on the machine, and stays there.
func (s *fileSet) addNamed(path, user string) (_ *file, readable string, _ error) {
	name := strings.TrimPrefix(filepath.Clean(path), production.Installed)
	if !filepath.IsLocal(name) {
		s.outside[path] = user
		return nil, path, nil
	}
	f, err := s.add(name)
	installed, errPlace := os.Lstat(placeOf(name))
	switch {
	case !errors.Is(err, fs.ErrNotExist) || errPlace != nil:
	case installed.Mode()&fs.ModeSymlink != 0:
		s.outside[placeOf(name)] = user
		return nil, placeOf(name), nil
	default:
		s.warnings = append(s.warnings,
			fmt.Sprintf("the folder lacks %s, so %s stays: copy it to the folder, or a replacement of this machine will lack it", name, placeOf(name)))
		f, err = s.addFrom(name, placeOf(name))
	}
	return f, s.stage + name, err
}

// inlineSecret matches a password in the file of a proxy or a server.
var inlineSecret = regexp.MustCompile(`(?mi)^[^#\n]*(password["']?:|://\S*@)|^\s*(requirepass|masterauth|primaryauth|user|\S+-pass)\s`)

func (s *fileSet) loadConfig() error {
	main, err := s.add(production.ConfigFile)
	if err != nil {
		return err
	}
	main.forProxy = inlineSecret.MatchString(main.text)
	var unreadable error
	cfg, err := config.ParseStaged(s.pathOf(main.name), []byte(main.text), func(path string) string {
		f, readable, err := s.addNamed(path, proxyUser)
		switch {
		case errors.Is(err, fs.ErrNotExist) && !filepath.IsAbs(path):
			return path // may be a password, which package config does not quote
		case err != nil:
			unreadable = cmp.Or(unreadable, fmt.Errorf("%w; %s names it, so put it there", err, main.name))
		case f != nil:
			f.forProxy = true
		}
		return readable
	})
	if problems, ok := errors.AsType[config.Problems](err); ok {
		for i := range problems {
			problems[i].Message = s.unstage(problems[i].Message)
		}
	}
	if err := cmp.Or(unreadable, err); err != nil {
		return err
	}
	s.config = cfg
	for _, warning := range cfg.Warnings {
		s.warnings = append(s.warnings, s.unstage(warning.Error()))
	}
	return nil
}

func (s *fileSet) loadSteps() error {
	_, err := s.add(production.StepFile)
	if errors.Is(err, fs.ErrNotExist) {
		s.files[production.StepFile] = &file{name: production.StepFile, text: "0\n"}
		return nil
	}
	if _, errNumber := strconv.ParseUint(s.line(production.StepFile), 10, 31); err == nil && errNumber != nil {
		return fmt.Errorf("%s must have a number: copy it from another machine's folder", s.pathOf(production.StepFile))
	}
	return err
}

// line returns the text of a file without the space around it, or "" if the set lacks it.
func (s *fileSet) line(name string) string {
	if f := s.files[name]; f != nil {
		return strings.TrimSpace(f.text)
	}
	return ""
}

// host returns the machine's name in the addresses of the set-up.
func (s *fileSet) host() string {
	host, _, _ := strings.Cut(s.line(production.MachineFile), " ")
	return host
}

// unstage makes a message name the files that the operator knows.
func (s *fileSet) unstage(message string) string {
	return strings.ReplaceAll(message, s.stage, filepath.Dir(s.pathOf(production.ConfigFile))+"/")
}

// inOrder returns the files in an order in which a proxy can read them at any moment: the configuration names no file that is missing,
// and a password is only replaced when its predecessor is in place.
func (s *fileSet) inOrder() []*file {
	rank := func(f *file) int {
		_, err := os.Stat(placeOf(f.name))
		switch {
		case f.name == production.StepFile:
			return 3
		case f.name == production.ConfigFile:
			return 1
		case err != nil, strings.Contains(f.name, "previous"):
			return 0
		}
		return 2
	}
	return slices.SortedFunc(maps.Values(s.files), func(a, b *file) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.name, b.name))
	})
}

// save writes the files to a new folder.
func (s *fileSet) save(dir string) error {
	err := os.Mkdir(dir, 0o700)
	for name, f := range s.files {
		if err == nil {
			err = writePrivate(filepath.Join(dir, name), f.text)
		}
	}
	if err != nil {
		return fmt.Errorf("--save: %w", err)
	}
	return nil
}

func writePrivate(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o600)
}
