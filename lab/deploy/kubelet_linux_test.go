package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// kubelet runs the Pods of a namespace with podman. It stands in for the kubelet, DNS, volumes and the network: each Pod gets
// a loopback address, which replaces the addresses that it listens on. It only works during calls of until.
type kubelet struct {
	*namespace
	dir       string
	ports     *renumber
	network   string            // the first three bytes of all addresses
	addresses map[string]string // by the name of the Pod
	pods      map[types.UID]*runningPod
	// stopping is called before a Pod is stopped because it has been deleted.
	stopping func(pod string)
	// scheduled is set once there are machines. Pods then wait for one, and have their grace period.
	scheduled bool
	given     int           // the number of addresses so far
	ended     []*runningPod // for their logs
}

type runningPod struct {
	corev1.Pod
	ip, dir    string
	containers []*contained // pid is that of podman, which passes signals on
	phase      corev1.PodPhase
	ready      bool
	// hooks has the runs of preStop, and signalled the containers that have got SIGTERM, by their index.
	hooks     map[int]*contained
	signalled map[int]bool
}

// startKubelet starts the controllers of workloads, and prepares the images of the chart. Members and up to 8 nodes have names.
func startKubelet(t *testing.T, n *namespace) *kubelet {
	t.Helper()
	daemon(t, "kube-controller-manager", "--kubeconfig", n.kubeconfig, "--secure-port", "0", "--leader-elect=false",
		"--controllers", "statefulset,deployment,replicaset,disruption")
	dir, err := os.MkdirTemp("", "kubelet") // podman needs a short path
	if err != nil {
		t.Fatal(err)
	}
	k := &kubelet{namespace: n, dir: dir, ports: newPorts(t), network: fmt.Sprintf("127.%d.%d", 1+rand.IntN(250), rand.IntN(250)),
		addresses: map[string]string{}, pods: map[types.UID]*runningPod{}}
	t.Cleanup(func() {
		out, err := exec.Command("podman", k.podman("rm", "--all", "--force", "--time", "0")...).CombinedOutput()
		if err != nil {
			t.Logf("podman rm: %v: %s", err, out)
		}
		for _, p := range k.pods {
			p.stop(t)
			k.ended = append(k.ended, p)
		}
		for _, p := range k.ended {
			p.logFailure(t)
		}
		_ = os.RemoveAll(dir)
	})
	publish(t, dir+"/hosts", "")
	k.publishNames(t)
	publish(t, dir+"/nsswitch.conf", "hosts: files\n")

	built := mustImage(t).names[0]
	must(t, tool(t, "podman"), k.podman("load", "--input", filepath.Join(scratch, "ringmain.tar"))...)
	must(t, "podman", k.podman("tag", built, mustDefaultImage(t))...)
	// Instead of the image of Redis: this machine's programs, with their libraries.
	archive := []string{"--create", "--dereference", "--hard-dereference", "--file", dir + "/redis.tar", tool(t, "redis-server"), tool(t, "redis-cli"), tool(t, "sh"), tool(t, "sleep")}
	for _, found := range regexp.MustCompile(`(/\S+) \(0x`).FindAllStringSubmatch(must(t, "ldd", archive[5:]...), -1) {
		if !slices.Contains(archive, found[1]) {
			archive = append(archive, found[1])
		}
	}
	must(t, "tar", archive...)
	must(t, "podman", k.podman("import", dir+"/redis.tar", regexp.MustCompile(`\S+/redis:\S+`).FindString(read(t, chart, "values.yaml")))...)
	return k
}

// publishNames writes the names of all Pods to the file that the containers have mounted. Its length never changes, so that no reader
// finds it empty. Go caches it for 5 s, as DNS would.
func (k *kubelet) publishNames(t *testing.T) {
	t.Helper()
	var hosts strings.Builder
	for i := range 8 {
		for _, set := range []string{"", "-redis", "-redis-a", "-redis-b"} {
			pod, service := fmt.Sprint(release, set, "-", i), release+"-redis"
			if set == "" {
				service = release + "-members"
			}
			fmt.Fprintf(&hosts, "%-15s %s.%s.%s.svc\n", k.ip(pod), pod, service, k.name)
		}
	}
	file, err := os.OpenFile(k.dir+"/hosts", os.O_WRONLY, 0)
	if err == nil {
		_, err = file.WriteString(hosts.String())
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// publish replaces a file in one step, with one that all users can read.
func publish(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.WriteFile(name+".new", []byte(text), 0o644), os.Chmod(name+".new", 0o644), os.Rename(name+".new", name)); err != nil {
		t.Fatal(err)
	}
}

// podman adds the flags that keep podman out of the machine's own store.
func (k *kubelet) podman(args ...string) []string {
	return append([]string{"--root", k.dir + "/store", "--runroot", k.dir + "/run", "--tmpdir", k.dir + "/tmp", "--storage-driver", "vfs",
		"--runtime", "runc", "--cgroup-manager", "cgroupfs", "--events-backend", "none"}, args...)
}

func (k *kubelet) ip(pod string) string {
	if k.addresses[pod] == "" {
		k.given++
		k.addresses[pod] = fmt.Sprint(k.network, ".", k.given)
	}
	return k.addresses[pod]
}

// addr returns the address of a port in the chart.
func (k *kubelet) addr(pod, port string) string { return k.ip(pod) + ":" + k.ports.in(port) }

// until runs the Pods until a condition holds.
func (k *kubelet) until(t *testing.T, what string, condition func() error) {
	t.Helper()
	until(t, what, func() error { k.sync(t); return condition() })
}

func (k *kubelet) sync(t *testing.T) {
	t.Helper()
	var list corev1.PodList
	k.do(t, http.MethodGet, k.core+"pods", nil, &list)
	for id, p := range k.pods {
		if !slices.ContainsFunc(list.Items, func(listed corev1.Pod) bool { return listed.UID == id }) {
			if p.DeletionTimestamp == nil {
				k.stopping(p.Name)
			}
			p.stop(t)
			k.ended = append(k.ended, p)
			delete(k.pods, id)
		}
	}
	for _, pod := range list.Items {
		if k.scheduled && pod.Spec.NodeName == "" {
			continue
		}
		p := k.pods[pod.UID]
		if p == nil {
			p = k.admit(t, pod)
		}
		if p.DeletionTimestamp = cmp.Or(p.DeletionTimestamp, pod.DeletionTimestamp); p.DeletionTimestamp != nil {
			k.terminate(t, p)
			continue
		}
		k.mount(t, p)
		ready, phase := k.runContainers(t, p), corev1.PodPending
		if len(p.containers) > len(p.Spec.InitContainers) {
			phase = corev1.PodRunning
		}
		if ready != p.ready || phase != p.phase {
			status := map[bool]corev1.ConditionStatus{true: corev1.ConditionTrue, false: corev1.ConditionFalse}[ready]
			pod.Status.Phase, pod.Status.Conditions = phase, []corev1.PodCondition{{Type: corev1.PodReady, Status: status, LastTransitionTime: pod.CreationTimestamp}}
			if k.try(http.MethodPut, k.core+"pods/"+pod.Name+"/status", pod, nil) == nil { // it may just have changed
				p.ready, p.phase = ready, phase
			}
		}
	}
}

// admit takes a new Pod on. One with a durable server gets a new address.
func (k *kubelet) admit(t *testing.T, pod corev1.Pod) *runningPod {
	t.Helper()
	if pod.Labels["app.kubernetes.io/component"] == "server" && pod.Labels["ringmain/copy"] != "" {
		delete(k.addresses, pod.Name)
		k.publishNames(t)
	}
	p := &runningPod{Pod: pod, ip: k.ip(pod.Name), dir: filepath.Join(k.dir, string(pod.UID)), hooks: map[int]*contained{}, signalled: map[int]bool{}}
	k.pods[pod.UID] = p
	return p
}

// terminate takes the next step of a Pod's stop: each container runs its hook, and then gets SIGTERM. The grace period is unlimited.
func (k *kubelet) terminate(t *testing.T, p *runningPod) {
	t.Helper()
	boxes, running := slices.Concat(p.Spec.InitContainers, p.Spec.Containers), false
	for i, c := range p.containers {
		if c.hasEnded() {
			continue
		}
		running = true
		if hook := boxes[i].Lifecycle; hook != nil {
			if p.hooks[i] == nil {
				args := slices.Concat([]string{"exec", p.Name + "." + boxes[i].Name}, hook.PreStop.Exec.Command)
				p.hooks[i] = background(t, exec.Command("podman", k.podman(args...)...))
			}
			if !p.hooks[i].hasEnded() {
				continue
			}
		}
		if !p.signalled[i] {
			if i == len(p.Spec.InitContainers) {
				k.stopping(p.Name)
			}
			p.signalled[i] = true
			_ = syscall.Kill(c.pid, syscall.SIGTERM) // it may just have ended
		}
	}
	if !running {
		_ = k.try(http.MethodDelete, k.core+"pods/"+p.Name, object{"gracePeriodSeconds": 0, "preconditions": object{"uid": p.UID}}, nil) // or next time
	}
}

func (c *contained) hasEnded() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// volume returns the folder of a Pod's volume. That of a claim outlasts the Pod.
func (k *kubelet) volume(p *runningPod, name string) string {
	i := slices.IndexFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == name })
	if claim := p.Spec.Volumes[i].PersistentVolumeClaim; claim != nil {
		return filepath.Join(k.dir, claim.ClaimName)
	}
	return filepath.Join(p.dir, name)
}

// mount creates the volumes of a Pod, and updates the files of its ConfigMaps.
func (k *kubelet) mount(t *testing.T, p *runningPod) {
	t.Helper()
	for _, v := range p.Spec.Volumes {
		dir := k.volume(p, v.Name)
		if _, err := os.Stat(dir); err == nil && v.ConfigMap == nil {
			continue
		}
		err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755))
		if group := p.Spec.SecurityContext.FSGroup; group != nil {
			err = errors.Join(err, os.Chown(dir, 0, int(*group)), os.Chmod(dir, 0o775|os.ModeSetgid))
		}
		if err != nil {
			t.Fatal(err)
		}
		for name, text := range k.files(t, &p.Spec, v) {
			if v.ConfigMap != nil {
				text = k.ports.on(p.ip)(text)
			}
			if old, _ := os.ReadFile(filepath.Join(dir, name)); string(old) != text {
				publish(t, filepath.Join(dir, name), text)
			}
		}
	}
}

// runContainers starts each container once those before it are ready, and reports whether all are ready. Only plain init
// containers may end. Probes have no initial delay.
func (k *kubelet) runContainers(t *testing.T, p *runningPod) bool {
	t.Helper()
	for i, box := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		if i == len(p.containers) {
			p.containers = append(p.containers, k.start(t, p, &box))
		}
		c, prepares := p.containers[i], i < len(p.Spec.InitContainers) && box.RestartPolicy == nil
		switch ended := c.hasEnded(); {
		case ended && (!prepares || c.err != nil):
			t.Fatalf("%s of %s has ended: %v", box.Name, p.Name, c.err)
		case prepares && !ended:
			return false
		}
		if box.ReadinessProbe != nil && k.probe(p, &box) != nil {
			return false
		}
	}
	return true
}

func (k *kubelet) probe(p *runningPod, box *corev1.Container) error {
	addr := func(name string) string {
		i := slices.IndexFunc(box.Ports, func(port corev1.ContainerPort) bool { return port.Name == name })
		return k.addr(p.Name, fmt.Sprint(box.Ports[i].ContainerPort))
	}
	if h := box.ReadinessProbe.HTTPGet; h != nil {
		return get(addr(h.Port.StrVal), h.Path, nil)
	}
	conn, err := net.Dial("tcp", addr(box.ReadinessProbe.TCPSocket.Port.StrVal))
	if err != nil {
		return err
	}
	return conn.Close()
}

func (k *kubelet) start(t *testing.T, p *runningPod, box *corev1.Container) *contained {
	t.Helper()
	host, port, _ := net.SplitHostPort(k.address)
	args := []string{"run", "--rm", "--name", p.Name + "." + box.Name, "--hostname", p.Name, "--pull", "never", "--no-healthcheck",
		"--network", "host", "--no-hosts", "--dns", "none", "--volume", k.dir + "/hosts:/etc/hosts:ro", "--volume", k.dir + "/nsswitch.conf:/etc/nsswitch.conf:ro",
		"--read-only", "--read-only-tmpfs=false", "--cap-drop", "ALL", "--security-opt", "no-new-privileges",
		"--cgroup-parent", "/", // otherwise, all containers together get the CPU time of one process
		"--ulimit", "nofile=16384:16384", "--ulimit", "nproc=4096:4096", // podman's defaults can exceed the limits of the test
		"--user", fmt.Sprint(*box.SecurityContext.RunAsUser, ":", *box.SecurityContext.RunAsGroup), "--memory", fmt.Sprint(box.Resources.Limits.Memory().Value()),
		"--http-proxy=false", "--env", "KUBERNETES_SERVICE_HOST=" + host, "--env", "KUBERNETES_SERVICE_PORT=" + port}
	if group := p.Spec.SecurityContext.FSGroup; group != nil {
		args = append(args, "--group-add", fmt.Sprint(*group))
	}
	for _, m := range box.VolumeMounts {
		args = append(args, "--volume", k.volume(p, m.Name)+":"+m.MountPath+map[bool]string{true: ":ro"}[m.ReadOnly])
	}
	var variables []string
	for _, e := range box.Env {
		value := e.Value
		switch from := e.ValueFrom; {
		case strings.HasPrefix(value, ":"): // a port on all addresses
			value = p.ip + k.ports.in(value)
		case from != nil && from.SecretKeyRef != nil:
			value = string(k.secret(t, from.SecretKeyRef.Name)[from.SecretKeyRef.Key])
		case from != nil && from.FieldRef.FieldPath == "metadata.name":
			value = p.Name
		case from != nil:
			value = p.Labels[strings.Split(from.FieldRef.FieldPath, "'")[1]]
		}
		args, variables = append(args, "--env", e.Name+"="+value), append(variables, "$("+e.Name+")", value)
	}
	args = append(args, box.Image)
	for _, arg := range slices.Concat(box.Command, box.Args) { // an image with an entry point gets no Command
		args = append(args, strings.NewReplacer(variables...).Replace(k.ports.on(p.ip)(arg)))
	}
	if box.Name == "redis" {
		args = append(args, "--bind", p.ip)
	}
	return background(t, exec.Command("podman", k.podman(args...)...))
}

// background starts a command. The caller waits for done.
func background(t *testing.T, cmd *exec.Cmd) *contained {
	t.Helper()
	c := &contained{done: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = c, c
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c.pid = cmd.Process.Pid
	go func() { c.err = cmd.Wait(); close(c.done) }()
	return c
}

func (p *runningPod) stop(t *testing.T) {
	for _, c := range slices.Backward(p.containers) {
		if !c.hasEnded() {
			_ = syscall.Kill(c.pid, syscall.SIGTERM)
			c.wait(t, clusterTimeout)
		}
	}
	for _, hook := range p.hooks {
		hook.wait(t, clusterTimeout)
	}
}

func (p *runningPod) logFailure(t *testing.T) {
	for _, c := range p.containers {
		if said := c.said(); t.Failed() && said != "" {
			t.Logf("%s at %s said:\n%s", p.Name, p.ip, said[max(0, len(said)-6000):])
		}
	}
}
