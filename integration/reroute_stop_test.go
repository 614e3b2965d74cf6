package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// runStopHook runs the preStop hook of the Helm chart for a server. The password is in its file, and the variable has a former one.
func runStopHook(t *testing.T, s *redistest.Server, password string) {
	t.Helper()
	template, err := os.ReadFile("../deploy/helm/ringmain/templates/_stop_cache.tpl")
	succeed(t, err)
	_, script, _ := strings.Cut(string(template), "- |\n")
	script, _, _ = strings.Cut(script, "- {{")
	dir := t.TempDir()
	cli, file := filepath.Join(dir, "cli"), filepath.Join(dir, "password")
	succeed(t, os.WriteFile(cli, fmt.Appendf(nil, "#!/bin/sh\nexec redis-cli -p %d \"$@\"\n", s.Port()), 0o700))
	succeed(t, os.WriteFile(file, []byte(password+"\r\n"), 0o600))
	hook := exec.CommandContext(t.Context(), "sh", "-c", script, cli, "15", file)
	hook.Env = append(os.Environ(), "PASSWORD=former")
	began := time.Now()
	succeed(t, hook.Run())
	lasted := time.Since(began)
	t.Logf("the hook has taken %v", lasted.Round(time.Millisecond))
	if lasted >= 20*time.Second {
		t.Error("the hook has waited until its limit")
	}
}

func TestAnnouncedStopOfACachesServerFailsNoCommand(t *testing.T) {
	tier.Long(t)
	stopCachesServerUnderLoad(t, newRaftMembers(t, 3).inFleet)
}

func TestAnnouncedStopOfACachesServerFailsNoCommandWithEtcd(t *testing.T) {
	tier.Variant(t, "another store")
	stopCachesServerUnderLoad(t, inFleet(redistest.StartEtcd(t)))
}

// After the chart's hook, the server is as silent as a deleted Pod, and then restarts from an old dump.
func stopCachesServerUnderLoad(t *testing.T, member option) {
	tier.Needs(t, tier.Turn)
	const password = "secret"
	list := startRedis(t, 3, "requirepass", password)
	pool := func(c *config.Config) {
		p := mainPool(c)
		p.OnNodeDown, p.HandOver, p.Auth.Password = "reroute", true, config.NewSecret(password)
		p.Timeouts.Reroute = 0 // waiting would hide an outage
		c.MayForget = []string{"queue*"}
	}
	var addresses []string
	for range 3 {
		addresses = append(addresses, start(t, servers(list...), pool, member).Addr())
	}
	follower := start(t, servers(list...), pool, inFleet(nil), withAdminToken)
	addresses = append(addresses, follower.Addr())
	for _, address := range addresses {
		eventually(t, "all keys are served", func() bool { return refusals(t, address) == 0 })
	}
	load := ledger.New(ledger.Options{Addr: addresses[0], Others: addresses[1:], Actors: 8, Pairs: 30, Seed: 1,
		Classify: func(string) ledger.Outcome { return ledger.Unexpected }})
	t.Cleanup(load.Close)
	succeed(t, load.Fill(testTimeout))
	stopping := list[1]
	saver := dial(t, stopping.Addr())
	expect(t, "AUTH", saver.do("AUTH", password), "+OK\r\n")
	expect(t, "SAVE", saver.do("SAVE"), "+OK\r\n")
	var subscribers, workers []*wire
	for i := range 8 { // some are on each server
		subscriber, worker := dial(t, addresses[i%len(addresses)]), dial(t, addresses[i%len(addresses)])
		subscriber.do("SUBSCRIBE", fmt.Sprint("channel", i))
		succeed(t, worker.write([]byte(array("BLPOP", fmt.Sprint("queue", i), "0"))))
		subscribers, workers = append(subscribers, subscriber), append(workers, worker)
	}
	sender := dial(t, follower.Addr())
	receives := func(w *wire, words ...string) {
		t.Helper()
		got, err := w.receive()
		succeed(t, err)
		expect(t, "what a waiting client gets", got, array(words...))
	}

	load.Begin()
	runStopHook(t, stopping, password)
	succeed(t, stopping.Stop())
	time.Sleep(3500 * time.Millisecond) // a command that still went there would fail at the kill
	follower.awaitTopLine(t, "notice", "Node b of pool main is out for a planned stop")
	for i, w := range subscribers { // they last until the server returns
		channel := fmt.Sprint("channel", i)
		sender.do("PUBLISH", channel, "news")
		receives(w, "message", channel, "news")
	}
	stopping.Kill()
	succeed(t, stopping.Restart())
	eventuallyWithin(t, 2*testTimeout, "the server is in use", func() bool { return follower.poolState(t).Servers[1].State == "up" })
	reads := load.Reads.Load()
	eventually(t, "the load goes on", func() bool { return load.Reads.Load() > reads+leastReads })
	load.End()

	succeed(t, load.Read(testTimeout))
	checkLedger(t, load)
	for i, w := range workers {
		queue := fmt.Sprint("queue", i)
		sender.do("RPUSH", queue, "job")
		receives(w, queue, "job")
	}
}
