package installer

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The SELinux policy of Fedora and RHEL confines redis-server and valkey-server when systemd starts them, which a trial does not show. They
// can then only bind and connect to ports of one type, and write to folders of their own types. The settings and certificates need no label:
// they inherit etc_t, which each service may read.
const (
	programType = "redis_exec_t"
	portType    = "redis_port_t"
	dataType    = "redis_var_lib_t"
	logType     = "redis_log_t"
)

// dataFolder has the folders of all generated servers.
const dataFolder = "/var/lib/ringmain-server"

func enforcesSELinux(ctx context.Context) bool {
	if mode, err := exec.CommandContext(ctx, "getenforce").Output(); err == nil {
		return strings.TrimSpace(string(mode)) == "Enforcing"
	}
	mode, _ := os.ReadFile("/sys/fs/selinux/enforce") // is missing without SELinux
	return strings.TrimSpace(string(mode)) == "1"
}

// planLabels sets c.setsLabels if SELinux is enforced, and the machine has the programs for that.
func (c *change) planLabels(ctx context.Context) error {
	if !enforcesSELinux(ctx) {
		return nil
	}
	for _, program := range []string{"semanage", "restorecon"} {
		if _, err := exec.LookPath(program); err != nil {
			return c.withoutLabels(ctx, fmt.Errorf("%s is missing: run dnf install policycoreutils-python-utils", program))
		}
	}
	c.setsLabels = true
	return nil
}

// withoutLabels returns an error with a cause if a server would not start. If all run already or are not confined, it only warns.
func (c *change) withoutLabels(ctx context.Context, cause error) error {
	err := fmt.Errorf("SELinux is enforced, and the servers' ports and folders cannot be labelled: %w, and install again", cause)
	needsLabels := func(s *server) bool { return c.updateOn(s.port) == nil && mayBeConfined(ctx, s.program) }
	if !c.Force && slices.ContainsFunc(c.after.servers, needsLabels) {
		return fmt.Errorf("%w. If a policy of your own allows them, add --force", err)
	}
	c.printf("warning: %v", err)
	return nil
}

func mayBeConfined(ctx context.Context, program string) bool {
	path, _ := exec.LookPath(program) // the trial has found it
	label, err := exec.CommandContext(ctx, "stat", "-L", "-c", "%C", path).Output()
	return err != nil || strings.Contains(string(label), ":"+programType)
}

// label adds the labels that are missing. They are never taken back, because a server that a folder no longer lists may still run.
func (c *change) label(ctx context.Context) error {
	if !c.setsLabels {
		return nil
	}
	err := c.addLabels(ctx, "port", c.after.portLabels(), "-p", "tcp")
	if err == nil {
		err = c.labelFolders(ctx)
	}
	if err != nil {
		return c.withoutLabels(ctx, fmt.Errorf("%w; correct that", err))
	}
	return nil
}

// portLabels returns the types of the ports on which the servers listen, or to which they connect as replicas.
func (s *fileSet) portLabels() map[string]string {
	types := map[string]string{}
	for _, one := range s.servers {
		types[one.port] = portType
		_, peers := s.poolOf(one)
		for _, peer := range peers {
			if _, port, err := net.SplitHostPort(peer); err == nil {
				types[port] = portType
			}
		}
	}
	return types
}

// folderLabels returns the types of the folders to which the servers write, by path.
func (s *fileSet) folderLabels() map[string]string {
	types := map[string]string{}
	for _, one := range s.servers {
		dir := filepath.Clean(one.last("dir"))
		if strings.HasPrefix(dir, dataFolder+"/") {
			dir = dataFolder
		}
		if log := one.last("logfile"); filepath.IsAbs(log) && !strings.HasPrefix(log, dir+"/") && !strings.HasPrefix(log, "/dev/") {
			types[filepath.Dir(log)] = logType
		}
		types[dir] = dataType
		if target, err := filepath.EvalSymlinks(dir); err == nil { // as to another disk
			types[target] = dataType
		}
	}
	return types
}

// ownFolder matches the paths of folders that are evidently Ringmain's. Another type for one such as /var/log would lock other services out.
var ownFolder = regexp.MustCompile(`^/\S*ringmain\S*$`)

func (c *change) labelFolders(ctx context.Context) error {
	types, byPattern := c.after.folderLabels(), map[string]string{}
	var own []string
	for _, dir := range slices.Sorted(maps.Keys(types)) {
		if !ownFolder.MatchString(dir) {
			c.printf("warning: %s may be shared, so it keeps its SELinux label: see that it has the type %s, or use a folder with ringmain in its path", dir, types[dir])
			continue
		}
		own, byPattern[regexp.QuoteMeta(dir)+"(/.*)?"] = append(own, dir), types[dir]
	}
	if err := c.addLabels(ctx, "fcontext", byPattern); err != nil || len(own) == 0 {
		return err
	}
	// This is repeated, because files may have been moved in. systemd labels the folders that it has yet to create.
	return execute(ctx, "restorecon", append([]string{"-R", "-i"}, own...)...)
}

// addLabels gives ports or patterns of paths their types, unless they have them: each change rebuilds the policy, which takes seconds.
// kind is the subcommand of semanage.
func (c *change) addLabels(ctx context.Context, kind string, types map[string]string, flags ...string) error {
	local, _ := exec.CommandContext(ctx, "semanage", kind, "-l", "-C").Output() // after an error, the next command tells the cause
	for _, name := range slices.Sorted(maps.Keys(types)) {
		if listsLabel(string(local), name, types[name]) {
			continue
		}
		set := func(verb string) error {
			return execute(ctx, "semanage", slices.Concat([]string{kind, verb, "-t", types[name]}, flags, []string{name})...)
		}
		// The policy has other types for the ports 7000 to 7002, which older versions of semanage only replace with -m.
		if err := set("-a"); err != nil && set("-m") != nil {
			return err
		}
		c.printf("labelled for SELinux: %s as %s", name, types[name])
	}
	return nil
}

// listsLabel reports whether a list from semanage has a line with a name and its type. A range of ports does not count, because the
// policy's entry for a single one overrules it.
func listsLabel(list, name, wanted string) bool {
	for line := range strings.Lines(list) {
		words := strings.Fields(strings.NewReplacer(",", " ", ":", " ").Replace(line))
		if slices.Contains(words, name) && slices.Contains(words, wanted) && !slices.Contains(words, "udp") {
			return true
		}
	}
	return false
}
