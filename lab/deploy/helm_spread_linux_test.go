package deploy

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const zoneLabel = "topology.kubernetes.io/zone"

// addMachines starts Kubernetes' scheduler, with two machines in each zone, such as eu-1a-0. The scheduler ignores volumes.
func (k *kubelet) addMachines(t *testing.T, zones ...string) {
	t.Helper()
	for _, zone := range zones {
		for i := range 2 {
			name, room := fmt.Sprint(zone, "-", i), object{"cpu": "8", "memory": "16Gi", "pods": "100"}
			k.do(t, http.MethodPost, "/api/v1/nodes", object{
				"metadata": object{"name": name, "labels": object{"kubernetes.io/hostname": name, zoneLabel: zone}},
				"status":   object{"capacity": room, "allocatable": room},
			}, nil)
			k.cordon(t, name, false)
		}
	}
	file := filepath.Join(k.dir, "scheduler.yaml")
	write(t, file, fmt.Sprintf(`{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
  "clientConnection": {"kubeconfig": %q}, "leaderElection": {"leaderElect": false},
  "profiles": [{"plugins": {"multiPoint": {"disabled":
    [{"name": "VolumeBinding"}, {"name": "VolumeRestrictions"}, {"name": "VolumeZone"}, {"name": "NodeVolumeLimits"}]}}}]}`, k.kubeconfig))
	daemon(t, "kube-scheduler", "--config", file, "--secure-port", "0")
	k.scheduled = true
}

// cordon keeps new Pods off a machine, or lets them on.
func (k *kubelet) cordon(t *testing.T, name string, closed bool) {
	t.Helper()
	var machine corev1.Node
	k.do(t, http.MethodGet, "/api/v1/nodes/"+name, nil, &machine)
	machine.Spec.Taints, machine.Spec.Unschedulable = nil, closed // a new one has the taint not-ready
	k.do(t, http.MethodPut, "/api/v1/nodes/"+name, machine, nil)
}

// addImage makes an image with one of the newer servers that `make deps` fetches, and returns its name.
func (k *kubelet) addImage(t *testing.T, server, program string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	dir, archive := t.TempDir(), filepath.Join(k.dir, server+".tar")
	script := filepath.Join(dir, "usr/local/bin", program)
	must(t, "install", "-D", "--mode", "755", "/dev/null", script)
	write(t, script, fmt.Sprintf("#!%s\nexec sh /%s/server \"$@\"\n", tool(t, "sh"), server))
	must(t, "cp", k.dir+"/redis.tar", archive)
	must(t, "tar", "--append", "--file", archive, "--mode", "a+rX", "-C", dir, "usr/local", "-C", filepath.Join(cache, "ringmain", "servers"), server)
	must(t, "podman", k.podman("import", archive, "localhost/"+server)...)
	return "localhost/" + server
}

// pod returns the Pod with a name, or nil.
func (k *kubelet) pod(name string) *runningPod {
	for _, p := range k.pods {
		if p.Name == name {
			return p
		}
	}
	return nil
}

// evict asks for a Pod's stop, as kubectl drain does.
func (k *kubelet) evict(p *runningPod) error {
	return k.try(http.MethodPost, k.core+"pods/"+p.Name+"/eviction", object{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": p.Name},
		"deleteOptions": object{"preconditions": object{"uid": p.UID}},
	}, nil)
}

// killer returns a function that kills a Pod's containers in an instant, as the failure of its machine would.
func (k *kubelet) killer(t *testing.T, p *runningPod) (kill func()) {
	t.Helper()
	var pids []int
	for _, box := range p.Spec.Containers {
		pid, err := strconv.Atoi(strings.TrimSpace(must(t, "podman", k.podman("inspect", "--format", "{{.State.Pid}}", p.Name+"."+box.Name)...)))
		if err != nil || pid <= 1 {
			t.Fatalf("%s of %s has the process %d: %v", box.Name, p.Name, pid, err)
		}
		pids = append(pids, pid)
	}
	return func() {
		for _, pid := range pids {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
		}
		for _, c := range p.containers {
			c.wait(t, clusterTimeout)
		}
		p.DeletionTimestamp = new(metav1.Now()) // so the next Pod replaces it
	}
}

// testSpread lets the scheduler place the two servers of a node, on two machines, and on one beside a tainted one.
func (a *apiServer) testSpread(t *testing.T) {
	k := &kubelet{namespace: a.newNamespace(t, "spread"), dir: t.TempDir()}
	k.addMachines(t, "eu-1a")
	k.helm(t, `{setup: durable, servers: {volume: {size: ""}}}`, "install", release, chart)
	place := func(index string) (machines []string) {
		for _, template := range k.templates(t) {
			if template.Labels["app.kubernetes.io/component"] != "server" {
				continue
			}
			pod := corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
			pod.Name += "-" + index
			pod.Labels["apps.kubernetes.io/pod-index"] = index
			k.do(t, http.MethodPost, k.core+"pods", pod, nil)
			until(t, pod.Name+" has a machine", func() error {
				if k.do(t, http.MethodGet, k.core+"pods/"+pod.Name, nil, &pod); pod.Spec.NodeName == "" {
					return fmt.Errorf("%+v", pod.Status.Conditions)
				}
				return nil
			})
			machines = append(machines, pod.Spec.NodeName)
		}
		slices.Sort(machines)
		return machines
	}
	if got := place("0"); !slices.Equal(got, []string{"eu-1a-0", "eu-1a-1"}) {
		t.Errorf("with two machines, the servers are on %v", got)
	}

	// A new machine has its taint from the start. The change of an existing one could reach the scheduler after the Pods.
	room := object{"cpu": "8", "memory": "16Gi", "pods": "100"}
	for name, taints := range map[string][]object{"worker": nil, "control": {{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}}} {
		machine := object{
			"metadata": object{"name": name, "labels": object{"kubernetes.io/hostname": name, "cluster": "small"}},
			"spec":     object{"taints": taints}, "status": object{"capacity": room, "allocatable": room},
		}
		k.do(t, http.MethodPost, "/api/v1/nodes", machine, nil)
	}
	k.cordon(t, "worker", false)
	k.helm(t, "", "upgrade", release, chart, "--reuse-values", "--set", "servers.nodeSelector.cluster=small")
	if got := place("1"); !slices.Equal(got, []string{"worker", "worker"}) {
		t.Errorf("with one machine beside a tainted one, the servers are on %v", got)
	}
}
