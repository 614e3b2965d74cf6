package cli

import (
	"bytes"
	"strings"
	"testing"

	"ringmain/internal/config"
)

// typedConfig returns the configuration of a command line, with one variable set.
func typedConfig(t *testing.T, variable string, args ...string) (*config.Config, string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if name, value, found := strings.Cut(variable, "="); found {
		t.Setenv(name, value)
	}
	var out bytes.Buffer
	flags := NewFlags(checkCommand, &out, &out)
	source := flags.Config()
	rest, _, done := flags.Parse(args)
	if done {
		return nil, out.String()
	}
	if len(rest) > 0 {
		flags.Unexpected(rest[0])
		return nil, out.String()
	}
	cfg, err := source.read(t.Context(), true)
	if err != nil {
		flags.invalid(source.String(), err)
	}
	return cfg, out.String()
}

func TestNodesAreReadAsPeopleTypeAndPasteThem(t *testing.T) {
	const two = "a:1 b:2"
	for value, want := range map[string]string{
		`"a:1,b:2"`: two, `'a:1', 'b:2'`: two, "“a:1, b:2”": two, "`a:1,b:2`": two, `["a:1", "b:2"]`: two, "[a:1 b:2]": two,
		"a:1 b:2": two, "a:1;b:2;": two, "a:1\r\nb:2\r\n": two, "a:1\tb:2": two, "a:1，b:2": two, "a:1\u00a0b:2": two,
		"\ufeffredis://a:1,\u200eb:2\u200b": two, "<redis://a:1> <redis://b:2>": two, "\"a:1,b:2\"\u200b\r": two,
		"redis://a:1?family=0 redis://b:2?family=0": two,
		"[::1]:1 [::1]:2":       "[::1]:1 [::1]:2",
		`"redis://:p; 'q'@a:1"`: "a:1 p; 'q'",

		// These have always been valid.
		"redis://:\"p q;\u200b\"@a:1": "a:1 \"p q;\u200b\"",
		"unix:/run/a b;c.sock":        "unix:/run/a b;c.sock",
		`unix:/run/"a"`:               `unix:/run/"a"`,
	} {
		for variable, args := range map[string][]string{"RINGMAIN_NODES=" + value: nil, "": {"--node", value}} {
			t.Run(value, func(t *testing.T) {
				cfg, out := typedConfig(t, variable, args...)
				if cfg == nil {
					t.Fatal(out)
				}
				var got []string
				for _, n := range cfg.Pools["main"].Nodes {
					got = append(got, n.Address)
				}
				got = append(got, cfg.Pools["main"].Auth.Password.Reveal())
				if text := strings.TrimSpace(strings.Join(got, " ")); text != want {
					t.Errorf("got %q, want %q", text, want)
				}
			})
		}
	}
}

func TestFlagKeepsTheCommaOfAPassword(t *testing.T) {
	for _, value := range []string{"redis://:p,q@a:1", "'redis://:p,q@a:1'"} {
		cfg, out := typedConfig(t, "", "--node", value)
		if cfg == nil || cfg.Pools["main"].Auth.Password.Reveal() != "p,q" {
			t.Errorf("%s: %s", value, out)
		}
	}
}

func TestOtherSettingsAreReadAsPeopleTypeAndPasteThem(t *testing.T) {
	t.Setenv("RINGMAIN_ADMIN", "\ufeff'127.0.0.1:2'")
	for value, open := range map[string]bool{`"true"`: true, "Yes": true, "on\u200b": true, "1": true, "No": false, "'off'": false} {
		cfg, out := typedConfig(t, "RINGMAIN_ALLOW_OPEN="+value, "--node", "a:1", "--listen", ` "127.0.0.1:1" `)
		if cfg == nil {
			t.Fatal(out)
		}
		if l := cfg.Listeners[0]; l.AllowOpen != open || l.Address != "127.0.0.1:1" || cfg.Admin.Address != "127.0.0.1:2" {
			t.Errorf("%s: %+v, %s", value, l, cfg.Admin.Address)
		}
	}
}

func TestMistakesInVariablesAndFlagsAreNamedWithoutThePassword(t *testing.T) {
	const url = "redis://:hunter2@a:1"
	for _, c := range []struct {
		variable string
		args     []string
		want     string
	}{
		{variable: `NODES="` + url, want: "quotation mark"},
		{variable: "NODES=" + url + "'", want: "quotation mark"},
		{variable: `NODES=""`, want: "has no server"},
		{variable: "NODES=redis://:hunter2@a\u200b:1", want: "U+200B"},
		{variable: "NODES=REDIS_URL=" + url, want: "name of a variable"},
		{variable: "NODES=${REDIS_URL}", want: "not been replaced"},
		{variable: "NODES=redis://:hunter2@$(HOST):1", want: "not been replaced"},
		{variable: "NODES=redis-cli --tls -u " + url, want: "command line"},
		{variable: "NODES=a:6380,password=hunter2,ssl=True", want: "connection string"},
		{variable: "NODES=" + url + " # cache", want: "comment"},
		{variable: "NODES=a: 1", want: "space"},
		{variable: "NODES=a：1", want: "not ASCII"},
		{variable: "NODES=localhost", want: "port is missing"},
		{variable: "NODES=u:hunter2@a:1", want: "write redis://"},
		{variable: "NODES=/run/redis.sock", want: "write unix:"},
		{variable: "LISTEN=127.0.0.1\u200b:1", want: "U+200B"},
		{variable: "ADMIN=\"127.0.0.1:1", want: "quotation mark"},
		{variable: "ALLOW_OPEN=tr\u200bue", want: "U+200B"},
		{args: []string{"—node", url}, want: "two hyphens"},
		{args: []string{"--node " + url}, want: "separate arguments"},
		{args: []string{"--node", "a:1", "b:2"}, want: "write --node"},
		{args: []string{"redis://a?password=hunter2"}, want: "write --node"},
		{args: []string{"--config", "redis://a?db=1&password=hunter2"}, want: "no such file"},
	} {
		t.Run(c.want, func(t *testing.T) {
			if c.variable != "" {
				c.variable = "RINGMAIN_" + c.variable
			}
			cfg, out := typedConfig(t, c.variable, c.args...)
			if cfg != nil || !strings.Contains(out, c.want) || strings.Contains(out, "hunter2") {
				t.Errorf("%s%q: got %s", c.variable, c.args, out)
			}
		})
	}
}

func TestValuesThatAreValidButProbablyMistypedAreNamed(t *testing.T) {
	for variable, want := range map[string]string{
		"RINGMAIN_NODE=a:1": "write RINGMAIN_NODES", "\ufeffRINGMAIN_NODES=a:1": "write RINGMAIN_NODES",
		"RINGMAIN_PASSWORD=hunter2": `"RINGMAIN_PASSWORD" is not used`,
		"ringmain_listen=x":         "write RINGMAIN_LISTEN", "RINGMAIN_CLIENT_PASSWORD =hunter2": "write RINGMAIN_CLIENT_PASSWORD",
		"RINGMAIN_NODES=unix:/a.sock unix:/b.sock": "one path", "RINGMAIN_LISTEN=unix:/tmp/a.sock\u200b": "U+200B",
		`RINGMAIN_CLIENT_PASSWORD="hunter2"`: "quot",
	} {
		t.Run(want, func(t *testing.T) {
			cfg, out := typedConfig(t, variable, "--admin", "127.0.0.1:1")
			if cfg == nil {
				t.Fatal(out)
			}
			said := strings.Join(cfg.Notes, "\n") + config.Problems(cfg.Warnings).Error() + cfg.Refusals.Error()
			if !strings.Contains(said, want) || strings.Contains(said, "hunter2") {
				t.Errorf("%q: got %s", variable, said)
			}
		})
	}
}

func TestMisspeltVariableIsNamedBesideTheRightOne(t *testing.T) {
	t.Setenv("RINGMAIN_MAX_TTL", "45s")
	t.Setenv("RINGMAIN_NODES", "a:1,5s")
	for name, want := range map[string]string{"MAXTTL": "MAX_TTL", "LOCK": "LOCKS", "LOKCS": "LOCKS", "QUOROM": "QUORUM", "NODE_2": "",
		"CLIENT_PASS": "CLIENT_PASSWORD", "CLIENTS": "",
		"PORT": "", "PORT_6379_TCP": "", "SERVICE_HOST": "", "QUORUM_PORT": "", "REMOTE": "", "RELEASE": "", "NEEDS": "", "REDIS": "", "ALL": ""} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("RINGMAIN_"+name, "5s")
			if _, got, _ := strings.Cut(strings.Join((&Source{unused: misspeltVariables()}).allNotes(), "\n"), "write RINGMAIN_"); got != want {
				t.Errorf("the suggestion is %q, want %q", got, want)
			}
		})
	}
}
