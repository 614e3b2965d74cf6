package deploy

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// linkTarget matches links to other files in Markdown. Links to web pages have a colon.
var linkTarget = regexp.MustCompile(`\]\(([^)#:\s]+)(#[^)\s]*)?\)`)

func TestLinksOfInstalledManualWork(t *testing.T) {
	deb, plain := t.TempDir(), t.TempDir()
	must(t, "dpkg-deb", "--extract", only(t, mustPackages(t), "*.deb"), deb)
	archive := unpackArchive(t)
	// The .rpm package has the same manual as `make install`.
	if _, err := command(t, []string{"DESTDIR=" + plain, "PREFIX=/usr", "PROGRAM=" + filepath.Join(archive, "ringmain")}, filepath.Join(root, "scripts", "install.sh")); err != nil {
		t.Fatal(err)
	}
	const manual = "usr/share/doc/ringmain"
	for name, dir := range map[string]string{"archive": archive, "deb": filepath.Join(deb, manual), "make install": filepath.Join(plain, manual)} {
		links := 0
		err := filepath.WalkDir(dir, func(page string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(page) != ".md" {
				return err
			}
			for _, link := range linkTarget.FindAllStringSubmatch(read(t, page), -1) {
				links++
				if _, err := os.Stat(filepath.Join(filepath.Dir(page), link[1])); err != nil {
					t.Errorf("%s: %s has a link to %s, which is not installed", name, strings.TrimPrefix(page, dir+"/"), link[1])
				}
			}
			return nil
		})
		if err != nil || links < 100 {
			t.Errorf("%s: %d links found (%v)", name, links, err)
		}
	}
}
