package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestDurableReleaseOf080LivesThroughItsFirstYear(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	r := n.install("ringmain", true, "setup=durable,servers.count=2")
	client, sidecar := r.write("client"), r.writeThroughSidecar("earlier-sidecar", false)

	r.step("upgrade from 0.8.0", none, func() {
		r.upgrade("")
		r.checkPrimariesAreSpread()
	})
	last := r.writeThroughSidecar("sidecar", true)
	r.step("grow to 3 nodes with larger volumes, and add backups", none, func() {
		r.upgrade("servers.count=3,servers.volume.size=5Gi,backup.enabled=true")
		r.settle(6)
		for _, p := range r.pods("server") {
			var claim corev1.PersistentVolumeClaim
			if r.get(&claim, "pvc", "data-"+p.Name); claim.Spec.Resources.Requests.Storage().String() != "5Gi" {
				t.Errorf("%s asks for %v", claim.Name, claim.Spec.Resources.Requests.Storage())
			}
			if keys := r.send(p.Name, "DBSIZE"); len(strings.TrimSpace(keys)) < 4 {
				t.Errorf("%s has %s keys", p.Name, keys)
			}
		}
	})
	r.step("delete a primary", none, func() {
		r.replace(r.primaries()[0].Name)
		r.settle(6)
	})
	formerPassword := r.secret("redis-password")
	r.step("change both passwords", none, func() { client = r.rotate(client) })
	r.step("the servers forget their former password", none, func() {
		r.until("the scaler has ended the overlap", func() error {
			for _, p := range r.pods("server") {
				reply, _ := r.sendAs(formerPassword, p.Name, "PING")
				if err := errors.Join(expect(reply, "NOAUTH"), expect(r.send(p.Name, "PING"), "PONG")); err != nil {
					return fmt.Errorf("%s: %w", p.Name, err)
				}
			}
			return nil
		})
	})
	r.step("roll a later upgrade back", none, func() {
		r.upgrade("")
		recorded := r.revision()
		r.upgrade("commonLabels.mistake=yes")
		r.helm("rollback", r.name, recorded)
		r.check("a rollback keeps the new password", expect(r.secret("password"), "new for clients"))
	})
	r.step("delete all Pods without a grace period", failures, func() {
		r.replace("-l", "app.kubernetes.io/instance="+r.name, "--grace-period", "1")
		r.settle(6)
	})
	var saved backups
	r.step("back up", none, func() { saved = r.backUp() })
	for _, w := range []*writer{sidecar, last} {
		t.Logf("%s ends with %+v", w.name, w.stop())
	}
	t.Logf("%s has %+v", client.name, client.counts())
	r.helm("uninstall", r.name)
	saved.restore(client)
}

// checkPrimariesAreSpread fails if the primaries could be spread more evenly over the machines. Each of these must be a zone, or all one.
func (r *release) checkPrimariesAreSpread() {
	r.Helper()
	machines, load := map[string]string{}, map[string]int{}
	for _, p := range r.pods("server") {
		machines[p.Name] = p.Spec.NodeName
	}
	primaries := r.primaries()
	for _, p := range primaries {
		load[p.Spec.NodeName]++
	}
	for _, p := range primaries {
		if other := machines[otherCopy(p.Name)]; other == p.Spec.NodeName || load[p.Spec.NodeName] > load[other]+1 {
			r.Errorf("the primary %s is on %s, and its replica on %s. The machines have these primaries: %v", p.Name, p.Spec.NodeName, other, load)
		}
	}
}

// rotate changes both passwords as the manual says, and returns the client with the new one. The scaler is away at first, so that a
// member which restarts cannot serve.
func (r *release) rotate(former *writer) *writer {
	r.Helper()
	patch := func(o object) { r.kubectl("patch", "secret", r.name, "-p", r.encode(o)) }
	r.kubectl("scale", "deployment", r.name+"-scaler", "--replicas", "0")
	r.kubectl("wait", "--for=delete", "pod", "-l", r.selector("scaler"), "--timeout", patience.String())
	patch(object{"stringData": object{"password": "new for clients", "previous-password": r.secret("password"), "redis-password": "new for servers\n"}})
	member := r.name + "-2"
	r.replace(member)
	r.until("the new member stands by", func() error {
		_, err := r.try("", "kubectl", "get", "--raw", "/api/v1/namespaces/"+r.namespace.name+"/pods/"+member+":9381/proxy/readyz")
		return err
	})
	former.awaitWrites() // and the kubelet probes it meanwhile
	former.awaitWrites()
	if got := r.endpoints(); !slices.Equal(got, []string{r.name + "-0", r.name + "-1"}) {
		r.Errorf("while %s cannot log in, the Service leads to %q", member, got)
	}
	r.kubectl("scale", "deployment", r.name+"-scaler", "--replicas", "1")
	r.settle(6)

	awaitMembers := func(password string, accepted bool) {
		r.until(fmt.Sprintf("it is %v that all members accept %q", accepted, password), func() error {
			for _, p := range r.pods("member") {
				address := p.Name + "." + r.name + "-members." + r.namespace.name + ".svc:6380"
				got := r.writers[0].read(former.name, 1, []string{"-address", address, "-password", password})
				if accepted && got.Failed > 0 || !accepted && !strings.Contains(got.LastFailure, "WRONGPASS") {
					return fmt.Errorf("%s: %+v", p.Name, got)
				}
			}
			return nil
		})
	}
	awaitMembers(r.secret("password"), true)
	next := r.write("new-client")
	ended := former.stop()
	if all := next.read(former.name, ended.Acknowledged, next.reach); all != (counts{Ended: true}) {
		r.Errorf("the former client ends with %+v, and its keys are %+v", ended, all)
	}
	r.Logf("%s ends with %+v", former.name, ended)
	old := r.secret("previous-password")
	patch(object{"data": object{"previous-password": nil}})
	awaitMembers(old, false)
	return next
}

// backups are two backups of a release: one that was streamed, and one on its volume.
type backups struct {
	archive, claim string
	// keys has the number of each writer's keys before they began.
	keys map[string]int
}

func (r *release) backUp() backups {
	r.Helper()
	b := backups{claim: r.name + "-backups", keys: map[string]int{}}
	for _, w := range r.writers {
		b.keys[w.name] = w.counts().Acknowledged
	}
	r.kubectl("rollout", "status", "deployment", r.name+"-backup", "--timeout", patience.String())
	b.archive = r.kubectl("exec", "deployment/"+r.name+"-backup", "--", "/ringmain", "backup", "-")
	r.kubectl("create", "job", "--from", "cronjob/"+r.name+"-backup", "now")
	r.kubectl("wait", "--for=condition=Complete", "job/now", "--timeout", patience.String())
	if log := r.kubectl("logs", "job/now"); strings.Contains(log, "warning") {
		r.Errorf("the job says: %s", log)
	}
	r.kubectl("delete", "job", "now")
	status, _ := r.ringmain("status", "--json")
	r.check("the pool remembers its backup", expect(status, `"last_success"`))
	return b
}

// restore brings both backups into a second, smaller release, which gets the volume of the first. reader has a Pod from which to read.
func (b backups) restore(reader *writer) {
	reader.Helper()
	r := reader.install("ringmain-second", false,
		"setup=durable,servers.count=1,auth.allowCommands={flushall},backup.enabled=true,backup.volume.existingClaim="+b.claim)
	inPod := []string{"exec", "-i", "deployment/" + r.name + "-backup", "--"}
	missing := func() (lost, all int) {
		for name, keys := range b.keys {
			got := reader.read(name, keys, r.login())
			if got.Failed+got.Wrong > 0 {
				r.Fatalf("the keys of %s: %+v", name, got)
			}
			lost, all = lost+got.Missing, all+keys
		}
		return lost, all
	}
	folder := strings.TrimSpace(r.kubectl(append(inPod, "ls", "/backups")...))
	for _, source := range []struct{ argument, stdin string }{{"-", b.archive}, {"/backups/" + folder, ""}} {
		r.must(source.stdin, "kubectl", append(inPod, "/ringmain", "restore", source.argument, "--yes")...)
		lost, all := missing()
		if r.Logf("restore %s: %d of %d keys are missing", source.argument, lost, all); lost > 0 {
			r.Fail()
		}
		r.kubectl(append(inPod, "env", "REDISCLI_AUTH="+r.secret("password"), "redis-cli", "-e", "-h", r.name, "-p", "6380", "FLUSHALL")...)
	}
	r.upgrade("backup.podLabels.changed=yes")
	r.helm("rollback", r.name, "1")
	if lost, all := missing(); lost != all {
		r.Errorf("after an upgrade and a rollback, %d deleted keys are back", all-lost)
	}
}
