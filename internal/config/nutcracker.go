package config

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Imported is the result of converting another program's configuration.
type Imported struct {
	// YAML is the new configuration, including passwords. Parse accepts it, unless ImportNutcracker was called without
	// allowOpen and other machines could connect to a listener without a login.
	YAML []byte
	// Config is the same configuration, parsed. It also contains the listeners that Parse would refuse.
	Config *Config
	// Notes has a note for each setting that works differently in Ringmain, or that Ringmain does not have. The notes
	// are in the order of the original file.
	Notes []Problem
}

// LoadNutcracker reads a configuration file of twemproxy, and converts it like ImportNutcracker. The error is Problems,
// or an error of the file system if the file cannot be read.
func LoadNutcracker(path string, allowOpen bool) (*Imported, error) {
	data, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	return ImportNutcracker(path, data, allowOpen)
}

// ImportNutcracker converts the configuration of twemproxy 0.5.0. Each pool becomes a listener with a pool of its own.
// This pool stores every key on the same server as twemproxy does. Messages show name as the name of the file. If
// allowOpen is true, other machines can connect even to the listeners that require no password. The error is Problems,
// with an error for each setting that twemproxy would refuse, or that Ringmain does not support.
func ImportNutcracker(name string, data []byte, allowOpen bool) (*Imported, error) {
	i := &nutcrackerImport{decoder: newDecoder(), allowOpen: allowOpen}
	i.literal = true
	body, source, problem := readTree(data)
	i.source = source
	switch {
	case problem != nil:
		i.problems = append(i.problems, *problem)
	case body == nil:
		i.problems = append(i.problems, Problem{Message: "has no pools"})
	default:
		i.decode(body, reflect.ValueOf(&i.pools).Elem(), "")
	}
	for _, unknown := range i.hints {
		i.note(unknown.Path, "%s", unknown.Message)
	}
	i.convert()
	result := &Imported{}
	if len(i.problems) == 0 {
		result = i.finish(name, source)
	}
	source.explainUnseen(i.problems)
	for _, list := range [][]Problem{i.problems, i.notes} {
		for n := range list {
			list[n].File = name
		}
	}
	if err := i.problems.orNil(); err != nil {
		return nil, err
	}
	result.Notes = i.notes
	return result, nil
}

// nutcrackerPool has all settings of a pool in twemproxy.
type nutcrackerPool struct {
	Listen             string   `yaml:"listen"`
	ClientConnections  int      `yaml:"client_connections"`
	Hash               string   `yaml:"hash"`
	HashTag            string   `yaml:"hash_tag"`
	Distribution       string   `yaml:"distribution"`
	Timeout            int      `yaml:"timeout"`
	Backlog            int      `yaml:"backlog"`
	Preconnect         bool     `yaml:"preconnect"`
	Redis              bool     `yaml:"redis"`
	RedisAuth          Secret   `yaml:"redis_auth"`
	RedisDB            int      `yaml:"redis_db"`
	ServerConnections  int      `yaml:"server_connections"`
	AutoEjectHosts     bool     `yaml:"auto_eject_hosts"`
	ServerRetryTimeout int      `yaml:"server_retry_timeout"`
	ServerFailureLimit int      `yaml:"server_failure_limit"`
	TCPKeepalive       bool     `yaml:"tcpkeepalive"`
	ReusePort          bool     `yaml:"reuseport"`
	Servers            []string `yaml:"servers"`
}

// setDefaults sets the defaults of twemproxy that the import needs.
func (p *nutcrackerPool) setDefaults() {
	*p = nutcrackerPool{Hash: "fnv1a_64", Distribution: "ketama"}
}

// nutcrackerImport is the state of an import.
type nutcrackerImport struct {
	*decoder
	pools map[string]*nutcrackerPool
	names []string // names of the pools in the order of the file
	// ours maps the name of each pool in twemproxy to its name in Ringmain.
	ours map[string]string
	cfg  *Config
	// accounts has an element for each user in cfg.Users: the name of the twemproxy pool that had the user's password.
	accounts  []string
	allowOpen bool
	// notes has the messages for the operator.
	notes []Problem
}

// given reports whether the file has this key in the settings of a pool.
func (i *nutcrackerImport) given(pool, key string) bool {
	_, ok := i.lines[join(pool, key)]
	return ok
}

// wrong adds an error about a value in the original file.
func (i *nutcrackerImport) wrong(path, format string, args ...any) {
	if !i.isUnreadable(path) {
		i.problems.add(Problem{Path: path, Line: i.lineOf(path), Message: fmt.Sprintf(format, args...)})
	}
}

// note adds a message for the operator about a value in the original file.
func (i *nutcrackerImport) note(path, format string, args ...any) {
	i.notes = append(i.notes, Problem{Path: path, Line: i.lineOf(path), Message: fmt.Sprintf(format, args...)})
}

// finish writes the new configuration and parses it. If there are errors, it reports them with their places in the
// original file.
func (i *nutcrackerImport) finish(name string, source *fileText) *Imported {
	c, err := Parse(name, i.write(name, true))
	if problems, ok := err.(Problems); ok {
		for _, f := range problems {
			i.wrong(i.originalPath(f.Path), "%s", i.withOriginalPaths(f.Message))
		}
		return nil
	}
	for _, w := range c.Warnings {
		if strings.HasPrefix(w.Path, "listeners[") && !i.allowOpen {
			continue // the method listener has already added a note about this
		}
		i.note(i.originalPath(w.Path), "%s", i.withOriginalPaths(w.Message))
	}
	seen := map[Problem]bool{} // Parse warns twice about the same password, because both servers and clients use it
	i.notes = slices.DeleteFunc(i.notes, func(note Problem) bool {
		before := seen[note]
		seen[note] = true
		return before
	})
	i.notes = withoutRepeats(i.notes)
	source.explainUnseen(i.notes)
	return &Imported{YAML: i.write(name, i.allowOpen), Config: c}
}

// withOriginalPaths changes a message about the new configuration: it replaces each path with the path in the original
// file.
func (i *nutcrackerImport) withOriginalPaths(message string) string {
	for theirs, ours := range i.ours {
		message = strings.ReplaceAll(message, "pools."+ours+".nodes[", join("", theirs)+".servers[")
	}
	for n, theirs := range i.names {
		message = strings.ReplaceAll(message, fmt.Sprintf("listeners[%d]", n), join("", theirs)+".listen")
	}
	return message
}

// originalPath takes the path of a value in the new configuration, and returns the path of this value in the original
// file.
func (i *nutcrackerImport) originalPath(path string) string {
	var n int
	if _, err := fmt.Sscanf(path, "listeners[%d]", &n); err == nil && n < len(i.names) {
		return join("", i.names[n]) + ".listen"
	}
	if _, err := fmt.Sscanf(path, "users[%d]", &n); err == nil && n < len(i.accounts) {
		return join("", i.accounts[n]) + ".redis_auth"
	}
	for theirs, ours := range i.ours {
		rest, found := strings.CutPrefix(path, "pools."+ours+".")
		if !found {
			continue
		}
		key, _, _ := strings.Cut(rest, ".")
		switch key {
		case "hash", "hash_tag", "distribution":
		case "database":
			key = "redis_db"
		case "timeouts":
			key = "timeout"
		case "auth":
			key = "redis_auth"
		default: // another path, such as nodes[2]
			key = strings.Replace(key, "nodes", "servers", 1)
		}
		return join("", theirs) + "." + key
	}
	return ""
}

// write returns the new configuration as YAML. The notes are comments at the top. The result only contains settings
// that twemproxy also has. allowOpen says whether other machines can connect to listeners without a login.
func (i *nutcrackerImport) write(name string, allowOpen bool) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "# Created by `ringmain import nutcracker` from %s.\n", strconv.Quote(name))
	b.WriteString("# Every key is on the same server as before. That depends on the names of the nodes: do not change them.\n")
	if len(i.notes) > 0 {
		b.WriteString("#\n# Differences, with the lines of the original file:\n")
	}
	for _, n := range i.notes {
		fmt.Fprintf(&b, "#   %d: %s: %s\n", n.Line, n.Path, n.Message)
	}
	b.WriteString("\nlisteners:\n")
	for _, l := range i.cfg.Listeners {
		fmt.Fprintf(&b, "  - address: %s\n", quoteYAML(l.Address))
		fmt.Fprintf(&b, "    mode: %s\n", l.Mode)
		if l.Pool != "" {
			fmt.Fprintf(&b, "    pool: %s\n", quoteYAML(l.Pool))
		}
		switch {
		case l.AllowOpen && allowOpen:
			b.WriteString("    allow_open: true\n")
		case l.AllowOpen:
			b.WriteString("    # Other machines could connect without a login. To allow this:\n    # allow_open: true\n")
		}
	}
	writeUsers(&b, i.cfg.Users)
	if i.cfg.Limits.Clients > 0 {
		fmt.Fprintf(&b, "\nlimits:\n  clients: %d\n", i.cfg.Limits.Clients)
	}
	b.WriteString("\npools:\n")
	for _, theirs := range i.names {
		ours := i.ours[theirs]
		fmt.Fprintf(&b, "  %s:\n", quoteYAML(ours))
		writePool(&b, i.cfg.Pools[ours])
	}
	return []byte(b.String())
}

// writeUsers writes the section users of the new configuration.
func writeUsers(b *strings.Builder, users []User) {
	if len(users) == 0 {
		return
	}
	b.WriteString("\n# Clients log in with the same password as before.\nusers:\n")
	for _, u := range users {
		fmt.Fprintf(b, "  - name: %s\n    access: %s\n    password: %s\n", u.Name, u.Access, quoteYAML(u.Password.Reveal()))
		if u.Pool != "" {
			fmt.Fprintf(b, "    pool: %s\n", quoteYAML(u.Pool))
		}
	}
}

// writePool writes the settings of a pool in the new configuration.
func writePool(b *strings.Builder, p *Pool) {
	fmt.Fprintf(b, "    distribution: %s\n    hash: %s\n    hash_tag: %s\n", p.Distribution, p.Hash, quoteYAML(p.HashTag))
	if p.Database != 0 {
		fmt.Fprintf(b, "    database: %d\n", p.Database)
	}
	fmt.Fprintf(b, "    preconnect: %v\n", p.Preconnect)
	fmt.Fprintf(b, "    timeouts:\n      request: %v\n      slow: %v\n", p.Timeouts.Request, p.Timeouts.Slow)
	if password := p.Auth.Password.Reveal(); password != "" {
		b.WriteString("    auth:\n      # It is better to use password_file or password_env.\n")
		fmt.Fprintf(b, "      password: %s\n", quoteYAML(password))
	}
	b.WriteString("    nodes:\n")
	for _, n := range p.Nodes {
		fmt.Fprintf(b, "      - {name: %s, address: %s, weight: %d}\n", quoteYAML(n.Name), quoteYAML(n.Address), n.Weight)
	}
}

// quoteYAML returns a text in double quotes. The text must be UTF-8. Go's escapes are also valid in YAML. quoteYAML
// also escapes ${, because this would begin an environment variable.
func quoteYAML(text string) string {
	return strconv.Quote(strings.ReplaceAll(text, "${", "$${"))
}
