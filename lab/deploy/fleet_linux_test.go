package deploy

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// host is a container with a loopback address of its own.
type host struct {
	*contained
	ip, tree string
	w        workload
	ports    *renumber
}

// startHost starts the image's program. names is the text of its /etc/hosts. If it is "", no name resolves until resolve is
// called.
func startHost(t *testing.T, ip string, w workload, ports *renumber, names string) *host {
	t.Helper()
	w.files["/etc/hosts"] = ""
	h := &host{ip: ip, tree: unpackTree(t, w), w: w, ports: ports}
	if names != "" {
		h.resolve(t, names)
	}
	h.start(t)
	return h
}

func (h *host) start(t *testing.T) {
	t.Helper()
	h.contained = run(t, h.tree, h.w, h.w.args...)
	h.eventually(t, "it is ready", testTimeout, func() error { return get(h.addr("9380"), "/readyz", nil) })
}

// exec runs the program once more in its container, like `docker exec`, and returns its output.
func (h *host) exec(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var env []string
	for name, value := range h.w.env {
		env = append(env, name+"="+value)
	}
	enter := fmt.Sprintf("--target %d --pid --root --wd --setuid %d --setgid %d /ringmain", h.pid, h.w.uid, h.w.gid)
	return command(t, env, "nsenter", append(strings.Fields(enter), args...)...)
}

// resolve writes names to the /etc/hosts of the program, which reads this file again every few seconds.
func (h *host) resolve(t *testing.T, names string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(h.tree, "etc", "hosts"), []byte(names), 0o444); err != nil {
		t.Fatal(err)
	}
}

// addr returns the address with the free port that replaces a port from the shipped files.
func (h *host) addr(shipped string) string { return h.ip + ":" + h.ports.port[shipped] }

// serves waits until the program serves all keys.
func (h *host) serves(t *testing.T, when, password string) {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: h.addr("6380"), Password: password, MaxRetries: -1})
	defer func() { _ = client.Close() }()
	h.eventually(t, "all keys are served "+when, testTimeout, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		for i := range 40 {
			key := fmt.Sprint("key:", i)
			if err := client.Set(ctx, key, when, 0).Err(); err != nil {
				return err
			}
			if got, err := client.Get(ctx, key).Result(); err != nil || got != when {
				return fmt.Errorf("%s is %q: %w", key, got, err)
			}
		}
		return nil
	})
}

func TestSidecarInTheManifestsServesAllKeysWithoutOneServer(t *testing.T) {
	tier.Variant(t, "further deployments")
	ports := newPorts(t)
	secrets := kubernetesFleet(t, asShipped)
	servers, env := startRedis(t, "requirepass", secrets.application.secret.StringData["redis-password"])
	if _, err := servers[0].Do("SET", "an old key", "value"); err != nil {
		t.Fatal(err)
	}
	start := func(ip string, of func(*fleet) workload, names string) *host {
		w := of(kubernetesFleet(t, ports.on(ip)))
		maps.Copy(w.env, env)
		return startHost(t, ip, w, ports, names)
	}
	member := func(i int) func(*fleet) workload { return func(f *fleet) workload { return f.workload(t, i) } }
	var names strings.Builder
	for i := range 3 {
		fmt.Fprintf(&names, "127.0.0.%d %s.%s\n", 2+i, secrets.pod(i), secrets.names.Name)
	}

	// The first member is ready although no name resolves yet.
	members := []*host{start("127.0.0.2", member(0), "")}
	members[0].resolve(t, names.String())
	members = append(members, start("127.0.0.3", member(1), names.String()), start("127.0.0.4", member(2), names.String()))
	sidecar := start("127.0.0.5", func(f *fleet) workload { return f.application.workload(t) }, "")

	members[0].eventually(t, "the old data is adopted", testTimeout, func() error {
		c := run(t, members[0].tree, members[0].w, "adopt", "main", "--config", "/etc/ringmain/config.yaml")
		if code := c.wait(t, testTimeout); code != 0 {
			return fmt.Errorf("adopt returns %d: %s", code, c.said())
		}
		return nil
	})
	sidecar.serves(t, "at the start", "")
	members[1].serves(t, "through the Service", secrets.secret.StringData["client-password"])
	for i := range members { // an update begins with the last member
		m := members[len(members)-1-i]
		ends(t, m.contained, m.w)
		m.start(t)
	}
	sidecar.serves(t, "after an update", "")
	servers[1].Kill()
	sidecar.serves(t, "without a server", "")
}

func TestProxiesInTheComposeFileServeAllKeysWithoutOneServer(t *testing.T) {
	tier.Variant(t, "further deployments")
	ports := newPorts(t)
	project := compose(t, filepath.Join("fleet", "compose"))
	var servers []*redistest.Server
	var pairs []string
	var names strings.Builder
	for i, name := range []string{"redis-a", "redis-b", "redis-c"} {
		servers = append(servers, redistest.Start(t))
		pairs = append(pairs, name+":6379", servers[i].Addr())
		fmt.Fprintf(&names, "127.0.0.%d ringmain-%d\n", 2+i, 1+i)
	}
	var proxies []*host
	for i := range 3 {
		ip := fmt.Sprintf("127.0.0.%d", 2+i)
		w := composed(t, project, fmt.Sprintf("ringmain-%d", 1+i), func(text string) string {
			return strings.NewReplacer(pairs...).Replace(ports.on(ip)(text))
		})
		proxies = append(proxies, startHost(t, ip, w, ports, names.String()))
	}
	for _, p := range proxies {
		p.serves(t, "at the start", "")
	}
	servers[1].Kill()
	for _, p := range proxies {
		p.serves(t, "without a server", "")
	}
}
