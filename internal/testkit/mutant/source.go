package mutant

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// variable has the name of the mutant that is switched on.
const variable = "RINGMAIN_MUTANT"

// switchFile is added to each package with a mutant.
const switchFile = `package %s

import "os"

var activeMutant = os.Getenv("` + variable + `")

func mistaken[T any](name string, sound, wrong T) T {
	if activeMutant == name {
		return wrong
	}
	return sound
}
`

var packageClause = regexp.MustCompile(`(?m)^package (\w+)`)

// mutate returns the texts of the files with all mistakes, by absolute path.
func mutate(mutants []Mutant) (files map[string]string, err error) {
	files = map[string]string{}
	for _, m := range mutants {
		if fault := m.addTo(files); fault != nil {
			err = errors.Join(err, fmt.Errorf("mutant %q: %w", m.Name, fault))
		}
	}
	return files, err
}

func (m Mutant) addTo(files map[string]string) error {
	path, err := filepath.Abs(m.File)
	if err != nil {
		return err
	}
	if files[path] == "" {
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		files[path] = string(source)
	}
	before, rest, _ := strings.Cut(m.Code, "«")
	sound, after, isMarked := strings.Cut(rest, "»")
	if !isMarked {
		return fmt.Errorf("%q marks no expression: put « and » around one", m.Code)
	}
	quote := before + sound + after
	if n := strings.Count(files[path], quote); n != 1 {
		return fmt.Errorf("%s has %q %d times, not once: correct the row, or delete it with its rule", m.File, quote, n)
	}
	files[path] = strings.Replace(files[path], quote, fmt.Sprintf("%smistaken(%q, %s, %s)%s", before, m.Name, sound, m.Wrong, after), 1)
	files[filepath.Join(filepath.Dir(path), "mistaken.go")] = fmt.Sprintf(switchFile, packageClause.FindStringSubmatch(files[path])[1])
	return nil
}
