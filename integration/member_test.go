package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/peers"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// pageStep is a command in a page, with the lines that it prints.
type pageStep struct {
	command string
	prints  []string
}

// stepsOfSection returns the commands in a page of docs from a heading up to the next one.
func stepsOfSection(t *testing.T, name, heading string, replace *strings.Replacer) (steps []pageStep) {
	t.Helper()
	page, err := os.ReadFile("../docs/" + name)
	succeed(t, err)
	_, section, _ := strings.Cut(string(page), heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	inBlock := false
	for _, line := range strings.Split(replace.Replace(section), "\n") {
		command, isCommand := strings.CutPrefix(line, "$ ")
		switch {
		case line == "```":
			inBlock = !inBlock
		case inBlock && isCommand:
			steps = append(steps, pageStep{command: command})
		case inBlock && line != "" && line != "…":
			steps[len(steps)-1].prints = append(steps[len(steps)-1].prints, line)
		}
	}
	return steps
}

// shareOrSize matches what depends on the names of the servers, and on the load.
var shareOrSize = regexp.MustCompile(`[\d.]+%|\d+ keys \([^)]+\)`)

// isPrintedIn reports whether an output has all lines of the step.
func (s pageStep) isPrintedIn(out string) bool {
	plain := func(line string) string {
		return strings.Join(strings.Fields(shareOrSize.ReplaceAllString(line, "N")), " ")
	}
	var lines []string
	for line := range strings.Lines(out) {
		lines = append(lines, plain(line))
	}
	return !slices.ContainsFunc(s.prints, func(line string) bool { return !slices.Contains(lines, plain(line)) })
}

func TestFiveSidecarsBecomeAFleetAndGetTwoServersAsTheManualSays(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet, tier.Race, tier.Starved)
	t.Parallel()
	list := startRedis(t, 5)
	places := []string{"/var/lib/ringmain", filepath.Join(t.TempDir(), "data")}
	for i, s := range list {
		places = append(places, fmt.Sprintf("10.0.0.%d:6379", i+1), s.Addr())
	}
	var sidecars []*envProxy
	for i := range 5 {
		sidecars = append(sidecars, startEnvSidecar(t, urlsOf(list[i%3], list[(i+1)%3], list[(i+2)%3])))
	}
	storePlainThrough(t, sidecars[0])
	load := beginSidecarLoad(t, sidecars, list)

	var member *envProxy
	variables := map[string]string{}
	for _, step := range stepsOfSection(t, "servers.md", "## From sidecars to a fleet", strings.NewReplacer(places...)) {
		switch words := strings.Fields(step.command); {
		case words[0] == "export" && len(words) == 2:
			name, value, _ := strings.Cut(words[1], "=")
			variables[name] = value
		case step.command == "ringmain &":
			member = startEnvProxy(t, variables)
		case words[0] != "ringmain" || member == nil:
			t.Fatalf("cannot run %q", step.command)
		case !slices.Contains(words, "--yes"):
			member.awaitOutput(fmt.Sprintf("%q", step.prints), step.isPrintedIn, words[1:]...)
		default:
			out, err := member.command(words[1:]...)
			if err != nil && load.stalled.Load() {
				member.add(list[slices.IndexFunc(list, func(s *redistest.Server) bool { return slices.Contains(words, s.Addr()) })])
			} else if err != nil || !step.isPrintedIn(out) {
				t.Fatalf("%s: %v, want %q in\n%s", step.command, err, step.prints, out)
			}
		}
	}
	load.end()
	for _, s := range sidecars {
		s.awaitServers(list...)
	}
	expectPlainThrough(t, append(sidecars, member)...)
	stored := 0
	for _, s := range list {
		keys := len(execute(t, s, "KEYS", "plain*").([]any))
		if stored += keys; keys == 0 {
			t.Errorf("%s has no keys", s.Addr())
		}
	}
	if stored != memberKeys {
		t.Errorf("the servers store %d keys, want %d", stored, memberKeys)
	}
}

func TestSingleMemberCanBeDownAndLoseItsDiskAfterOneServerHasBecomeTwo(t *testing.T) {
	tier.Variant(t, "further faults")
	t.Parallel()
	list := startRedis(t, 4, "repl-diskless-sync-delay", "0")
	a, b, c, replica := list[0], list[1], list[2], list[3]
	sidecars := []*envProxy{startEnvSidecar(t, urlsOf(a)), startEnvSidecar(t, urlsOf(a))}
	storePlainThrough(t, sidecars[0])
	load := beginSidecarLoad(t, sidecars, list)
	member := startEnvMember(t, urlsOf(a))
	member.awaitServers(a)
	member.add(b)
	member.awaitServers(a, b)

	member.Kill()
	late := startEnvSidecar(t, urlsOf(a))
	late.awaitServers(a, b)
	expectPlainThrough(t, late)
	load.end()

	succeed(t, member.Restart())
	member.awaitOutput("the new list", func(out string) bool { return strings.Contains(out, "The list has changed") },
		"servers", "replicas", b.Addr(), replica.Addr(), "--yes")
	member.awaitText("servers", "in_sync - replica")

	member.Kill()
	succeed(t, os.RemoveAll(member.variables["RINGMAIN_DATA"]))
	succeed(t, member.Restart())
	member.awaitText("servers", "are outdated, and change nothing")
	member.add(c) // takes longer than a member needs to apply an edit
	member.awaitText("servers", "are outdated, and change nothing", "in_sync - replica")
	for _, p := range append(sidecars, late, member) {
		p.awaitServers(a, b, c)
		expectPlainThrough(t, p)
	}
}

func TestMemberThatIsLostWithTheOnlyServerInItsVariableBeginsNoNewPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	a, b := list[0], list[1]
	member := startEnvMember(t, urlsOf(a))
	storePlainThrough(t, member)
	if info := fmt.Sprint(execute(t, a, "INFO", "server")); regexp.MustCompile(`uptime_in_seconds:[012]\r`).MatchString(info) {
		t.Error("the member has begun a pool before sidecars could connect to its server")
	}
	member.add(b)
	sidecar := startEnvSidecar(t, urlsOf(a))
	sidecar.awaitServers(a, b)
	member.awaitServers(a, b)
	kept := execute(t, b, "KEYS", "plain*").([]any)

	member.Kill()
	succeed(t, os.RemoveAll(member.variables["RINGMAIN_DATA"]))
	a.Kill()
	succeed(t, a.Restart())
	eventually(t, "the sidecar is back", func() bool { // the member would not wait for one that stalls
		return strings.Contains(fmt.Sprint(execute(t, a, "CLIENT", "LIST")), peers.JoinedName)
	})
	succeed(t, member.Restart())
	member.awaitText("status", "follow a plan that its servers have lost")
	if keys := execute(t, a, "KEYS", "*").([]any); len(keys) > 0 {
		t.Fatalf("the member has written %v", keys)
	}

	member.restartWith(urlsOf(a, b))
	sidecar.awaitServers(a, b)
	eventually(t, "the sidecar finds the keys of the other server", func() bool {
		found, _ := sidecar.Do(append([]any{"EXISTS"}, kept...)...)
		return found == int64(len(kept))
	})
}

func TestSingleMemberGetsServersFromItsVariableAndGrowsToThree(t *testing.T) {
	tier.Variant(t, "further moves")
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 4, "repl-diskless-sync-delay", "0")
	a, b, c, replica := list[0], list[1], list[2], list[3]
	sidecars := []*envProxy{startEnvSidecar(t, urlsOf(a)), startEnvSidecar(t, urlsOf(a))}
	storePlainThrough(t, sidecars[0])
	load := beginSidecarLoad(t, sidecars, list)
	first := startEnvMember(t, urlsOf(a))
	first.awaitServers(a)
	nodes := urlsOf(a, b) + "+" + urlsOf(replica)
	first.restartWith(nodes)
	first.awaitServers(a, b)
	first.awaitText("servers", "in_sync - replica")

	addresses := []string{redistest.FreeAddress(t), redistest.FreeAddress(t), redistest.FreeAddress(t)}
	first.variables["RINGMAIN_MEMBERS"] = strings.Join(addresses, ",")
	first.variables["RINGMAIN_MEMBER"] = addresses[0]
	first.restartWith(nodes)
	members := []*envProxy{first}
	for _, address := range addresses[1:] {
		members = append(members, startEnvProxy(t, map[string]string{
			"RINGMAIN_NODES": nodes, "RINGMAIN_DATA": t.TempDir(), "RINGMAIN_MEMBERS": strings.Join(addresses, ","), "RINGMAIN_MEMBER": address,
		}))
	}
	eventuallyWithin(t, 4*testTimeout, "the new members have votes", func() bool {
		return strings.Count(first.Log()+members[1].Log()+members[2].Log(), "a proxy takes part in the Raft cluster") >= 2
	})
	first.Kill()
	members[1].add(c)
	load.end()
	for _, p := range append(sidecars, members[1:]...) {
		p.awaitServers(a, b, c)
		expectPlainThrough(t, p)
	}
}

func TestMemberWithAWrongListChangesNothingAndSaysWhatToDo(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 4)
	a, b, c, spare := list[0], list[1], list[2], list[3]
	sidecar := startEnvSidecar(t, urlsOf(a, b, c))
	storePlainThrough(t, sidecar)
	expectNoRecord := func() {
		t.Helper()
		for _, s := range list {
			if keys := execute(t, s, "KEYS", "__ringmain:*").([]any); len(keys) > 0 {
				t.Fatalf("%s has %v", s.Addr(), keys)
			}
		}
	}
	const advice = "Give this member exactly the servers of the sidecars, and restart it"

	// All keys on these two are where this list places them, so only the sidecar shows the mistake.
	eventually(t, "the sidecar shows its badge", func() bool {
		return regexp.MustCompile(`name=ringmain-\w+:`).MatchString(fmt.Sprint(execute(t, a, "CLIENT", "LIST")))
	})
	member := startEnvMember(t, urlsOf(a, b))
	member.awaitText("status", "with another list of servers", advice)
	expectNoRecord()
	expectPlainThrough(t, sidecar)

	sidecar.Kill()
	member.restartWith(urlsOf(a, b, c) + "," + redistest.FreeAddress(t))
	member.awaitText("status", "does not answer", "correct its address")
	member.restartWith(urlsOf(a, b, c, spare))
	member.awaitText("status", "has keys that this list places on other servers", advice)
	expectNoRecord()

	succeed(t, sidecar.Restart())
	member.restartWith(urlsOf(c, a, b))
	for _, p := range []*envProxy{member, sidecar} {
		p.awaitServers(a, b, c)
		expectPlainThrough(t, p)
	}
}

func TestMemberAdoptsTheLeftoversOfAnEarlierListAsStrays(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	sidecar := startEnvSidecar(t, urlsOf(list...))
	storePlainThrough(t, sidecar)
	for _, s := range list {
		execute(t, s, "SET", "twice", "value")
	}
	member := startEnvMember(t, urlsOf(list...))
	member.awaitText("status", "keep those keys as strays with: ringmain adopt main")
	eventually(t, "--empty is refused", func() bool {
		said, err := member.command("adopt", "main", "--empty")
		return err != nil && strings.Contains(said, "--empty deletes nothing")
	})
	eventually(t, "the keys are adopted", func() bool {
		_, err := member.command("adopt", "main")
		return err == nil
	})
	member.awaitServers(list...)
	member.awaitText("status", "1 stray")
	expectPlainThrough(t, member, sidecar)
	for _, s := range list {
		if execute(t, s, "EXISTS", "twice") != int64(1) {
			t.Errorf("%s has lost a key", s.Addr())
		}
	}
}

func TestSecondSingleMemberFollowsUntilTheFirstHasEnded(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	first := startEnvMember(t, urlsOf(list[0]))
	storePlainThrough(t, first)
	load := beginSidecarLoad(t, []*envProxy{first}, list)
	second := startEnvMember(t, urlsOf(list[0]))
	const follows, decides = "this member only follows", "this proxy decides which servers are in use"
	eventuallyWithin(t, 4*testTimeout, "the second member has looked at the server", func() bool {
		return strings.Contains(second.Log(), follows) || strings.Contains(second.Log(), decides)
	})
	if !strings.Contains(second.Log(), follows) && !load.stalled.Load() { // a coordinator that stalls looks as if it had ended
		t.Fatal("both members decide")
	}
	load.end()
	expectPlainThrough(t, second)
	first.Kill()
	second.add(list[1])
	second.awaitServers(list...)
	expectPlainThrough(t, second)
}
