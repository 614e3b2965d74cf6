package redistest

import (
	"os/exec"
	"path/filepath"
	"testing"

	"ringmain/internal/testkit/tier"
)

// StartInDanish is like Start, but the server's Lua sorts "aa" after "z".
func StartInDanish(t testing.TB, options ...string) *Server {
	t.Helper()
	tier.Linux(t)
	tier.All(t, "needs the sources of locales")
	const name = "da_DK.UTF-8"
	folder := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "localedef", "-i", "da_DK", "-f", "UTF-8", filepath.Join(folder, name)).CombinedOutput(); err != nil {
		t.Fatalf("cannot compile the Danish locale: run `make deps`: %v\n%s", err, out)
	}
	p, err := Redis(options...)
	if err != nil {
		t.Fatal(err)
	}
	p.Env = []string{"LOCPATH=" + folder, "LC_ALL=" + name}
	s := StartProgram(t, p)
	if reply, err := s.Do("EVAL", "return 'aa' > 'z'", 0); reply != int64(1) {
		t.Fatalf("the server has not taken the Danish locale: %v, %v", reply, err)
	}
	return s
}
