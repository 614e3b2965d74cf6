//go:build linux

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestUpgradeKeepsTheKeysOfAPromotedReplica(t *testing.T) {
	tier.Needs(t, tier.Race)
	list := startRedis(t, 3)
	u := startUpgradable(t, fmt.Sprintf("topology: {sole_proxy: true}\npools: {main: {on_node_down: reroute, %s, nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}, {name: c, address: '%s'}]}}\n",
		slowChecks, list[0].Addr(), list[1].Addr(), list[2].Addr()))
	eventually(t, "all keys are served", func() bool { return setAll(t, u.Addr(), "kept") == 0 })
	replica := replicaOf(t, list[1])
	failOver(t, list[1], replica)
	u.change(t, list[1].Addr(), replica.Addr())
	u.upgrade(t)
	eventually(t, "all keys are still there", func() bool { return countValues(t, u.Addr(), "kept") == fleetKeys })
}

// Only the new process can read the new file: the file needs an environment variable, and the installed program is now a script
// that sets it.
func TestUpgradeWithAFileThatOnlyTheNewProcessReadsMovesNoKeys(t *testing.T) {
	list := startRedis(t, 2)
	path, err := binary()
	succeed(t, err)
	installed := filepath.Join(t.TempDir(), "ringmain")
	succeed(t, os.Symlink(path, installed))
	u := &upgradable{admin: redistest.FreeAddress(t)}
	u.Server = redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: installed, Ready: redistest.AnswersPing,
		Args: func(port int, dir string) ([]string, error) {
			text := fmt.Sprintf("listeners: ['127.0.0.1:%d']\nadmin: {address: '%s'}\nloops: 2\npools: {main: {nodes: ['%s']}}\n", port, u.admin, list[0].Addr())
			return []string{"--config", "config.yaml"}, os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(text), 0o600)
		},
	})
	u.track(t)
	executeOn(t, list[1], []string{"SET", "key", "old"})
	expect(t, "SET", dial(t, u.Addr()).do("SET", "key", "new"), "+OK\r\n")
	succeed(t, os.Remove(installed))
	succeed(t, os.WriteFile(installed, []byte("#!/bin/sh\nNEW_SETTING=2 exec '"+path+"' \"$@\"\n"), 0o700))
	u.change(t, "loops: 2", "loops: ${NEW_SETTING}")
	u.change(t, list[0].Addr(), list[1].Addr())
	u.failToUpgrade(t, "Upgrade with the new settings alone")
	u.change(t, list[1].Addr(), list[0].Addr())
	u.upgrade(t)
	expect(t, "GET", dial(t, u.Addr()).do("GET", "key"), bulk("new"))
}

func TestAnUpgradeIsRefusedIfTheNewProcessWouldNotFindTheKeys(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.write(nodesAt(s[1]))
	succeed(t, syscall.Kill(p.Pid(), syscall.SIGUSR2))
	eventually(t, "it is refused", func() bool { return strings.Contains(p.Log(), "would not find the keys") })
	expectPlain(t, p.Addr(), s[0])
}
