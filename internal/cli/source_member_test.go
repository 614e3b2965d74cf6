package cli

import (
	"reflect"
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestDataFolderMakesAMemberWithADurablePoolAndNoPort(t *testing.T) {
	for _, variable := range []string{"RINGMAIN_DATA=/var/lib/ringmain", `RINGMAIN_DATA="/var/lib/ringmain"`} {
		cfg, out := typedConfig(t, variable, "--node", "a:1", "--node", "b:2")
		if cfg == nil {
			t.Fatal(out)
		}
		r, p := cfg.Topology.Raft, cfg.Pools[config.InlinePool]
		if !cfg.Topology.InRaft() || r.Data != "/var/lib/ringmain" || r.ListenAddress() != "" {
			t.Errorf("%s: the topology is %+v", variable, cfg.Topology)
		}
		if !p.MayReplicate() || p.Nodes[1].Name != "b:2" || len(cfg.Warnings) > 0 {
			t.Errorf("%s: the pool is %+v, with the warnings %v", variable, p, cfg.Warnings)
		}
	}
}

func TestPrintedFileOfAMemberIsEquivalent(t *testing.T) {
	for _, args := range []string{
		"--node a:1 --node b:2 --data d",
		"--node a:1+a:2+a:3 --node b:2 --data /d --members m:1,m:2,m:3 --member m:2",
	} {
		cfg, out := typedConfig(t, "", strings.Fields(args)...)
		if cfg == nil {
			t.Fatal(out)
		}
		file, err := config.Parse("printed.yaml", []byte(config.InlineText(cfg)))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(file.Topology, cfg.Topology) || !reflect.DeepEqual(file.Pools, cfg.Pools) {
			t.Errorf("%s is not equivalent to\n%s", args, config.InlineText(cfg))
		}
	}
}

func TestReplicasFollowAPlusThatIsNotInAPassword(t *testing.T) {
	for value, want := range map[string]string{
		"a:1+b:2+c:3":                             "a:1 b:2 c:3",
		"redis://:p+q@a:1/0+b:2":                  "a:1 b:2 p+q",
		"redis://u:1+2@a:1+redis://u:1+2@b:2":     "a:1 b:2 1+2",
		"redis://:+p+q+@a:1+b:2+redis://:+p+q+@c": "a:1 b:2 c:6379 +p+q+",
		"redis://:p+b:2@a:1":                      "a:1 p+b:2",
		"redis://a:1?timeout=5+b:2+[::1]:3":       "a:1 b:2 [::1]:3",
		"redis://a:1?client_name=my+app+b:2":      "a:1 b:2",
		"redis://a:1?password=p+q+b:2":            "a:1 b:2 p q",
		"redis://a:1+redis://b:2?timeout=5+c:3":   "a:1 b:2 c:3",
		"redis://a:1?name=my+app&timeout=1e+3":    "a:1",
		"unix:/run/a+b:2":                         "unix:/run/a+b:2",
	} {
		cfg, out := typedConfig(t, "RINGMAIN_NODES="+value, "--data", "d")
		if cfg == nil {
			t.Fatalf("%s: %s", value, out)
		}
		p := cfg.Pools[config.InlinePool]
		if got := strings.TrimSpace(strings.Join(append(p.Nodes[0].Servers(), p.Auth.Password.Reveal()), " ")); got != want {
			t.Errorf("%s: got %q, want %q", value, got, want)
		}
	}
}

func TestNoPartOfAServerListIsDroppedInSilence(t *testing.T) {
	for list, want := range map[string]string{
		"redis://a:1?timeout=5+replica":  "node 1",
		"redis://a:1?timeout=5+b:2&db=0": "node 1",
		"redis://a:1?timeout=5%2Bb:2":    "another server",
		"redis://a:1?timeout=5|b:2":      "another server",
		"redis://a:1?name=x+10.0.0.2":    "node 1",
		"redis://:p@a:1+:p@b:2":          "several servers",
	} {
		if cfg, out := typedConfig(t, "RINGMAIN_NODES="+list, "--data", "d"); cfg != nil || !strings.Contains(out, want) {
			t.Errorf("%s: %q is missing in %q", list, want, out)
		}
	}
	_, err := config.Parse("file", []byte("pools: {main: {nodes: ['redis://a:1?timeout=5+b:2']}}"))
	if err == nil || !strings.Contains(err.Error(), "under replicas") {
		t.Errorf("in a file: %v", err)
	}
	if cfg, out := typedConfig(t, "RINGMAIN_NODES=a:1+b:2"); cfg == nil || len(cfg.Warnings) != 1 {
		t.Errorf("no warning about a replica that nothing sets up: %s", out)
	}
	var out strings.Builder
	flags := NewFlags(checkCommand, &out, &out)
	flags.Config()
	flags.Parse([]string{"--members", "a:1", "--members", "b:2"})
	if !strings.Contains(out.String(), "only the last --members") {
		t.Errorf("a repeated list: %q", &out)
	}
}

func TestMistakesOfAMemberNameTheFlag(t *testing.T) {
	for args, want := range map[string]string{
		"--data d":                              "--data or RINGMAIN_DATA: needs servers",
		"--data= --node a:1":                    "--data is empty",
		"--data d --config x.yaml":              "write topology.raft in the file",
		"--data d --node redis://a:1/3":         "must be 0 with --data, is 3",
		"--node a:1 --members m:1 --member m:1": "--data or RINGMAIN_DATA: is required",
		"--node a:1 --data d --member m:1":      "--members or RINGMAIN_MEMBERS: is required",
		"--node a:1 --data d --members m:1":     "--member or RINGMAIN_MEMBER: is required",

		"--node a:1 --data d --members m:1,m:2 --member m:1":     "--members or RINGMAIN_MEMBERS: must be the addresses of 1, 3 or 5",
		"--node a:1 --data d --members m:1,m:2,m:3 --member m:4": "--member or RINGMAIN_MEMBER: must be this proxy's own address",
	} {
		if cfg, out := typedConfig(t, "", strings.Fields(args)...); cfg != nil || !strings.Contains(out, want) {
			t.Errorf("%s: got %q, want %q", args, out, want)
		}
	}
}
