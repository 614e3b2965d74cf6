package cli

import (
	"io"
	"strings"
	"testing"

	"ringmain/internal/config"
)

// loadOffline returns the configuration of a command line, or its complaint. Words such as NAME=VALUE set variables.
func loadOffline(t *testing.T, line string) (*config.Config, string) {
	t.Chdir(t.TempDir())
	var args []string
	for word := range strings.SplitSeq(line, " ") {
		if name, value, _ := strings.Cut(word, "="); strings.HasPrefix(name, "RINGMAIN_") {
			t.Setenv(name, value)
		} else {
			args = append(args, word)
		}
	}
	var stderr strings.Builder
	flags := NewFlags(configCommand, io.Discard, &stderr)
	source := flags.Config()
	if _, _, done := flags.Parse(args); done {
		return nil, stderr.String()
	}
	cfg, err := source.read(t.Context(), true)
	if err != nil {
		return nil, err.Error()
	}
	return cfg, ""
}

const (
	threeNodes  = "--node 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"
	threeVoters = " --quorum 127.0.0.1:7201 --quorum 127.0.0.1:7202 --quorum 127.0.0.1:7203"
)

func TestFlagsAndVariablesMeanTheGeneratedSidecar(t *testing.T) {
	text, _ := config.Setup("sidecar")
	text = strings.NewReplacer("name: a, ", "", "name: b, ", "", "name: c, ", "", "mode: standalone", "").Replace(text)
	want, err := config.Parse("sidecar", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	for name, line := range map[string]string{
		"flags": threeNodes + threeVoters + " --reroute --locks " + usualLocks,
		"variables": "RINGMAIN_NODES=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 RINGMAIN_REROUTE=yes RINGMAIN_STRICT_KEYS=false " +
			`RINGMAIN_QUORUM="127.0.0.1:7201;127.0.0.1:7202;127.0.0.1:7203" RINGMAIN_COUNTERS= RINGMAIN_DATABASES=[0,1] RINGMAIN_LOCKS=` + usualLocks,
		"flags over variables": threeNodes + threeVoters + " --reroute --locks " + usualLocks + " RINGMAIN_REROUTE=no RINGMAIN_QUORUM=x:1 RINGMAIN_LOCKS=x:*" +
			" --strict-keys=false RINGMAIN_STRICT_KEYS=yes --allow-del=false RINGMAIN_ALLOW_DEL=yes --default-ttl 0 RINGMAIN_DEFAULT_TTL=5s",
	} {
		t.Run(name, func(t *testing.T) {
			got, complaint := loadOffline(t, line)
			if got == nil {
				t.Fatal(complaint)
			}
			if changes := want.Changes(got); len(changes)+len(got.Warnings) > 0 {
				t.Errorf("differences: %v, warnings: %v", changes, got.Warnings)
			}
		})
	}
}

func TestQuorumAloneNeverTurnsReroutingOn(t *testing.T) {
	cfg, complaint := loadOffline(t, threeNodes+threeVoters)
	if cfg == nil || cfg.Pools["main"].IsManaged() || !cfg.SeeksPlan() || len(cfg.Patterns()) != 2 {
		t.Errorf("%+v %s", cfg, complaint)
	}
}

func TestSplitTransactionsIsUnsetUnlessAFlagOrVariableSaysTrueOrFalse(t *testing.T) {
	for more, want := range map[string]config.Splitting{
		"": config.Unset, " RINGMAIN_SPLIT_TRANSACTIONS=": config.Unset,
		" --split-transactions": config.True, " RINGMAIN_SPLIT_TRANSACTIONS=yes": config.True,
		" RINGMAIN_SPLIT_TRANSACTIONS=false": config.False, " RINGMAIN_SPLIT_TRANSACTIONS=yes --split-transactions=false": config.False,
	} {
		t.Run(more, func(t *testing.T) {
			for i, cfg := range loadAndPrint(t, more) {
				if got := cfg.Pools["main"].SplitTransactions; got != want {
					t.Errorf("configuration %d has %v", i, got)
				}
			}
		})
	}
}

// loadAndPrint returns the configuration of a sidecar with more flags and variables, and that of the file which it prints.
func loadAndPrint(t *testing.T, more string) []*config.Config {
	cfg, complaint := loadOffline(t, threeNodes+threeVoters+" --reroute"+more)
	if cfg == nil {
		t.Fatal(complaint)
	}
	file, err := config.Parse("printed", []byte(config.InlineText(cfg)))
	if err != nil {
		t.Fatal(err)
	}
	return []*config.Config{cfg, file}
}

func TestVariableNamesThePool(t *testing.T) {
	for more, want := range map[string]string{"": "main", " RINGMAIN_POOL=shop": "shop"} {
		t.Run(more, func(t *testing.T) {
			for i, cfg := range loadAndPrint(t, more) {
				if len(cfg.Pools) != 1 || cfg.Pools[want] == nil {
					t.Errorf("configuration %d has the pools %v", i, cfg.Pools)
				}
			}
		})
	}
}

func TestKeysAreOnlyStrictOnRequest(t *testing.T) {
	for more, want := range map[string]bool{"": false, " --strict-keys": true, " RINGMAIN_STRICT_KEYS=true": true,
		" RINGMAIN_STRICT_KEYS=true --strict-keys=false": false} {
		t.Run(more, func(t *testing.T) {
			for i, cfg := range loadAndPrint(t, more) {
				if got := cfg.Pools["main"].StrictKeys; got != want {
					t.Errorf("configuration %d has %v", i, got)
				}
			}
		})
	}
}

func TestAllowDelAndDefaultTTLApplyToAllLocksAndLeaveTheQuorumsHash(t *testing.T) {
	const patterns = " --locks a:*,b:*"
	plain := loadAndPrint(t, patterns)[0]
	if l := plain.Locks[0]; l.AllowDel || l.DefaultTTL != 0 {
		t.Errorf("by default: %+v", l)
	}
	for _, more := range []string{" --allow-del --default-ttl 30s", " RINGMAIN_ALLOW_DEL=true RINGMAIN_DEFAULT_TTL=30s"} {
		t.Run(more, func(t *testing.T) {
			for _, cfg := range loadAndPrint(t, patterns+more) {
				for _, l := range cfg.Locks {
					if !l.AllowDel || l.DefaultTTL != 30*config.Second {
						t.Errorf("%+v", l)
					}
				}
				if len(cfg.Locks) != 2 || cfg.SettingsHash("safe") != plain.SettingsHash("safe") {
					t.Errorf("the quorum would store %+v", cfg.Shared("safe"))
				}
			}
		})
	}
}

func TestSidecarTakesItsRerouteTimeout(t *testing.T) {
	for more, want := range map[string]config.Duration{"": 10 * config.Second, " RINGMAIN_REROUTE_TIMEOUT=0": 0,
		" RINGMAIN_REROUTE_TIMEOUT=0s --reroute-timeout 3s": 3 * config.Second} {
		t.Run(more, func(t *testing.T) {
			cfg, complaint := loadOffline(t, threeNodes+threeVoters+" --reroute"+more)
			if cfg == nil {
				t.Fatal(complaint)
			}
			file, err := config.Parse("printed", []byte(config.InlineText(cfg)))
			if err != nil {
				t.Fatal(err)
			}
			if got, printed := cfg.Pools["main"].MaxWait(), file.Pools["main"].MaxWait(); got != want || printed != want {
				t.Errorf("got %v, and %v in the printed file", got, printed)
			}
		})
	}
}

func TestPrintedFileKeepsTheQuorumButNotItsPassword(t *testing.T) {
	t.Setenv("QUORUM_PASSWORD", "s3cret")
	const quorum = " --quorum rediss://u:s3cret@a:1 --quorum rediss://u:s3cret@b:1 --quorum rediss://u:s3cret@c:1"
	for _, more := range []string{"", " --reroute", " --reroute --data /data", " --data /data --databases 0 --locks none",
		" --reroute --locks [ab]:*,*:mutex --locks {x}* --counters none --max-ttl 90s --databases 0,2,3"} {
		cfg, complaint := loadOffline(t, threeNodes+quorum+more)
		if cfg == nil {
			t.Fatal(complaint)
		}
		text := config.InlineText(cfg)
		file, err := config.Parse("printed", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		before, after := cfg.Quorums["safe"], file.Quorums["safe"]
		if strings.Contains(text, "s3cret") || after.Auth.Password.Reveal() != "s3cret" || after.Auth.Username != "u" || !after.Secure.On ||
			after.SetHash() != before.SetHash() || file.SettingsHash("safe") != cfg.SettingsHash("safe") ||
			file.Topology.Store != cfg.Topology.Store || file.Topology.MaxMembers != cfg.Topology.MaxMembers ||
			file.Pools["main"].Reroutes() != strings.Contains(more, "--reroute") {
			t.Errorf("%s prints\n%s", more, text)
		}
	}
}

func TestMistakesInASidecarsFlagsNameTheFlag(t *testing.T) {
	const both = threeNodes + threeVoters
	for line, want := range map[string]string{
		threeNodes + " --reroute":                       "--reroute or RINGMAIN_REROUTE: needs a quorum",
		"--reroute" + threeVoters:                       "--reroute or RINGMAIN_REROUTE: needs servers",
		"--reroute --node a:1+b:1" + threeVoters:        "has no replicas",
		"--reroute --node redis://a:1/2" + threeVoters:  "the database of the nodes: must be 0 with --reroute",
		"--reroute --config x.yaml":                     "--config cannot be used with --reroute",
		threeNodes + " RINGMAIN_REROUTE=perhaps":        "RINGMAIN_REROUTE must be true or false",
		threeNodes + " RINGMAIN_QUORUM=":                "RINGMAIN_QUORUM has no server",
		threeNodes + " --quorum=":                       "--quorum has no server",
		threeNodes + " --locks l:*":                     "--locks or RINGMAIN_LOCKS: needs a quorum",
		threeNodes + " --quorum a:1,b:1":                "--quorum or RINGMAIN_QUORUM: must be 1, 3 or 5",
		threeNodes + " --quorum a:1,127.0.0.1:7003,b:1": "server 2 of the quorum: is the same server as node 3",
		threeNodes + " --quorum s3cret@a:1":             "server 1 of the quorum: must be one host:port",
		both + " --locks a:*;b:*":                       "separate patterns with commas",
		both + " --locks [a:*,b:*]":                     `--locks or RINGMAIN_LOCKS: "[a:*" only matches keys of one character`,
		both + " RINGMAIN_COUNTERS=[a:*]":               "write the list without brackets",
		both + " --locks none,a:*":                      "has both none and patterns",
		both + " --counters lock:*":                     `--counters or RINGMAIN_COUNTERS: "lock:*" is the pattern of --locks too`,
		both + " RINGMAIN_POOL=a/b":                     "RINGMAIN_POOL: must be at most 64 letters",
		both + " --max-ttl 120":                         "--max-ttl must be a positive duration with a unit",
		both + " RINGMAIN_REROUTE_TIMEOUT=5":            "RINGMAIN_REROUTE_TIMEOUT must be 0, or a duration with a unit",
		both + " --reroute-timeout 25h":                 "--reroute-timeout or RINGMAIN_REROUTE_TIMEOUT: must be",
		both + " --max-ttl 2h":                          "--max-ttl or RINGMAIN_MAX_TTL: must be",
		both + " --default-ttl 3m":                      "--default-ttl or RINGMAIN_DEFAULT_TTL: must be 0s, or from the shortest TTL (100ms) to --max-ttl (2m",
		both + " RINGMAIN_DEFAULT_TTL=30":               "RINGMAIN_DEFAULT_TTL must be 0, or a duration with a unit",
		both + " RINGMAIN_ALLOW_DEL=lock:*":             "RINGMAIN_ALLOW_DEL must be true or false",
		both + " RINGMAIN_STRICT_KEYS=main":             "RINGMAIN_STRICT_KEYS must be true or false",
		threeNodes + " --default-ttl 5s":                "--default-ttl or RINGMAIN_DEFAULT_TTL: needs a quorum",
		threeNodes + " RINGMAIN_ALLOW_DEL=true":         "--allow-del or RINGMAIN_ALLOW_DEL: needs a quorum",
		both + " --databases 1":                         "--databases or RINGMAIN_DATABASES: must include 0",
		both + " RINGMAIN_DATABASES=0-3":                "RINGMAIN_DATABASES must be numbers with commas",
	} {
		t.Run(want, func(t *testing.T) {
			if _, complaint := loadOffline(t, line); !strings.Contains(complaint, want) || strings.Contains(complaint, "s3cret") {
				t.Errorf("%s: %s", line, complaint)
			}
		})
	}
}
