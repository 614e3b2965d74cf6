package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"ringmain/internal/config"
)

// kustomization has the fields that the shipped file uses.
type kustomization struct {
	APIVersion         string   `json:"apiVersion"`
	Kind               string   `json:"kind"`
	Resources          []string `json:"resources"`
	ConfigMapGenerator []struct {
		Name     string   `json:"name"`
		Behavior string   `json:"behavior"`
		Files    []string `json:"files"`
	} `json:"configMapGenerator"`
	Images []struct {
		Name   string `json:"name"`
		NewTag string `json:"newTag"`
	} `json:"images"`
}

// cluster has the objects that `kubectl apply -k deploy/kubernetes` sends, with one difference: the name of the
// ConfigMap has no hash.
type cluster struct {
	configMap  corev1.ConfigMap
	secret     corev1.Secret
	deployment appsv1.Deployment
}

// kubernetes reads the manifests with the strict validation of the API server: unknown and duplicate fields and wrong
// types are errors. The function alter may first change the texts.
func kubernetes(t *testing.T, alter func(string) string) *cluster {
	t.Helper()
	const folder = "kubernetes"
	k := kustomized(t, folder)
	if len(k.ConfigMapGenerator) != 1 {
		t.Fatalf("not one ConfigMap: %+v", k)
	}
	c := &cluster{configMap: k.configMap(t, folder, 0, alter)}
	decode(t, folder, k.Resources, alter, map[string]any{"apps/v1/Deployment application": &c.deployment})
	c.secret = createdSecret(t, folder, "ringmain-redis", "redis-password")
	k.checkImage(t, c.sidecar(t))
	return c
}

// createdSecret returns the Secret that the command at the top of a folder's kustomization creates.
func createdSecret(t *testing.T, folder, name string, keys ...string) (s corev1.Secret) {
	t.Helper()
	command := regexp.MustCompile(`kubectl create secret generic ` + name + ` .*`).FindString(read(t, folder, "kustomization.yaml"))
	s.Name, s.StringData = name, map[string]string{}
	for _, key := range keys {
		if !strings.Contains(command, "="+key+"=") {
			t.Fatalf("no command in %s creates %s with %s", folder, name, key)
		}
		s.StringData[key] = "own-" + key
	}
	return s
}

// kustomized reads the kustomization in a folder.
func kustomized(t *testing.T, folder string) *kustomization {
	t.Helper()
	k := &kustomization{}
	strict(t, folder, read(t, folder, "kustomization.yaml"), k)
	if k.APIVersion != "kustomize.config.k8s.io/v1beta1" || k.Kind != "Kustomization" {
		t.Fatalf("not a kustomization: %+v", k)
	}
	return k
}

// configMap returns ConfigMap number i, as kustomize generates it from the files in the folder.
func (k *kustomization) configMap(t *testing.T, folder string, i int, alter func(string) string) corev1.ConfigMap {
	t.Helper()
	m := corev1.ConfigMap{Data: map[string]string{}}
	m.Name = k.ConfigMapGenerator[i].Name
	for _, file := range k.ConfigMapGenerator[i].Files {
		key, name, renamed := strings.Cut(file, "=")
		if !renamed {
			key, name = filepath.Base(file), file
		}
		m.Data[key] = alter(read(t, folder, name))
	}
	return m
}

// decode reads the objects in files. The map into has a pointer to the variable for each object, by the object's
// version, kind and name. The test fails if the files do not have exactly these objects.
func decode(t *testing.T, folder string, files []string, alter func(string) string, into map[string]any) {
	t.Helper()
	for _, name := range files {
		for text := range strings.SplitSeq(alter(read(t, folder, name)), "\n---\n") {
			var id metav1.PartialObjectMetadata
			if err := yaml.Unmarshal([]byte(text), &id); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			key := id.APIVersion + "/" + id.Kind + " " + id.Name
			if into[key] == nil {
				t.Fatalf("%s: there is another %s", name, key)
			}
			strict(t, name, text, into[key])
			delete(into, key)
		}
	}
	if len(into) > 0 {
		t.Fatalf("missing: %v", into)
	}
}

// checkImage checks that the kustomization can replace the image of a container.
func (k *kustomization) checkImage(t *testing.T, box *corev1.Container) {
	t.Helper()
	for _, i := range k.Images {
		if i.Name+":"+i.NewTag != box.Image {
			t.Errorf("the kustomization names image %s:%s, the container %s", i.Name, i.NewTag, box.Image)
		}
	}
	if box.Image != mustDefaultImage(t) {
		t.Errorf("the image is %q, which `make image` does not build", box.Image)
	}
}

func asShipped(text string) string { return text }

func strict(t *testing.T, what, text string, into any) {
	t.Helper()
	data, err := yaml.YAMLToJSONStrict([]byte(text))
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	faults, err := json.UnmarshalStrict(data, into) // unlike encoding/json it checks the case of names
	if err := errors.Join(append(faults, err)...); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// sidecar returns the container that runs Ringmain.
func (c *cluster) sidecar(t *testing.T) *corev1.Container {
	t.Helper()
	list := c.deployment.Spec.Template.Spec.InitContainers
	if len(list) != 1 || list[0].Name != "ringmain" {
		t.Fatalf("not one init container, ringmain: %+v", list)
	}
	return &list[0]
}

// workload returns the sidecar as the kubelet would run it.
func (c *cluster) workload(t *testing.T) workload {
	t.Helper()
	return podWorkload(t, &c.deployment.Spec.Template.Spec, c.sidecar(t), c.volumes())
}

// volumes returns the files that volumes can have, by the kind and the name of their source.
func (c *cluster) volumes() map[string]map[string]string {
	return map[string]map[string]string{"ConfigMap " + c.configMap.Name: c.configMap.Data, "Secret " + c.secret.Name: c.secret.StringData}
}

// podWorkload returns a container of a Pod as the kubelet would run it. If the Pod does not list a volume that the
// container mounts, the volume is a folder for data, from the volumeClaimTemplates of a StatefulSet.
func podWorkload(t *testing.T, pod *corev1.PodSpec, box *corev1.Container, sources map[string]map[string]string) workload {
	t.Helper()
	w := workload{
		args: box.Args, env: map[string]string{}, files: map[string]string{},
		uid: uint32(*box.SecurityContext.RunAsUser), gid: uint32(*box.SecurityContext.RunAsGroup),
		readOnly: *box.SecurityContext.ReadOnlyRootFilesystem,
		stop:     time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second,
		memory:   box.Resources.Limits.Memory().Value(),
	}
	for _, e := range box.Env {
		w.env[e.Name] = e.Value
	}
	for _, m := range box.VolumeMounts {
		i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
		if i < 0 {
			w.folders = append(w.folders, m.MountPath)
			continue
		}
		source := ""
		switch v := pod.Volumes[i]; {
		case v.ConfigMap != nil:
			source = "ConfigMap " + v.ConfigMap.Name
		case v.Secret != nil:
			source = "Secret " + v.Secret.SecretName
		}
		if sources[source] == nil {
			t.Fatalf("volume %s has an unknown source: %+v", m.Name, pod.Volumes[i].VolumeSource)
		}
		for name, text := range sources[source] {
			w.files[m.MountPath+"/"+name] = text
		}
	}
	return w
}

func TestSidecarStartsBeforeTheApplicationAndStopsAfterIt(t *testing.T) {
	c := kubernetes(t, asShipped)
	box, spec := c.sidecar(t), c.deployment.Spec
	if box.RestartPolicy == nil || *box.RestartPolicy != corev1.ContainerRestartPolicyAlways {
		t.Error("the init container needs restartPolicy Always to be a sidecar: otherwise the application never starts")
	}
	if box.StartupProbe == nil {
		t.Error("without a startup probe the application starts before Ringmain serves")
	}
	for name, value := range spec.Selector.MatchLabels {
		if spec.Template.Labels[name] != value {
			t.Errorf("the selector needs %s=%s, but Pods have %v", name, value, spec.Template.Labels)
		}
	}
	if len(c.workload(t).folders) > 0 {
		t.Error("a volume has no source")
	}
}

func TestContainersOfThePodHaveNoPrivilegesAndHaveLimits(t *testing.T) {
	checkPrivileges(t, &kubernetes(t, asShipped).deployment.Spec.Template.Spec)
}

// checkPrivileges checks that the containers of a Pod have no unnecessary privileges, and limited resources.
func checkPrivileges(t *testing.T, pod *corev1.PodSpec) {
	t.Helper()
	if p := pod.SecurityContext.SeccompProfile; p == nil || p.Type != corev1.SeccompProfileTypeRuntimeDefault {
		t.Error("the Pod has no seccomp profile")
	}
	if pod.AutomountServiceAccountToken == nil || *pod.AutomountServiceAccountToken {
		t.Error("the Pod gets a token of the API server, which it does not need")
	}
	for _, box := range slices.Concat(pod.InitContainers, pod.Containers) {
		s := box.SecurityContext
		if s == nil {
			t.Errorf("%s has no security context", box.Name)
			continue
		}
		if !*s.RunAsNonRoot || *s.RunAsUser == 0 {
			t.Errorf("%s may run as root: %+v", box.Name, s)
		}
		if !*s.ReadOnlyRootFilesystem || *s.AllowPrivilegeEscalation {
			t.Errorf("%s may change its image's files or get more privileges: %+v", box.Name, s)
		}
		if !slices.Equal(s.Capabilities.Drop, []corev1.Capability{"ALL"}) || len(s.Capabilities.Add) > 0 {
			t.Errorf("%s has capabilities: %+v", box.Name, s.Capabilities)
		}
		for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
			request, limit := box.Resources.Requests[name], box.Resources.Limits[name]
			if request.IsZero() || limit.Cmp(request) < 0 {
				t.Errorf("%s: %s: request %v, limit %v", box.Name, name, &request, &limit)
			}
		}
	}
}

func TestKubeletReachesTheProbesAndOthersDoNotReachTheRedisPort(t *testing.T) {
	c := kubernetes(t, asShipped)
	w := c.workload(t)
	cfg := w.parse(t)
	checkProbes(t, &c.deployment.Spec.Template, c.sidecar(t), cfg)
	checkLocal(t, cfg)
}

// checkProbes checks that the kubelet and Prometheus can reach a container.
func checkProbes(t *testing.T, pod *corev1.PodTemplateSpec, box *corev1.Container, cfg *config.Config) {
	t.Helper()
	host, port, err := net.SplitHostPort(cfg.Admin.ProbeAddress)
	if ip := net.ParseIP(host); err != nil || host != "" && !ip.IsUnspecified() {
		t.Errorf("admin.probe_address is %q, which is not the Pod's address", cfg.Admin.ProbeAddress)
	}
	for name, p := range probes(box) {
		if p == nil || p.HTTPGet == nil {
			t.Fatalf("the %s probe does not use HTTP", name)
		}
		i := slices.IndexFunc(box.Ports, func(p2 corev1.ContainerPort) bool { return p2.Name == p.HTTPGet.Port.StrVal })
		if i < 0 || fmt.Sprint(box.Ports[i].ContainerPort) != port {
			t.Errorf("the %s probe uses port %v of %v; admin.probe_address has %s", name, p.HTTPGet.Port.StrVal, box.Ports, port)
		}
	}
	if isSidecar := box.RestartPolicy != nil; isSidecar && cfg.Pools["main"].Reroutes() {
		for _, p := range []*corev1.Probe{box.StartupProbe, box.ReadinessProbe} {
			if p.HTTPGet.Path != "/readyz?plan=optional" {
				t.Errorf("with the probe %s, a dead cache holds the application back", p.HTTPGet.Path)
			}
		}
	}
	if got := pod.Annotations["prometheus.io/port"]; got != port {
		t.Errorf("the annotation for Prometheus has port %s, want %s", got, port)
	}
}

// checkLocal checks that only containers in the same Pod can reach the listeners.
func checkLocal(t *testing.T, cfg *config.Config) {
	t.Helper()
	for _, l := range cfg.Listeners {
		host, _, _ := net.SplitHostPort(l.Address)
		if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
			t.Errorf("clients in other Pods can reach %s", l.Address)
		}
	}
}

func probes(box *corev1.Container) map[string]*corev1.Probe {
	return map[string]*corev1.Probe{"startup": box.StartupProbe, "liveness": box.LivenessProbe, "readiness": box.ReadinessProbe}
}

// outside sets the container's variables, and returns its configuration with paths that are valid outside the container.
func (w *workload) outside(t *testing.T) string {
	t.Helper()
	text, dir, moved := w.configFile(t), t.TempDir(), map[string]string{}
	for name, data := range w.files {
		moved[name] = filepath.Join(dir, filepath.Base(name))
		write(t, moved[name], data)
		text = strings.ReplaceAll(text, name, moved[name])
	}
	for name, value := range w.env {
		t.Setenv(name, cmp.Or(moved[value], value))
	}
	return text
}

// parse reads the configuration as the program would in the container.
func (w *workload) parse(t *testing.T) *config.Config {
	t.Helper()
	cfg, err := config.Parse("config.yaml", []byte(w.outside(t)))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// checkStopAndMemory checks that the program can drain before it is killed, and that its buffers fit in the container's
// memory.
func (w *workload) checkStopAndMemory(t *testing.T) {
	t.Helper()
	cfg := w.parse(t)
	drain := time.Duration(cfg.Drain.Delay) + time.Duration(cfg.Drain.Timeout)
	if w.stop < drain+5*time.Second {
		t.Errorf("the program is killed %v after SIGTERM, but may need %v", w.stop, drain)
	}
	// In a container, limits.memory is half of the container's memory. The buffers for one client or server may use a
	// quarter of limits.memory.
	most := config.Size(w.memory) / 2 / 4
	if l := cfg.Limits; l.ClientOutput > most || l.NodeQueue > most {
		t.Errorf("in a container with %v client_output and node_queue exceed %v: %v, %v",
			config.Size(w.memory), most, l.ClientOutput, l.NodeQueue)
	}
	for _, note := range cfg.Notes {
		t.Errorf("the configuration causes a warning: %s", note)
	}
}

func TestManifestsAllowForTheConfiguredDrainAndMemory(t *testing.T) {
	w := kubernetes(t, asShipped).workload(t)
	w.checkStopAndMemory(t)
}
