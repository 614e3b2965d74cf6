package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/tier"
)

// durableRelease is a release with setup: durable that runs as containers, under a load that notices each lost write.
type durableRelease struct {
	*kubelet
	t    *testing.T
	load []*counters
	// forgets is set while the servers of set a lose their volumes with their Pods.
	forgets bool
}

// startDurable installs a release. Its servers wait for just over the 5 s in which Go caches the kubelet's names.
func startDurable(t *testing.T, values string) *durableRelease {
	t.Helper()
	r := &durableRelease{kubelet: startKubelet(t, startAPIServer(t).newNamespace(t, "durable")), t: t}
	r.stopping = r.checkStop
	r.addMachines(t, "eu-1a", "eu-1b")
	r.await(t, values, "install", release, chart, "--set", "setup=durable,servers.startDelaySeconds=6", "--timeout", "20m")
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	for _, p := range slices.Concat(r.podsOf("member")[:2], r.podsOf("follower")) {
		c := &counters{client: r.connect(t, p.Name, "6380", "password"), prefix: p.Name + ":", waits: true}
		r.load = append(r.load, c)
		running.Go(func() {
			if err := c.run(ctx); err != nil && ctx.Err() == nil {
				t.Errorf("through %s: %v", p.Name, err)
			}
		})
	}
	return r
}

// podsOf returns the Pods of a component, sorted by name.
func (r *durableRelease) podsOf(component string) (pods []*runningPod) {
	for _, p := range r.pods {
		if p.Labels["app.kubernetes.io/component"] == component {
			pods = append(pods, p)
		}
	}
	slices.SortFunc(pods, func(a, b *runningPod) int { return strings.Compare(a.Name, b.Name) })
	return pods
}

// otherCopy returns the name of the other Pod of the same node.
func otherCopy(pod string) string {
	return strings.NewReplacer("-a-", "-b-", "-b-", "-a-").Replace(pod)
}

// role returns what a member says about a server: primary, the state of a replica, or "" if the pool has no such server.
func (r *durableRelease) role(member int, pod string) (role string) {
	r.t.Helper()
	line := regexp.MustCompile(`(?m)^ringmain_(?:node_(primary)|replica_state)\{address="` + pod + `\.[^}]*?(?:state="(\w+)")?\} 1$`)
	until(r.t, "a member answers", func() error {
		return get(r.addr(fmt.Sprint(release, "-", member), "9381"), "/metrics", func(metrics string) error {
			if found := line.FindStringSubmatch(metrics); found != nil {
				role = found[1] + found[2]
			}
			return nil
		})
	})
	return role
}

// checkStop is called just before a Pod's main container gets SIGTERM.
func (r *durableRelease) checkStop(pod string) {
	if strings.Contains(pod, "scaler") {
		return
	}
	roles := []string{r.role(0, pod), r.role(1, pod), r.role(2, pod)} // one may be ahead of the others
	r.t.Logf("%s stops, and is %q", pod, roles)
	if slices.Contains(roles, "") {
		return
	}
	if !slices.Contains(roles, "out") {
		r.t.Fatalf("%s is stopped, but is still in use", pod)
	}
	if other := r.pod(otherCopy(pod)); other == nil || other.phase != "Running" || other.signalled[len(other.Spec.InitContainers)] {
		r.t.Fatalf("%s is stopped, but the other server of its node does not run", pod)
	}
	if r.forgets && strings.Contains(pod, "-a-") {
		dir := r.volume(r.pod(pod), "data")
		if err := os.Rename(dir, dir+string(r.pod(pod).UID)); err != nil { // its container keeps it
			r.t.Fatal(err)
		}
	}
}

// settle waits until the pool has a number of nodes with two copies, and the load has checked all keys since.
func (r *durableRelease) settle(nodes int) {
	t := r.t
	t.Helper()
	r.until(t, "all servers are ready", func() error {
		servers := r.podsOf("server")
		for _, p := range servers {
			if !p.ready || p.DeletionTimestamp != nil {
				return fmt.Errorf("%s is not: %v", p.Name, get(r.addr(p.Name, "9381"), "/readyz", nil))
			}
		}
		if len(servers) != 2*nodes {
			return fmt.Errorf("there are %d", len(servers))
		}
		return nil
	})
	for _, c := range r.load {
		before := c.rounds.Load()
		r.until(t, "the clients are served", func() error {
			if t.Failed() {
				t.FailNow()
			}
			if c.rounds.Load() < before+2 {
				return errors.New(c.prefix + " is not")
			}
			return nil
		})
	}
	for _, p := range r.podsOf("server") {
		// The zone is only a preference, which the scheduler weighs against others, unless servers.zones is set.
		if other := r.pod(otherCopy(p.Name)); other != nil && p.Spec.NodeName == other.Spec.NodeName {
			t.Errorf("%s and %s are both on %s", p.Name, other.Name, p.Spec.NodeName)
		}
		if zone := p.Spec.NodeSelector[zoneLabel]; !strings.HasPrefix(p.Spec.NodeName, zone) {
			t.Errorf("%s is on %s", p.Name, p.Spec.NodeName)
		}
	}
}

// step runs an event, and then settles. In `make torture`, no command may fail meanwhile, unless the event is a failure.
func (r *durableRelease) step(what string, nodes int, isFailure bool, event func()) {
	r.t.Helper()
	failed := func() (sum int64) {
		for _, c := range r.load {
			sum += c.failed.Load()
		}
		return sum
	}
	before, began := failed(), time.Now()
	event()
	r.settle(nodes)
	var places []string
	for _, p := range r.podsOf("server") {
		places = append(places, p.Spec.NodeName)
	}
	r.t.Logf("%s: %v, %d failed commands, servers on %v", what, time.Since(began).Round(time.Second), failed()-before, places)
	if failed() > before && !isFailure && tier.IsTorture() {
		r.t.Fatalf("commands have failed while %s", what)
	}
}

func (r *durableRelease) upgrade(values string) {
	r.t.Helper()
	r.await(r.t, "", "upgrade", release, chart, "--reuse-values", "--set", values, "--timeout", "20m")
}

// replaceServers upgrades the servers to one of the newer ones, whose reply to INFO has a text.
func (r *durableRelease) replaceServers(nodes int, server, program, info string) {
	r.t.Helper()
	image := r.addImage(r.t, server, program)
	r.step("the servers get another version", nodes, false, func() {
		r.upgrade("servers.image=" + image + ",servers.program=" + program)
		for _, p := range r.podsOf("server") {
			if p.Spec.Containers[0].Image != image {
				r.t.Fatalf("helm has not waited for %s", p.Name)
			}
		}
	})
	for _, p := range r.podsOf("server") {
		r.until(r.t, p.Name+" has the new version", func() error {
			if got, err := r.connect(r.t, p.Name, "6379", "redis-password").Info(r.t.Context(), "server").Result(); !strings.Contains(got, info) {
				return fmt.Errorf("%v: %s", err, got)
			}
			return nil
		})
	}
}

func (r *durableRelease) resize(nodes int) {
	r.t.Helper()
	r.step(fmt.Sprint("the pool gets ", nodes, " nodes"), nodes, false, func() { r.upgrade(fmt.Sprint("servers.count=", nodes)) })
	for _, p := range r.podsOf("server") {
		r.until(r.t, p.Name+" has its share of the keys", func() error {
			if keys, err := r.connect(r.t, p.Name, "6379", "redis-password").DBSize(r.t.Context()).Result(); keys < 500 {
				return fmt.Errorf("it has %d (%v)", keys, err)
			}
			return nil
		})
	}
}

// killPrimary kills the primary of the first node, at a moment when its replica is in sync.
func (r *durableRelease) killPrimary(nodes int) {
	r.t.Helper()
	r.step("a primary is killed", nodes, true, func() {
		const first = release + "-redis-a-0"
		kill := map[string]func(){first: r.killer(r.t, r.pod(first)), otherCopy(first): r.killer(r.t, r.pod(otherCopy(first)))}
		r.until(r.t, "a replica is in sync", func() error {
			for pod := range kill {
				isInSync := func(member int) bool { return r.role(member, otherCopy(pod)) == "in_sync" }
				if isInSync(0) && isInSync(1) && isInSync(2) {
					kill[pod]()
					return nil
				}
			}
			return errors.New("none is")
		})
	})
}

// deleteBeforeFirstFile deletes the Pod of a replica that is writing its first file, as after a large copy.
func (r *durableRelease) deleteBeforeFirstFile(nodes int) {
	r.t.Helper()
	r.step("a Pod is deleted during its first file", nodes, false, func() {
		p := r.pod(release + "-redis-a-0")
		if r.role(0, p.Name) == "primary" {
			p = r.pod(otherCopy(p.Name))
		}
		server := r.connect(r.t, p.Name, "6379", "redis-password")
		keys, err := server.DBSize(r.t.Context()).Result()
		const saveTime = 15 * time.Second
		delay := fmt.Sprint(saveTime.Microseconds() / max(keys, 1))
		for _, setting := range [][2]string{{"rdb-key-save-delay", delay}, {"appendonly", "no"}, {"appendonly", "yes"}} {
			err = errors.Join(err, server.ConfigSet(r.t.Context(), setting[0], setting[1]).Err())
		}
		if err != nil {
			r.t.Fatal(err)
		}
		r.awaitReplaced([]*runningPod{p}, func(p *runningPod) error { return r.try(http.MethodDelete, r.core+"pods/"+p.Name, nil, nil) })
	})
}

// awaitReplaced runs the Pods until these have ended. It calls ask for each that is not stopping yet, again and again.
func (r *durableRelease) awaitReplaced(pods []*runningPod, ask func(*runningPod) error) {
	r.t.Helper()
	r.until(r.t, "the Pods are replaced", func() (err error) {
		for _, p := range pods {
			if r.pods[p.UID] != nil {
				err = errors.Join(err, errors.New(p.Name+" is still there"))
			}
			if p.DeletionTimestamp == nil {
				err = errors.Join(err, ask(p))
			}
		}
		return err
	})
}

func TestDurableChartLosesNoWriteInAnUpgradeAFailureAndGrowth(t *testing.T) {
	tier.Variant(t, "further deployments")
	r := startDurable(t, `{servers: {count: 2}}`)
	r.settle(2)
	r.forgets = true
	r.replaceServers(2, "redis-8", "redis-server", "redis_version:8.")
	r.killPrimary(2)
	r.deleteBeforeFirstFile(2)
	r.resize(3)
}

func TestDurableChartFailsNoCommandInDrainsAndUpgrades(t *testing.T) {
	tier.Torture(t, "takes minutes, and a stall of the machine fails commands")
	t.Run("with volumes", func(t *testing.T) {
		r := startDurable(t, `{servers: {count: 3}}`)
		r.settle(3)
		r.endure("redis-8", "redis-server", "redis_version:8.")
	})
	t.Run("without volumes, in two zones", func(t *testing.T) {
		r := startDurable(t, `{servers: {count: 3, volume: {size: ""}, zones: [eu-1a, eu-1b]}, followers: {replicas: 2}}`)
		r.settle(3)
		r.checkReadsStayInTheirZone()
		r.endure("valkey-9", "valkey-server", "valkey_version:9.")
		r.checkReadsStayInTheirZone()
	})
}

// endure puts a pool of three nodes through all that the chart promises. The arguments are as for replaceServers.
func (r *durableRelease) endure(server, program, info string) {
	t := r.t
	r.replaceServers(3, server, program, info)
	r.killPrimary(3)
	r.resize(4)
	r.step("the servers of two machines in different zones are evicted at once", 4, false, func() {
		machines := []string{r.pod(release + "-redis-a-0").Spec.NodeName, r.pod(release + "-redis-b-0").Spec.NodeName}
		for _, name := range machines {
			r.cordon(t, name, true)
			defer r.cordon(t, name, false)
		}
		r.awaitReplaced(slices.DeleteFunc(r.podsOf("server"), func(p *runningPod) bool { return !slices.Contains(machines, p.Spec.NodeName) }),
			func(p *runningPod) error {
				err := r.evict(p)
				if stopping := slices.DeleteFunc(r.podsOf("server"), func(p *runningPod) bool { return p.DeletionTimestamp == nil }); len(stopping) > 1 {
					t.Fatalf("%s and %s are evicted at once", stopping[0].Name, stopping[1].Name)
				}
				return err
			})
	})
	r.step("all Pods of the servers are deleted at once", 4, false, func() {
		r.awaitReplaced(r.podsOf("server"), func(p *runningPod) error { return r.try(http.MethodDelete, r.core+"pods/"+p.Name, nil, nil) })
	})
	r.resize(2)
	r.resize(3) // a volume that has stayed is used again
}

// checkReadsStayInTheirZone reads through each follower, with a command that the load does not use. The first reads go to the primaries,
// while the proxy connects to the replicas.
func (r *durableRelease) checkReadsStayInTheirZone() {
	t := r.t
	servers := map[*runningPod]*redis.Client{}
	for _, p := range r.podsOf("server") {
		servers[p] = r.connect(t, p.Name, "6379", "redis-password")
	}
	for _, follower := range r.podsOf("follower") {
		client := r.connect(t, follower.Name, "6380", "password")
		r.until(t, "the reads through "+follower.Name+" stay in its zone", func() (err error) {
			for _, server := range servers {
				err = errors.Join(err, server.ConfigResetStat(t.Context()).Err())
			}
			for i := range 100 {
				err = errors.Join(err, client.StrLen(t.Context(), fmt.Sprint(i)).Err())
			}
			for p, server := range servers {
				hasRead := strings.Contains(server.Info(t.Context(), "commandstats").Val(), "cmdstat_strlen")
				if isNear := p.Spec.NodeSelector[zoneLabel] == follower.Spec.NodeSelector[zoneLabel]; hasRead != isNear {
					err = errors.Join(err, fmt.Errorf("%s has answered reads: %v", p.Name, hasRead))
				}
			}
			return err
		})
	}
}
