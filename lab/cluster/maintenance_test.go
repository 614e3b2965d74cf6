package cluster

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

const zoneLabel = "topology.kubernetes.io/zone"

func TestDurableReleaseInTwoZonesFailsNoCommandInMaintenance(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	zones := n.zones()
	if len(zones) < 2 {
		t.Fatalf("the cluster needs two zones, and has %q", zones)
	}
	r := n.install("ringmain", false, fmt.Sprintf("setup=durable,servers.count=2,servers.zones={%s,%s},followers.replicas=2", zones[0], zones[1]))
	w := r.write("client")
	r.checkPrimariesAreInBothZones()
	r.checkReadsStayInTheirZone(w)

	r.step("update the servers", none, func() {
		values := "servers.args={--activerehashing,no}"
		if image := os.Getenv(newerVariable); image != "" {
			values += ",servers.image=" + image
		}
		r.upgrade(values)
		for _, p := range r.pods("server") {
			r.check("helm waits for "+p.Name, expect(r.send(p.Name, "CONFIG", "GET", "activerehashing"), "\nno"))
		}
		r.Logf("the servers have %s", strings.Fields(r.send(r.name+"-redis-a-0", "INFO", "server"))[2])
		r.checkPrimariesAreInBothZones()
	})
	r.step("evict both servers of a node", none, func() {
		r.evict(r.name+"-redis-a-0", r.name+"-redis-b-0")
		r.settle(4)
	})
	r.step("delete the Pods of all servers at once", none, func() {
		r.replace("-l", r.selector("server"))
		r.settle(4)
	})
	r.step("delete a replica that writes its first file, and its volume", none, func() {
		r.checkPrimariesAreInBothZones() // so that it stays a replica
		replica := otherCopy(r.primaries()[0].Name)
		keys, _ := strconv.Atoi(strings.TrimSpace(r.send(replica, "DBSIZE")))
		const saveMicroseconds = 15_000_000
		for _, setting := range []string{fmt.Sprint("rdb-key-save-delay ", saveMicroseconds/max(keys, 1)), "appendonly no", "appendonly yes"} {
			r.check(setting, expect(r.send(replica, strings.Fields("CONFIG SET "+setting)...), "OK"))
		}
		r.kubectl("delete", "pvc/data-"+replica, "pod/"+replica, "--timeout", patience.String())
		r.settle(4)
	})
	r.step("kill a primary", failures, func() {
		_, _ = r.sendAs(r.secret("redis-password"), r.primaries()[0].Name, "SHUTDOWN", "NOSAVE", "NOW") // its container ends
		w.awaitWrites()
		r.settle(4)
	})
	for _, nodes := range []int{1, 2} { // the volumes stay, and are used again
		r.step(fmt.Sprint("resize to ", nodes), none, func() {
			r.upgrade(fmt.Sprint("servers.count=", nodes))
			r.settle(2 * nodes)
		})
	}
	r.checkReadsStayInTheirZone(w)
}

func (n *namespace) zones() []string {
	n.Helper()
	var machines corev1.NodeList
	n.get(&machines, "nodes", "-l", zoneLabel)
	zones := map[string]bool{}
	for _, m := range machines.Items {
		zones[m.Labels[zoneLabel]] = true
	}
	return slices.Sorted(maps.Keys(zones))
}

// checkPrimariesAreInBothZones is for two nodes.
func (r *release) checkPrimariesAreInBothZones() {
	r.Helper()
	if p := r.primaries(); len(p) != 2 || p[0].Spec.NodeSelector[zoneLabel] == p[1].Spec.NodeSelector[zoneLabel] {
		r.Errorf("the %d primaries are not spread over the zones", len(p))
	}
}

// evict asks for the eviction of all Pods until they have ended, as the drains of their machines do. Only one may stop at a time.
func (r *release) evict(names ...string) {
	r.Helper()
	former := slices.DeleteFunc(r.pods("server"), func(p corev1.Pod) bool { return !slices.Contains(names, p.Name) })
	r.until("the Pods are evicted", func() (left error) {
		stopping := 0
		for _, p := range r.pods("server") {
			if p.DeletionTimestamp != nil {
				stopping++
			}
			if !slices.ContainsFunc(former, func(f corev1.Pod) bool { return f.UID == p.UID }) {
				continue
			}
			left = errors.New(p.Name + " is still there")
			if p.DeletionTimestamp == nil { // a request that reaches its successor would use up the budget
				eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": p.Name}}
				path := "/api/v1/namespaces/" + r.namespace.name + "/pods/" + p.Name + "/eviction"
				_, _ = r.try(r.encode(eviction), "kubectl", "create", "--raw", path, "-f", "-") // the budget refuses most
			}
		}
		if stopping > 1 {
			r.Fatalf("%d servers are evicted at once", stopping)
		}
		return left
	})
}

// checkReadsStayInTheirZone reads through each follower, with a command that the load does not use. The first reads go to the primaries,
// while the proxy connects to the replicas.
func (r *release) checkReadsStayInTheirZone(w *writer) {
	r.Helper()
	servers := r.pods("server")
	for _, follower := range r.pods("follower") {
		r.until("the reads through "+follower.Name+" stay in its zone", func() (err error) {
			var before []string
			for _, p := range servers {
				before = append(before, r.strlenCalls(p.Name))
			}
			var commands strings.Builder
			for i := range 100 {
				fmt.Fprintf(&commands, "STRLEN %s:%d\n", w.name, i)
			}
			r.must(commands.String(), "kubectl", "exec", "-i", servers[0].Name, "--",
				"env", "REDISCLI_AUTH="+r.secret("password"), "redis-cli", "-h", follower.Status.PodIP, "-p", "6380")
			for i, p := range servers {
				hasRead := r.strlenCalls(p.Name) != before[i]
				if isNear := p.Spec.NodeSelector[zoneLabel] == follower.Spec.NodeSelector[zoneLabel]; hasRead != isNear {
					err = errors.Join(err, fmt.Errorf("%s has answered reads: %v", p.Name, hasRead))
				}
			}
			return err
		})
	}
}

func (r *release) strlenCalls(pod string) string {
	_, rest, _ := strings.Cut(r.send(pod, "INFO", "commandstats"), "cmdstat_strlen:")
	calls, _, _ := strings.Cut(rest, ",")
	return calls
}

// Without volumes, a server that stops before the other has its copy loses all keys.
func TestDurableReleaseWithoutVolumesKeepsItsKeysInMaintenance(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	r := n.install("ringmain", false, "setup=durable,servers.count=1,servers.volume.size=")
	r.write("client")
	r.step("delete the Pods of both servers at once", none, func() {
		r.replace("-l", r.selector("server"))
		r.settle(2)
	})
	if image := os.Getenv(valkeyVariable); image != "" {
		r.step("upgrade to Valkey", none, func() {
			r.upgrade("servers.program=valkey-server,servers.image=" + image)
			for _, p := range r.pods("server") {
				r.check("helm waits for "+p.Name, expect(r.send(p.Name, "INFO", "server"), "valkey_version"))
			}
		})
	} else {
		t.Logf("the upgrade to Valkey is left out, because %s is not set", valkeyVariable)
	}
	r.helm("uninstall", r.name) // the deletion of the namespace alone would take an hour
}

func TestMembersAreUpdatedWhileNoneCanServe(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	r := n.install("ringmain", false, "existingServers.urls={redis://127.0.0.1:1}")
	r.upgrade("members.podAnnotations.changed=yes")
	for _, p := range r.pods("member") {
		if p.Annotations["changed"] != "yes" {
			t.Errorf("%s is not updated", p.Name)
		}
	}
	if got := r.endpoints(); len(got) != 3 {
		t.Errorf("the Service leads to %q", got)
	}
}
