package deploy

import (
	"bytes"
	"debug/buildinfo"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// thirdParty is the name of the file with the output of scripts/licences.sh.
const thirdParty = "THIRD-PARTY-LICENSES"

// checkLicences compares the sections of text with the modules that the linker has recorded in the program.
func checkLicences(t *testing.T, where string, program []byte, text string) {
	t.Helper()
	info, err := buildinfo.Read(bytes.NewReader(program))
	if err != nil {
		t.Fatalf("%s: %v", where, err)
	}
	var got []string
	sections := map[string]string{}
	for _, section := range strings.Split(text, "\n=== ")[1:] {
		heading, body, _ := strings.Cut(section, "\n")
		got, sections[heading] = append(got, heading), body
	}
	want := []string{"Go " + info.GoVersion}
	folders := []string{strings.TrimSpace(must(t, "go", "env", "GOROOT"))}
	list := []string{"list", "-C", root, "-m", "-f", "{{.Dir}}"}
	for _, m := range info.Deps {
		want, list = append(want, m.Path+" "+m.Version), append(list, m.Path)
		if !strings.Contains(sections[m.Path+" "+m.Version], "go mod download "+m.Path+"@"+m.Version+"\n") {
			t.Errorf("%s does not say where the source of %s is", where, m.Path)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s has the licences of\n%q\nwant\n%q", where, got, want)
	}
	for i, folder := range append(folders, strings.Split(strings.TrimSpace(must(t, "go", list...)), "\n")...) {
		licences, _ := filepath.Glob(filepath.Join(folder, "LICEN*")) // the patterns are valid
		notices, _ := filepath.Glob(filepath.Join(folder, "NOTICE*"))
		for _, file := range append(licences, notices...) {
			if !strings.Contains(sections[want[i]], read(t, file)) {
				t.Errorf("%s lacks the text of %s", where, file)
			}
		}
	}
}

func TestPackagesArchiveAndImageHaveTheLicencesOfTheLinkedModules(t *testing.T) {
	dir, deb, rpm, archive := mustPackages(t), t.TempDir(), t.TempDir(), unpackArchive(t)
	must(t, "dpkg-deb", "--extract", only(t, dir, "*.deb"), deb)
	must(t, "bash", "-o", "pipefail", "-c", `rpm2archive - <"$1" | tar -xz -C "$2"`, "bash", only(t, dir, "*.rpm"), rpm)
	for name, dir := range map[string]string{"deb": deb, "rpm": rpm} {
		checkLicences(t, name, []byte(read(t, dir, "usr/bin/ringmain")), read(t, dir, "usr/share/doc/ringmain", thirdParty))
	}
	checkLicences(t, "archive", []byte(read(t, archive, "ringmain")), read(t, archive, thirdParty))
	files := mustImage(t).files
	checkLicences(t, "image", files["ringmain"].data, string(files["licenses/"+thirdParty].data))
}

func TestModuleWithoutALicenceFailsTheBuildsThatLinkIt(t *testing.T) {
	tier.Long(t)
	dir := copyFiles(t, "scripts/licences.sh", "scripts/tool.sh")
	if err := os.Mkdir(filepath.Join(dir, "library"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"go.mod":         "module program\ngo 1.26\nrequire example.org/library v1.0.0\nreplace example.org/library => ./library\n",
		"main.go":        "package main\nfunc main() {}\n",
		"main_darwin.go": "package main\nimport _ \"example.org/library\"\n",
		"library/go.mod": "module example.org/library\n",
		"library/l.go":   "package library\n",
	} {
		write(t, filepath.Join(dir, name), text)
	}
	collect := func(system string) (string, error) {
		return command(t, []string{"GOOS=" + system}, filepath.Join(dir, "scripts/licences.sh"))
	}
	if out, err := collect("linux"); err != nil || strings.Contains(out, "example.org") {
		t.Errorf("where the module is not linked: %v\n%s", err, out)
	}
	licence := filepath.Join(dir, "library", "LICENSE")
	write(t, licence, read(t, root, "LICENSE"))
	if out, err := collect("darwin"); err != nil || !strings.Contains(out, "=== example.org/library v1.0.0\nSource: ./library\n") {
		t.Errorf("with a licence: %v\n%s", err, out)
	}
	for _, text := range []string{"Ask us first.\n", read(t, "/usr/share/common-licenses/GPL-3")} {
		write(t, licence, text)
		if out, err := collect("darwin"); err == nil || !strings.Contains(out, "example.org/library") || !strings.Contains(out, "remove the module") {
			t.Errorf("with the licence %.40q: %v\n%s", text, err, out)
		}
	}
}
