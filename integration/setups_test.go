package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

// generated returns the output of `ringmain generate config`, with each pair of texts replaced.
func generated(t *testing.T, setup string, replacements ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), currentProgram(t), "generate", "config", setup).Output()
	succeed(t, err)
	text := string(out)
	for i := 0; i < len(replacements); i += 2 {
		if !strings.Contains(text, replacements[i]) {
			t.Fatalf("%q is not in\n%s", replacements[i], text)
		}
		text = strings.Replace(text, replacements[i], replacements[i+1], 1)
	}
	return text
}

// startSetup checks the servers of a generated file, and starts the program with it. It gives the file free ports, and timeouts
// for a busy machine. The file's text is then in head.
func startSetup(t *testing.T, text string) *managedPool {
	t.Helper()
	d := &deployed{t: t, operator: &operator{t, filepath.Join(t.TempDir(), "config.yaml")}}
	d.Server = redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: currentProgram(t), Ready: redistest.AnswersPing, Within: testTimeout,
		Args: func(port int, _ string) ([]string, error) {
			d.http = &ringmain{admin: []string{redistest.FreeAddress(t)}}
			d.head = strings.NewReplacer("127.0.0.1:6380 ", fmt.Sprintf("127.0.0.1:%d ", port), "127.0.0.1:9380 ", d.http.admin[0]+" ",
				"  main:\n", "  main:\n    "+unhurried+"\n",
				"    managed: true ", "    moves: {"+patientPause+"}\n    managed: true ").Replace(text)
			succeed(t, os.WriteFile(d.file, []byte(d.head), 0o600))
			d.must("check", "--servers")
			return []string{"--config", d.file}, nil
		},
	})
	p := &managedPool{t: t, deployed: d, proxies: []*deployed{d}}
	p.awaitServing()
	return p
}

func TestSetupCacheForgetsTheKeysOfADeadServerAndGoesOn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSetup(t, generated(t, "cache", "127.0.0.1:7001", s[0].Addr(), "127.0.0.1:7002", s[1].Addr(), "127.0.0.1:7003", s[2].Addr()))
	storePlain(t, p.Addr())
	expectPlain(t, p.Addr(), s...)
	s[1].Kill()
	p.await("the server is rerouted", func() bool { return p.http.poolState(t).Servers[1].State == "rerouted" })
	p.awaitServing()
	if found := countPlain(t, p.Addr()); found == 0 || found == plainKeys {
		t.Errorf("clients find %d of %d keys", found, plainKeys)
	}
	storePlain(t, p.Addr())
	if found := countPlain(t, p.Addr()); found != plainKeys {
		t.Errorf("clients find %d of %d keys that they have written again", found, plainKeys)
	}
}

func TestSetupDurableKeepsItsKeysThroughGrowthAndADeadPrimary(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	s := startRedis(t, 4, noSyncDelay...)
	p := startSetup(t, generated(t, "durable", "127.0.0.1:7001", s[0].Addr(), "127.0.0.1:7002", s[1].Addr(),
		"127.0.0.1:7003", s[2].Addr(), "127.0.0.1:7004", s[3].Addr()))
	p.awaitCopies(1)
	storePlain(t, p.Addr())
	succeed(t, os.WriteFile(p.file, []byte(strings.Replace(p.head, "# - {name: b", "- {name: b", 1)), 0o600))
	p.prints("done, copied", "reload")
	p.awaitCopies(2)
	primary := p.http.poolState(t).Servers[0].Address
	for _, server := range s {
		if server.Addr() == primary {
			server.Kill()
		}
	}
	p.await("the replica has taken over", func() bool { return p.http.poolState(t).Servers[0].Address != primary })
	p.awaitServing()
	if found := countPlain(t, p.Addr()); found != plainKeys {
		t.Errorf("clients find %d of %d keys", found, plainKeys)
	}
}

// withBlock returns the pass-through file with the block below a comment in place of the hosted server.
func withBlock(text, comment string) string {
	text = regexp.MustCompile(`(?m)^    nodes: .*\n`).ReplaceAllString(text, "")
	return regexp.MustCompile(`(?m)^    # `+comment+`.*\n(    # .*\n)+`).ReplaceAllStringFunc(text, func(block string) string {
		return strings.ReplaceAll(block[strings.IndexByte(block, '\n'):], "    # ", "    ")
	})
}

func TestSetupPassThroughWorksWithEachOfItsBlocks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("hosted", func(t *testing.T) {
		s := redistest.Start(t)
		service := imitate(t, s, "CONFIG", "REPLICAOF")
		p := startSetup(t, generated(t, "pass-through", "${REDIS_URL:-redis://127.0.0.1:6379}", "redis://"+service.Addr()))
		storePlain(t, p.Addr())
		if stored := execute(t, s, "DBSIZE"); stored != int64(plainKeys) {
			t.Errorf("the server has %v keys, want only the %d of the client", stored, plainKeys)
		}
	})
	t.Run("Sentinel", func(t *testing.T) {
		s := redistest.Start(t)
		sentinels := sentineltest.Start(t, 3, map[string]*redistest.Server{"mymaster": s})
		p := startSetup(t, withBlock(generated(t, "pass-through", "127.0.0.1:26379, 127.0.0.1:26380, 127.0.0.1:26381",
			sentinels[0].Addr()+", "+sentinels[1].Addr()+", "+sentinels[2].Addr()), "Sentinel"))
		storePlain(t, p.Addr())
		expectPlain(t, p.Addr(), s)
	})
	t.Run("Redis Cluster", func(t *testing.T) {
		nodes := startNodes(t, 3, 0).nodes
		p := startSetup(t, withBlock(generated(t, "pass-through", "127.0.0.1:7001, 127.0.0.1:7002", nodes[0].Addr()+", "+nodes[1].Addr()),
			"A Redis Cluster"))
		writeEverywhere(t, p.Server)
		for _, node := range nodes {
			if execute(t, node, "DBSIZE") == int64(0) {
				t.Errorf("%s has no keys", node.Addr())
			}
		}
	})
}
