package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"ringmain/internal/testkit/certtest"
)

// This test runs alone: the other tests can stall a small cluster until a server looks dead, which would cost its keys.
func TestCacheOf080KeepsItsKeysAndStopsServersQuietly(t *testing.T) {
	n := newNamespace(t)
	r := n.install("ringmain", true, "servers.count=3")
	plain := r.write("client")
	r.writeThroughSidecar("sidecar", false)
	r.step("upgrade from 0.8.0", none, func() { r.upgrade("") })
	r.step("grow", none, func() { r.upgrade("servers.count=4"); r.settle(4) })
	withFour := r.revision()
	r.step("give up a move that Helm no longer waits for", none, func() { r.interruptShrinking(withFour) })
	r.step("shrink", none, func() { r.upgrade("servers.count=3"); r.settle(3) })
	r.step("raise the memory", misses, func() { r.upgrade("servers.maxmemory=512mb") })
	r.step("delete a server", misses, func() {
		r.replace(r.name + "-redis-1")
		r.settle(3)
	})
	r.step("update the servers", misses, func() { r.upgrade("servers.args={--activerehashing,no}") })
	r.step("turn TLS on", none, func() { r.turnTLSOn(plain) })
	r.step("add a follower", none, func() { // only the sidecar writes meanwhile, because the Service is empty for a moment
		r.upgrade("followers.replicas=1,tls.optional=true")
		r.until("the Service leads to it alone", func() error {
			if got := r.endpoints(); !slices.Equal(got, []string{r.pods("follower")[0].Name}) {
				return fmt.Errorf("it leads to %q", got)
			}
			return nil
		})
		r.write("follower-client")
	})
}

// This test runs alone, because a stalled cluster could make a second server look dead.
func TestApplicationsDoNotNoticeThatACachesPodIsDeletedByForce(t *testing.T) {
	r := newNamespace(t).install("ringmain", false, "servers.count=3,"+withQuorum)
	r.writeThroughSidecar("one", false, "-deletes")
	r.writeThroughSidecar("other", true, "-deletes")
	recovers := func() {
		r.settle(3)
		r.until("all servers are in use", func() error {
			said, err := r.ringmain("status")
			return errors.Join(err, expect(said, "All is well"))
		})
	}
	servers := r.pods("server")
	for _, pod := range servers[:2] {
		r.step("delete "+pod.Name+" by force", misses, func() {
			r.replace(pod.Name, "--force", "--grace-period=0")
			recovers()
		})
	}
	// The kubelet may still run the hook with which a server announces its stop. A paused server cannot announce it.
	r.step("delete a paused server by force", misses, func() {
		r.send(servers[2].Name, "CLIENT", "PAUSE", "600000", "ALL")
		r.replace(servers[2].Name, "--force", "--grace-period=0")
		recovers()
	})
	for _, w := range r.writers {
		if w.forgotten == 0 {
			t.Errorf("%s has lost no key, so no server has ended", w.name)
		}
	}
}

// interruptShrinking kills Helm during a move that would take hours, gives the move up, and rolls back. The fourth server must stay.
func (r *release) interruptShrinking(revision string) {
	r.Helper()
	fourth := r.pods("server")[3]
	scalerSays := func(text string) {
		r.until("the scaler says: "+text, func() error {
			log, err := r.try("", "kubectl", "logs", "deployment/"+r.name+"-scaler", "--tail", "1")
			return errors.Join(err, expect(log, text))
		})
	}
	var background sync.WaitGroup
	defer background.Wait()
	ctx, kill := context.WithCancel(r.Context())
	defer kill()
	background.Go(func() {
		args := append(r.upgradeArguments("servers.count=3,pool.moves.rate=1"), "--wait", "--timeout", patience.String())
		if _, err := run(ctx, "", "helm", r.in(args)...); ctx.Err() == nil {
			r.Errorf("helm has not waited for the move: %v", err)
		}
	})
	scalerSays("keys are moving")
	kill()
	background.Go(func() { _, _ = r.ringmain("move", "main", "--cancel") }) // it waits for the deletion of the copies
	r.until("the move is cancelled", func() error {
		said, _ := r.ringmain("servers", "main")
		return expect(said, "cancelled")
	})
	_, _ = r.ringmain("move", "main", "--rate", "0") // the rate also limits that deletion, unless it has ended
	scalerSays("not in use yet")
	r.helm("rollback", r.name, revision)
	r.settle(4)
	if !slices.ContainsFunc(r.pods("server"), func(p corev1.Pod) bool { return p.UID == fourth.UID }) {
		r.Errorf("%s was stopped", fourth.Name)
	}
}

// turnTLSOn takes the steps in the manual, and renews the certificate.
func (r *release) turnTLSOn(plain *writer) {
	r.Helper()
	issue := func(verb string) (flags []string) {
		authority, err := certtest.NewAuthority(verb)
		r.check("the CA", err)
		pair, err := authority.Issue(r.name+"."+r.namespace.name+".svc", 24*time.Hour)
		r.check("the certificate", err)
		data := object{"tls.crt": string(pair.Cert), "tls.key": string(pair.Key), "ca.crt": string(authority.PEM())}
		secret := object{"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": object{"name": "tls"}, "stringData": data}
		r.must(r.encode(secret), "kubectl", verb, "-f", "-")
		return []string{"-ca", string(authority.PEM())}
	}
	trust := issue("create")
	r.upgrade("tls.existingSecret=tls,tls.optional=true")
	secure := r.write("secure-client", trust...)
	r.Logf("%s ends with %+v", plain.name, plain.stop())
	r.upgrade("tls.optional=false")
	refusedTenTimes := func(reach []string) error { // the Service chooses a member for each
		for range 10 {
			if got := secure.read(secure.name, 1, reach); got.Failed == 0 {
				return errors.New("a member accepts it")
			}
		}
		return nil
	}
	r.until("a client without TLS is refused", func() error { return refusedTenTimes(r.login()) })
	r.Logf("%s ends with %+v", secure.name, secure.stop())
	renewed := append(r.login(), issue("replace")...)
	r.until("a member has the renewed certificate", func() error {
		if got := r.writers[0].read(secure.name, 1, renewed); got.Failed > 0 {
			return errors.New(got.LastFailure)
		}
		return nil
	})
}
