package deploy

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

const zoneLabel = "topology.kubernetes.io/zone"

// addMachines starts Kubernetes' scheduler, with two machines in each zone, such as eu-1a-0. The scheduler ignores volumes.
func (n *namespace) addMachines(t *testing.T, zones ...string) {
	t.Helper()
	for _, zone := range zones {
		for i := range 2 {
			name, room := fmt.Sprint(zone, "-", i), object{"cpu": "8", "memory": "16Gi", "pods": "100"}
			n.do(t, http.MethodPost, "/api/v1/nodes", object{
				"metadata": object{"name": name, "labels": object{"kubernetes.io/hostname": name, zoneLabel: zone}},
				"status":   object{"capacity": room, "allocatable": room},
			}, nil)
			n.cordon(t, name, false)
		}
	}
	file := filepath.Join(t.TempDir(), "scheduler.yaml")
	write(t, file, fmt.Sprintf(`{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
  "clientConnection": {"kubeconfig": %q}, "leaderElection": {"leaderElect": false},
  "profiles": [{"plugins": {"multiPoint": {"disabled":
    [{"name": "VolumeBinding"}, {"name": "VolumeRestrictions"}, {"name": "VolumeZone"}, {"name": "NodeVolumeLimits"}]}}}]}`, n.kubeconfig))
	daemon(t, "kube-scheduler", "--config", file, "--secure-port", "0")
}

// cordon keeps new Pods off a machine, or lets them on.
func (n *namespace) cordon(t *testing.T, name string, closed bool) {
	t.Helper()
	var machine corev1.Node
	n.do(t, http.MethodGet, "/api/v1/nodes/"+name, nil, &machine)
	machine.Spec.Taints, machine.Spec.Unschedulable = nil, closed // a new one has the taint not-ready
	n.do(t, http.MethodPut, "/api/v1/nodes/"+name, machine, nil)
}

// testSpread lets the scheduler place the two servers of a node, on two machines, and on one beside a tainted one.
func (a *apiServer) testSpread(t *testing.T) {
	n := a.newNamespace(t, "spread")
	n.addMachines(t, "eu-1a")
	n.helm(t, `{setup: durable, servers: {volume: {size: ""}}}`, "install", release, chart)
	place := func(index string) (machines []string) {
		for _, template := range n.templates(t) {
			if template.Labels["app.kubernetes.io/component"] != "server" {
				continue
			}
			pod := corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
			pod.Name += "-" + index
			pod.Labels["apps.kubernetes.io/pod-index"] = index
			n.do(t, http.MethodPost, n.core+"pods", pod, nil)
			until(t, pod.Name+" has a machine", func() error {
				if n.do(t, http.MethodGet, n.core+"pods/"+pod.Name, nil, &pod); pod.Spec.NodeName == "" {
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
		n.do(t, http.MethodPost, "/api/v1/nodes", machine, nil)
	}
	n.cordon(t, "worker", false)
	n.helm(t, "", "upgrade", release, chart, "--reuse-values", "--set", "servers.nodeSelector.cluster=small")
	if got := place("1"); !slices.Equal(got, []string{"worker", "worker"}) {
		t.Errorf("with one machine beside a tainted one, the servers are on %v", got)
	}
}
