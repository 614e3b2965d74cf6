package integration

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// startCacheSidecars starts a quorum, and two sidecars from variables for a cache with these URLs.
func startCacheSidecars(t *testing.T, nodes string) []*envProxy {
	t.Helper()
	tier.Needs(t, tier.Quiet, tier.Starved)
	quorum := startRedis(t, 3, "appendonly", "yes", "appendfsync", "always")
	first := &envProxy{t: t, variables: map[string]string{"RINGMAIN_NODES": nodes, "RINGMAIN_QUORUM": urlsOf(quorum...), "RINGMAIN_REROUTE": "true"}}
	path, err := binary()
	succeed(t, err)
	initialise := exec.CommandContext(t.Context(), path, "quorum", "init", "--at-once", "--wait", "1m")
	initialise.Env = append(os.Environ(), first.environment()...)
	if out, err := initialise.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	sidecars := []*envProxy{startEnvProxy(t, first.variables), startEnvProxy(t, first.variables)}
	for _, p := range sidecars {
		p.awaitText("status", allIsWell)
	}
	return sidecars
}

func TestCacheKeepsItsKeysWhenTLSIsTurnedOnAtAnotherPort(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	certs, cache := newTestCerts(t), startRedis(t, 3)
	sidecars := startCacheSidecars(t, urlsOf(cache...))
	storePlainThrough(t, sidecars[0])
	var urls, rows []string
	for _, s := range cache {
		address := redistest.FreeAddress(t)
		_, port, _ := net.SplitHostPort(address)
		_, err := s.Do("CONFIG", "SET", "tls-cert-file", certs.cert, "tls-key-file", certs.key, "tls-auth-clients", "no", "tls-port", port)
		succeed(t, err)
		urls, rows = append(urls, "rediss://"+address+"?ssl_ca_certs="+certs.ca), append(rows, s.Addr()+" "+address+" 1 up")
	}

	sidecars[0].restartWith(strings.Join(urls, ","))
	expectPlainThrough(t, sidecars...)
	if out, err := sidecars[0].command("check", "--servers"); err != nil || strings.Contains(out, cache[0].Addr()) {
		t.Errorf("check needs the plain port: %v\n%s", err, out)
	}
	for i, p := range sidecars {
		_, err := p.Do("SET", "shared", i)
		succeed(t, err)
		if got, err := sidecars[1-i].Do("GET", "shared"); fmt.Sprint(got) != fmt.Sprint(i) {
			t.Fatalf("the other sidecar reads %v, %v, want %d", got, err, i)
		}
	}

	succeed(t, sidecars[1].Terminate(testTimeout))
	var direct []*redistest.Conn // these outlast the plain ports
	for _, s := range cache {
		c, err := redistest.Dial(s.Addr(), 0)
		succeed(t, err)
		defer c.Close()
		direct = append(direct, c)
		_, err = c.Do("CONFIG", "SET", "port", 0)
		succeed(t, err)
	}
	sidecars[1].variables["RINGMAIN_NODES"] = strings.Join(urls, ",")
	succeed(t, sidecars[1].Restart())
	for _, p := range sidecars {
		p.awaitText("servers", rows...)
		p.awaitText("status", allIsWell)
	}
	expectPlainThrough(t, sidecars...)
	for i := range 30 {
		key := fmt.Sprint("explained", i)
		_, err := sidecars[0].Do("SET", key, 1)
		succeed(t, err)
		home := slices.IndexFunc(direct, func(c *redistest.Conn) bool {
			n, err := c.Do("EXISTS", key)
			succeed(t, err)
			return n == int64(1)
		})
		if out, err := sidecars[0].command("explain", key); err != nil || !regexp.MustCompile(`(?m)^server +"`+cache[home].Addr()).MatchString(out) {
			t.Fatalf("%s is on %s, but explain says: %v\n%s", key, cache[home].Addr(), err, out)
		}
	}
}

func TestCommandOfTheStatusReplacesALostCacheAndKeepsLocksAndNumbers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	lost, next := startRedis(t, 3), startRedis(t, 3)
	sidecars := startCacheSidecars(t, urlsOf(lost...))
	p, outdated := sidecars[0], sidecars[1]
	reply := func(p *envProxy, args ...any) (text string) {
		eventually(t, fmt.Sprint(args, " succeeds"), func() bool {
			got, err := p.Do(args...)
			text = fmt.Sprint(got)
			return err == nil
		})
		return text
	}
	reply(p, "SET", "key", "old")
	reply(p, "SET", "lock:report", "me", "NX", "PX", 120_000)
	reply(p, "INCRBY", "counter:invoices", 4711)
	counted, fence := reply(p, "GET", "counter:invoices"), reply(p, "RINGMAIN.FENCE", "lock:report", "me")

	p.restartWith(urlsOf(next...))
	if out, err := p.command("servers", "reset", "--yes"); err == nil || !strings.Contains(out, "still reaches a majority") {
		t.Fatalf("while the servers run: %v\n%s", err, out)
	}
	for _, s := range lost {
		s.Kill()
	}
	var commands [][]string
	p.awaitOutput("a command", func(out string) bool {
		commands = regexp.MustCompile("`ringmain ([^`]*) --yes`").FindAllStringSubmatch(out, -1)
		return len(commands) == 1
	}, "status")
	command := strings.Fields(commands[0][1])
	p.awaitText(commands[0][1], "would give up", "Nothing has changed")
	if _, err := p.Do("GET", "key"); err == nil {
		t.Fatal("the cache serves after the preview")
	}
	if out, err := p.command(append(command, "--yes")...); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	storePlainThrough(t, p)
	expectPlainThrough(t, outdated)
	got := []string{reply(outdated, "EXISTS", "key"), reply(outdated, "GET", "lock:report"), reply(p, "RINGMAIN.FENCE", "lock:report", "me"),
		reply(outdated, "GET", "counter:invoices")}
	if fmt.Sprint(got[:2], got[3]) != fmt.Sprint([]string{"0", "me"}, counted) || len(got[2]) < len(fence) || len(got[2]) == len(fence) && got[2] < fence {
		t.Errorf("the key, the lock, its number and the counter are %q, want 0, me, at least %s, and %s", got, fence, counted)
	}
}
