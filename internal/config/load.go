package config

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Load reads, validates and resolves a configuration file. The error is Problems, or an error of
// the file system if the file cannot be read.
func Load(path string) (*Config, error) {
	c, _, err := File{Path: path}.Load()
	return c, err
}

// LoadWithoutSecrets is Load for a file whose settings are only compared. Its passwords and certificates need not exist any more.
// No proxy can run with the result.
func LoadWithoutSecrets(path string) (*Config, error) {
	data, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	c, d := decodeFile(data)
	d.skipsSecrets = true
	return d.finish(c, path, os.DirFS("/"))
}

// LoadAdmin reads only the section admin of a configuration file. It is for commands that connect to a running
// Ringmain. These commands must work even if the rest of the file is invalid, because Ringmain is perhaps still running
// with an earlier version of the file. The error is Problems, or an error of the file system.
func LoadAdmin(path string) (Admin, error) {
	data, err := ReadFile(path)
	if err != nil {
		return Admin{}, err
	}
	c, d := decodeFile(data)
	c.findFiles(folderOf(path)) // ignore missing files, because ReadToken reports them later
	var problems Problems
	for _, f := range append(d.problems, c.check()...) {
		if f.Path != "" && !within(f.Path, "admin") {
			continue
		}
		if f.Line == 0 {
			f.Line = d.lineOfProblem(f)
		}
		f.File = path
		problems.add(f)
	}
	d.explain(problems)
	d.source.explainUnseen(problems)
	d.hideReplaced(problems)
	return c.Admin, problems.orNil()
}

// Parse validates and resolves the contents of a configuration file. Messages show name as the path of the file. Like
// Load, Parse reads all files and environment variables that the configuration refers to, and the limits of the cgroup.
// It looks for a file with a relative path in the working directory first, and then in the folder of name. The error is
// Problems.
func Parse(name string, data []byte) (*Config, error) {
	return parse(name, data, os.DirFS("/"))
}

// parse does the work of Parse. It looks up the cgroup limits in root, which is the root of the file system except in tests.
func parse(name string, data []byte, root fs.FS) (*Config, error) {
	c, d := decodeFile(data)
	return d.finish(c, name, root)
}

// finish validates and resolves a configuration that d has decoded.
func (d *decoder) finish(c *Config, name string, root fs.FS) (*Config, error) {
	d.findOwnSections(c)
	d.readURLs(c)
	d.waitForFailovers(c)
	d.heedOwnChecks(c)
	c.PoolOrder = d.pools
	if d.gaveUp() { // no further error would be shown, so save the time for the checks
		c = Default()
	}
	problems := append(c.check(), c.readAcceptances()...)
	var warnings []Problem
	if len(problems)+len(d.problems) == 0 {
		warnings = c.warnings(d) // call this before readSecrets: afterwards, all passwords look as if they were written in the file
	}
	missing := c.findFiles(folderOf(name))
	secrets := c.readSecrets()
	// If a file is missing, do not also report that it cannot be read.
	unread := slices.DeleteFunc(append(secrets.problems, c.readCertificates()...), func(f Problem) bool {
		return slices.ContainsFunc(missing, func(m Problem) bool { return m.Path == f.Path })
	})
	if d.skipsSecrets {
		missing, unread = nil, nil
	}
	for _, f := range slices.Concat(problems, missing, unread) {
		if len(d.problems) < maxProblems && !d.isUnreadable(f.Path) {
			f.Line = d.lineOfProblem(f)
			d.problems = append(d.problems, f)
		}
	}
	d.dropOtherPools(c)
	d.explain(d.problems)
	d.source.explainUnseen(d.problems)
	d.hideReplaced(d.problems)
	for i := range d.problems {
		d.problems[i].File = name
	}
	if err := d.problems.orNil(); err != nil {
		return nil, err
	}
	c.Warnings = slices.Concat(warnings, d.hints, secrets.hints, c.Warnings, c.certificateWarnings(time.Now()))
	for i := range c.Warnings {
		c.Warnings[i].Line = d.lineOf(c.Warnings[i].Path)
	}
	c.Warnings = withoutRepeats(c.Warnings)
	for i := range c.Warnings {
		c.Warnings[i].File = name
	}
	c.Refusals = c.refusals()
	for i := range c.Refusals {
		c.Refusals[i].File, c.Refusals[i].Line = name, d.lineOf(c.Refusals[i].Path)
	}
	c.resolve(root)
	return c, nil
}

// decodeFile returns the defaults, overwritten with the values in the file. The second result is the decoder that has read
// the file, with its errors.
func decodeFile(data []byte) (*Config, *decoder) {
	c := Default()
	d := newDecoder()
	body, source, problem := readTree(data)
	d.source = source
	if problem == nil && body == nil {
		problem = &Problem{Message: "is empty, or has only comments: " + smallest}
	}
	if problem != nil {
		d.problems = append(d.problems, *problem)
		d.broken = append(d.broken, "") // "" is the path of the whole file, which cannot be read
		return c, d
	}
	d.decode(body, reflect.ValueOf(c).Elem(), "")
	return c, d
}

// smallest is the end of an error message. It shows the smallest possible configuration.
const smallest = "a configuration needs a pool with the addresses of its servers, such as pools: {main: {nodes: [\"127.0.0.1:6379\"]}}, " +
	"or with embedded: 3 to try Ringmain out"

// DefaultFile is the name of the configuration file that Ringmain reads if the user gives no other file. This file is
// in the working directory.
const DefaultFile = "config.yaml"

// tryOut is the configuration that Ringmain uses if there is no configuration file.
const tryOut = "pools: {main: {embedded: 3}}"

// trialQuorum continues tryOut unless flags or variables name servers, as in the repository's config.yaml.
const trialQuorum = `
quorums: {trial: {embedded: 3}}
locks: [{keys: "lock:*", quorum: trial}, {keys: "redlock:*", quorum: trial}]
counters: [{keys: "counter:*", quorum: trial}, {keys: "serial:*", quorum: trial}]`

// LoadDefault loads DefaultFile. If there is no such file, LoadDefault returns a configuration with three embedded
// servers, to try Ringmain out, and with a note for the log. But if there is a file with a similar name, the user probably
// meant this file, and LoadDefault returns an error.
func LoadDefault() (*Config, error) {
	c, _, err := File{Path: DefaultFile, Optional: true}.Load()
	return c, err
}

// withoutFile returns the result of LoadDefault if there is no DefaultFile. err is the error that says so.
func withoutFile(err error) (*Config, error) {
	workingDir, absErr := filepath.Abs(".")
	if absErr != nil {
		return nil, err
	}
	for _, pattern := range []string{"[Cc]onfig.y*ml*", "[Cc]onfig.yaml.*", "[Rr]ingmain.y*ml*"} {
		if meant, _ := filepath.Glob(pattern); len(meant) > 0 {
			return nil, fmt.Errorf("there is no %s in %s, but there is %s: rename it, or give its name with --config", DefaultFile, workingDir, strings.Join(meant, ", "))
		}
	}
	c, err := Parse(DefaultFile, []byte(tryOut+trialQuorum))
	if err != nil {
		return nil, err
	}
	c.Warnings = nil
	c.Notes = append(c.Notes, fmt.Sprintf("there is no %s in %s: serving 3 embedded servers on %s to try Ringmain out; their data is lost when it stops. "+"To use your own servers, give their URLs with --node, or a configuration file with --config", DefaultFile, workingDir, c.Listeners[0].Address))
	return c, nil
}
