package deploy

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/testkit/tier"
)

// packages builds the archive and the packages of this platform once, and returns their folder.
var packages = sync.OnceValues(func() (string, error) {
	dir := filepath.Join(scratch, "packages")
	return dir, makePackages(root, dir, "1.0.0", "tar.gz deb rpm")
})

// makePackages builds some formats for this platform, like `make packages`.
func makePackages(tree, dir, version, formats string) error {
	cmd := exec.Command(filepath.Join(tree, "scripts", "packages.sh"), dir)
	cmd.Env = append(os.Environ(), "VERSION="+version, "FORMATS="+formats, "PLATFORMS=linux/"+runtime.GOARCH, "SOURCE_DATE_EPOCH=1000000000",
		"GOFLAGS=") // the tests' flags would compile the program once more, and not as it ships
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("scripts/packages.sh: %w\n%s", err, out)
	}
	return nil
}

func mustPackages(t *testing.T) string {
	t.Helper()
	tier.Long(t)
	dir, err := packages()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// must returns the output of a program that must succeed.
func must(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := command(t, nil, name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// only returns the one file that matches a pattern.
func only(t *testing.T, elements ...string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(elements...))
	if err != nil || len(found) != 1 {
		t.Fatalf("%q matches %q (%v), want one file", filepath.Join(elements...), found, err)
	}
	return found[0]
}

// installed lists files that both packages install below /usr. The licence and the completions for zsh have
// different names in the two packages.
var installed = []string{"bin/ringmain", "lib/systemd/system/ringmain.service", "share/man/man1/ringmain.1.gz",
	"share/bash-completion/completions/ringmain", "share/fish/vendor_completions.d/ringmain.fish",
	"share/doc/ringmain/README.md", "share/doc/ringmain/" + thirdParty, "share/doc/ringmain/docs/reference/configuration.md"}

func TestPackagesContainTheProgramWithItsFiles(t *testing.T) {
	dir := mustPackages(t)
	deb, rpm := only(t, dir, "*.deb"), only(t, dir, "*.rpm")
	for name, c := range map[string]struct {
		files, configuration string
		more                 []string
	}{
		"deb": {must(t, "dpkg-deb", "--contents", deb), must(t, "dpkg-deb", "--info", deb, "conffiles"),
			[]string{"share/zsh/vendor-completions/_ringmain", "share/doc/ringmain/copyright"}},
		"rpm": {must(t, "rpm", "-qplv", rpm), must(t, "rpm", "-qpc", rpm),
			[]string{"share/zsh/site-functions/_ringmain", "share/doc/ringmain/LICENSE"}},
	} {
		for _, file := range slices.Concat(installed, c.more) {
			mode := "-rw-r--r--"
			if file == "bin/ringmain" {
				mode = "-rwxr-xr-x"
			}
			if !regexp.MustCompile(`(?m)^` + mode + ` .*root.* \.?/usr/` + file + `$`).MatchString(c.files) {
				t.Errorf("%s: /usr/%s is missing, or has another mode or owner:\n%s", name, file, c.files)
			}
		}
		if strings.TrimSpace(c.configuration) != "/etc/ringmain/config.yaml" {
			t.Errorf("%s: the configuration files are %q", name, c.configuration)
		}
	}
	if said, err := command(t, nil, "sh", "-c", `cd "$1" && sha256sum --check SHA256SUMS`, "sh", dir); err != nil || strings.Count(said, ": OK\n") != 3 {
		t.Errorf("the checksums are wrong (%v):\n%s", err, said)
	}
}

// unpackArchive unpacks the archive of this platform, and returns its folder.
func unpackArchive(t *testing.T) string {
	t.Helper()
	f, err := os.Open(only(t, mustPackages(t), "*.tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for r := tar.NewReader(io.LimitReader(z, maxImage)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return filepath.Join(dir, "ringmain-1.0.0-linux-"+runtime.GOARCH)
		}
		if err != nil || !filepath.IsLocal(h.Name) || h.Uid != 0 || h.ModTime.Unix() != 1_000_000_000 {
			t.Fatalf("unexpected entry %+v (%v)", h, err)
		}
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o755)
		} else {
			var data []byte
			if data, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(path, data, h.FileInfo().Mode())
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// flagsInHelp returns the flags of every command, as the help shows them.
func flagsInHelp(t *testing.T, program string) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, match := range regexp.MustCompile(`(?m)^  ringmain (\w+)`).FindAllStringSubmatch(must(t, program, "--help"), -1) {
		all[match[1]] = []string{}
		for _, f := range regexp.MustCompile(`(?m)^  (--[a-z-]+)`).FindAllStringSubmatch(must(t, program, match[1], "--help"), -1) {
			all[match[1]] = append(all[match[1]], f[1])
		}
	}
	if len(all) < 10 {
		t.Fatalf("the help has only these commands: %v", all)
	}
	return all
}

func TestManPageAndCompletionsHaveTheCommandsAndFlagsOfTheHelp(t *testing.T) {
	dir := unpackArchive(t)
	want := flagsInHelp(t, filepath.Join(dir, "ringmain"))

	page := filepath.Join(dir, "ringmain.1")
	if out, err := command(t, nil, "mandoc", "-T", "lint", "-W", "warning", page); err != nil && !strings.Contains(out, "missing date") {
		t.Error(err)
	}
	compare(t, "man page", flagsInManPage(t, page), want)

	// Each script gets the folder of the archive and the words of a command line, and completes the last word.
	bash := `. "$1/completions/ringmain.bash"; COMP_WORDS=(ringmain "${@:2}"); COMP_CWORD=$(($# - 1)); _ringmain; printf '%s\n' "${COMPREPLY[@]}"`
	fish := `source $argv[1]/completions/ringmain.fish; complete -C "ringmain $argv[2..]"`
	checkCompletions(t, want, "bash", "-c", bash, "bash", dir)
	checkCompletions(t, want, "fish", "--no-config", "-c", fish, dir)

	zsh := filepath.Join(dir, "completions", "_ringmain")
	must(t, "zsh", "-n", zsh)
	compare(t, "zsh", flagsInZshCompletions(t, zsh), want)
}

// flagsInManPage returns the flags of every command, as the man page shows them.
func flagsInManPage(t *testing.T, page string) map[string][]string {
	t.Helper()
	all, command := map[string][]string{}, ""
	for line := range strings.Lines(read(t, page)) {
		if name, ok := strings.CutPrefix(line, ".SS ringmain "); ok {
			command = strings.Fields(name)[0]
			all[command] = []string{}
		} else if flag, ok := strings.CutPrefix(line, `.B \-\-`); ok {
			all[command] = append(all[command], "--"+strings.ReplaceAll(strings.Fields(flag)[0], `\-`, "-"))
		}
	}
	return all
}

// checkCompletions lets a shell complete the commands, their flags and the argument of probe.
// The words to complete are appended to args.
func checkCompletions(t *testing.T, want map[string][]string, shell string, args ...string) {
	t.Helper()
	complete := func(words ...string) []string {
		var found []string
		for line := range strings.Lines(must(t, shell, slices.Concat(args, words)...)) {
			if word, _, _ := strings.Cut(strings.TrimSpace(line), "\t"); word != "help" && word != "--help" && word != "" {
				found = append(found, word)
			}
		}
		return found
	}
	got := map[string][]string{}
	for _, name := range complete("") {
		got[name] = complete(name, "--")
	}
	compare(t, shell, got, want)
	if words := complete("probe", ""); !slices.Contains(words, "live") || !slices.Contains(words, "ready") {
		t.Errorf("%s completes probe with %q", shell, words)
	}
}

// flagsInZshCompletions returns the flags of every command that the script for zsh completes.
func flagsInZshCompletions(t *testing.T, file string) map[string][]string {
	t.Helper()
	all, command := map[string][]string{}, ""
	for line := range strings.Lines(read(t, file)) {
		if name := regexp.MustCompile(`^    (\w+)\)$`).FindStringSubmatch(strings.TrimRight(line, "\n")); name != nil {
			command = name[1]
			all[command] = []string{}
		} else if flag := regexp.MustCompile(`^        '(--[a-z-]+)\[`).FindStringSubmatch(line); flag != nil {
			all[command] = append(all[command], flag[1])
		}
	}
	return all
}

func compare(t *testing.T, where string, got, want map[string][]string) {
	t.Helper()
	for name := range got {
		slices.Sort(got[name])
	}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("%s has\n%v\nwant\n%v", where, got, want)
	}
}
