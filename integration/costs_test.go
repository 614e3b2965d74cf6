package integration

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const (
	unmanagedPool = "managed: false"
	// undeclaredScript keeps a list under a name that it does not declare.
	undeclaredScript = "return redis.call('RPUSH', KEYS[1] .. ':jobs', 'job')"
	parted           = "keys that were recently used together"
	confirmation     = "ringmain reload --force"
)

// startPlain starts a proxy whose pool is not managed.
func startPlain(t *testing.T, nodes []string) *deployed {
	t.Helper()
	d := deployWith(t, currentProgram(t), soleProxy, nodes, unmanagedPool)
	d.await("the proxy serves all keys", func() bool { _, err := d.Do("DBSIZE"); return err == nil })
	return d
}

// statusText returns the body of /api/status.
func (d *deployed) statusText() string {
	d.t.Helper()
	_, body := getWithHeader(d.t, "http://"+d.http.admin[0]+"/api/status", nil)
	return body
}

func (d *deployed) reports(texts ...string) {
	d.t.Helper()
	for _, text := range texts {
		d.await("the status has "+text, func() bool { return strings.Contains(d.statusText(), text) })
	}
}

// getWithHeader sends a GET with headers.
func getWithHeader(t *testing.T, url string, header http.Header) (status int, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	succeed(t, err)
	if header != nil {
		request.Header = header
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	succeed(t, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	succeed(t, err)
	return response.StatusCode, string(text)
}

func lacks(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(out, text) {
			t.Errorf("%q is in:\n%s", text, out)
		}
	}
}

func TestADurablePoolPartsKeysOfScriptsOnlyAfterAConfirmation(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	execute(t, p.Server, "EVAL", undeclaredScript, 1, "queue")
	p.write(nodesAt(s...))
	p.prints("A reload would be refused", "plan")
	p.refuses(parted, "reload")

	p.hangUp()
	p.expects(confirmation)
	p.reports(`"unconfirmed"`, confirmation)

	p.Kill()
	succeed(t, p.Restart())
	p.awaitServing()
	p.expects(confirmation)
	p.refuses(parted, "reload")
	expectNoKeys(t, s[1])

	p.prints(parted, "reload", "--force")
	p.uses(nodesAt(s...))
	if n := countPlain(t, p.Addr()); n != plainKeys {
		t.Errorf("clients find %d keys", n)
	}
}

func TestARestartWithANewFileKnowsThatKeysWereUsedTogether(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	expectReplies(t, dial(t, p.Addr()), [2]string{"MULTI", "+OK"}, [2]string{"SET a 1", "+QUEUED"}, [2]string{"SET b 1", "+QUEUED"})
	p.write(nodesAt(s...))
	succeed(t, p.Terminate(testTimeout))
	succeed(t, p.Restart())
	p.awaitServing()
	p.expects(confirmation)
	p.lists(nodesAt(s[0]))
}

func TestAConfirmedMoveBeginsAgainAfterAKill(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	execute(t, p.Server, "EVAL", undeclaredScript, 1, "queue")
	p.write(nodesAt(s...), "moves: {rate: 20, "+patientPause+"}")
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = p.runWithin(6*testTimeout, "reload", "--force") // it fails with the proxy
	}()
	p.awaitMove("keys are being copied", func(s *move.Status) bool { return s.Copied > 0 })
	p.Kill()
	<-ended
	p.write(nodesAt(s...))
	succeed(t, p.Restart())
	p.uses(nodesAt(s...))
}

func TestKeysThatStayTogetherNeedNoConfirmation(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 4)
	p := startSole(t, durablePool, nodesAt(s[0], s[1]))
	storePlain(t, p.Addr())
	first := keysOnServers(t, s[:1], 0)
	p.change(nodesAt(s[:3]...))
	staying := keysOnServers(t, s[:1], 0)
	leaving := first[slices.IndexFunc(first, func(key string) bool { return !slices.Contains(staying, key) })]
	p.change(nodesAt(s[0], s[1]))

	execute(t, p.Server, "EVAL", undeclaredScript, 1, "{queue}")
	execute(t, p.Server, "RENAMENX", staying[0], staying[1])
	lacks(t, p.change(nodesAt(s[:3]...)), parted)
	p.change(nodesAt(s[0], s[1]))

	execute(t, p.Server, "RENAMENX", staying[0], leaving)
	p.write(nodesAt(s[:3]...))
	p.prints(fmt.Sprintf("%q and %q", staying[0], leaving), "plan")
	p.refuses("by command renamenx", "reload")

	p.write(nodesAt(s[0], s[1]))
	p.acceptUndeclared()
	execute(t, p.Server, "EVAL", undeclaredScript, 1, "queue")
	lacks(t, p.change(nodesAt(s[3], s[1])), parted) // all keys of a go to one server
}

func TestOtherPoolsWarnOfPartedKeysAndGoOn(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, cachePool, nodesAt(s[0]))
	execute(t, p.Server, "EVAL", undeclaredScript, 1, "queue")
	p.write(nodesAt(s...))
	lacks(t, p.prints(parted, "reload"), confirmation)
	p.uses(nodesAt(s...))
}

func TestAFleetPartsKeysOfAFollowersClientsOnlyAfterAConfirmation(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	s := startRedis(t, 3)
	p := startManagedFleet(t, durablePool, nodesAt(s[0]))
	execute(t, p.proxies[3].Server, "EVAL", undeclaredScript, 1, "queue")
	execute(t, s[0], "SCRIPT", "LOAD", limiterScript)
	add := []string{"servers", "main", "add", "b", s[1].Addr()}
	p.await("the member knows the use", func() bool { return strings.Contains(p.prints("NOSCRIPT", add...), parted) })
	p.refuses("ringmain servers main add b "+s[1].Addr()+" --yes --force", append(add, "--yes")...)

	p.write(nodesAt(s[:2]...))
	for _, d := range p.proxies {
		d.hangUp()
	}
	for _, d := range p.proxies[:3] {
		d.expects(confirmation)
	}
	p.refuses(parted, "reload")
	p.lists(nodesAt(s[0]))
	other := slices.IndexFunc(p.proxies, func(d *deployed) bool { return !d.http.poolState(t).View.Decides })
	p.proxies[other].prints(parted, "reload", "--force")
	p.uses(nodesAt(s[:2]...))

	p.prints(parted, "servers", "main", "add", "c", s[2].Addr(), "--yes", "--force")
	p.lists(nodesAt(s...))
}

// startSingleCluster starts a Redis Cluster of one node, and returns the settings that name it.
func startSingleCluster(t *testing.T) (node *redistest.Server, settings []string) {
	t.Helper()
	node = startNode(t)
	execute(t, node, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
	eventually(t, "the cluster works", func() bool { _, err := node.Do("DEL", "k"); return err == nil })
	return node, []string{"discovery: cluster", "nodes: ['" + node.Addr() + "']"}
}

func TestTheWayBackFromAClusterNeedsAConfirmation(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 1)
	_, cluster := startSingleCluster(t)
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	p.change(nil, cluster...)
	startFails := func(text string) {
		t.Helper()
		p.write(nodesAt(s...))
		succeed(t, p.Terminate(testTimeout))
		p.refuses(text, "serve")
		p.write(nil, cluster...)
		succeed(t, p.Restart())
		p.awaitServing()
	}
	startFails("its keys have moved to a Redis Cluster")

	p.write(nodesAt(s...))
	p.refuses(fmt.Sprintf("about %d keys (100%%) will be missing", plainKeys), "reload")
	p.expects(confirmation)
	startFails("a reload of this file was refused")
	if n := countPlain(t, p.Addr()); n != plainKeys {
		t.Errorf("clients find %d keys", n)
	}

	p.write(nodesAt(s...))
	p.prints("will be missing", "reload", "--force")
	p.restart()
}

func TestConfirmingPartedKeysStillMovesThemToACluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s, cluster := startRedis(t, 1), startNodes(t, 3, 0)
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	execute(t, p.Server, "EVAL", undeclaredScript, 1, "queue")
	p.write(nil, "discovery: cluster", "nodes: ['"+cluster.nodes[0].Addr()+"']")
	p.refuses(parted, "reload")
	lacks(t, p.prints(parted, "reload", "--force"), "missing")
	if n := countPlain(t, p.Addr()); n != plainKeys {
		t.Errorf("clients find %d keys", n)
	}
}

func TestARouteTakesKeysFromADurablePoolOnlyAfterAConfirmation(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	route := func(prefix string) {
		p.write(nodesAt(s[0]))
		text, err := os.ReadFile(p.file)
		succeed(t, err)
		text = fmt.Appendf(text, "  other: {nodes: ['%s']}\nroutes: [{pool: main}, {prefix: %s, pool: other}]\n", s[1].Addr(), prefix)
		succeed(t, os.WriteFile(p.file, text, 0o600))
	}
	route("unused")
	lacks(t, p.prints("reloaded", "reload"), "missing")

	// A later process accepts a file that was refused, because its keys are gone by then.
	execute(t, p.Server, "SET", "late", "value")
	route("late")
	p.refuses("1 key will be missing", "reload")
	route("unused")
	p.restart()
	execute(t, p.Server, "DEL", "late")
	route("late")
	lacks(t, p.prints("reloaded", "reload"), "missing")
	p.restart()

	route("plain299")
	p.refuses("11 keys will be missing", "reload")
	p.prints("11 keys will be missing", "reload", "--force")
	p.restart()
}

func TestReloadOfAPlainPoolBeginsWithItsMissingKeys(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	s := startRedis(t, 2)
	p := startPlain(t, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.edit(nodesAt(s...))
	p.prints("will be missing", "plan")
	p.refuses("will be missing", "reload")
	var estimate int
	if _, err := fmt.Sscanf(p.prints("reloaded", "reload", "--force"), "warning: Pool main: about %d keys", &estimate); err != nil {
		t.Fatal(err)
	}
	if missing := plainKeys - countPlain(t, p.Addr()); estimate < missing*8/10 || estimate > missing*12/10 {
		t.Errorf("%d keys are missing, but the estimate was %d", missing, estimate)
	}

	p.edit(nodesAt(s[0]))
	out, _ := p.runWithin(testTimeout, "reload")
	keeps, deletes := strings.Index(out, confirmation), strings.Index(out, "ringmain clean main --yes, then reload again. That removes ")
	if keeps < 0 || deletes < keeps {
		t.Errorf("the way that keeps the keys does not come first:\n%s", out)
	}
	p.prints("keys to delete", "clean", "main")
	p.must("reload", "--force")
	expectPlain(t, p.Addr(), s...)
}

func TestReloadNamesOutsidersAndWeakerServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old := redistest.Start(t, "appendonly", "yes", "notify-keyspace-events", "Ex")
	same := redistest.Start(t, "appendonly", "yes", "notify-keyspace-events", "AE")
	weak := redistest.Start(t, "maxmemory", "100mb", "maxmemory-policy", "allkeys-lru")
	p := startSole(t, durablePool, nodesAt(old))
	lacks(t, p.change(nodesAt(same)), "the new server")

	dial(t, same.Addr()).do("CLIENT", "SETNAME", "billing")
	p.write(nodesAt(weak))
	for _, command := range []string{"plan", "reload"} {
		out := p.prints("connect to its servers directly", command)
		for _, text := range []string{"billing", "saves nothing", "allkeys-lru", "notify-keyspace-events"} {
			if i := strings.Index(out, text); i < 0 || i > strings.Index(out, "pools.main.nodes") {
				t.Errorf("%s does not begin with %q:\n%s", command, text, out)
			}
		}
	}
}

func TestReloadNamesProxiesThatKeepTheEarlierList(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	s := startRedis(t, 2)
	first, second := startPlain(t, nodesAt(s[0])), startPlain(t, nodesAt(s[0]))
	first.edit(nodesAt(s...))
	first.prints("other proxies write to its servers", "reload")
	second.edit(nodesAt(s...))
	lacks(t, second.prints("reloaded", "reload"), "other proxies")
}

func TestAdoptSaysHowManyKeysItDeletes(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	storePlain(t, s[0].Addr())
	d := deployWith(t, currentProgram(t), soleProxy, nodesAt(s...), cachePool)
	d.await("the server waits", func() bool { return strings.Contains(d.http.poolState(t).Servers[0].Reason, "ringmain adopt") })
	d.prints(fmt.Sprintf("%d keys to delete (%[1]d on a)", plainKeys), "adopt", "main", "--empty")
}

func TestThePreviewAnswersNoOtherOrigin(t *testing.T) {
	t.Parallel()
	d := startPlain(t, nodesAt(redistest.Start(t)))
	own := "http://" + d.http.admin[0]
	for _, c := range []struct {
		name, value string
		status      int
	}{
		{"Sec-Fetch-Site", "cross-site", http.StatusForbidden},
		{"Sec-Fetch-Site", "same-site", http.StatusForbidden},
		{"Origin", "http://other.example", http.StatusForbidden},
		{"Sec-Fetch-Site", "same-origin", http.StatusOK},
		{"Origin", own, http.StatusOK},
	} {
		if status, _ := getWithHeader(t, own+"/api/reload", http.Header{c.name: {c.value}}); status != c.status {
			t.Errorf("%s: %s: status %d", c.name, c.value, status)
		}
	}
}

func TestAPlainPoolWarnsOfARecordOnItsServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const warning = "have the record of a managed pool"
	for name, keys := range map[string]int{"few keys": 10, "more keys than a search reads": 300_000} {
		t.Run(name, func(t *testing.T) {
			s := startRedis(t, 2, "enable-debug-command", "yes")
			for part := range 10 { // on a busy machine, one command would time out
				execute(t, s[0], "DEBUG", "POPULATE", keys/10, fmt.Sprint("key", part))
			}
			startSole(t, durablePool, nodesAt(s[0])).Kill()

			execute(t, s[0], "ACL", "SETUSER", "app", "on", "nopass", "~app:*", "&*", "+@all")
			limited := deployWith(t, currentProgram(t), soleProxy, nodesAt(s[0]), "auth: {username: app, password: any}")

			started := deployWith(t, currentProgram(t), acceptingOtherLists(soleProxy), nodesAt(s[0]), unmanagedPool)
			started.reports(`"recorded"`)
			reloaded := startPlain(t, nodesAt(s[1]))
			reloaded.edit(nodesAt(s[0]))
			reloaded.must("reload", "--force")
			reloaded.reports(`"recorded"`)
			for _, d := range []*deployed{started, reloaded} {
				d.await("the log has the warning", func() bool { return strings.Contains(d.Log(), warning) })
			}
			if denied := execute(t, s[0], "ACL", "LOG").([]any); len(denied) > 0 {
				t.Errorf("the server has refused %v", denied)
			}
			lacks(t, limited.Log(), "NOPERM", warning)
		})
	}
}

func TestAPlainPoolWarnsOfARetiredServerOnlyUntilAReload(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...))
	p.change(nodesAt(s[0]))
	p.Kill()
	d := deployWith(t, currentProgram(t), acceptingOtherLists(soleProxy), nodesAt(s...), unmanagedPool)
	d.reports("the record of a managed pool on a and b.")
	d.must("reload")
	d.reports("the record of a managed pool on a.")
}

func TestADrainWarnsOfPartedKeys(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Foreign)
	t.Parallel()
	p := startSole(t, durablePool, nodesAt(startRedis(t, 3)...))
	p.acceptUndeclared()
	lacks(t, p.prints("drained", "drain", "a")+p.prints("back in use", "undrain", "a"), "warning")
	execute(t, p.Server, "EVAL", "return redis.call('EXISTS', KEYS[1] .. ':jobs')", 1, "queue")
	p.prints(parted, "drain", "a")
}
