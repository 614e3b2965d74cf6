package deploy

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	corev1 "k8s.io/api/core/v1"

	"ringmain/internal/kube"
)

func TestChartServersIgnoreLineBreaksAfterThePassword(t *testing.T) {
	box := renderedSet(t, "", "servers.yaml").Spec.Template.Spec.Containers[0]
	const password = ` a "b" $c *\ `
	for _, end := range []string{"", "\n", "\r\n\n"} {
		socket := filepath.Join(scratch, fmt.Sprint("redis", len(end)))
		cmd := exec.CommandContext(t.Context(), box.Command[0], slices.Concat(box.Command[1:], box.Args, []string{"--port", "0", "--unixsocket", socket})...)
		cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), box.Env[0].Name+"="+password+end)
		server := background(t, cmd)
		t.Cleanup(func() { <-server.done })
		server.eventually(t, "the server listens", testTimeout, func() error { _, err := os.Stat(socket); return err })
		client := redis.NewClient(&redis.Options{Network: "unix", Addr: socket, Password: password, ReadTimeout: testTimeout})
		if got, err := client.ConfigGet(t.Context(), "requirepass").Result(); got["requirepass"] != password {
			t.Errorf("with %q at the end, the server has %q (%v)", end, got, err)
		}
		_ = client.Close()
	}
}

// startMembers runs the members of a release on three servers, without containers. It returns their files, by address.
func (n *namespace) startMembers(t *testing.T, binary string, ports *renumber) map[string]string {
	t.Helper()
	servers, _ := startRedis(t, "requirepass", string(n.secret(t, release)["redis-password"]))
	ips := []string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}
	var names []string
	for i, ip := range ips {
		names = append(names, fmt.Sprintf("%s-%d.%[1]s-members.%[3]s.svc", release, i, n.name), ip,
			fmt.Sprintf("%s-redis-%d.%[1]s-redis.%[3]s.svc:6379", release, i, n.name), servers[i].Addr())
	}
	pod := n.templates(t)[0]
	w := n.workload(t, &pod, &pod.Spec.Containers[0])
	clear(w.env) // the defaults in the file apply
	const member = "/etc/ringmain/member.yaml"
	shipped, files := w.files[member], map[string]string{}
	for i, ip := range ips {
		dir := t.TempDir()
		text := strings.NewReplacer("${POD_NAME}", fmt.Sprint(release, "-", i), "/data/", dir+"/").Replace(ports.on(ip)(shipped))
		w.files[member], files[ip] = strings.NewReplacer(names...).Replace(text), filepath.Join(dir, "member.yaml")
		write(t, files[ip], w.outside(t))
		c := background(t, exec.CommandContext(t.Context(), binary, "serve", "--config", files[ip]))
		t.Cleanup(func() {
			if <-c.done; t.Failed() {
				t.Logf("%s said:\n%s", ip, c.said())
			}
		})
	}
	return files
}

// These tests share an API server, whose start is expensive. Those that need Pods to run are in package cluster.
func TestChartOnAnAPIServer(t *testing.T) {
	a := startAPIServer(t)
	t.Run("variants", a.testVariants)
	t.Run("commands and scaler work with and without a token", a.testCommandsAndScaler)
	t.Run("other platforms", a.testOtherPlatforms)
	t.Run("upgrade from 0.8.0", a.testUpgrade)
	t.Run("missing values", a.testMissingValues)
	t.Run("new mounts", a.testNewMounts)
	t.Run("memory of durable servers", a.testDurableMemory)
	t.Run("adding a quorum", a.testAddingAQuorum)
	t.Run("upgrades spare the quorum", a.testUpgradesSpareTheQuorum)
	t.Run("volumes", a.testVolumes)
	t.Run("clients' certificates need a CA", a.testClientsNeedACA)
	t.Run("durable servers stay apart, and do not wait for tainted machines", a.testSpread) // last, because it starts a scheduler
}

func (a *apiServer) testClientsNeedACA(t *testing.T) {
	n := a.newNamespace(t, "clients-ca")
	for name, data := range map[string]object{"without": {"tls.crt": "any"}, "with": {"ca.crt": "any"}} {
		n.do(t, http.MethodPost, n.core+"secrets", object{"metadata": object{"name": name}, "stringData": data}, nil)
	}
	n.helm(t, `{tls: {existingSecret: without}}`, "install", release, chart)
	_, err := helm(t, `{tls: {existingSecret: without, authClients: true}}`, n.in("upgrade", release, chart)...)
	if err == nil || !strings.Contains(err.Error(), "Secret without has no ca.crt") {
		t.Errorf("got %v", err)
	}
	n.helm(t, `{tls: {existingSecret: with, authClients: true}}`, "upgrade", release, chart)
}

// testCommandsAndScaler runs the scaler, and the commands in the chart's notes and in the manual.
func (a *apiServer) testCommandsAndScaler(t *testing.T) {
	binary := mustProgram(t)
	manual, _, _ := strings.Cut(read(t, root, "docs", "kubernetes.md"), "## Without Helm")
	for name, values := range map[string]string{"without": `{}`, "with": `{auth: {tokenSecret: own}}`} {
		t.Run(name, func(t *testing.T) {
			n, ports := a.newNamespace(t, name), newPorts(t)
			n.do(t, http.MethodPost, n.core+"secrets", object{"metadata": object{"name": "own"}, "stringData": object{"token": "three\n"}}, nil)
			notes := n.helm(t, values, "install", release, chart)
			files := n.startMembers(t, binary, ports)

			account, pod := t.TempDir(), n.templates(t)[2].Spec
			token := corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{}}}}
			for name, text := range n.files(t, &pod, corev1.Volume{VolumeSource: corev1.VolumeSource{Projected: &token}}) {
				write(t, filepath.Join(account, name), text)
			}
			host, port, _ := net.SplitHostPort(a.address)
			t.Setenv("KUBERNETES_SERVICE_HOST", host)
			t.Setenv("KUBERNETES_SERVICE_PORT", port)
			api, err := kube.InCluster(account)
			if err != nil {
				t.Fatal(err)
			}
			s := &kube.Scaler{Pool: "main", Name: release + "-redis", Servers: 3, API: api, Sets: []string{release + "-redis"}, Log: slog.New(slog.DiscardHandler)}
			for ip := range files {
				s.Members = append(s.Members, ip+ports.in(":9381"))
			}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { s.Run(t.Context()) })
			until(t, "the scaler is ready", s.Ready)
			machines := httptest.NewRecorder()
			if s.ServeMachines(machines, httptest.NewRequest(http.MethodGet, "/machines", nil)); machines.Code != http.StatusOK {
				t.Errorf("the scaler cannot tell where the Pods run: %s", machines.Body)
			}

			const ip = "127.0.0.2"
			admin := ip + ports.in(":9380")
			commands := regexp.MustCompile("exec ringmain-0 -- /ringmain ([^#`\n]+)").FindAllStringSubmatch(notes+manual, -1)
			if len(commands) < 4 {
				t.Errorf("only these commands were found: %q", commands)
			}
			for _, found := range commands {
				args := strings.Fields(strings.Replace(found[1], "/etc/ringmain/member.yaml", files[ip], 1))
				if !slices.Contains(args, "--config") {
					args = append(args, "--admin", admin) // in a Pod, it is the default
				}
				if args[0] != "quorum" {
					must(t, binary, args...)
				} else if _, err := command(t, nil, binary, args...); err == nil || !strings.Contains(err.Error(), "has no counters on a quorum") {
					t.Errorf("without a quorum, %q ends with %v", args, err) // package cluster runs it with one
				}
			}

			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+admin+"/api/events", nil)
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set("Authorization", "Bearer three")
			response, err := (&http.Client{Timeout: testTimeout, Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
			if err != nil {
				t.Fatal(err)
			}
			if _ = response.Body.Close(); (response.StatusCode == http.StatusOK) != (name == "with") {
				t.Errorf("the dashboard's events: %s", response.Status)
			}
		})
	}
}
