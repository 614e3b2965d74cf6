//go:build unix

package admin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"ringmain/internal/admin/findings"
	"ringmain/internal/state/advice"
)

func TestAdviceNamesTheServersClientWhereItIsInstalled(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for _, isInstalled := range []bool{false, true} {
		r := readingAt(10, reporting("a", findings.ServerReading{Slow: &findings.Slowness{Own: 1}}))
		r.HasServerCLI, r.Reloads.LastFailed = hasServerCLI(), true
		list := findings.Diagnose(r, r) // one with a command for the server, and one with a command for the shell
		if strings.Contains(list[0].Action, advice.ServerCLI) != isInstalled || strings.Contains(list[1].Action, advice.ServerCLI) {
			t.Errorf("installed %v: %+v", isInstalled, list)
		}
		if err := os.WriteFile(filepath.Join(dir, advice.ServerCLI), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

func TestStatusIsSharedUnlessARequestAsksForANewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		computed := 0
		a := New(Options{Operator: &fakeOperator{}, Servers: serversNamed(), StaleCredentials: func() []findings.StaleCredential {
			computed++
			return nil
		}})
		for i, step := range []struct {
			query string
			want  int
		}{{"", 1}, {"", 1}, {"?cached=false", 2}, {"", 2}} {
			if get(a, "/api/status"+step.query); computed != step.want {
				t.Errorf("after request %d, the status was computed %d times, want %d", i, computed, step.want)
			}
		}
	})
}
