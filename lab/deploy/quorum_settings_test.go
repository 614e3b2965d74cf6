package deploy

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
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

func TestAllQuorumServersHaveTheSettingsOfTheManual(t *testing.T) {
	block := regexp.MustCompile("(?s)```\n(appendonly .*?)```").FindStringSubmatch(read(t, root, "docs", "quorums.md"))
	if block == nil {
		t.Fatal("docs/quorums.md has no block with the servers' settings")
	}
	want := settingsInFile(block[1])
	// own names the intended differences: how the server is reached, and where its data is. Each also has a maxmemory of its own.
	compare := func(t *testing.T, got map[string]string, own ...string) {
		t.Helper()
		for _, name := range append(own, "maxmemory") {
			if got[name] == "" {
				t.Errorf("%s is not set", name)
			}
			delete(got, name)
		}
		if !maps.Equal(got, want) {
			t.Errorf("the settings are %q, and in the manual %q", got, want)
		}
	}
	t.Run("generated machines", func(t *testing.T) {
		compare(t, settingsInFile(read(t, root, "internal", "cli", "production", "templates", "quorum.conf")), "bind", "include")
	})
	t.Run("Compose", func(t *testing.T) {
		services := compose(t, "compose").Services
		for _, name := range []string{"quorum-a", "quorum-b", "quorum-c"} {
			compare(t, settingsInArguments(services[name].Command))
		}
	})
	t.Run("chart", func(t *testing.T) {
		server := renderedSet(t, `{quorum: {enabled: true}}`, "quorum.yaml").Spec.Template.Spec.Containers[0]
		compare(t, settingsInArguments(server.Args), "dir", "unixsocket")
	})
}
