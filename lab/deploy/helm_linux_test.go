package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	corev1 "k8s.io/api/core/v1"

	"ringmain/internal/cli/scaler"
	"ringmain/internal/testkit/tier"
)

// await runs the Pods until a command of helm has succeeded, and returns its output.
func (k *kubelet) await(t *testing.T, values string, args ...string) string {
	t.Helper()
	began := time.Now()
	c := background(t, helmCommand(t, values, k.in(append(args, "--wait")...)...))
	for !c.hasEnded() { // each Pod that is replaced has its own timeout
		ended := len(k.ended)
		k.until(t, fmt.Sprint("helm ", args), func() error {
			if c.hasEnded() || len(k.ended) > ended {
				return nil
			}
			return errors.New(c.said())
		})
	}
	if c.err != nil {
		t.Fatalf("helm %s: %v\n%s", args, c.err, c.said())
	}
	t.Logf("helm %s took %v", args, time.Since(began).Round(time.Second))
	return c.said()
}

func (k *kubelet) connect(t *testing.T, pod, port, password string) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: k.addr(pod, port), Password: string(k.secret(t, release)[password]), MaxRetries: -1, ReadTimeout: testTimeout})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// keysOn returns the number of clients' keys on a server.
func (k *kubelet) keysOn(t *testing.T, pod string) int {
	t.Helper()
	keys, err := k.connect(t, pod, "6379", "redis-password").Keys(t.Context(), "*").Result()
	if err != nil {
		t.Fatalf("%s: %v", pod, err)
	}
	return len(slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, "__ringmain:") }))
}

// counters is a load that notices each lost key and each lost write: it increments keys in turn, and knows their values.
type counters struct {
	client *redis.Client
	prefix string
	rounds atomic.Int64 // passes over all keys without a failed command
	failed atomic.Int64
	// waits is set for a pool with on_node_down: wait, which ends the connection instead of sending an error.
	waits bool
}

// isDisconnection reports whether a command has got no reply.
func isDisconnection(err error) bool {
	_, isReply := errors.AsType[redis.Error](err)
	return err != nil && !isReply
}

func (c *counters) run(ctx context.Context) error {
	const keys, batch = 2000, 50
	var least, most [keys]int64 // the possible values
	pause := 50 * time.Millisecond
	if tier.IsTorture() {
		pause = 10 * time.Millisecond
	}
	for ctx.Err() == nil {
		for first := 0; first < keys; first += batch {
			pipeline := c.client.Pipeline()
			for i := range batch {
				pipeline.Incr(ctx, fmt.Sprint(c.prefix, first+i))
			}
			replies, _ := pipeline.Exec(context.WithoutCancel(ctx))
			for i, reply := range replies {
				key := first + i
				most[key]++
				switch got, err := reply.(*redis.IntCmd).Result(); {
				case redis.HasErrorPrefix(err, "CLUSTERDOWN"), redis.HasErrorPrefix(err, "UNCERTAIN"): // the machine has stalled
					c.failed.Add(1)
				case c.waits && isDisconnection(err):
					c.failed.Add(1)
				case got <= least[key] || got > most[key]:
					return fmt.Errorf("%v: got %d (%v), want %d to %d", reply.Args(), got, err, least[key]+1, most[key])
				default:
					least[key], most[key] = got, got
				}
			}
			if c.waits { // a replica may answer
				switch got, err := c.client.Get(context.WithoutCancel(ctx), fmt.Sprint(c.prefix, first)).Int64(); {
				case isDisconnection(err), redis.HasErrorPrefix(err, "CLUSTERDOWN"):
					c.failed.Add(1)
				case got < least[first] || got > most[first]:
					return fmt.Errorf("GET %s%d: got %d (%v), want %d to %d", c.prefix, first, got, err, least[first], most[first])
				}
			}
			time.Sleep(pause) // the rate of the load
		}
		if slices.Equal(least[:], most[:]) {
			c.rounds.Add(1)
		}
	}
	return nil
}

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

// These tests share an API server, whose start is expensive. Those with a kubelet have their own, because their controllers would act on
// all namespaces.
func TestChartOnAnAPIServer(t *testing.T) {
	a := startAPIServer(t)
	t.Run("variants", a.testVariants)
	t.Run("commands and scaler work with and without a token", a.testCommandsAndScaler)
	t.Run("other platforms", a.testOtherPlatforms)
	t.Run("upgrade from 0.3.0", a.testUpgradeFrom030)
	t.Run("upgrade of durable servers from 0.4.0", a.testDurableUpgradeFrom040)
	t.Run("durable servers stay apart, and do not wait for tainted machines", a.testSpread) // last, because it starts a scheduler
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
			set, err := scaler.InCluster(release+"-redis", account)
			if err != nil {
				t.Fatal(err)
			}
			s := &scaler.Scaler{Pool: "main", Name: set.Name, Servers: 3, Sets: []*scaler.StatefulSet{set}, Log: slog.New(slog.DiscardHandler)}
			for ip := range files {
				s.Members = append(s.Members, ip+ports.in(":9381"))
			}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { s.Run(t.Context()) })
			until(t, "the scaler is ready", s.Ready)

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
				must(t, binary, args...)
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

func TestChartGrowsAndShrinksUnderLoadWithoutLosingAKey(t *testing.T) {
	tier.Torture(t, "takes minutes, and a cache forgets keys if the machine stalls")
	const fourth = release + "-redis-3"
	k := startKubelet(t, startAPIServer(t).newNamespace(t, "cache"))
	k.stopping = func(pod string) {
		if pod == fourth && k.keysOn(t, pod) > 0 || pod != fourth && !strings.Contains(pod, "scaler") {
			t.Fatalf("%s is stopped, but is still needed", pod)
		}
	}
	k.pasteSidecars(t, k.await(t, "", "install", release, chart))

	ctx, cancel := context.WithCancel(t.Context())
	var load []*counters
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	startLoad := func(pod string) {
		c := &counters{client: k.connect(t, pod, "6380", "password"), prefix: pod + ":"}
		load = append(load, c)
		running.Go(func() {
			if err := c.run(ctx); err != nil {
				t.Errorf("through %s: %v", pod, err)
			}
		})
	}
	for i := range 3 {
		startLoad(fmt.Sprint(release, "-", i))
	}
	// has checks which servers run, and waits until the load has checked all keys and both sidecars have served.
	has := func(servers int) {
		t.Helper()
		progress := func() (all []int64) {
			for _, c := range load {
				all = append(all, c.rounds.Load()/2)
			}
			for _, sidecar := range []string{"tcp", "socket"} {
				n, _ := load[0].client.Get(ctx, sidecar).Int64()
				all = append(all, n)
			}
			return all
		}
		before := progress()
		k.until(t, "the clients are served", func() error {
			if t.Failed() {
				t.FailNow()
			}
			for i, n := range progress() {
				if n < before[i]+2 {
					return fmt.Errorf("client %d is not", i)
				}
			}
			return nil
		})
		var keys []int
		for _, p := range k.pods {
			if p.Labels["app.kubernetes.io/component"] == "server" {
				keys = append(keys, k.keysOn(t, p.Name))
			}
		}
		if t.Logf("keys on the servers: %v", keys); len(keys) != servers || slices.Min(keys) < 1000 {
			t.Fatalf("want %d servers with keys", servers)
		}
	}
	has(3)
	k.await(t, `{servers: {count: 4}}`, "upgrade", release, chart) // revision 2
	has(4)
	k.await(t, `{servers: {count: 3}}`, "upgrade", release, chart)
	has(3)
	k.await(t, "", "rollback", release, "2")
	has(4)

	// Helm is killed during a move that would take half an hour. Then the move is given up.
	slow := background(t, helmCommand(t, `{pool: {moves: {rate: 1}}}`, k.in("upgrade", release, chart, "--wait")...))
	scalerSays := func(text string) {
		t.Helper()
		k.until(t, "the scaler says: "+text, func() error {
			for _, p := range k.pods {
				if strings.Contains(p.Name, "scaler") {
					if err := get(k.addr(p.Name, "9381"), "/readyz", nil); err != nil && strings.Contains(err.Error(), text) {
						return nil
					}
				}
			}
			return errors.New("it does not")
		})
	}
	scalerSays("keys are moving")
	if err := syscall.Kill(slow.pid, syscall.SIGKILL); err != nil {
		t.Fatalf("helm has not waited for the move: %s", slow.said())
	}
	<-slow.done
	outlastScaler := func() {
		t.Helper()
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
			has(4)
		}
	}
	outlastScaler()
	inMember := func(args ...string) []string {
		return k.podman(slices.Concat([]string{"exec", release + "-1.ringmain", "/ringmain"}, args, []string{"--config", "/etc/ringmain/member.yaml"})...)
	}
	cancelling := background(t, exec.Command("podman", inMember("move", "main", "--cancel")...))
	k.until(t, "the move is cancelled", func() error {
		if said := must(t, "podman", inMember("servers", "main")...); !strings.Contains(said, "cancelled") {
			return errors.New(said)
		}
		return nil
	})
	must(t, "podman", inMember("move", "main", "--rate", "0")...) // the rate also limits the deletion of the copies
	cancelling.wait(t, clusterTimeout)
	scalerSays("not in use yet")
	outlastScaler()
	k.await(t, "", "rollback", release, "2")
	has(4)

	k.await(t, `{servers: {count: 4}, followers: {replicas: 1}}`, "upgrade", release, chart)
	for _, p := range k.pods {
		if p.Labels["app.kubernetes.io/component"] == "follower" {
			startLoad(p.Name)
		}
	}
	has(4)
	k.await(t, `{followers: {replicas: 1}}`, "upgrade", release, chart)
	has(3)
	for _, c := range load {
		t.Logf("%s %d passes over all keys, %d failed commands", c.prefix, c.rounds.Load(), c.failed.Load())
	}
}
