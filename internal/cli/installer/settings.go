package installer

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/cli/production"
)

// server is a server of this machine, as its unit and its files describe it.
type server struct {
	program, port string
	unit          string // the name of its template
	// main is the staged file with its settings, and flags has the lines that its arguments add.
	main, flags string
	// settings has the arguments in each line of a directive, by its name in lower case. Only the server interprets them.
	settings map[string][]string
}

// last returns the arguments that count for a directive with one value, or "".
func (s *server) last(name string) string {
	if lines := s.settings[name]; len(lines) > 0 {
		return unquote(lines[len(lines)-1])
	}
	return ""
}

func unquote(value string) string { return strings.Trim(value, `"'`) }

// hasTLS reports whether the server speaks TLS on its port.
func (s *server) hasTLS() bool { return s.last("tls-port") == s.port }

// changedSince returns the directives whose lines differ from those of an earlier version.
func (s *server) changedSince(before *server) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.settings)), maps.Keys(before.settings))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Equal(s.settings[name], before.settings[name]) })
}

// serverOn returns the server with a port, or nil.
func (s *fileSet) serverOn(port string) *server {
	if i := slices.IndexFunc(s.servers, func(one *server) bool { return one.port == port }); i >= 0 {
		return s.servers[i]
	}
	return nil
}

func (s *fileSet) addressOf(one *server) string { return net.JoinHostPort(s.host(), one.port) }

// addServer adds the instance of a unit for a port, with its files.
func (s *fileSet) addServer(unit, port string) error {
	f, err := s.add(unit)
	if err != nil {
		return err
	}
	command := strings.ReplaceAll(strings.Join(valuesIn(f.text, "ExecStart"), " "), "%i", port)
	parts := strings.Split(command, " --")
	words := strings.Fields(parts[0])
	if len(words) != 2 {
		return fmt.Errorf("%s: ExecStart must have the server's program and its file, and then only flags", s.pathOf(unit))
	}
	one := &server{program: words[0], port: port, unit: unit, settings: map[string][]string{}}
	if one.main, err = s.addSettings(one, words[1], 0); err != nil {
		return err
	}
	if one.flags, err = s.readDirectives(one, s.pathOf(unit), strings.Join(parts[1:], "\n"), 0); err != nil {
		return err
	}
	s.servers = append(s.servers, one)
	return nil
}

// maxIncludes limits how deeply files include each other.
const maxIncludes = 8

// addSettings reads a file with directives, and returns the path of a version that names the staged files.
func (s *fileSet) addSettings(one *server, path string, depth int) (string, error) {
	if depth > maxIncludes || !filepath.IsAbs(path) {
		return "", fmt.Errorf("%.200q includes itself, or is no absolute path", path)
	}
	f, readable, err := s.addNamed(path, serverUser)
	if err != nil {
		return "", err
	}
	text, err := production.ReadText(readable)
	if err != nil {
		return "", err
	}
	if f != nil {
		f.isSettings, f.forServers = true, depth > 0 || inlineSecret.MatchString(text)
	}
	if text, err = s.readDirectives(one, s.unstage(readable), text, depth); err != nil {
		return "", err
	}
	staged := filepath.Join(s.stage, ".settings", path)
	return staged, writePrivate(staged, text)
}

// directive matches a line of a server's file that is no comment: its name, and its arguments.
var directive = regexp.MustCompile(`^\s*([^#\s]\S*)\s*(.*?)\s*$`)

// readDirectives adds the lines of a text to a server's settings, and the files that they name to the set. It returns the text with
// the paths of the staged files. place names the text in errors.
func (s *fileSet) readDirectives(one *server, place, text string, depth int) (string, error) {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		match := directive.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		name, value := strings.ToLower(unquote(match[1])), match[2]
		staged, err := "", checkDirective(name, unquote(value))
		switch {
		case err != nil:
		case name == "include":
			staged, err = s.addSettings(one, unquote(value), depth+1)
		case filepath.IsAbs(unquote(value)) && (strings.HasSuffix(name, "-file") || name == "aclfile"):
			var f *file
			if f, staged, err = s.addNamed(unquote(value), serverUser); f != nil {
				f.forServers = true
			}
		}
		if err != nil {
			return "", fmt.Errorf("%s:%d: %w", place, i+1, err)
		}
		if name == "dir" { // a trial must never see the data of the real server
			lines[i] = ""
		} else if staged != "" {
			lines[i] = fmt.Sprintf("%s %q", name, staged)
		}
		if name != "include" {
			one.settings[name] = append(one.settings[name], value)
		}
	}
	return strings.Join(lines, "\n"), nil
}

// neededCommand matches arguments that begin with a command without which failovers, moves or backups fail.
var neededCommand = regexp.MustCompile(`^(acl|client|config|dump|eval|info|p?sync|replconf|replicaof|restore|scan|script|unlink)\b`)

// checkDirective refuses what a server accepts, but with which it is of no use to the pool.
func checkDirective(name, value string) error {
	switch value = strings.ToLower(value); {
	case (name == "replicaof" || name == "slaveof") && value != "no one",
		(name == "min-replicas-to-write" || name == "min-slaves-to-write") && value != "0",
		(name == "replica-serve-stale-data" || name == "slave-serve-stale-data") && value == "no",
		name == "cluster-enabled" && value == "yes":
		return fmt.Errorf("remove %s, because Ringmain sets up the replication", name)
	case name == "rename-command" && neededCommand.MatchString(value):
		return errors.New("remove this line, because Ringmain needs the command: limit applications with access in users instead")
	case name == "daemonize" && value == "yes":
		return fmt.Errorf("remove %s, because systemd would take the server for dead", name)
	}
	return nil
}
