package installer

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
)

// onlyPrograms makes some shell scripts, by name, the only programs. It returns their folder, which they know as $PATH.
func onlyPrograms(t *testing.T, scripts map[string]string) string {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for name, script := range scripts {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
	return dir
}

// olderSemanage lists what it was told, and only changes the type of a port in the policy with -m.
const olderSemanage = `case $* in
  *" -l -C") echo "redis_port_t   tcp   7000-7002, 7201"; exec /bin/cat "$PATH/local" ;;
  "port -a "*" 700"[012]) echo "ValueError: Port tcp/$7 already defined" >&2; exit 1 ;;
  port*) echo "$4   tcp   $7" >>"$PATH/local" ;;
  *) printf '%s   all files   system_u:object_r:%s:s0\n' "$5" "$4" >>"$PATH/local" ;;
esac
printf '%s\n' "$*" >>"$PATH/calls"`

// changeToLabel returns the installation of three servers, and its output.
func changeToLabel(t *testing.T) (*change, *strings.Builder) {
	cfg, err := config.Parse("test", []byte("pools: {main: {nodes: [{name: a, address: 'db1:7001', replicas: ['db2:7011']}]}}"))
	must(t, err)
	set := &fileSet{config: cfg, files: map[string]*file{production.MachineFile: {text: "db1 in set-up x"}}}
	for port, log := range map[string]string{"7000": "/var/log/cache.log", "7001": "/var/log/ringmain.d/a.log", "7201": dataFolder + "/7201/log"} {
		set.servers = append(set.servers, &server{port: port, settings: map[string][]string{"dir": {dataFolder + "/" + port}, "logfile": {log}}})
	}
	out := &strings.Builder{}
	return &change{Options: Options{Out: out}, after: set}, out
}

func TestPortsAndOwnFoldersAreLabelledOnce(t *testing.T) {
	dir := onlyPrograms(t, map[string]string{"getenforce": "echo Enforcing", "semanage": olderSemanage, "restorecon": `echo "$*" >>"$PATH/calls"`})
	c, out := changeToLabel(t)
	for range 2 {
		must(t, cmp.Or(c.planLabels(t.Context()), c.label(t.Context())))
	}
	const want = `port -m -t redis_port_t -p tcp 7000
port -m -t redis_port_t -p tcp 7001
port -a -t redis_port_t -p tcp 7011
fcontext -a -t redis_var_lib_t /var/lib/ringmain-server(/.*)?
fcontext -a -t redis_log_t /var/log/ringmain\.d(/.*)?
-R -i /var/lib/ringmain-server /var/log/ringmain.d
-R -i /var/lib/ringmain-server /var/log/ringmain.d
`
	if calls, _ := os.ReadFile(filepath.Join(dir, "calls")); string(calls) != want || !strings.Contains(out.String(), "/var/log may be shared") {
		t.Errorf("the calls are\n%swith the output\n%s", calls, out)
	}
}

func TestMissingLabelsOnlyStopServersThatWouldNotStart(t *testing.T) {
	for _, row := range []struct {
		mode, program, semanage string
		run, force              bool
		want                    string
	}{
		{mode: "Disabled", want: "error <nil>, warned false"},
		{mode: "Permissive", want: "error <nil>, warned false"},
		{want: "dnf install policycoreutils-python-utils"},
		{semanage: "echo the store is locked; exit 1", want: "the store is locked"},
		{program: "bin_t", want: "error <nil>, warned true"},
		{run: true, want: "error <nil>, warned true"},
		{force: true, want: "error <nil>, warned true"},
	} {
		programs := map[string]string{"getenforce": "echo " + cmp.Or(row.mode, "Enforcing"), "restorecon": "",
			"stat": "echo system_u:object_r:" + cmp.Or(row.program, programType) + ":s0"}
		if row.semanage != "" {
			programs["semanage"] = row.semanage
		}
		onlyPrograms(t, programs)
		c, out := changeToLabel(t)
		c.Force = row.force
		for _, s := range c.after.servers {
			if row.run {
				c.updates = append(c.updates, &update{server: s})
			}
		}
		err := cmp.Or(c.planLabels(t.Context()), c.label(t.Context()))
		if got := fmt.Sprintf("error %v, warned %t", err, out.Len() > 0); !strings.Contains(got, row.want) {
			t.Errorf("%+v: got %s", row, got)
		}
	}
}
