package deploy

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/cli/production"
)

// settingsInFile returns the directives in the text of a redis.conf, by name.
func settingsInFile(text string) map[string]string {
	settings := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), " "); name != "" && name[0] != '#' {
			settings[name] = strings.Trim(value, `"`)
		}
	}
	return settings
}

// settingsInArguments is settingsInFile for the arguments of redis-server.
func settingsInArguments(args []string) map[string]string {
	settings := map[string]string{}
	for option := range slices.Chunk(optionsIn(args), 2) {
		settings[option[0]] = option[1]
	}
	return settings
}

// generatedSettings returns those in a file of a generated machine, whose pools have servers with that much memory.
func generatedSettings(t *testing.T, file, memory string) map[string]string {
	t.Helper()
	options := production.Options{Server: "redis-server", MaxMemory: memory, Cache: memory, Quorum: &production.Patterns{Locks: []string{"lock:*"}}}
	setup, err := production.New([]string{"db1", "db2", "db3"}, options)
	dir := filepath.Join(t.TempDir(), "production")
	if err == nil {
		err = setup.Write(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	return settingsInFile(read(t, dir, "db1", file))
}

func chartSettings(t *testing.T, values, template string) map[string]string {
	t.Helper()
	return settingsInArguments(renderedSet(t, values, template).Spec.Template.Spec.Containers[0].Args)
}

// differences has the reason for each setting that is meant to differ, by its name.
type differences map[string]string

// inContainers applies to the chart and to Compose.
var inContainers = differences{
	"bind":    "a container has its own network",
	"include": "the login comes from a Secret, or only Ringmain can reach the server",
}

// compareSettings fails unless exactly the intended settings differ.
func compareSettings(t *testing.T, got, want map[string]string, intended ...differences) {
	t.Helper()
	withDefaults := func(settings map[string]string) map[string]string {
		all := map[string]string{"appendonly": "no", "appendfsync": "everysec", "save": "3600 1 300 100 60 10000"}
		maps.Copy(all, settings)
		return all
	}
	got, want = withDefaults(got), withDefaults(want)
	for _, some := range intended {
		for name, reason := range some {
			if got[name] == want[name] {
				t.Errorf("%s is %q in both, but should differ: %s", name, got[name], reason)
			}
			delete(got, name)
			delete(want, name)
		}
	}
	both := maps.Clone(got)
	maps.Copy(both, want)
	for name := range both {
		if got[name] != want[name] {
			t.Errorf("%s is %q, want %q: make them alike, or name the reason in this test", name, got[name], want[name])
		}
	}
}

func TestAllDurableServersHaveTheSettingsOfGeneratedOnes(t *testing.T) {
	t.Run("Compose", func(t *testing.T) {
		services := compose(t, filepath.Join("compose", "durable")).Services
		for _, name := range []string{"redis-a", "redis-b"} {
			got := settingsInArguments(services[name].Command)
			compareSettings(t, got, generatedSettings(t, "server.conf", got["maxmemory"]), inContainers,
				differences{"client-output-buffer-limit": "it has the chart's default"})
		}
	})
	t.Run("chart", func(t *testing.T) {
		for _, memory := range []string{"100mb", "4096mb"} {
			got := chartSettings(t, `{setup: durable, servers: {maxmemory: `+memory+`}}`, "servers-durable.yaml")
			compareSettings(t, got, generatedSettings(t, "server.conf", memory), inContainers, differences{
				"dir":                        "a generated server has it in its unit",
				"client-output-buffer-limit": "it is the value servers.replicaBuffer, which the Pod's memory follows",
				"lazyfree-lazy-eviction":     "the chart has one list for both set-ups, and this server evicts nothing",
			})
		}
	})
}

func TestAllCacheServersHaveTheSettingsOfGeneratedOnes(t *testing.T) {
	want := generatedSettings(t, "cache.conf", "64mb")
	t.Run("Compose", func(t *testing.T) {
		for _, folder := range []string{"compose", filepath.Join("fleet", "compose")} {
			services := compose(t, folder).Services
			for _, name := range []string{"redis-a", "redis-b", "redis-c"} {
				compareSettings(t, settingsInArguments(services[name].Command), want, inContainers)
			}
		}
	})
	t.Run("chart", func(t *testing.T) {
		compareSettings(t, chartSettings(t, `{servers: {maxmemory: 64mb}}`, "servers.yaml"), want, inContainers,
			differences{"replica-lazy-flush": "the chart has one list for both set-ups, and this server is never a replica"})
	})
}

func TestAllQuorumServersHaveTheSettingsOfTheManual(t *testing.T) {
	block := regexp.MustCompile("(?s)```\n(appendonly .*?)```").FindStringSubmatch(read(t, root, "docs", "quorums.md"))
	if block == nil {
		t.Fatal("docs/quorums.md has no block with the servers' settings")
	}
	want, size := settingsInFile(block[1]), differences{"maxmemory": "each platform chooses its own"}
	t.Run("generated machines", func(t *testing.T) {
		compareSettings(t, generatedSettings(t, "quorum.conf", "64mb"), want, size,
			differences{"bind": "other machines connect", "include": "that file has the login"})
	})
	t.Run("Compose", func(t *testing.T) {
		services := compose(t, "compose").Services
		for _, name := range []string{"quorum-a", "quorum-b", "quorum-c"} {
			compareSettings(t, settingsInArguments(services[name].Command), want, size)
		}
	})
	t.Run("chart", func(t *testing.T) {
		compareSettings(t, chartSettings(t, `{quorum: {enabled: true}}`, "quorum.yaml"), want, size,
			differences{"dir": "the volume is there", "unixsocket": "the probe needs no certificate on it"})
	})
}
