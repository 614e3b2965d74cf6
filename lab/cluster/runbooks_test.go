package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The servers of the drill's first node, and a server of its quorum.
const firstServer, secondServer, quorumServer = "ringmain-redis-a-0", "ringmain-redis-b-0", "ringmain-quorum-1"

// The patterns of commands that several incidents use.
const (
	anyRingmain = `/ringmain COMMAND`
	anyRedis    = `redis-password .* COMMAND`
	renewVolume = `delete pvc/data-POD`
)

// It is not parallel, because it cordons and drains machines.
func TestRunbooksWorkAsPrintedOnPods(t *testing.T) {
	r := newNamespace(t).install("ringmain", false, "setup=durable,servers.count=1,quorum.enabled=true,auth.allowCommands={flushall},"+
		"quorum.locks[0].keys=lock:*,quorum.locks[0].max_ttl=5s")
	d := newDrill(r, "Size the servers", "Back up and restore", "Repair an append-only file", "Change passwords", "Add or remove nodes")
	d.client(`MSET $(seq 1000 | sed 's/.*/session:& user-&/')`)
	d.client("INCRBY counter:drill 7")
	for _, incident := range []struct {
		name  string
		steps func()
	}{
		{"undo a flush", d.undoFlush},
		{"repair an append-only file", d.repairFile},
		{"back up and restore", d.backUpAndRestore},
		{"send commands", d.sendCommands},
		{"replace volumes", d.replaceVolumes},
		{"drain a machine, and separate the Pods", d.drainAndSeparate},
		{"empty the store", d.emptyStore},
		{"lose both volumes of a node", d.loseNode},
		{"grow", d.grow},
		{"change passwords", d.changePasswords},
	} {
		t.Logf("incident: %s", incident.name)
		incident.steps()
		d.awaitHealth()
		d.check(incident.name, errors.Join(
			expect(d.client(`EXISTS $(seq 1000 | sed 's/^/session:/')`), "1000"), expect(d.client("GET counter:drill"), "7")))
	}
	for command, hasRun := range d.hasRun {
		if !hasRun {
			t.Errorf("no incident runs %s", command)
		}
	}
}

// client sends a command through the Service. A shell expands it.
func (d *drill) client(command string) string {
	d.Helper()
	return d.kubectl("exec", "ringmain-quorum-0", "--", "env", "REDISCLI_AUTH="+d.secret("password"), "sh", "-c", "redis-cli -e -h ringmain -p 6380 "+command)
}

// awaitHealth waits until the release can do without any Pod.
func (d *drill) awaitHealth() {
	d.Helper()
	d.until("the release is complete", func() error {
		for _, p := range slices.Concat(d.pods("member"), d.pods("server"), d.pods("quorum")) {
			if !isReady(&p) {
				return errors.New(p.Name + " is not ready")
			}
		}
		_, err := d.attempt(d.printed(`status --wait`))
		return err
	})
}

// finding returns the action of the first member's finding of a kind, or "".
func (d *drill) finding(kind string) (action string, _ error) {
	var status struct {
		Findings []struct{ Kind, Action string }
	}
	out, err := d.ringmain("status", "--json") // also fails for a warning
	if json.Unmarshal([]byte(out), &status) != nil {
		return "", fmt.Errorf("the status is %q: %w", out, err)
	}
	for _, f := range status.Findings {
		if f.Kind == kind {
			return f.Action, nil
		}
	}
	return "", nil
}

// awaitFinding returns the action of a finding once it has a text.
func (d *drill) awaitFinding(kind, text string) (action string) {
	d.Helper()
	d.until("there is the finding "+kind, func() (err error) {
		action, err = d.finding(kind)
		return errors.Join(err, expect(action, text))
	})
	return action
}

// undoFlush begins without the Pod for backups.
func (d *drill) undoFlush() {
	now := func() string { return strings.Fields(d.send(firstServer, "TIME"))[0] }
	second := now()
	d.until("the next second has begun", func() error {
		if now() == second {
			return errors.New("it has not")
		}
		return nil
	})
	d.client("FLUSHALL")
	d.client("SET session:3 since")
	blocks := d.blocks("Undo a flush", "1798783199", second)
	d.follow(blocks[:2]...)
	d.follow(d.blocks("Back up and restore")...)
	d.follow(blocks[2:]...)
	d.check("the keys", expect(d.client("MGET session:8 session:3"), "user-8\nsince"))
}

// damageNode ends both servers with garbage at the end of some files, so that they cannot start. garbage is a format of printf.
// It returns the last primary.
func (d *drill) damageNode(files, garbage string) (primary string) {
	crash := `export REDISCLI_AUTH=$PASSWORD; redis-cli CONFIG SET appendonly no
for f in /data/appendonlydir/` + files + `; do printf '` + garbage + `' >>$f; done; redis-cli SHUTDOWN NOSAVE NOW`
	primary = d.primaries()[0].Name
	for _, pod := range []string{otherCopy(primary), primary} {
		_, _ = d.try("", "kubectl", "exec", pod, "--", "sh", "-c", crash) // its container ends
	}
	return primary
}

// repairFile mends the primary's file, and starts the replica empty. It then cuts the files that this has put aside.
func (d *drill) repairFile() {
	primary := d.damageNode("*.incr.aof", `\0\0\0*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$4\r\nlast\r\n$4\r\nkept\r\n`)
	d.until("the server fails to start", func() error {
		log, _ := d.attempt(d.printed(`logs POD --previous`, "POD", primary))
		return expect(log, "Bad file format")
	})
	d.awaitFinding("down", primary)
	d.enter(`describe pod POD`, "POD", primary)
	const heading = "Repair an append-only file"
	d.follow(d.blocks(heading, firstServer, primary)[:3]...)
	blocks := d.blocks(heading, firstServer, otherCopy(primary))
	d.follow(blocks[0])
	d.enter(`mv /data/appendonlydir`)
	d.awaitHealth()
	d.check("the write after the zero bytes", expect(d.client("GET last"), "kept"))
	cut := blocks[3]
	cut.Content = strings.ReplaceAll(cut.Content, "appendonlydir", "appendonlydir.damaged")
	d.follow(cut)
}

func (d *drill) backUpAndRestore() {
	d.enter(`create job`, "NAME", "now")
	d.kubectl("wait", "--for=condition=Complete", "job/now", "--timeout", patience.String())
	folder := strings.TrimSpace(d.enter(`ls /backups`))
	for _, command := range d.advised(`get jobs|logs job/`) {
		d.do(strings.ReplaceAll(command, "JOB", "now"))
	}
	restore := func(pattern string) {
		d.client("DEL session:7")
		d.enter(pattern, "FOLDER", folder)
		d.check("the restored key", expect(d.client("GET session:7"), "user-7"))
	}
	restore(`restore /backups/FOLDER`)
	for _, download := range []string{
		d.printed(anyRedis, "POD", secondServer, "COMMAND", "--rdb -") + " >backup.tar",
		d.printed(`tar .* FOLDER`, "FOLDER", folder),
		d.printed(`/ringmain backup -`),
	} {
		d.do(download)
		restore(`restore - `)
	}
	d.enter(`rm -r /backups`, "FOLDER", folder)
}

// sendCommands runs the advice that a healthy pool accepts, too.
func (d *drill) sendCommands() {
	notes := d.must("", "helm", "get", "notes", d.name)
	d.check("the password", expect(d.do(regexp.MustCompile(`kubectl .* get secret .*`).FindString(notes)), d.secret("password")))
	d.enter(anyRingmain, "COMMAND", "servers")
	d.enter(`logs POD$`, "POD", firstServer)
	d.check("a server", expect(d.enter(anyRedis, "POD", firstServer, "COMMAND", "PING"), "PONG"))
	d.check("a quorum's server", expect(d.enter(`admin-password`, "POD", quorumServer, "COMMAND", "BGREWRITEAOF"), "Background"))
	for _, pattern := range []string{
		`(describe pod|get pod|logs) ringmain-(1|redis-a-0)|get pods|logs deployment`,
		`exec ringmain-redis-[ab]-0 `,
		`exec (ringmain-1|statefulset/ringmain) -- /ringmain (check|plan|move|reload|rehome|quorum adopt|servers --|status --wait|failover main a --config)`,
	} {
		for _, command := range d.advised(pattern) {
			if _, err := d.attempt(strings.Replace(command, " main a ", " main ringmain-redis-0 ", 1)); err != nil {
				d.Error(err)
			}
		}
	}
	d.do("export KUBE_EDITOR='sed -i.old s/2Gi/3Gi/'\n" + strings.Replace(d.advised(`edit pvc`)[0], "POD", quorumServer, 1))
}

func (d *drill) replaceVolumes() {
	for _, pod := range []string{otherCopy(d.primaries()[0].Name), quorumServer, "ringmain-2"} {
		d.enter(renewVolume, "POD", pod)
	}
}

// machineOf waits until a Pod has one.
func (d *drill) machineOf(name string) (machine string) {
	d.until(name+" has a machine", func() (err error) {
		if machine, err = d.try("", "kubectl", "get", "pod", name, "-o", "jsonpath={.spec.nodeName}"); machine == "" {
			return errors.Join(err, errors.New("it has none"))
		}
		return nil
	})
	return machine
}

// isCrowded reports whether two Pods of a component share a machine.
func (d *drill) isCrowded(component string) bool {
	seen := map[string]bool{}
	return slices.ContainsFunc(d.pods(component), func(p corev1.Pod) bool {
		isShared := seen[p.Spec.NodeName]
		seen[p.Spec.NodeName] = true
		return isShared
	})
}

// drainAndSeparate leaves two machines for a while, and then follows the findings until there is none.
func (d *drill) drainAndSeparate() {
	all := strings.Fields(d.kubectl("get", "nodes", "--field-selector", "spec.unschedulable=false", "-o", "jsonpath={.items[*].metadata.name}"))
	d.Cleanup(func() {
		if _, err := run(context.Background(), "", "kubectl", d.in(append([]string{"uncordon"}, all...))...); err != nil {
			d.Error(err)
		}
	})
	drained := d.machineOf(firstServer)
	others := slices.DeleteFunc(slices.Clone(all), func(machine string) bool { return machine == drained })
	closed := strings.Join(append([]string{drained}, others[2:]...), " ")
	d.enter(`kubectl cordon`, "MACHINES", closed)
	d.enter(`kubectl drain`, "MACHINE", closed)
	d.do(d.printed(`delete node`, "MACHINE", drained) + " --dry-run=server") // the test cannot switch a machine off
	d.awaitHealth()
	d.awaitFinding("shared_machine", "kubectl cordon")
	d.enter(`kubectl uncordon`, "MACHINES", closed)

	for _, component := range []string{"server", "member", "quorum"} { // the order of the findings
		if d.isCrowded(component) {
			d.separate(component)
		}
	}
	d.until("the finding ends", func() error {
		action, err := d.finding("shared_machine")
		if action != "" {
			return errors.New(action)
		}
		return err
	})
}

// separate waits for the finding that names a Pod of a component, and follows it. Its commands must be those of the runbook.
func (d *drill) separate(component string) {
	var pod string
	var commands []string
	d.until("the finding names a "+component, func() error {
		action, err := d.finding("shared_machine")
		for _, p := range d.pods(component) {
			if strings.Contains(action, "delete pod "+p.Name+"`") {
				pod, commands = p.Name, commandsIn(action)
				return nil
			}
		}
		return errors.Join(err, errors.New(action))
	})
	for _, pattern := range []string{`delete pod POD`, `get pod POD`} {
		d.check("the finding", expect(strings.Join(commands, "\n"), d.printed(pattern, "kubectl", "", "POD", pod)))
	}
	for _, command := range commands {
		d.do(command)
		d.machineOf(pod)
	}
	if d.isCrowded(component) {
		d.Fatalf("%s still shares a machine", pod)
	}
	d.awaitHealth()
}

func (d *drill) emptyStore() {
	for _, step := range []string{`--replicas=0`, `delete pvc data-`, `--replicas=3`} {
		d.enter(step)
	}
}

// loseNode restores the archive of backUpAndRestore.
func (d *drill) loseNode() {
	d.damageNode("*.manifest", `garbage\n`)
	const step = "delete pvc/"
	commands := commandsIn(d.awaitFinding("down", step))
	d.do(commands[slices.IndexFunc(commands, func(command string) bool { return strings.Contains(command, step) })])
	d.awaitFinding("emptied", "restore")
	d.awaitHealth()
	d.enter(`restore - `)
}

func (d *drill) grow() {
	d.enter(`KEY=VALUE`, "KEY=VALUE", "servers.volume.size=5Gi")
	d.follow(d.blocks("Add or remove nodes", "count=4", "count=2")...)
	d.enter(`/ringmain reload`)
	d.enter(`get pvc`)
	d.check("the claim", expect(d.kubectl("get", "pvc", "data-"+firstServer, "-o", "jsonpath={.spec.resources}"), "5Gi"))
}

// changePasswords restarts the members, so that it need not wait for their kubelets.
func (d *drill) changePasswords() {
	d.follow(d.blocks("Change passwords", "NEW", "for-servers")...)
	former := d.secret("password")
	for _, step := range []string{`{"previous-password": "NEW"`, `"OLD"`, `null`, `--reuse-values$`} {
		d.enter(step, "NEW", "for-clients", "OLD", former)
	}
	d.do(d.advised(`rollout restart`)[0])
	d.kubectl("rollout", "status", "statefulset/ringmain", "--timeout", patience.String())
	d.check("a server", expect(d.enter(anyRedis, "POD", firstServer, "COMMAND", "PING"), "PONG"))
}
