package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

const (
	// defaultMaxLoops limits the default number of event loops, which is one for each CPU. More event loops would need
	// more connections, because each of them has its own connection to every server.
	defaultMaxLoops = 4
	// defaultMaxMemory is the default of limits.memory, unless the cgroup has too little memory for it.
	defaultMaxMemory = GiB
	// maxSecret is the largest password that a Redis server accepts from a client that has not
	// logged in.
	maxSecret = 16 * KiB
)

// processors is the number of CPUs that the process could use at its start. Event loops raise GOMAXPROCS.
var processors = runtime.GOMAXPROCS(0)

// resolve computes the defaults that depend on the machine, gives each node a name, and combines nodes with the same address. If
// limits.memory is too small for another limit, resolve lowers the other limit.
func (c *Config) resolve(root fs.FS) {
	if c.Loops == 0 {
		c.Loops = min(processors, defaultMaxLoops)
	}
	limit, limited := memoryLimit(root)
	l := &c.Limits
	switch {
	case l.Memory == 0 && limited:
		l.Memory = min(limit/2, defaultMaxMemory)
	case l.Memory == 0:
		l.Memory = defaultMaxMemory
	case limited && l.Memory > limit:
		c.note("limits.memory is %v, but the cgroup allows the process only %v", l.Memory, limit)
	}
	c.lowerLimit("limits.client_output", &l.ClientOutput)
	c.lowerLimit("limits.node_queue", &l.NodeQueue)
	for _, p := range c.Pools {
		for i := range p.Nodes {
			n := &p.Nodes[i]
			n.Name = n.name()
			if p.IsManaged() {
				n.Address = n.Endpoint()
			}
		}
		p.mergeNodes()
		p.Accept = c.Accept
		if p.Reroutes() {
			p.Databases = c.DatabaseSet()
		}
	}
	c.noteUnmatched()
}

// noteUnmatched looks for users who can use no locks, or no counters, because no pattern matches keys with the user's
// key_prefix. For each of these users, it adds a message for the log.
func (c *Config) noteUnmatched() {
	for _, kind := range []string{"lock", "counter"} {
		patterns := slices.DeleteFunc(c.Patterns(), func(p Pattern) bool { return p.Kind != kind })
		for i, u := range c.Users {
			matches := func(p Pattern) bool { return mayBegin(p.Keys, u.KeyPrefix) }
			if u.KeyPrefix != "" && len(patterns) > 0 && !slices.ContainsFunc(patterns, matches) {
				c.note("users[%[3]d] has no %[1]ss: no pattern of %[1]ss matches keys that begin with its key_prefix, %[2]q", kind, u.KeyPrefix, i)
			}
		}
	}
}

// mayBegin reports whether a pattern may match keys that begin with prefix. It only looks at the part
// of the pattern before the first special character.
func mayBegin(pattern, prefix string) bool {
	literal := pattern
	if i := strings.IndexAny(pattern, `*?[\`); i >= 0 {
		literal = pattern[:i]
		return strings.HasPrefix(literal, prefix) || strings.HasPrefix(prefix, literal)
	}
	return strings.HasPrefix(literal, prefix)
}

// If a limit for the size of a buffer is larger than a quarter of limits.memory, lowerLimit reduces the limit to this
// quarter. path is the path of the limit in the configuration.
func (c *Config) lowerLimit(path string, v *Size) {
	if most := c.Limits.Memory / 4; *v > most {
		c.note("%s is lowered from %v to %v, a quarter of limits.memory (%v)", path, *v, most, c.Limits.Memory)
		*v = most
	}
}

// note adds a message for the log.
func (c *Config) note(format string, args ...any) {
	if len(c.Notes) < maxProblemsShown {
		c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
	}
}

// readSecrets reads passwords and other secrets from their files and environment variables.
func (c *Config) readSecrets() *validator {
	v := &validator{}
	v.readToken(&c.Admin)
	v.readHeaders(&c.Tracing)
	for name, p := range c.Pools {
		v.readAuth(join("pools", name)+".auth", &p.Auth)
		v.readAuth(join("pools", name)+".sentinel.auth", &p.Sentinel.Auth)
		p.eachAccess(join("pools", name), func(path string, s *ServerAccess) { v.readAuth(path+".auth", &s.Auth) })
	}
	v.readAuth("topology.etcd.auth", &c.Topology.Etcd.Auth)
	v.readAuth("topology.zookeeper.auth", &c.Topology.ZooKeeper.Auth)
	for name, q := range c.Quorums {
		v.readAuth(join("quorums", name)+".auth", &q.Auth)
	}
	for i := range c.Listeners {
		v.readAuth(fmt.Sprintf("listeners[%d].auth", i), &c.Listeners[i].Auth)
	}
	for i := range c.Users {
		v.readSecret(fmt.Sprintf("users[%d]", i), c.Users[i].source())
		v.readSecret(fmt.Sprintf("users[%d]", i), c.Users[i].previousSource())
	}
	return v
}

// ReadToken reads the token from its file or environment variable into a.Token. This is necessary after LoadAdmin, which
// does not read the token itself. The error is Problems.
func (a *Admin) ReadToken() error {
	v := &validator{}
	v.readToken(a)
	return v.problems.orNil()
}

// readToken reads the token into a.Token, and checks its characters.
func (v *validator) readToken(a *Admin) {
	v.readSecret("admin", a.source())
	if token := a.Token.Reveal(); strings.ContainsFunc(token, notVisible) {
		v.problem("admin", "the token must be visible ASCII characters without spaces%s", noteUnseen(a.Token))
	}
}

// assignment matches a line such as PASSWORD=secret, password: secret or requirepass secret. If a file with a secret
// contains such a line, this is probably a mistake.
var assignment = regexp.MustCompile(`^(?:export )?[A-Z][A-Z0-9_]+=.|^(?i:passw(or)?d\s*[:=]|requirepass\s|masterauth\s)\s*\S`)

// readSecret reads the secret of s. If none or several of the three fields of s are set, it does nothing. path is the
// path of the configuration section with these fields. If the secret looks like a mistake, readSecret adds a hint.
func (v *validator) readSecret(path string, s source) {
	if s.given() != 1 {
		return
	}
	key, err := s.read()
	if err != nil {
		v.problem(path+"."+key, "%v", err)
	} else if assignment.MatchString(s.secret.Reveal()) && s.secret.Unseen() == "" && strings.HasSuffix(key, "_file") {
		v.hints = append(v.hints, Problem{Path: path + "." + key, Message: "the text in the file begins with the name of a setting, which is part of the secret: the file must only contain the secret"})
	} else if why, yamlAdvice := oddity(s.secret.Reveal()); why != "" && key != "" {
		if yamlAdvice != "" {
			why += ": there must be nothing but the secret"
		}
		v.hints = append(v.hints, Problem{Path: path + "." + key, Message: "its text " + why})
	}
}

// source has the three fields of a section that can set the same secret: the secret itself, the name of a file with the
// secret, and the name of an environment variable with the secret. key is the configuration key for the secret itself,
// such as password. The keys for the file and the variable are then password_file and password_env.
type source struct {
	key       string
	secret    *Secret
	file, env *string
}

func (a *Auth) source() source {
	return source{"password", &a.Password, &a.PasswordFile, &a.PasswordEnv}
}
func (u *User) source() source {
	return source{"password", &u.Password, &u.PasswordFile, &u.PasswordEnv}
}
func (u *User) previousSource() source {
	return source{"previous_password", &u.PreviousPassword, &u.PreviousPasswordFile, &u.PreviousPasswordEnv}
}
func (a *Admin) source() source { return source{"token", &a.Token, &a.TokenFile, &a.TokenEnv} }

// given returns how many of the three fields are set.
func (s source) given() int {
	n := 0
	for _, text := range []string{s.secret.Reveal(), *s.file, *s.env} {
		if text != "" {
			n++
		}
	}
	return n
}

// read stores the secret in s.secret. If the secret comes from a file or a variable, read sets *s.file or *s.env to "".
// It returns the configuration key that names this file or variable, such as password_file. If the secret itself is in
// the configuration, read returns "".
func (s source) read() (key string, err error) {
	switch {
	case *s.file != "":
		read, err := Secret{file: *s.file, isOptional: s.key == "previous_password"}.Reread()
		if err != nil {
			return s.key + "_file", err
		}
		*s.secret, *s.file = read, ""
		return s.key + "_file", nil
	case *s.env != "":
		text := os.Getenv(*s.env)
		switch {
		case text == "" && !isVariableName(*s.env):
			return s.key + "_env", errors.New("must be the name of an environment variable, without $ and braces, and not its value")
		case text == "":
			return s.key + "_env", fmt.Errorf("%s is not set, or empty", variableName(*s.env))
		case Size(len(text)) > maxSecret:
			return s.key + "_env", fmt.Errorf("%s is longer than %v", variableName(*s.env), maxSecret)
		}
		*s.secret, *s.env = NewSecret(text), ""
		return s.key + "_env", nil
	}
	return "", nil
}

// secretFile reads a secret from a small regular file, without the line breaks at its end.
func secretFile(name string, mayBeEmpty bool) (string, error) {
	data, err := smallFile(name, 3*maxSecret) // three times the limit, because a text in UTF-16 can have more bytes
	if err != nil {
		return "", err
	}
	text, err := decodeText(data)
	switch text = strings.TrimRight(text, "\r\n"); {
	case err != nil:
		return "", fmt.Errorf("%q %w", clip(name), err)
	case text == "" && !mayBeEmpty:
		return "", fmt.Errorf("%q is empty", clip(name))
	case Size(len(text)) > maxSecret:
		return "", fmt.Errorf("%q is longer than %v", clip(name), maxSecret)
	}
	return text, nil
}

// fileError adds the name of the file to an error of the file system. The name is in quotes and shortened, as in all
// messages.
func fileError(name string, err error) error {
	var failed *fs.PathError
	if errors.As(err, &failed) {
		err = failed.Err
	}
	return fmt.Errorf("%q: %w", clip(name), err)
}

// In cgroups of version 1, a limit of noCgroupLimit or more means that there is no limit.
const noCgroupLimit = 1 << 60

// CgroupMemory returns the lowest memory limit of the process's cgroup and its parents. It returns false if none of them
// has a limit.
func CgroupMemory() (Size, bool) { return memoryLimit(os.DirFS("/")) }

// memoryLimit returns the lowest memory limit of the process's cgroup and its parents. It supports cgroups of versions
// 1 and 2.
func memoryLimit(root fs.FS) (Size, bool) {
	data, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0, false
	}
	least, found := Size(0), false
	for line := range strings.Lines(string(data)) {
		for _, file := range limitFiles(line) {
			if v, err := limitIn(root, file); err == nil && (!found || v < least) {
				least, found = v, true
			}
		}
	}
	return least, found
}

// limitFiles returns the files with the memory limits of a cgroup and its parents. line is the cgroup's line in
// /proc/self/cgroup.
func limitFiles(line string) (files []string) {
	parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
	if len(parts) != 3 {
		return nil
	}
	var base, file string
	switch {
	case parts[0] == "0" && parts[1] == "": // version 2
		base, file = "sys/fs/cgroup", "memory.max"
	case strings.Contains(","+parts[1]+",", ",memory,"): // version 1
		base, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
	default:
		return nil
	}
	// In a container, the line may contain a path that exists only on the host. But the container sees its own cgroup
	// at the root, so the root is always included.
	for dir := path.Clean("/" + parts[2]); ; dir = path.Dir(dir) {
		files = append(files, path.Join(base, dir, file))
		if dir == "/" {
			return files
		}
	}
}

var errNoLimit = errors.New("no limit")

// limitIn returns the memory limit in a file of the cgroup file system, or errNoLimit.
func limitIn(root fs.FS, file string) (Size, error) {
	data, err := fs.ReadFile(root, file)
	if err != nil {
		return 0, err
	}
	v, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil || v <= 0 || v >= noCgroupLimit {
		return 0, errNoLimit
	}
	return Size(v), nil
}
