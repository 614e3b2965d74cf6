package installer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/cli/production"
)

func isUnit(name string) bool {
	return strings.HasSuffix(name, ".service") || strings.HasSuffix(name, ".timer")
}

// valuesIn returns the values of a key in the text of a unit.
func valuesIn(text, key string) (values []string) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		if name, value, _ := strings.Cut(line, "="); strings.TrimSpace(name) == key {
			values = append(values, strings.TrimSpace(value))
		}
	}
	return values
}

// serverInstance matches the name of a server's unit, and in it the template and the port.
var serverInstance = regexp.MustCompile(`^(ringmain-[\w-]+@)(\d+)\.service$`)

// loadUnits adds the units of the servers and of the backup.
func (s *fileSet) loadUnits() error {
	dropIn, err := s.add(production.ServersFile)
	if err != nil {
		return err
	}
	for _, name := range strings.Fields(strings.Join(valuesIn(dropIn.text, "Wants"), " ")) {
		if !strings.HasPrefix(name, "ringmain-") || !strings.Contains(name, "@") {
			continue
		}
		match := serverInstance.FindStringSubmatch(name)
		if match == nil {
			return fmt.Errorf("%s: write %.80q like ringmain-server@7001.service", s.pathOf(dropIn.name), name)
		}
		if err := s.addServer(match[1]+".service", match[2]); err != nil {
			return err
		}
	}
	if _, err = s.add(production.BackupTimer); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		_, err = s.add(production.BackupService)
	}
	return err
}

// checkUnits returns what systemd says about the lines of the units. Its other complaints depend on the machine, and are ignored.
func (s *fileSet) checkUnits(ctx context.Context) error {
	const dropInAsUnit = production.ServersFile + ".service"
	if err := writePrivate(s.stage+dropInAsUnit, s.files[production.ServersFile].text); err != nil {
		return err
	}
	args := []string{"verify", "--man=no", s.stage + dropInAsUnit}
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		if isUnit(name) {
			args = append(args, s.stage+name)
		}
	}
	out, _ := exec.CommandContext(ctx, "systemd-analyze", args...).CombinedOutput() // not all machines have it
	if mistake := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(s.stage) + `[^:]+:\d+: .*`).Find(out); mistake != nil {
		return fmt.Errorf("%s Correct that line", strings.Replace(s.unstage(string(mistake)), dropInAsUnit, production.ServersFile, 1))
	}
	return nil
}

// enableUnits starts nothing but the timer.
func (s *fileSet) enableUnits(ctx context.Context) error {
	commands := [][]string{{"daemon-reload"}, {"--quiet", "enable", "ringmain.service"}}
	if s.files[production.BackupTimer] != nil {
		commands = append(commands, []string{"--quiet", "enable", "--now", production.BackupTimer})
	}
	for _, args := range commands {
		if err := systemctl(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

func systemctl(ctx context.Context, args ...string) error { return execute(ctx, "systemctl", args...) }

// execute runs a program. The error has its output.
func execute(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %.500s", program, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
