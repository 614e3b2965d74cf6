package cli

import (
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/backup"
	"ringmain/internal/cli/production"
	"ringmain/internal/state"
)

func layoutThatSpreads(prefixes []string) *state.Layout {
	return &state.Layout{Hashing: state.Hashing{HashTag: "{}", Spread: state.NewSpread(prefixes)},
		Servers: []state.Listed{{Name: "a", Address: "a:1", Weight: 1}, {Name: "b", Address: "b:1", Weight: 1}}}
}

func TestSpreadIsOnlyBlamedIfTheSavedPoolHasSpreadMore(t *testing.T) {
	pool := api.PoolState{Spread: &api.Spread{Prefixes: []string{"cache:"}, Anchor: "a"}}
	for _, c := range []struct {
		saved []string
		want  string
	}{
		{[]string{"cart:"}, "--spread cache:,cart:"},
		{[]string{"a,b"}, `spread: ["a,b", "cache:"], and reload. Then`},
		{nil, "Remove the pool's setting spread"},
		{[]string{"cache:pages:"}, ""},
		{[]string{}, ""},
	} {
		if got := spreadAsSaved(pool, layoutThatSpreads(c.saved)); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("after %q, the advice is %q, want %q", c.saved, got, c.want)
		}
	}
}

func TestDescriptionPutsTheGeneratedPatternsIntoItsCommand(t *testing.T) {
	var settings backup.Settings
	for keys := range strings.SplitSeq(usualLocks, ",") {
		settings.Locks = append(settings.Locks, backup.Lock{Keys: keys, MaxTTL: production.MaxTTL})
	}
	command, edits := commandForOrigin(&backup.Origin{Manifest: backup.Manifest{Settings: &settings}})
	if !strings.HasSuffix(command, " --locks '"+usualLocks+"'") || len(edits) > 0 {
		t.Errorf("%s, with the edits %q", command, edits)
	}
}

func TestDescriptionListsWhatNoFlagCanSet(t *testing.T) {
	got := describeOrigin(&backup.Origin{Memory: 2 << 30, Manifest: backup.Manifest{
		Files: []backup.File{{Server: "valkey 9.1.0"}, {}, {}, {}}, Layout: layoutThatSpreads(nil),
		Settings: &backup.Settings{Locks: []backup.Lock{{Keys: "it's:*", MaxTTL: "10m"}}, Counters: []string{"n:*"}, Databases: []int{0, 5},
			Accounts: []backup.Account{{Name: "shop", Access: "write", KeyPrefix: "shop:"},
				{Name: "default", Access: "write", AllowCommands: []string{"keys", "client list"}}}},
	}})
	for _, want := range []string{"production db1 db2 db3 db4 --maxmemory 2gb --server valkey-server --counters 'n:*'\n",
		"delete the line with spread", `add ["it's:*"] to locks`, "databases: [0, 5]", `key_prefix: "shop:"`,
		`"it's:*" max_ttl: 10m`, `"default", access: write, allow_commands: [keys, client list]}`} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
}
