package cli

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/terms"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// callChange runs `quorum change` from one configuration to another.
func callChange(t *testing.T, from, to string, more ...string) (code int, stdout, stderr string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"old.yaml": from, "config.yaml": to} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return callHere(t, append([]string{"quorum", "change", "safe", "--from", "old.yaml"}, more...)...)
}

// settingsOf returns the two hashes that the servers of a quorum have with this configuration.
func settingsOf(t *testing.T, text string) (nodes, settings string) {
	t.Helper()
	cfg, err := config.Parse("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg.Quorums["safe"].SetHash(), cfg.SettingsHash("safe")
}

// startQuorum starts the initialised servers of a quorum, each of which has two addresses. text is the configuration with
// the first address of each server, and elsewhere the configuration with the second.
func startQuorum(t *testing.T) (servers []*redistest.Server, text, elsewhere string) {
	t.Helper()
	tier.Linux(t)
	var addresses []string
	for range 3 {
		s := redistest.Start(t, append([]string{"bind", "127.0.0.1 127.0.0.2"}, durable...)...)
		servers, addresses = append(servers, s), append(addresses, s.Addr())
	}
	text = quorumOf("fsync_always", addresses...)
	for i, s := range servers {
		identify(t, text, s, i)
		do(t, s, "SET", "lock:held", "token")
	}
	_, rest, _ := strings.Cut(text, "nodes: [127.0.0.1:")
	elsewhere = strings.Replace(text, rest, strings.ReplaceAll(rest, "127.0.0.1", "127.0.0.2"), 1)
	return servers, text, elsewhere
}

func TestQuorumChangeNeedsTheConfigurationThatServersHave(t *testing.T) {
	_, old, _ := startQuorum(t)
	longer := strings.Replace(old, "quorum: safe", "quorum: safe, max_ttl: 2m", 1)
	other := strings.Replace(old, "quorum: safe", "quorum: safe, max_ttl: 3m", 1)

	if code, stdout, stderr := callChange(t, other, longer); code != ExitError ||
		strings.Count(stdout, ": uses neither the old nor the new configuration\n") != 3 || !strings.Contains(stderr, "only on 0 of 3 servers: --from must have the settings that are in use") {
		t.Errorf("exit code %d, %s%s", code, stdout, stderr)
	}
	if _, _, stderr := callChange(t, old, old); !strings.Contains(stderr, "give the new settings with --config") {
		t.Errorf("without a difference: %s", stderr)
	}
	t.Setenv("RINGMAIN_QUORUM", "127.0.0.1:7201")
	if _, _, stderr := callChange(t, old, old, "--config", "config.yaml"); !strings.Contains(stderr, "is in config.yaml: unset it, or leave out --config\n") {
		t.Errorf("with an unused variable: %s", stderr)
	}
}

// ringmain config prints such a file for a sidecar whose URLs have passwords.
func TestQuorumChangeNeedsNoSecretOfTheOldFile(t *testing.T) {
	_, old, _ := startQuorum(t)
	longer := strings.Replace(old, "quorum: safe", "quorum: safe, max_ttl: 2m", 1)
	old += "users: [{name: a, access: read, password_env: NO_SUCH_PASSWORD}, {name: b, access: read, password_file: /no/such/file}]\n"
	if code, stdout, stderr := callChange(t, old, longer); code != ExitOK || strings.Count(stdout, ": uses the new configuration\n") != 3 {
		t.Errorf("exit code %d, %s%s", code, stdout, stderr)
	}
}

// Each server must get the new identity and settings, keep its locks, and grant no lock until those with the old TTL of
// at most 1 minute have ended.
func TestQuorumChangeToAShorterTTLKeepsLocksAndGrantsNoneUntilTheyEnd(t *testing.T) {
	servers, old, _ := startQuorum(t)
	shorter := strings.Replace(old, "quorum: safe", "quorum: safe, max_ttl: 2s", 1)
	code, stdout, stderr := callChange(t, old, shorter)
	if code != ExitOK || strings.Count(stdout, ": uses the new configuration\n") != 3 ||
		!strings.HasSuffix(stdout, "locks are granted again in 1m1.6s; start or reload all proxies with the new configuration\n") || stderr != "" {
		t.Errorf("exit code %d, %s%s", code, stdout, stderr)
	}
	nodes, settings := settingsOf(t, shorter)
	for i, s := range servers {
		id, _ := s.Do("GET", "__ringmain:quorum")
		has, _ := s.Do("GET", "__ringmain:settings")
		left, _ := s.Do("PTTL", "__ringmain:quarantine")
		held, _ := s.Do("GET", "lock:held")
		if id != fmt.Sprintf("set %d %s g", i, nodes) || has != settings || held != "token" {
			t.Errorf("server %d has %v, %v, %v", i, id, has, held)
		}
		if ms, _ := left.(int64); ms < 1000 || ms > 61_600 {
			t.Errorf("the quarantine of server %d lasts %v ms", i, left)
		}
	}
	if code, stdout, _ := callChange(t, old, shorter); code != ExitOK || strings.Count(stdout, "already\n") != 3 || strings.Contains(stdout, "again in") {
		t.Errorf("again: exit code %d, %s", code, stdout)
	}
}

func TestQuorumChangeCanBeRepeatedForUnreachableServers(t *testing.T) {
	servers, old, _ := startQuorum(t)
	shorter := strings.Replace(old, "quorum: safe", "quorum: safe, max_ttl: 1s", 1)
	servers[1].Kill()
	code, stdout, stderr := callChange(t, old, shorter)
	if code != ExitError || strings.Count(stdout, "uses the new") != 2 || !strings.Contains(stdout, servers[1].Addr()+": ") ||
		!strings.Contains(stderr, "2 of 3 servers use the new configuration: run this again for the others") {
		t.Errorf("exit code %d, %s%s", code, stdout, stderr)
	}
	if err := servers[1].Restart(); err != nil {
		t.Fatal(err)
	}
	if code, stdout, stderr := callChange(t, old, shorter); code != ExitOK || strings.Count(stdout, "already\n") != 2 {
		t.Errorf("exit code %d, %s%s", code, stdout, stderr)
	}
	servers[0].Kill()
	servers[2].Kill()
	if code, _, stderr := callChange(t, shorter, old); code != ExitError || !strings.Contains(stderr, "the new configuration is only on 1 of 3 servers, which is not a majority") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

func TestQuorumChangeLeavesEmptyServerToRingmain(t *testing.T) {
	servers, old, _ := startQuorum(t)
	shorter := strings.Replace(old, "quorum: safe", "quorum: safe, max_ttl: 1s", 1)
	do(t, servers[1], "FLUSHALL")
	code, stdout, stderr := callChange(t, old, shorter)
	if code != ExitOK || strings.Count(stdout, ": uses the new configuration\n") != 2 || !strings.Contains(stdout, servers[1].Addr()+": has no identity: if it is empty, Ringmain") ||
		!strings.Contains(stdout, "locks are granted again in") || stderr != "" {
		t.Errorf("exit code %d, %s%s", code, stdout, stderr)
	}
	if code, stdout, stderr := callChange(t, old, shorter); code != ExitOK || strings.Contains(stdout, "again in") {
		t.Errorf("again: exit code %d, %s%s", code, stdout, stderr)
	}
	do(t, servers[2], "FLUSHALL")
	if code, stdout, stderr := callChange(t, shorter, old); code != ExitError || !strings.Contains(stderr, "ringmain quorum init safe") {
		t.Errorf("without a majority: exit code %d, %s%s", code, stdout, stderr)
	}
}

func TestQuorumChangeAllowsOtherAddresses(t *testing.T) {
	servers, old, elsewhere := startQuorum(t)
	if code, stdout, stderr := callChange(t, old, elsewhere); code != ExitOK || strings.Count(stdout, "uses the new") != 3 {
		t.Fatalf("exit code %d, %s%s", code, stdout, stderr)
	}
	nodes, _ := settingsOf(t, elsewhere)
	if id, _ := servers[2].Do("GET", "__ringmain:quorum"); id != "set 2 "+nodes+" g.1" {
		t.Errorf("the identity is %v", id)
	}
	if lines, _ := checkOutput(t, elsewhere); len(lines) != 0 {
		t.Errorf("check prints %q", lines)
	}
}

func TestQuorumChangeOnlyPausesLocksThatCanOutlastTheNewQuarantine(t *testing.T) {
	_, first, _ := startQuorum(t)
	with := func(pattern string) string { return strings.Replace(first, "locks:\n", "locks:\n  - "+pattern+"\n", 1) }
	current := first
	for _, step := range []struct{ what, text, pause string }{
		{"a longer pattern is added", with(`{keys: "job:*", quorum: safe, max_ttl: 1h}`), ""},
		{"it is removed", first, ""},
		{"counters are added", first + "counters: [{keys: 'n:*', quorum: safe}]\n", ""},
		{"it returns with a shorter TTL", with(`{keys: "job:*", quorum: safe, max_ttl: 2m}`), "again in 1h0m"},
	} {
		code, stdout, stderr := callChange(t, current, step.text)
		if code != ExitOK || !strings.Contains(stdout, step.pause) || strings.Contains(stdout, "again in") != (step.pause != "") {
			t.Errorf("%s: exit code %d, %s%s", step.what, code, stdout, stderr)
		}
		current = step.text
	}
}

// replacing returns a configuration in which an empty server has the place of another.
func replacing(t *testing.T, text string, s *redistest.Server) string {
	return strings.Replace(text, s.Addr(), redistest.Start(t, durable...).Addr(), 1)
}

func expectChange(t *testing.T, what, from, to, want string, more ...string) {
	t.Helper()
	if _, stdout, stderr := callChange(t, from, to, more...); !strings.Contains(stdout+stderr, want) {
		t.Errorf("%s: %s%s", what, stdout, stderr)
	}
}

const changeIsDone = "start or reload"

// The servers that are changed would never again count the others.
func TestQuorumChangeKeepsAMajorityWithTheData(t *testing.T) {
	servers, old, _ := startQuorum(t)
	one := replacing(t, old, servers[2])
	expectChange(t, "two servers at once", old, replacing(t, one, servers[1]), "nothing was changed: only 1 of the 3")
	expectChange(t, "a wrong address", old, strings.Replace(old, servers[2].Addr(), "127.0.0.1:2", 1), "127.0.0.1:2 cannot be checked")
	expectChange(t, "one server", old, one, changeIsDone)
	expectChange(t, "the same again", old, one, changeIsDone)
	expectChange(t, "another one, before the repair", one, replacing(t, one, servers[1]), "nothing was changed: only 1 of the 3")
}

func TestQuorumChangeListsAReplacedServerOnlyIfItIsEmpty(t *testing.T) {
	for _, renames := range []bool{false, true} {
		servers, old, elsewhere := startQuorum(t)
		next := replacing(t, old, servers[2])
		if renames {
			next = strings.Replace(elsewhere, strings.Replace(servers[2].Addr(), ".1:", ".2:", 1), redistest.Start(t, durable...).Addr(), 1)
		}
		expectChange(t, "the replacement", old, next, changeIsDone)
		expectChange(t, "the way back", next, old, servers[2].Addr()+" has data from before it was replaced")
		do(t, servers[2], "FLUSHALL")
		expectChange(t, "after the advice", next, old, changeIsDone)
	}
}

// copyOf starts a server with the identity that another one has now.
func copyOf(t *testing.T, original *redistest.Server) *redistest.Server {
	s := redistest.Start(t, durable...)
	for _, key := range []string{"__ringmain:quorum", "__ringmain:settings"} {
		value, _ := original.Do("GET", key)
		do(t, s, "SET", key, value)
	}
	return s
}

func TestQuorumChangeRefusesACopyWhoseOriginalAnswers(t *testing.T) {
	servers, old, _ := startQuorum(t)
	with := func(s *redistest.Server) string { return strings.Replace(old, servers[2].Addr(), s.Addr(), 1) }
	copies := []*redistest.Server{copyOf(t, servers[0]), copyOf(t, servers[1]), copyOf(t, servers[2])}
	refusal := "nothing was changed: " + copies[2].Addr() + " is a copy of " + servers[2].Addr()
	expectChange(t, "a copy", old, with(copies[2]), refusal, "--force")
	expectChange(t, "a copy of another seat", old, with(copies[0]), "nothing was changed: "+copies[0].Addr()+" has the data of another server")
	expectChange(t, "copies of all", old, quorumOf("fsync_always", copies[0].Addr(), copies[1].Addr(), copies[2].Addr()), "is a copy of")
	id, _ := servers[2].Do("GET", "__ringmain:quorum")
	do(t, servers[2], "SET", "__ringmain:quorum", fmt.Sprint(id, "2"))
	expectChange(t, "after a repair of the original", old, with(copies[2]), refusal)
	do(t, servers[2], "ACL", "SETUSER", "default", "-info")
	expectChange(t, "an original that refuses", old, with(copies[2]), "may be an outdated copy")
	do(t, servers[2], "CONFIG", "SET", "requirepass", "another")
	expectChange(t, "an original with another password", old, with(copies[2]), "may be an outdated copy")
	do(t, copies[2], "FLUSHALL")
	expectChange(t, "after the advice", old, with(copies[2]), changeIsDone)
}

func TestQuorumChangeAcceptsTheDiskOfAStoppedServer(t *testing.T) {
	servers, old, _ := startQuorum(t)
	next := strings.Replace(old, servers[2].Addr(), copyOf(t, servers[2]).Addr(), 1)
	servers[2].Kill()
	expectChange(t, "a moved disk", old, next, changeIsDone)
	if err := servers[2].Restart(); err != nil {
		t.Fatal(err)
	}
	expectChange(t, "again, after the barred original has returned", old, next, changeIsDone)
}

func TestCheckAndChangeDoNotCountASupersededServer(t *testing.T) {
	servers, old, _ := startQuorum(t)
	do(t, servers[0], "SET", voting.RepairsKey, "0,0,1")
	if lines, _ := checkOutput(t, old); !slices.Contains(lines, "warning: quorums.safe.nodes[2]: "+voting.Superseded) {
		t.Errorf("check prints %q", lines)
	}
	expectChange(t, "another server is replaced", old, replacing(t, old, servers[1]), "nothing was changed: only 1 of the 3")
	next := strings.Replace(old, servers[2].Addr(), copyOf(t, servers[2]).Addr(), 1)
	servers[2].Kill()
	expectChange(t, "its disk is moved", old, next, "has data from before its last repair")
}

func TestQuorumChangeAcceptsTheRepairedDataBesideTheEarlierVolume(t *testing.T) {
	servers, old, _ := startQuorum(t)
	repaired := copyOf(t, servers[2])
	do(t, repaired, "SET", voting.FloorKey, "0001")
	do(t, servers[0], "SET", voting.RepairsKey, "0,0,1")
	do(t, servers[0], "SET", voting.QuarantineKey, "1", "EX", "100") // the earlier volume cannot make up for that
	do(t, repaired, "SET", voting.QuarantineKey, "1", "EX", "100")
	next := strings.Replace(old, servers[2].Addr(), repaired.Addr(), 1)
	do(t, servers[1], "SET", voting.RepairsKey, "0,0,2")
	expectChange(t, "after a further repair", old, next, "has data from before its last repair")
	do(t, servers[1], "SET", voting.RepairsKey, "0,0,1")
	expectChange(t, "the repaired data", old, next, changeIsDone)
}

func TestQuorumChangeRefusesAServerWithUnknownData(t *testing.T) {
	for _, begun := range []string{"__ringmain:mending", "__ringmain:init"} {
		servers, old, _ := startQuorum(t)
		other := redistest.Start(t, durable...)
		next, refusal := strings.Replace(old, servers[2].Addr(), other.Addr(), 1), "nothing was changed: "+other.Addr()+" has no identity, but unknown data"
		do(t, other, "SET", "theirs", "1")
		expectChange(t, "another application's server", old, next, refusal, "--force")
		do(t, other, "SET", begun, "another")
		expectChange(t, "another quorum's "+begun, old, next, refusal)
		do(t, other, "SET", begun, "set")
		expectChange(t, "this quorum's "+begun, old, next, changeIsDone)
	}
}

func TestQuorumChangeRefusesAServerThatCouldNotVote(t *testing.T) {
	servers, old, _ := startQuorum(t)
	empty := redistest.Start(t, "appendonly", "yes", "appendfsync", "everysec")
	next := strings.Replace(old, servers[2].Addr(), empty.Addr(), 1)
	expectChange(t, "with everysec", old, next, "nothing was changed: "+empty.Addr()+" could not vote, because it may lose acknowledged writes: appendfsync", "--force")
	alias := strings.Replace(servers[0].Addr(), ".1:", ".2:", 1)
	expectChange(t, "another name of a server", old, strings.Replace(old, servers[2].Addr(), alias, 1), "nothing was changed: "+alias+" is the same server")
	do(t, empty, "CONFIG", "SET", "appendfsync", "always")
	do(t, servers[0], "CONFIG", "SET", "appendfsync", "everysec")
	expectChange(t, "while another cannot vote", old, next, "only 1 of the 3")
	do(t, servers[0], "CONFIG", "SET", "appendfsync", "always")
	expectChange(t, "after the advice", old, next, changeIsDone)
	do(t, empty, "CONFIG", "SET", "appendfsync", "everysec")
	expectChange(t, "new patterns", next, strings.Replace(next, "quorum: safe", "quorum: safe, max_ttl: 2m", 1), ", and could not vote, because it")
}

func TestQuorumChangeSparesAServerThatLocksStillNeed(t *testing.T) {
	servers, old, _ := startQuorum(t)
	next := replacing(t, old, servers[2])
	do(t, servers[0], "SET", "__ringmain:quarantine", "1", "EX", "100")
	expectChange(t, "during a quarantine", old, next, "no lock could be taken")
	do(t, servers[0], "DEL", "__ringmain:quarantine")
	for _, s := range servers[1:] {
		do(t, s, "SET", "lock:a", "token", "EX", "100")
		do(t, s, "SET", companionPrefix+"lock:a", "0123456789abcdef", "EX", "100")
	}
	expectChange(t, "with a lacking lock", old, next, "the holders of 1 lock could lose")
	expectChange(t, "with --force", old, next, changeIsDone, "--force")
}

func TestQuorumChangeWithoutPersistenceNeedsTheReplacedServerStopped(t *testing.T) {
	servers, persistent, _ := startQuorum(t)
	old := strings.Replace(persistent, "fsync_always", "none", 1)
	for i, s := range servers {
		identify(t, old, s, i)
	}
	next := replacing(t, old, servers[2])
	expectChange(t, "while it runs", old, next, "stop it for good", "--force")
	servers[2].Kill()
	expectChange(t, "after the advice", old, next, changeIsDone)
}

func TestQuorumChangeBringsUpAServerThatHasMissedEarlierOnes(t *testing.T) {
	servers, old, _ := startQuorum(t)
	with := func(ttl string) string { return strings.Replace(old, "quorum: safe", "quorum: safe, max_ttl: "+ttl, 1) }
	expectChange(t, "all servers", old, with("2m"), changeIsDone)
	servers[1].Kill()
	expectChange(t, "a longer TTL", with("2m"), with("1h"), "run this again")
	expectChange(t, "a shorter TTL", with("1h"), with("3m"), "run this again")
	if err := servers[1].Restart(); err != nil {
		t.Fatal(err)
	}
	expectChange(t, "a further change", with("3m"), with("4m"), changeIsDone)
	reply, _ := servers[1].Do("TTL", "__ringmain:quarantine")
	if left, _ := reply.(int64); left < 3000 {
		t.Errorf("locks of an hour outlast the quarantine of %d s", left)
	}
}

func TestQuorumChangeRefusesUnsuitableConfigurations(t *testing.T) {
	three := quorumOf("none", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4")
	for want, to := range map[string]string{
		"see docs/quorums.md#go-from-three-servers-to-five":       quorumOf("none", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4", "127.0.0.1:5", "127.0.0.1:6"),
		"has 1 server instead of 3":                               quorumOf("none", "127.0.0.1:2"),
		"persistence cannot be changed":                           strings.Replace(three, "persistence: none", "persistence: fsync_always", 1),
		`quorum "safe" must be in both configurations`:            "pools: {main: {embedded: 1}}",
		"the two configurations do not differ":                    strings.Replace(three, "quorum: safe", "quorum: safe, split_retries: 7", 1),
		"embedded servers use the configuration that they are st": strings.Replace(three, "nodes: [127.0.0.1:2, 127.0.0.1:3, 127.0.0.1:4], persistence: none", "embedded: 3", 1),
		"unknown key": "nosuch: 1",
	} {
		if code, stdout, stderr := callChange(t, three, to); code != ExitError || stdout != "" || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, %s%s", want, code, stdout, stderr)
		}
	}
}

func TestQuorumChangeReturnsWhenProxiesHaveHadTimeToReadNewPatterns(t *testing.T) {
	defer func(before time.Duration) { readingTime = before }(readingTime)
	readingTime = 300 * time.Millisecond
	_, old, _ := startQuorum(t)
	began := time.Now()
	expectChange(t, "counters are added", old, old+"counters: [{keys: 'n:*', quorum: safe}]\n", changeIsDone)
	if took := time.Since(began); took < readingTime {
		t.Errorf("the command returns after %v", took)
	}
}

func TestQuorumChangeNamesAWrongOrderAndAnOutdatedFile(t *testing.T) {
	servers, old, _ := startQuorum(t)
	a, b, c, d := servers[0].Addr(), servers[1].Addr(), servers[2].Addr(), redistest.Start(t, durable...).Addr()
	list := func(addresses ...string) string { return quorumOf("fsync_always", addresses...) }
	longer := func(text string) string { return strings.Replace(text, "quorum: safe", "quorum: safe, max_ttl: 2m", 1) }
	order := func(file string, right ...string) string {
		return "nothing was changed: " + file + " has the addresses in the wrong order. Each server keeps its position, " +
			"and a new one takes that of the one it replaces: write " + strings.Join(right, ",") + "\n"
	}
	expectChange(t, "two are swapped", old, list(b, a, c), order("the new configuration", a, b, c))
	expectChange(t, "a new one is appended", old, list(b, c, d), order("the new configuration", d, b, c))
	expectChange(t, "in both files", list(b, a, c), longer(list(b, a, c)), order("the new configuration", a, b, c))
	expectChange(t, "in the old file", list(c, b, a), list(a, b, d), order("--from", a, b, c))

	expectChange(t, "a longer TTL", old, longer(old), "running proxies go on with their own max_ttl, but repair no server; "+changeIsDone)
	const outdated = "--from must have the settings that are in use, but is outdated: the servers have "
	expectChange(t, "old patterns", old, list(a, b, d), "nothing was changed: "+outdated+`other patterns or TTLs (locks "lock:*" with max_ttl 2m0s)`)
	expectChange(t, "deployed first", old, old, ":\n  RINGMAIN_LOCKS='lock:*' RINGMAIN_COUNTERS='none' RINGMAIN_MAX_TTL=2m ringmain config >old.yaml\n")
	expectChange(t, "a new server", longer(old), longer(list(a, b, d)), "\n"+changeIsDone)
	expectChange(t, "an old list", longer(old), old, outdated+"another list of servers")
}

func TestStoredTermsOnlyBecomeVariablesThatMeanTheSame(t *testing.T) {
	for keys, want := range map[string]string{"n:$x*": "RINGMAIN_LOCKS='none' RINGMAIN_COUNTERS='n:$x*'",
		"a:*,b:*": "", "it's:*": "", "'a:*'": "", "a\x1b:*": "", "none": ""} {
		stored := terms.Terms{Persistent: true, Patterns: []terms.Pattern{{Keys: keys, Rule: terms.Rule{Kind: terms.Counter}}}}
		if got := variablesFor(stored); got != want {
			t.Errorf("%q: %s", keys, got)
		}
	}
	if got := variablesFor(terms.Terms{}); got != "" {
		t.Errorf("unknown terms: %s", got)
	}
}

func TestServerWithoutCONFIGIsRefusedWithTheWayForHostedServers(t *testing.T) {
	servers, old, _ := startQuorum(t)
	for _, options := range [][]string{{"rename-command", "CONFIG HIDDEN"}, {"user", "default on nopass ~* &* +@all -config"}} {
		hosted := redistest.Start(t, append(options, durable...)...).Addr()
		next, refusal := strings.Replace(old, servers[2].Addr(), hosted, 1), "nothing was changed: "+hosted+" "+voting.ErrNoConfig.Error()
		expectChange(t, "quorum change", old, next, refusal)
		if code, _, stderr := call(t, next, "quorum", "init", "safe", "--wait", "1h"); code != ExitError || !strings.Contains(stderr, refusal) {
			t.Errorf("quorum init: exit code %d, %s", code, stderr)
		}
		if lines, _ := checkOutput(t, next); !slices.Contains(lines, "warning: quorums.safe.nodes[2]: "+voting.ErrNoConfig.Error()) {
			t.Errorf("check prints %q", lines)
		}
	}
}
