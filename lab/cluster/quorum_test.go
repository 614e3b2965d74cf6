package cluster

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/certtest"
)

// withQuorum has the values for a quorum whose quarantine is short.
const withQuorum = "quorum.enabled=true,quorum.locks[0].keys=lock:*,quorum.locks[0].max_ttl=10s"

func TestApplicationsShareALockAndACounterWhileTheQuorumLosesVolumes(t *testing.T) {
	r := newNamespace(t).install("ringmain", false, "servers.count=3")
	earlier := r.writeThroughSidecar("earlier", false)
	r.step("add a quorum", none, func() { r.upgrade(withQuorum) })
	r.Logf("%s ends with %+v", earlier.name, earlier.stop())

	c := r.compete("one", "other")
	former := r.secret("quorum-password")
	c.step("change both passwords", none, func() {
		r.kubectl("patch", "secret", r.name, "-p", `{"stringData": {"quorum-password": "second", "quorum-admin-password": "second-admin"}}`)
		r.awaitQuorumLogin("second", "PONG")
		r.awaitQuorumLogin(former, "PONG")
	})
	for i := range 2 { // a majority, so the numbers only go on if the repairs have worked
		c.step(fmt.Sprint("delete server ", i, " with its volume"), none, func() { r.wipeQuorumServer(i) })
	}
	c.step("the former password ends", none, func() { r.awaitQuorumLogin(former, "NOAUTH") })
	c.step("delete the last server with its volume", none, func() { r.wipeQuorumServer(2) })
	c.step("add a pattern", none, func() {
		r.upgrade("quorum.counters[0].keys=counter:*,quorum.counters[1].keys=serial:*")
		for _, name := range c.applications {
			r.until("the sidecar of "+name+" has the new file", func() error {
				return expect(r.kubectl("logs", name, "-c", "ringmain"), "configuration reloaded")
			})
		}
	})
	c.step("start an application while the cache is dead", none, func() {
		r.kubectl("scale", "deployment/"+r.name+"-scaler", "--replicas=0")
		r.kubectl("wait", "--for=delete", "pod", "-l", r.selector("scaler"), "--timeout", patience.String())
		r.kubectl("delete", "statefulset", r.name+"-redis", "--cascade=foreground")
		spec, reach := r.sidecar(false)
		r.startPod("late", spec, reach)
	})
}

func TestLeaderKeepsItsLockThroughAnUpdateOfTheQuorum(t *testing.T) {
	// Helm would give up before this max_ttl has passed, so the keeper must let each Pod be ready.
	r := newNamespace(t).install("ringmain", false, "servers.count=3,quorum.enabled=true,quorum.locks[0].keys=lock:*,quorum.locks[0].max_ttl=1h")
	// awaitLines returns an application's output once a word is in it several times more.
	awaitLines := func(name, word string) (log string) {
		enough := strings.Count(r.kubectl("logs", name, "-c", "writer"), word) + 2
		r.until(name+" "+word, func() error {
			if log = r.kubectl("logs", name, "-c", "writer"); strings.Count(log, word) < enough && !strings.Contains(log, otherRole[word]) {
				return fmt.Errorf("its output ends with %q", log[max(0, len(log)-200):])
			}
			return nil
		})
		return log
	}
	roles := [][2]string{{"leader", "leads"}, {"rival", "follows"}}
	for _, role := range roles {
		spec, reach := r.sidecar(false)
		r.startPod(role[0], spec, append(reach, "-stands"))
		awaitLines(role[0], role[1])
	}
	before, began := r.pods("quorum"), time.Now()
	r.upgrade("quorum.maxmemory=100mb")
	for i, pod := range r.pods("quorum") {
		if pod.UID == before[i].UID || !isReady(&pod) {
			t.Errorf("%s has not been replaced, or is not ready", pod.Name)
		}
	}

	drawn, states := map[string]bool{}, map[string]int{}
	for _, role := range roles {
		for line := range strings.Lines(awaitLines(role[0], role[1])) {
			if !strings.HasPrefix(line, "drew ") {
				states[role[0]+" "+strings.TrimSpace(line)]++
			} else if drawn[line] {
				t.Errorf("%s %s again", role[0], strings.TrimSpace(line))
			}
			drawn[line] = true
		}
	}
	if len(states) != 2 || states["leader leads 1"] == 0 || states["rival follows"] == 0 {
		t.Errorf("the leader has not kept its lock and its fencing number, or commands have failed: %v", states)
	}
	t.Logf("the update: %v, %v", time.Since(began).Round(time.Second), states)
}

// otherRole has the word in a writer's output that contradicts another.
var otherRole = map[string]string{"leads": "follows", "follows": "leads"}

func TestQuorumIsInitialisedOnceAcrossInstallations(t *testing.T) {
	n := newNamespace(t)
	n.issueQuorumCertificate()
	const values = withQuorum + ",quorum.tlsSecret=tls,setup=durable,servers.count=1"
	r := n.install("ringmain", false, values)
	r.compete("one", "other")
	r.replace("one", "other")

	r.helm("uninstall", r.name, "--cascade=foreground")
	r.kubectl("delete", "pvc", "-l", r.selector("quorum"))
	r.must("", "helm", r.installArguments(false, values)...)
	var advice []string
	r.until("the keeper refuses", func() error {
		log, err := r.try("", "kubectl", "logs", "deployment/"+r.name+"-keeper", "--tail", "1")
		advice = strings.Fields(regexp.MustCompile(`exec deployment/[^"]+`).FindString(log))
		return errors.Join(err, expect(log, "it was initialised before"))
	})
	r.check("the advice", expect(r.kubectl(advice...), "locks can be acquired in"))
	r.upgrade("")
	r.compete("one", "other")
}

func TestRunningQuorumSwitchesToTLSAndStartsOver(t *testing.T) {
	r := newNamespace(t).install("ringmain", false, withQuorum)
	r.issueQuorumCertificate()
	r.upgrade("quorum.tlsSecret=tls,quorum.tlsStep=prepare")
	c := r.compete("one", "other")
	for _, step := range []string{"switch", "require"} {
		c.step("TLS: "+step, none, func() { r.upgrade("quorum.tlsStep=" + step) })
	}

	r.replace("one", "other") // from here on, as in the manual
	r.kubectl("delete", "pvc,pod", "-l", r.selector("quorum"))
	r.replace("-l", "app.kubernetes.io/instance=ringmain,app.kubernetes.io/component in (member,follower)")
	said := r.kubectl(strings.Fields("exec deployment/ringmain-keeper -- /ringmain quorum init safe --wait 5m --config /etc/ringmain/sidecar.yaml")...)
	r.check("quorum init", expect(said, "locks can be acquired in"))
	r.upgrade("")
	r.compete("one", "other")
}

// issueQuorumCertificate creates the Secret tls for the quorum of the release ringmain.
func (n *namespace) issueQuorumCertificate() {
	n.Helper()
	authority, err := certtest.NewAuthority("quorum")
	n.check("the CA", err)
	pair, err := authority.Issue("*.ringmain-quorum."+n.name+".svc", 24*time.Hour)
	n.check("the certificate", err)
	n.create(object{"apiVersion": "v1", "kind": "Secret", "metadata": object{"name": "tls"},
		"data": object{"tls.crt": pair.Cert, "tls.key": pair.Key, "ca.crt": authority.PEM()}})
}

// awaitQuorumLogin waits until each server has this reply to a PING with a password of the proxies.
func (r *release) awaitQuorumLogin(password, want string) {
	r.Helper()
	for _, pod := range r.pods("quorum") {
		r.until(pod.Name+" answers "+want, func() error {
			reply, _ := r.sendAs(password, pod.Name, "--user", "ringmain", "PING")
			return expect(reply, want)
		})
	}
}

// wipeQuorumServer deletes a Pod with its volume, and waits until its successor is ready.
func (r *release) wipeQuorumServer(number int) {
	r.Helper()
	pod := fmt.Sprint(r.name, "-quorum-", number)
	volume := func() string { return r.kubectl("get", "pvc", "data-"+pod, "-o", "jsonpath={.spec.volumeName}") }
	before := volume()
	r.kubectl("delete", "pvc/data-"+pod, "pod/"+pod, "--timeout", patience.String())
	r.until(pod+" is ready", func() error {
		_, err := r.try("", "kubectl", "wait", "--for=condition=Ready", "pod/"+pod, "--timeout=1m")
		return err
	})
	if volume() == before {
		r.Fatalf("%s still has the volume %s", pod, before)
	}
}

// competition has the applications that take one lock, and draw two numbers from one counter while they hold it.
type competition struct {
	*release
	applications []string
	// failed is the number of failed turns at the end of the last step, by application.
	failed map[string]int
}

// turn has the numbers that a holder has drawn.
type turn struct{ first, second int }

// compete starts the applications, each with the sidecar from the notes.
func (r *release) compete(applications ...string) *competition {
	r.Helper()
	c := &competition{r, applications, map[string]int{}}
	c.step("start the applications", none, func() {
		for i, name := range applications {
			spec, reach := r.sidecar(i%2 == 1)
			r.startPod(name, spec, append(reach, "-turns"))
		}
	})
	return c
}

// read returns all that an application has printed.
func (c *competition) read(application string) (turns []turn, failed []string) {
	c.Helper()
	for line := range strings.Lines(c.kubectl("logs", application, "-c", "writer")) {
		var t turn
		if _, err := fmt.Sscanf(line, "turn %d %d", &t.first, &t.second); err != nil {
			failed = append(failed, line)
		} else {
			turns = append(turns, t)
		}
	}
	return turns, failed
}

// step runs an event, waits until each application has had the lock again, and checks all turns so far.
func (c *competition) step(what string, allowed harm, event func()) {
	c.Helper()
	began := time.Now()
	event()
	byFirst := func(a, b turn) int { return a.first - b.first }
	var all []turn
	newlyFailed := 0
	for _, name := range c.applications {
		turns, failed := c.read(name)
		enough := len(turns) + 5
		c.until(name+" gets the lock", func() error {
			if turns, failed = c.read(name); len(turns) < enough {
				return fmt.Errorf("it has had %d turns, and last failed with %q", len(turns), failed[max(0, len(failed)-1):])
			}
			return nil
		})
		recent := failed[c.failed[name]:]
		if len(recent) > 0 && allowed&failures == 0 {
			c.Errorf("%s: %d turns of %s have failed, first: %s", what, len(recent), name, recent[0])
		}
		if !slices.IsSortedFunc(turns, byFirst) {
			c.Errorf("%s: the counter has gone back for %s", what, name)
		}
		all, newlyFailed, c.failed[name] = append(all, turns...), newlyFailed+len(recent), len(failed)
	}
	slices.SortFunc(all, byFirst)
	var previous turn
	for _, t := range all {
		if t.first <= previous.second || t.second <= t.first {
			c.Fatalf("%s: the turns %v and %v show two holders, or a repeated number", what, previous, t)
		}
		previous = t
	}
	c.Logf("%s: %v, %d failed turns, %d turns checked", what, time.Since(began).Round(time.Second), newlyFailed, len(all))
}
