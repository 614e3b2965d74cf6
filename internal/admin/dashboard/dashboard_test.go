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

func servedRunbooks() string {
	w := httptest.NewRecorder()
	Files()[runbooksPath].ServeHTTP(w, httptest.NewRequest("GET", runbooksPath, nil))
	return w.Body.String()
}

// printedAnchors has the runbooks that findings and alerts link to, by the first release that does. Installed alert rules and proxies
// that are not upgraded yet keep printing them, so never remove one.
var printedAnchors = map[string][]string{
	"0.4.0": {
		"a-node-has-one-copy", "a-server-is-down", "a-server-is-full", "a-server-is-slow", "a-server-stays-dead", "restore-a-backup", "strays",
		"the-store-is-lost",
	},
	"0.5.0": {
		"a-change-does-not-finish", "a-disk-is-full", "a-node-does-not-count-its-writes", "a-replica-keeps-failing", "a-server-is-a-risk",
		"commands-wait", "rebuild-a-replica",
	},
	"0.6.0": {
		"a-certificate-ends-soon", "a-replica-is-slow", "a-script-uses-keys-on-the-wrong-node", "a-server-loads,-copies-or-saves",
		"backups-have-stopped", "clients-use-an-old-password-or-no-tls", "in-the-pods-of-the-chart", "proxies-place-keys-differently",
		"the-number-of-keys-has-fallen", "the-pod-of-a-member-is-down", "the-pod-of-a-server-is-down", "the-store-is-slow", "this-proxy-is-slow",
	},
	"0.7.0": {
		"a-clock-is-wrong", "a-full-disk-has-left-zero-bytes", "a-member-cannot-write", "a-member-has-other-passwords",
		"a-quorum-has-no-majority", "a-quorum-is-at-a-limit", "a-quorum-is-slow", "a-replica-cannot-connect", "a-server-of-a-quorum-is-down",
		"an-append-only-file-is-damaged", "pods-share-a-machine",
	},
}

func TestLinksOfEarlierReleasesLeadToARunbook(t *testing.T) {
	page := servedRunbooks()
	for release, anchors := range printedAnchors {
		for _, anchor := range anchors {
			if !strings.Contains(page, ` id="`+anchor+`">`) {
				t.Errorf("%s links to #%s, which the page lacks", release, anchor)
			}
		}
	}
}

func TestRunbooksUseOnlyMarkdownThatThePageShows(t *testing.T) {
	// An indented block, a link or emphasis that is left over, an escaped bar, or a list without empty lines
	unconverted := regexp.MustCompile("(?m)^.*(`|\\]\\(|\\*\\*|\\\\\\|).*|^(\\d+\\.|-) .*")
	for _, line := range unconverted.FindAllString(servedRunbooks(), -1) {
		t.Errorf("the dashboard would show this as it is written: %s", line)
	}
}
