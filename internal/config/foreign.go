package config

import (
	"reflect"
	"regexp"
	"strings"
)

// foreignFormats has the file formats of other programs. firstLine matches the first line of such a file that is
// neither empty nor a comment. message is the error message. If withExample is set, foreignProblem
// appends an example of Ringmain's format.
var foreignFormats = []struct {
	firstLine   *regexp.Regexp
	message     string
	withExample bool
}{
	{regexp.MustCompile(`^<[^<]`), "is HTML or XML, perhaps an error page that was saved in place of the file", false},
	{regexp.MustCompile(`^\[+[\w.-]+\]+$|^[\w.-]+\s*=`), "is written like a TOML or INI file: write it as YAML", true},
	{regexp.MustCompile(`(?i)^(include|bind|port|protected-mode|tcp-backlog|timeout|daemonize|loadmodule|requirepass|dir|save|appendonly|maxmemory|sentinel)\s`),
		"is from the configuration of a Redis server or sentinel: Ringmain has a file of its own", true},
	{regexp.MustCompile(`^(Authority|\w*ServerPool|WorkerThreads)\s`), "is from the configuration of Predixy: Ringmain has a file of its own", true},
	{regexp.MustCompile(`^(global|defaults|frontend|backend|listen)(\s|$)`), "is from the configuration of HAProxy: Ringmain has a file of its own", true},
	{regexp.MustCompile(`^(diff |--- a/|\+)`), "is from a patch: apply it with `git apply` or `patch`, or remove the + at the beginning of the lines", false},
}

// foreignProblem returns an error if the file has the format of another program, and otherwise nil.
func (s *fileText) foreignProblem() *Problem {
	for i, line := range s.lines {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		for _, f := range foreignFormats {
			if !f.firstLine.MatchString(line) {
				continue
			}
			if f.withExample {
				return &Problem{Line: i + 1, Message: f.message + suchAs(reflect.TypeFor[Config]())}
			}
			return &Problem{Line: i + 1, Message: f.message}
		}
		return nil
	}
	return nil
}
