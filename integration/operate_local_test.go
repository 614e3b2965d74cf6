//go:build linux

package integration

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// startWithoutToken runs the program as a user, or as that of the test if user is nil. Its folder and a copy of the program in it
// are open to all users. pools follows the addresses in the configuration.
func startWithoutToken(t *testing.T, user *syscall.Credential, pools string) (command func(user *syscall.Credential, args ...string) *exec.Cmd) {
	t.Helper()
	built, err := binary()
	succeed(t, err)
	dir, err := os.MkdirTemp("", "ringmain")
	succeed(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	succeed(t, os.Chmod(dir, 0o755))
	path, file := filepath.Join(dir, "ringmain"), filepath.Join(dir, "config.yaml")
	succeed(t, exec.Command("install", built, path).Run()) // a file that this process has open for writing could not be executed
	succeed(t, os.WriteFile(file, fmt.Appendf(nil, "listeners: ['127.0.0.1:0']\nadmin: {address: '%s'}\n%s", redistest.FreeAddress(t), pools), 0o600))
	succeed(t, os.Chmod(file, 0o644))
	command = func(user *syscall.Credential, args ...string) *exec.Cmd {
		cmd := exec.Command(path, args...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: user}
		return cmd
	}
	proxy := command(user)
	succeed(t, proxy.Start())
	t.Cleanup(func() { _, _ = proxy.Process.Kill(), proxy.Wait() })
	eventually(t, "Ringmain is ready", func() bool { return command(nil, "probe", "ready").Run() == nil })
	return command
}

func TestOnlyRootAndRingmainsUserOperateItWithoutToken(t *testing.T) {
	t.Parallel()
	own, other := &syscall.Credential{Uid: 54321, Gid: 54321}, &syscall.Credential{Uid: 54322, Gid: 54321}
	probe := exec.Command("true")
	probe.SysProcAttr = &syscall.SysProcAttr{Credential: own}
	if err := probe.Run(); err != nil {
		tier.All(t, "needs root")
		t.Fatalf("only root can start programs as other users: %v", err)
	}
	command := startWithoutToken(t, own, "pools: {main: {embedded: 1}}\n")
	for user, want := range map[*syscall.Credential]string{nil: "reloaded", own: "reloaded", other: "run the command with sudo"} {
		if out, err := command(user, "reload").CombinedOutput(); (err != nil) != (user == other) || !strings.Contains(string(out), want) {
			t.Errorf("user %v: %v, %s", user, err, out)
		}
	}
}

// The operator follows the advice of each refusal, which must be enough.
func TestServersChangeByEditAndReloadWithoutToken(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	u := startUpgradable(t, fmt.Sprintf("pools:\n  main:\n    nodes:\n      - {name: a, address: '%s'}\n      - {name: b, address: '%s'}\n", list[0].Addr(), list[1].Addr()))
	u.change(t, ", token_file: token", "")
	succeed(t, syscall.Kill(u.pid, syscall.SIGHUP))
	eventually(t, "the token is gone", func() bool { return u.count(t, "configuration reloaded") == 1 })
	u.upgrade(t)
	refusal := func(before, after string, args ...string) string {
		t.Helper()
		err := u.operate(t, args...)
		_, advice, _ := strings.Cut(fmt.Sprint(err), before)
		advice, _, found := strings.Cut(advice, after)
		if !found {
			t.Fatalf("%q: %v", args, err)
		}
		return advice
	}
	node := "      - " + refusal("configuration: add ", " to pools.main.nodes, then run ringmain reload", "servers", "main", "add", "c", list[2].Addr()) + "\n"
	c := dial(t, u.Addr())
	for i := range 50 {
		expect(t, "SET", c.do("SET", fmt.Sprint("k", i), "old"), "+OK\r\n")
	}
	u.change(t, "    nodes:\n", "    nodes:\n"+node)
	force := strings.Fields(refusal("nevertheless, run ringmain ", "\n", "reload"))
	succeed(t, u.operate(t, force...))
	u.change(t, node, "")
	succeed(t, u.operate(t, strings.Fields(refusal("delete them with ringmain ", ", then reload again", "reload"))...))
	succeed(t, u.operate(t, "reload")) // the server that leaves is empty

	response, err := http.Post("http://"+u.admin+"/api/reload", "", nil)
	succeed(t, err)
	succeed(t, response.Body.Close())
	expect(t, "a reload over TCP", response.Status, "403 Forbidden")
}
