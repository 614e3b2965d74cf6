package integration

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// startFromFlags runs the program without a file. command runs another command with the same flags, and returns its output.
func startFromFlags(t *testing.T, urls ...string) (proxy *redistest.Server, admin string, command func(...string) (string, error)) {
	t.Helper()
	path, err := binary()
	succeed(t, err)
	var flags []string
	proxy = redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: path, Ready: redistest.AnswersPing,
		Args: func(port int, _ string) ([]string, error) {
			admin = redistest.FreeAddress(t)
			flags = []string{"--allow-open", "--listen", fmt.Sprint("127.0.0.1:", port), "--admin", admin}
			for _, url := range urls {
				flags = append(flags, "--node", url)
			}
			return flags, nil
		},
	})
	return proxy, admin, func(args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), path, append(args, flags...)...).CombinedOutput()
		return string(out), err
	}
}

// writeEverywhere writes enough keys to reach every server.
func writeEverywhere(t *testing.T, proxy *redistest.Server) {
	t.Helper()
	for i := range 60 {
		eventually(t, "a key can be written", func() bool {
			_, err := proxy.Do("SET", fmt.Sprint("key:", i), i)
			return err == nil
		})
	}
}

func TestSidecarFromURLsServesAndShowsNoPassword(t *testing.T) {
	servers := []*redistest.Server{redistest.Start(t), redistest.Start(t)}
	var urls []string
	for _, s := range servers {
		_, err := s.Do("ACL", "SETUSER", "app@shop", "on", ">hunter2,/%", "~*", "&*", "+@all")
		succeed(t, err)
		urls = append(urls, "redis://app%40shop:hunter2%2C/%25@"+s.Addr()+"/3")
	}
	proxy, admin, command := startFromFlags(t, urls...)
	writeEverywhere(t, proxy)
	for _, s := range servers {
		keys, _ := s.Do("INFO", "keyspace")
		clients, _ := s.Do("CLIENT", "LIST")
		if !strings.Contains(fmt.Sprint(keys), "db3:") || !strings.Contains(fmt.Sprint(clients), "user=app@shop") {
			t.Errorf("%s has\n%v\n%v", s.Addr(), keys, clients)
		}
	}
	response, err := http.Get("http://" + admin + "/api/config")
	succeed(t, err)
	defer response.Body.Close()
	shown, err := io.ReadAll(response.Body)
	if err != nil || !strings.Contains(string(shown), servers[0].Addr()) {
		t.Errorf("/api/config: %s (%v)", shown, err)
	}
	all := string(shown)
	for _, line := range []string{"check", "explain key", "config", "probe live", "plan", "plan --json", "reload"} {
		out, err := command(strings.Fields(line)...)
		if all += out; err != nil {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
	if all += proxy.Log(); strings.Contains(all, "hunter2") {
		t.Errorf("the password is in\n%s", all)
	}
}

func TestSidecarRecognisesARedisCluster(t *testing.T) {
	cluster := startNodes(t, 3, 0)
	proxy, _, command := startFromFlags(t, "redis://"+cluster.nodes[0].Addr())
	writeEverywhere(t, proxy)
	eventually(t, "the file has the cluster", func() bool {
		out, err := command("config")
		return err == nil && strings.Contains(out, "discovery: cluster")
	})
	separate := redistest.Start(t)
	eventually(t, "a mix of kinds is refused", func() bool {
		out, err := command("config", "--node", separate.Addr())
		return err != nil && strings.Contains(out, separate.Addr()+" does not")
	})

	relay := redistest.StartRelay(t, cluster.nodes[1].Addr())
	relay.Down()
	early, _, _ := startFromFlags(t, "redis://"+relay.Addr())
	succeed(t, relay.Up())
	writeEverywhere(t, early) // although it has started before its node
}
