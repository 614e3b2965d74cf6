package deploy

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"ringmain/internal/testkit/redistest"
)

// patient is the value of pool with which a stall of the machine does not make a cache forget keys.
const patient = `pool: {health: {timeout: 1m, fall: 100}}`

// freePorts returns different ports that nothing listens on.
func freePorts(t *testing.T, n int) (ports []string) {
	t.Helper()
	for range n {
		l := listenBelow(t)
		defer l.Close()
		_, port, _ := net.SplitHostPort(l.Addr().String())
		ports = append(ports, port)
	}
	return ports
}

// pod returns the Pod of a StatefulSet, as the platform admits it.
func (n *namespace) pod(t *testing.T, set string) *corev1.PodTemplateSpec {
	t.Helper()
	var s appsv1.StatefulSet
	n.do(t, http.MethodGet, n.apps+"statefulsets/"+set, nil, &s)
	pod := &s.Spec.Template
	for _, claim := range s.Spec.VolumeClaimTemplates {
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: claim.Name})
	}
	if pod.Spec.SecurityContext.FSGroup == nil {
		admitAsOpenShift(t, pod)
	}
	return pod
}

// member returns the container of a member, with the chart's addresses.
func (n *namespace) member(t *testing.T, i int) workload {
	t.Helper()
	pod := n.pod(t, release)
	pod.Name = fmt.Sprint(release, "-", i)
	box := &pod.Spec.Containers[0]
	w := n.workload(t, pod, box)
	w.uid, w.gid, w.folders = uint32(*box.SecurityContext.RunAsUser), uint32(*box.SecurityContext.RunAsGroup), []string{"/data"}
	return w
}

// runningRelease has the Pods of a release. They listen on the hosts in the chart, so each has ports of its own.
type runningRelease struct {
	*namespace
	ip      string // of all names
	members []*host
	ports   [3]*renumber
	moved   []string // each address in the chart that has another port, followed by its replacement
	names   strings.Builder
}

const memberFile = "/etc/ringmain/member.yaml"

// startRelease runs the members of the release, and its servers from the given program, unless that is "".
func startRelease(t *testing.T, n *namespace, ip, server string) *runningRelease {
	t.Helper()
	in := &runningRelease{namespace: n, ip: ip}
	name := func(set, service string, i int, shipped, port string) string {
		host := fmt.Sprintf("%s-%d.%s.%s.svc", set, i, service, n.name)
		fmt.Fprintln(&in.names, ip, host)
		in.moved = append(in.moved, host+":"+shipped, host+":"+port)
		return port
	}
	for i, free := range slices.Collect(slices.Chunk(freePorts(t, 15), 5)) {
		in.ports[i] = &renumber{port: map[string]string{"6380": free[0], "9380": free[1], "9381": free[2], "7390": free[3]}}
		name(release, release+"-members", i, "7390", free[3])
		if server != "" {
			in.startServer(t, server, name(release+"-redis", release+"-redis", i, "6379", free[4]))
		}
	}
	for i := range 3 {
		in.members = append(in.members, startHost(t, "127.0.0.1", in.workload(t, i), in.ports[i], in.names.String()))
	}
	return in
}

// workload returns the container of a member as the release has it now, with the ports of the test.
func (in *runningRelease) workload(t *testing.T, i int) workload {
	t.Helper()
	pairs := append(slices.Clone(in.moved), "delay: 40s", "delay: 0s")
	for shipped, port := range in.ports[i].port {
		pairs = append(pairs, ":"+shipped, ":"+port)
	}
	w, r := in.member(t, i), strings.NewReplacer(pairs...)
	w.files[memberFile] = r.Replace(w.files[memberFile])
	for name, value := range w.env {
		w.env[name] = r.Replace(value)
	}
	return w
}

// startServer runs the command of a server's Pod as its user. PATH has only the given program, under the name of its file.
func (in *runningRelease) startServer(t *testing.T, program, port string) {
	t.Helper()
	box := in.pod(t, release+"-redis").Spec.Containers[0]
	cmd := exec.CommandContext(t.Context(), box.Command[0], slices.Concat(box.Command[1:], box.Args, []string{"--port", port})...)
	cmd.Dir = filepath.Dir(program)
	cmd.Env = []string{"PATH=" + cmd.Dir, box.Env[0].Name + "=" + string(in.secret(t, release)["redis-password"])}
	user := &syscall.Credential{Uid: uint32(*box.SecurityContext.RunAsUser), Gid: uint32(*box.SecurityContext.RunAsGroup)}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	c := background(t, cmd)
	t.Cleanup(func() { <-c.done })
	c.eventually(t, "the server listens", testTimeout, func() error {
		conn, err := net.Dial("tcp", net.JoinHostPort(in.ip, port))
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// serverImage returns the path of a program in a folder that every user can read, and that has no other server.
func serverImage(t *testing.T, program string) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "ringmain-server-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if program == "valkey-server" {
		source := filepath.Dir(redistest.Fetched("valkey-8/server"))
		must(t, "cp", "--archive", source+"/root", dir)
		must(t, "cp", source+"/server", filepath.Join(dir, program))
	} else {
		must(t, "ln", "--symbolic", tool(t, program), dir)
	}
	must(t, "chmod", "755", dir)
	return filepath.Join(dir, program)
}

// keys writes keys through a member, or reads them. Commands may fail for a while, but a key must not be missing.
func (in *runningRelease) keys(t *testing.T, member int, ip, password string, writes bool) {
	t.Helper()
	addr := net.JoinHostPort(ip, in.ports[member].port["6380"])
	client := redis.NewClient(&redis.Options{Addr: addr, Password: password, MaxRetries: -1, ReadTimeout: testTimeout})
	defer func() { _ = client.Close() }()
	until(t, "all keys are served at "+addr, func() error {
		for i := range 100 {
			key := fmt.Sprint("key:", i)
			if writes {
				if err := client.Set(t.Context(), key, key, 0).Err(); err != nil {
					return err
				}
			}
			switch got, err := client.Get(t.Context(), key).Result(); {
			case errors.Is(err, redis.Nil), err == nil && got != key, redis.HasErrorPrefix(err, "WRONGPASS"):
				t.Fatalf("%s is %q at %s (%v)", key, got, addr, err)
			case err != nil:
				return err
			}
		}
		return nil
	})
}

// allUp waits until a member uses all three servers.
func (in *runningRelease) allUp(t *testing.T) {
	t.Helper()
	until(t, "all servers are up", func() error {
		if said, _ := in.members[0].exec(t, "servers", "main", "--config", memberFile); strings.Count(said, " up ") != 3 {
			return errors.New(said)
		}
		return nil
	})
}

func (in *runningRelease) password(t *testing.T) string {
	t.Helper()
	return string(in.secret(t, release)["password"])
}

// testOtherPlatforms runs releases with other networks, users and servers than the default ones.
func (a *apiServer) testOtherPlatforms(t *testing.T) {
	t.Run("IPv6 and dual-stack, with Valkey and the ids of OpenShift", func(t *testing.T) {
		n := a.newNamespace(t, "six")
		n.helm(t, `{openShift: true, servers: {program: valkey-server}, `+patient+`}`, "install", release, chart)
		in := startRelease(t, n, "::1", serverImage(t, "valkey-server"))
		in.allUp(t)
		in.keys(t, 0, "::1", in.password(t), true)
		for _, ip := range []string{"::1", "127.0.0.1"} {
			in.keys(t, 1, ip, in.password(t), false)
			until(t, "the kubelet's probe passes", func() error { return get(net.JoinHostPort(ip, in.ports[1].port["9381"]), "/readyz", nil) })
		}
		if uid := in.members[0].w.uid; uid != openShiftID {
			t.Errorf("the members run as user %d", uid)
		}
		var service corev1.Service
		n.do(t, http.MethodGet, n.core+"services/"+release, nil, &service)
		if policy := *service.Spec.IPFamilyPolicy; policy != corev1.IPFamilyPolicyPreferDualStack {
			t.Errorf("the Service has the policy %s", policy)
		}
	})

	t.Run("a machine without IPv6", func(t *testing.T) {
		n := a.newNamespace(t, "four")
		n.helm(t, "", "install", release, chart)
		w := n.member(t, 0)
		const script = `echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6; ip link set lo up; exec chroot "$@"`
		args := slices.Concat([]string{"--net", "sh", "-ec", script, "sh", unpackTree(t, w), "/ringmain"}, w.args)
		cmd := exec.CommandContext(t.Context(), "unshare", args...)
		cmd.Env = os.Environ()
		for name, value := range w.env {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		c := background(t, cmd)
		t.Cleanup(func() { <-c.done })
		c.eventually(t, "the program runs in its own network", testTimeout, func() error {
			if name := read(t, "/proc", fmt.Sprint(c.pid), "comm"); name != "ringmain\n" {
				return errors.New("the process is still " + name)
			}
			return nil
		})
		inside := []string{"--target", fmt.Sprint(c.pid), "--net"}
		var said string
		c.eventually(t, "it listens", testTimeout, func() (err error) {
			said, err = command(t, nil, "nsenter", append(inside, "redis-cli", "-h", "127.0.0.1", "-p", "6380", "PING")...)
			return err
		})
		if !strings.Contains(said, "NOAUTH") {
			t.Errorf("PING returns %q", said)
		}
		c.eventually(t, "the probe passes", testTimeout, func() error {
			_, err := command(t, nil, "nsenter", append(inside, "--root", "--wd", "/ringmain", "probe", "live", "--address", "127.0.0.1:9381")...)
			return err
		})
	})

	t.Run("servers with a private CA, which ask for a certificate", func(t *testing.T) {
		n := a.newNamespace(t, "private")
		files := n.privateCA(t)
		var urls []string
		for range 3 {
			urls = append(urls, "rediss://"+redistest.StartTLS(t, files).Addr())
		}
		values := fmt.Sprintf(`{existingServers: {urls: ["%s"], caSecret: tls, certificateSecret: tls}}`, strings.Join(urls, `", "`))
		n.helm(t, values, "install", release, chart)
		in := startRelease(t, n, "127.0.0.1", "")
		in.keys(t, 0, "127.0.0.1", in.password(t), true)
	})
}
