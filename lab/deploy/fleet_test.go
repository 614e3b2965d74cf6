package deploy

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"ringmain/internal/config"
)

// fleet has the objects that `kubectl apply -k deploy/fleet/kubernetes` sends, with one difference: the names of
// the ConfigMaps have no hashes.
type fleet struct {
	application *cluster // with the sidecar
	configMap   corev1.ConfigMap
	secret      corev1.Secret
	members     appsv1.StatefulSet
	budget      policyv1.PodDisruptionBudget
	clients     corev1.Service // the address for clients
	names       corev1.Service // gives each member a name, by which the other members find it
	network     networkingv1.NetworkPolicy
}

// kubernetesFleet reads the manifests. The function alter may first change their texts.
func kubernetesFleet(t *testing.T, alter func(string) string) *fleet {
	t.Helper()
	folder := filepath.Join("fleet", "kubernetes")
	k := kustomized(t, folder)
	if len(k.ConfigMapGenerator) != 2 || len(k.Resources) == 0 || k.Resources[0] != "../../kubernetes" {
		t.Fatalf("not an overlay with two ConfigMaps: %+v", k)
	}
	f := &fleet{application: kubernetes(t, alter), configMap: k.configMap(t, folder, 1, alter)}
	sidecar := k.configMap(t, folder, 0, alter)
	if base := &f.application.configMap; sidecar.Name != base.Name || k.ConfigMapGenerator[0].Behavior != "merge" {
		t.Fatalf("%s does not replace the configuration of the sidecar, %s", sidecar.Name, base.Name)
	}
	f.application.configMap = sidecar
	decode(t, folder, k.Resources[1:], alter, map[string]any{
		"apps/v1/StatefulSet ringmain":           &f.members,
		"policy/v1/PodDisruptionBudget ringmain": &f.budget, "v1/Service ringmain": &f.clients,
		"v1/Service ringmain-members": &f.names, "networking.k8s.io/v1/NetworkPolicy ringmain-members": &f.network,
	})
	f.secret = createdSecret(t, folder, "ringmain-members", "client-password", "admin-token")
	k.checkImage(t, f.member())
	k.checkImage(t, f.application.sidecar(t))
	return f
}

// member returns the container that all members run.
func (f *fleet) member() *corev1.Container { return &f.members.Spec.Template.Spec.Containers[0] }

// pod returns the name of a member's Pod.
func (f *fleet) pod(i int) string { return fmt.Sprintf("%s-%d", f.members.Name, i) }

// workload returns a member as the kubelet would run it.
func (f *fleet) workload(t *testing.T, i int) workload {
	t.Helper()
	sources := f.application.volumes()
	sources["ConfigMap "+f.configMap.Name], sources["Secret "+f.secret.Name] = f.configMap.Data, f.secret.StringData
	w := podWorkload(t, &f.members.Spec.Template.Spec, f.member(), sources)
	for _, e := range f.member().Env {
		if e.ValueFrom != nil && e.ValueFrom.FieldRef.FieldPath == "metadata.name" {
			w.env[e.Name] = f.pod(i)
		}
	}
	var claims []string
	for _, c := range f.members.Spec.VolumeClaimTemplates {
		m := slices.IndexFunc(f.member().VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == c.Name })
		claims = append(claims, f.member().VolumeMounts[m].MountPath)
	}
	if !slices.Equal(claims, w.folders) || *f.members.Spec.Template.Spec.SecurityContext.FSGroup != int64(w.gid) {
		t.Errorf("the member cannot write to its volumes: %v are claimed, %v mounted", claims, w.folders)
	}
	return w
}

func TestMembersInTheManifestsFindEachOther(t *testing.T) {
	f := kubernetesFleet(t, asShipped)
	spec := f.members.Spec
	var want []string
	for i := range int(*spec.Replicas) {
		want = append(want, net.JoinHostPort(f.pod(i)+"."+f.names.Name, "7390"))
	}
	for i := range want {
		w := f.workload(t, i)
		if r := w.parse(t).Topology.Raft; r.Address != want[i] || !slices.Equal(r.Members, want) || r.Listen != "0.0.0.0:7390" ||
			filepath.Dir(r.Data) != w.folders[0] {
			t.Errorf("member %d has %+v, want the members %v", i, r, want)
		}
	}
	if spec.ServiceName != f.names.Name || f.names.Spec.ClusterIP != corev1.ClusterIPNone || !f.names.Spec.PublishNotReadyAddresses {
		t.Errorf("members have no names before they are ready: %+v", f.names.Spec)
	}
	if spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		t.Error("the members do not start at the same time")
	}
	if n := f.budget.Spec.MaxUnavailable.IntValue(); n != 1 {
		t.Errorf("%d of %d members may be stopped at the same time", n, len(want))
	}
}

func TestObjectsSelectTheMembersAndTheirPorts(t *testing.T) {
	f := kubernetesFleet(t, asShipped)
	labels := f.members.Spec.Template.Labels
	selected := func(what string, s map[string]string) {
		if len(s) == 0 {
			t.Errorf("%s selects all Pods", what)
		}
		for name, value := range s {
			if labels[name] != value {
				t.Errorf("%s selects %s=%s, but members have %v", what, name, value, labels)
			}
			if f.application.deployment.Spec.Template.Labels[name] == value {
				t.Errorf("%s selects the application, too", what)
			}
		}
	}
	for what, s := range map[string]*metav1.LabelSelector{
		"the StatefulSet": f.members.Spec.Selector, "the budget": f.budget.Spec.Selector, "the policy": &f.network.Spec.PodSelector,
		"spreading": f.members.Spec.Template.Spec.TopologySpreadConstraints[0].LabelSelector, "the port for Raft": f.network.Spec.Ingress[0].From[0].PodSelector,
	} {
		selected(what, s.MatchLabels)
	}
	var ports []string
	for _, s := range []*corev1.Service{&f.clients, &f.names} {
		selected("Service "+s.Name, s.Spec.Selector)
		for _, p := range s.Spec.Ports {
			ports = append(ports, p.TargetPort.StrVal)
			i := slices.IndexFunc(f.member().Ports, func(own corev1.ContainerPort) bool { return own.Name == p.TargetPort.StrVal })
			if i < 0 || f.member().Ports[i].ContainerPort != p.Port {
				t.Errorf("Service %s has port %+v, members have %+v", s.Name, p, f.member().Ports)
			}
		}
	}
	open := f.network.Spec.Ingress // the first rule is for Raft, the second for clients and probes
	if got := []string{open[1].Ports[0].Port.StrVal, open[0].Ports[0].Port.StrVal}; !slices.Equal(got, ports) || len(open[0].Ports) != 1 || len(open[1].From) > 0 {
		t.Errorf("the policy is for ports %v, Services for %v", got, ports)
	}
}

func TestMembersAndSidecarsHaveTheSameServers(t *testing.T) {
	f := kubernetesFleet(t, asShipped)
	member, sidecar := f.workload(t, 0), f.application.workload(t)
	for _, name := range []string{"REDIS_A", "REDIS_B", "REDIS_C"} {
		if member.env[name] == "" || member.env[name] != sidecar.env[name] {
			t.Errorf("%s is %q for members, %q for sidecars", name, member.env[name], sidecar.env[name])
		}
	}
	pool, follower := member.parse(t).Pools["main"], sidecar.parse(t)
	pool.Accept = slices.DeleteFunc(pool.Accept, func(risk string) bool { return risk == "plain_raft" }) // it only concerns members
	if a, b := fmt.Sprintf("%+v", *pool), fmt.Sprintf("%+v", *follower.Pools["main"]); a != b || !pool.Reroutes() {
		t.Errorf("the pools differ, or do not reroute:\n%s\n%s", a, b)
	}
	if follower.Topology.Store != "follow" {
		t.Errorf("sidecars have topology.store: %s", follower.Topology.Store)
	}
}

func TestManifestsOfTheFleetKeepTheRulesOfTheSidecar(t *testing.T) {
	f := kubernetesFleet(t, asShipped)
	member, sidecar := f.workload(t, 0), f.application.workload(t)
	member.checkStopAndMemory(t)
	sidecar.checkStopAndMemory(t)
	checkPrivileges(t, &f.members.Spec.Template.Spec)
	checkProbes(t, &f.members.Spec.Template, f.member(), member.parse(t))
	cfg := sidecar.parse(t)
	checkProbes(t, &f.application.deployment.Spec.Template, f.application.sidecar(t), cfg)
	checkLocal(t, cfg)
}

func TestComposeFileRunsThreeProxiesWithThreePrivateServers(t *testing.T) {
	p := compose(t, filepath.Join("fleet", "compose"))
	var first *config.Config
	for i := range 3 {
		name := fmt.Sprintf("ringmain-%d", i+1)
		s := p.Services[name]
		checkService(t, &s)
		w := composed(t, p, name, asShipped)
		w.checkStopAndMemory(t)
		cfg := w.parse(t)
		if r := cfg.Topology.Raft; r.Address != name+":7390" || len(r.Members) != 3 || filepath.Dir(r.Data) != w.folders[0] {
			t.Errorf("%s has %+v", name, r)
		}
		if port := s.Ports[0]; port.HostIP != "127.0.0.1" || port.Published != strconv.Itoa(6380+i) || port.Target != 6380 {
			t.Errorf("%s is published on %s:%s", name, port.HostIP, port.Published)
		}
		if first == nil {
			first = cfg
		}
	}
	for _, n := range first.Pools["main"].Nodes {
		name, _, _ := strings.Cut(n.Address, ":")
		if s, err := p.GetService(name); err != nil || len(s.Ports) > 0 || len(s.Networks) != 1 || !p.Networks["servers"].Internal {
			t.Errorf("%s is missing, or others can reach it (%v)", name, err)
		}
	}
	volumes := map[string]bool{}
	for _, s := range p.Services {
		for _, v := range s.Volumes {
			if volumes[v.Source] {
				t.Errorf("two proxies have the volume %s", v.Source)
			}
			volumes[v.Source] = true
		}
	}
}
