package dashboard

import (
	"io/fs"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestFilesHaveATypeAndThePolicy(t *testing.T) {
	all := Files()
	all["/"] = Page()
	for path, h := range all {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		header := w.Header()
		if header.Get("Content-Type") == "" || w.Body.Len() == 0 {
			t.Errorf("%s has no type or no text", path)
		}
		for name, want := range map[string]string{
			"Content-Security-Policy": "default-src 'self'; ", "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer",
		} {
			if !strings.HasPrefix(header.Get(name), want) {
				t.Errorf("%s: %s is %q", path, name, header.Get(name))
			}
		}
	}
}

// reference matches references to other files of the page. All of them are in quotes.
var reference = regexp.MustCompile(`(?:src|href|from|import)[= ]["'](\./|/dashboard/)([^"']+)["']`)

func TestEveryReferenceLeadsToAFileOfThePage(t *testing.T) {
	all, found := Files(), 0
	err := fs.WalkDir(files, "files", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := files.ReadFile(path)
		for _, m := range reference.FindAllStringSubmatch(string(text), -1) {
			found++
			if all[prefix+m[2]] == nil {
				t.Errorf("%s refers to %s, which does not exist", path, m[2])
			}
		}
		return err
	})
	if err != nil || found < 5 {
		t.Errorf("%d references, %v", found, err)
	}
}
