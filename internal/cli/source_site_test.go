//go:build linux || darwin

package cli

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/state/advice"
)

func enterChart(t *testing.T) {
	t.Setenv(advice.ReleaseVariable, "shop")
	t.Setenv("POD_NAMESPACE", "prod")
	t.Setenv("POD_NAME", "shop-ringmain-1")
}

func TestChartsVariablesOnlyGetANoteIfTheyAreInvalid(t *testing.T) {
	t.Chdir(t.TempDir())
	enterChart(t)
	for namespace, notes := range map[string]int{"prod": 0, "": 1, "a b": 1} {
		t.Setenv("POD_NAMESPACE", namespace)
		flags := NewFlags(Command{}, io.Discard, io.Discard)
		source := flags.ConfigToServe()
		flags.Parse(nil)
		if len(source.notes) != notes || source.Site().InChart() != (notes == 0) || source.hasInline {
			t.Errorf("%q: %q", namespace, source.notes)
		}
	}
}

func TestErrorsInTheChartNameThePodsFile(t *testing.T) {
	t.Chdir(t.TempDir())
	enterChart(t)
	expectPrinted(t, ExitError, "In this Pod, add --config /etc/ringmain/member.yaml.", "check")
}

func TestErrorsInAPodNeedNoShell(t *testing.T) {
	call(t, "admin: {address: '127.0.0.1:0'}\n"+twoPools, "check")
	moveToInstalled(t)
	t.Setenv("KUBERNETES_SERVICE_HOST", "set")
	flags := NewFlags(Command{}, io.Discard, io.Discard)
	source := flags.ConfigToServe()
	flags.Parse(nil)
	_, _, stderr := callHere(t, "status")
	texts := []string{stderr, strings.Join(source.notes, " "), (&topLoad{site: source.Site()}).keysCommand()}
	for _, token := range []string{"", "secret"} {
		o := &operator{site: source.Site(), file: installedPath(), token: token}
		texts = append(texts, o.unreachable(io.EOF).Error(), o.aboutToken(http.StatusUnauthorized), o.aboutToken(http.StatusForbidden))
	}
	for _, text := range texts {
		if text == "" || regexp.MustCompile(`systemctl|sudo|SIGHUP`).MatchString(text) {
			t.Errorf("%q", text)
		}
	}
}
