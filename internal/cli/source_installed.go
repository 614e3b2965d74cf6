package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/config"
)

// This file finds the configuration of the installed service.

const (
	// installedFile is the configuration of the service from a package.
	installedFile = "/etc/ringmain/config.yaml"
	// InstalledVariable is the environment variable that names another file in its place.
	InstalledVariable = "RINGMAIN_INSTALLED_CONFIG"
)

func installedPath() string { return cmp.Or(os.Getenv(InstalledVariable), installedFile) }

// defaultFile returns the file for a command without --config: that of the current folder, or else the installed one. A file that may
// exist counts, so that a lack of permission never selects another Ringmain.
func defaultFile() string {
	isMissing := func(path string) bool {
		_, err := os.Lstat(path)
		return errors.Is(err, fs.ErrNotExist)
	}
	if isMissing(config.DefaultFile) && !isMissing(installedPath()) {
		return installedPath()
	}
	return config.DefaultFile
}

// findInstalled selects the installed file for a command without flags about its configuration, unless the current folder has a file,
// or the variables that are set describe a proxy.
func (s *Source) findInstalled(set []string) {
	describesProxy := func(name string) bool { return name != config.ClientPasswordVariable }
	switch path := defaultFile(); {
	case path == config.DefaultFile, slices.ContainsFunc(set, describesProxy):
	case s.serves && s.site.InPod:
		s.unusedInstalled = path + " is not used: name it with --config in the container's args"
		s.notes = append(s.notes, s.unusedInstalled)
	case s.serves: // it would be a second copy of the service, perhaps as root, whose files the service could not open afterwards
		s.unusedInstalled = fmt.Sprintf("%s is not used, because it belongs to the service: see ringmain status, "+
			"or start that with sudo systemctl start ringmain", path)
		s.notes = append(s.notes, s.unusedInstalled)
	default:
		s.file, s.isInstalled = config.File{Path: path}, true
	}
}

// installedAddresses returns where to look for the service if its file has the error err, or cannot be read. read is what is known of
// the section. Most commands need nothing else, and they must work while the file is being edited. It returns err if the file has an
// address that cannot be used, because the default one may belong to another Ringmain.
func installedAddresses(read *config.Admin, err error) (*config.Admin, error) {
	problems, _ := errors.AsType[config.Problems](err)
	if len(problems) > 0 && !slices.ContainsFunc(problems, func(p config.Problem) bool { return !strings.HasPrefix(p.Path, "admin.token") }) {
		return &config.Admin{Address: read.Address, ProbeAddress: read.ProbeAddress}, nil
	}
	text, _ := config.ReadFile(installedPath()) // a file that cannot be read names no address
	address, found := evidentAdminAddress(string(text))
	if !found {
		return &config.Default().Admin, nil
	}
	if _, _, invalid := net.SplitHostPort(address); invalid != nil || strings.Contains(address, "$") {
		return nil, err
	}
	return &config.Admin{Address: address}, nil
}

// evidentAdminAddress finds admin.address in a text that need not be valid YAML.
func evidentAdminAddress(text string) (address string, found bool) {
	text = regexp.MustCompile(`(?m)(^|[ \t])#.*`).ReplaceAllString(text, "")
	section := regexp.MustCompile(`(?m)^["']?admin\b.*(\n([ \t\r].*|address:.*)?)*`).FindString(text)
	match := regexp.MustCompile(`\baddress\b["']?:?\s*["']?([^\s"',}]*)`).FindStringSubmatch(section)
	if match == nil {
		return "", false
	}
	return match[1], true
}

// needsSudo reports whether a command with a configuration has failed because its user may not open a file. It goes by the text, which
// is all that a config.Problem keeps of its cause.
func (f *Flags) needsSudo(err error) bool {
	return f.Lookup("config") != nil && (f.source == nil || !f.source.serves && !f.source.site.InPod) && os.Geteuid() > 0 &&
		statusOf(err) == 0 && strings.Contains(err.Error(), ": "+fs.ErrPermission.Error())
}

// nextStep returns a line to print after a command's error, or "".
func (f *Flags) nextStep(err error) string {
	switch {
	case f.needsSudo(err):
		return "This command needs files that you may not open: run it with sudo.\n"
	case f.source != nil && f.source.unusedInstalled != "":
		return f.source.unusedInstalled + "\n"
	case f.source != nil && f.source.site.InChart() && !f.Given("config") && strings.Contains(err.Error(), config.DefaultFile):
		return "In this Pod, add --config " + f.source.site.File() + ".\n"
	}
	return ""
}
