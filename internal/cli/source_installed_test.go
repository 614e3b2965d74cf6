//go:build linux || darwin

package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/admin/findings"
	"ringmain/internal/config"
)

// moveToInstalled makes the config.yaml of the current folder the installed file, and changes to an empty folder. It returns the former.
func moveToInstalled(t *testing.T) (dir string) {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(InstalledVariable, filepath.Join(dir, "config.yaml"))
	t.Chdir(t.TempDir())
	return dir
}

func expectPrinted(t *testing.T, wantCode int, want, line string) {
	t.Helper()
	if code, stdout, stderr := callHere(t, strings.Fields(line)...); code != wantCode || !strings.Contains(stdout+stderr, want) {
		t.Errorf("%s: exit code %d, and no %q in %s%s", line, code, want, stdout, stderr)
	}
}

func TestCommandsFindTheInstalledFileLast(t *testing.T) {
	call(t, twoPools, "check")
	dir := moveToInstalled(t)
	expectPrinted(t, ExitOK, dir+"/config.yaml is valid", "check")
	expectPrinted(t, ExitOK, "sessions", "explain session:1")
	expectPrinted(t, ExitError, "no quorum", "quorum init q")
	expectPrinted(t, ExitUsage, dir, "config")
	t.Setenv("RINGMAIN_CLIENT_PASSWORD", "secret")
	expectPrinted(t, ExitError, "RINGMAIN_CLIENT_PASSWORD is not used, because the configuration is in "+dir, "check")
	t.Setenv("RINGMAIN_CLIENT_PASSWORD", "")

	expectPrinted(t, ExitError, "no such file", "check --config config.yaml")
	expectPrinted(t, ExitOK, "the configuration is valid", "check --offline --node 127.0.0.1:1")
	if _, stdout, _ := call(t, "pools: {main: {embedded: 1}}", "check"); !strings.HasPrefix(stdout, "config.yaml is valid") {
		t.Errorf("with a file in the current folder: %s", stdout)
	}
	t.Chdir(t.TempDir())
	t.Setenv("RINGMAIN_NODES", "127.0.0.1:1")
	expectPrinted(t, ExitOK, "the configuration is valid", "check --offline")
}

func TestServeLeavesTheInstalledFileToTheService(t *testing.T) {
	call(t, twoPools, "check")
	dir := moveToInstalled(t)
	flags := NewFlags(Command{}, io.Discard, io.Discard)
	source := flags.ConfigToServe()
	flags.Parse(nil)
	cfg, _, err := source.Load(t.Context())
	if err != nil || cfg.Pools["main"].Embedded == 0 || !strings.Contains(strings.Join(cfg.Notes, ""), dir) {
		t.Errorf("%+v, %v", cfg, err)
	}
}

func TestInstalledTokenOnlyMattersWhereItIsRequired(t *testing.T) {
	for required, code := range map[string]int{token: ExitError, "": ExitOK} {
		startAPI(t, &fakeOperator{only: "main"}, required, token)
		dir := moveToInstalled(t)
		expectPrinted(t, ExitOK, "drained", "drain a")
		file := filepath.Join(dir, "config.yaml")
		text, _ := os.ReadFile(file)
		for _, path := range []string{"absent", "'${ONLY_THE_SERVICE_HAS_THIS}/token'"} {
			if err := os.WriteFile(file, []byte(strings.Replace(string(text), ": token", ": "+path, 1)), 0o600); err != nil {
				t.Fatal(err)
			}
			for _, line := range []string{"status", "servers", "move", "probe live"} {
				expectPrinted(t, ExitOK, "", line)
			}
			expectPrinted(t, code, map[int]string{ExitError: "admin.token_file"}[code], "drain a")
		}
	}
}

func TestUnreadableFilesAskForSudo(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root can read all files")
	}
	forbid := func(path string) {
		path, _ = filepath.Abs(path)
		if err := os.Chmod(path, 0); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.Chmod(path, 0o700) })
	}
	startAPI(t, &fakeOperator{only: "main"}, token, token)
	forbid("token")
	dir := moveToInstalled(t)
	expectPrinted(t, ExitOK, findings.AllIsWell, "status")
	for _, line := range []string{"drain a", "reload", "check", "explain k", "quorum init q", "top --keys"} {
		expectPrinted(t, ExitError, "run it with sudo", line)
	}
	forbid(dir)
	expectPrinted(t, ExitError, "run it with sudo", "check")
	forbid(".")
	expectPrinted(t, ExitError, "run it with sudo", "status")
}

func TestBrokenInstalledFileDoesNotSilentlySelectTheDefaultAddress(t *testing.T) {
	for text, want := range map[string]string{
		"admin: {address: '127.0.0.1:1', tokn: x}":                                         "127.0.0.1:1",
		"pools: [\nadmin:\n# address: h:2\n\n  probe_address: h:3\n  address: 127.0.0.1:1": "127.0.0.1:1",
		"admin: {address: '${ONLY_THE_SERVICE_HAS_THIS}:1'}":                               "",
		"admin: {}\nlisteners: [{address: 'h:2'":                                           config.Default().Admin.Address,
	} {
		call(t, text, "check", "--offline")
		moveToInstalled(t)
		var stderr strings.Builder
		flags := NewFlags(Command{}, io.Discard, &stderr)
		o, err := newOperator(flags, &Source{file: config.File{Path: installedPath()}, isInstalled: true})
		if (err != nil) != (want == "") || err == nil && (o.address != want || !strings.Contains(stderr.String(), want)) {
			t.Errorf("%q: %+v, %v, and the warning %q", text, o, err, &stderr)
		}
	}
}
