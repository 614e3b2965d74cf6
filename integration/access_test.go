package integration

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const poolLogin = "auth: {password: of-pool}"

// ownAccess returns the setting addresses with one entry.
func ownAccess(s addresser, sections ...string) string {
	return fmt.Sprintf("addresses: [{address: '%s', %s}]", s.Addr(), strings.Join(sections, ", "))
}

// startPassThrough starts one proxy with a pool that is not managed.
func startPassThrough(t *testing.T, nodes []string, settings ...string) *deployed {
	t.Helper()
	return deployWith(t, currentProgram(t), func(*config.Config) {}, nodes, settings...)
}

func expectNotLogged(t *testing.T, d *deployed, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(d.Log(), text) {
			t.Errorf("the log of the proxy at %s has %q", d.Addr(), text)
		}
	}
}

func TestKeysLeaveAServerWithItsOwnLoginAndTLS(t *testing.T) {
	tier.Long(t)
	inBothTopologies(t, func(t *testing.T, start starter) {
		certs := newTestCerts(t)
		old, fresh := startGuarded(t, certs, "of-admin", 1)[0], startGuarded(t, certs, "of-pool", 4)
		old.do("ACL", "SETUSER", "tenant", "on", ">of-old", "~*", "&*", "+@all")
		for _, s := range fresh {
			s.turnTLSOn()
		}
		// With optional TLS, the login of the pool would arrive at the old server, too.
		shared := poolLogin + "\n    " + certs.optionalTLS()
		own := ownAccess(old, "auth: {username: tenant, password: of-old}", "tls: false")
		p := start(t, durablePool, []string{nodeAt("a", old, 1)}, shared, own)
		storePlain(t, p.Addr())
		p.prints("servers: ", "check", "--servers")

		p.write(inPairs(fresh), shared)
		p.refuses("Keep its entry", "reload")
		_, _ = p.runWithin(testTimeout, "plan") // it surveys the old server

		p.write(inPairs(fresh), shared, own, "moves: {rate: 20, "+patientPause+"}")
		for _, d := range p.proxies {
			d.hangUp()
		}
		p.awaitMove("keys are being copied", func(s *move.Status) bool { return s.Phase == move.Copying && s.Copied > 0 })
		p.write(inPairs(fresh), shared, own)
		for _, d := range p.proxies {
			d.restart()
		}
		p.change(inPairs(fresh), shared, own)
		p.awaitCopies(2)

		p.change(inPairs(fresh), shared)
		for _, d := range p.proxies {
			if n := countPlain(t, d.Addr()); n != plainKeys {
				t.Errorf("%d of %d keys are left", n, plainKeys)
			}
			expectNotLogged(t, d, "pool replaced", "of-old")
		}
		for _, s := range append(fresh, old) {
			s.expectNoWrongLogin()
		}
	})
}

func TestAddressGetsItsOwnLoginInTheReloadThatAddsIt(t *testing.T) {
	t.Parallel()
	certs := newTestCerts(t)
	first, other := startGuarded(t, certs, "of-pool", 1)[0], startGuarded(t, certs, "own", 1)[0]
	d := startPassThrough(t, []string{nodeAt("a", first, 1)}, poolLogin)
	file := fileWithSecret(t, "own")
	secure := startGuarded(t, certs, "", 1)[0]
	secure.turnTLSOn()
	d.settings = append(d.settings, fmt.Sprintf("addresses: [{address: '%s', auth: {password_file: '%s'}}, {address: '%s', auth: {}, %s}]",
		other.Addr(), file, secure.Addr(), certs.requiredTLS()))
	d.edit([]string{nodeAt("a", first, 1), nodeAt("b", other, 1), nodeAt("c", secure, 1)})
	d.prints("own auth", "reload")
	storePlain(t, d.Addr())
	other.expectNoWrongLogin()
	expectNotLogged(t, d, "pool replaced")

	succeed(t, os.WriteFile(file, []byte("renewed"), 0o600))
	other.do("CONFIG", "SET", "requirepass", "renewed")
	other.do("CLIENT", "KILL", "TYPE", "normal")
	d.serves()
	first.expectNoWrongLogin()
}

func TestAllConnectionsFallBackToThePreviousPassword(t *testing.T) {
	t.Parallel()
	list := startGuarded(t, newTestCerts(t), "former", 2)
	const login = "auth: {password: next, previous_password: former}"
	p := startSole(t, durablePool, nodesAt(list[0].Server), login)
	storePlain(t, p.Addr())
	p.prints("servers: ", "check", "--servers")
	p.change(nodesAt(list[0].Server, list[1].Server), login)
	p.prints("", "backup", t.TempDir()+"/backup")
	if n := countPlain(t, p.Addr()); n != plainKeys {
		t.Errorf("%d of %d keys are left", n, plainKeys)
	}
}

func TestFleetReachesAnotherPortWithTLSByTheAdviceOfItsRefusal(t *testing.T) {
	tier.Long(t)
	certs := newTestCerts(t)
	s := startGuarded(t, certs, "of-pool", 1)[0]
	secure := []string{"a " + s.addTLSPort() + " 1"}
	const timeouts = "timeouts: {request: 10s}"
	p := startManaged(t, durablePool, []option{newRaftMembers(t, 1).inFleet}, nodesAt(s.Server), []string{poolLogin, timeouts})
	storePlain(t, p.Addr())
	advice := fmt.Sprintf("addresses: [{address: %q, tls: false}]", s.Addr())
	p.write(secure, poolLogin, timeouts, certs.requiredTLS())
	p.refuses(advice, "check", "--servers")
	p.refuses(advice, "reload")
	p.change(secure, poolLogin, timeouts, certs.requiredTLS(), advice)
	p.uses(secure)
	p.change(secure, poolLogin, timeouts, certs.requiredTLS())
	if n := countPlain(t, p.Addr()); n != plainKeys {
		t.Errorf("%d of %d keys are left", n, plainKeys)
	}
}

func TestFleetTurnsTLSOnWithoutAFailedCommand(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Turn)
	certs := newTestCerts(t)
	list := startGuarded(t, certs, "of-pool", 9)
	durable, cache := list[:6], list[6:]
	const replicas = 3
	p := startManagedFleet(t, durablePool, inPairs(durable), poolLogin)
	reloadWith := func(tls string) {
		for _, d := range p.proxies {
			top, _, _ := strings.Cut(d.head, "pools:\n")
			top, _, _ = strings.Cut(top, "routes:")
			d.head = top + "routes: [{prefix: '127.', pool: cache}, {prefix: plain, pool: cache}, {pool: main}]\npools:\n  cache:\n    " +
				strings.Join([]string{cachePool, unhurried, poolLogin, tls}, "\n    ") + "\n" + nodes(servers(cache...)) + "  main:\n"
		}
		p.change(inPairs(durable), unhurried, poolLogin, tls)
	}
	reloadWith("tls: false")
	p.awaitCopies(replicas)
	for _, d := range p.proxies {
		d.await("the cache serves", func() bool { _, err := d.Do("EXISTS", "plain"); return err == nil })
	}
	storePlain(t, p.Addr())
	finish, load := incrementThrough(t, p.addresses()), beginAudit(t, p.proxies) // on the cache, and on the durable pool

	reloadWith(certs.optionalTLS())
	load.awaitProgress(p.proxies)
	lastPlain := map[*guardedServer]int{}
	for _, s := range list {
		s.turnTLSOn()
		lastPlain[s], _ = strconv.Atoi(s.do("CLIENT", "ID"))
		if s == list[0] {
			p.prints("meant for a transition", "check", "--servers")
		}
	}
	for _, s := range list {
		s.do("CLIENT", "KILL", "TYPE", "master")
	}
	load.awaitProgress(p.proxies)
	reloadWith(certs.requiredTLS())
	load.awaitProgress(p.proxies)
	p.awaitCopies(replicas)

	finish()
	load.check(p.deployed)
	if n, closed := countPlain(t, p.Addr()), load.disconnected.Load(); n != plainKeys || closed > 0 {
		t.Errorf("%d of %d keys are left, and %d clients were disconnected", n, plainKeys, closed)
	}
	for i, s := range list {
		if i%2 == 0 && !strings.HasPrefix(s.do("ROLE"), "[master") {
			t.Errorf("%s is no longer a primary", s.Addr())
		}
		eventually(t, "no connection without TLS remains", func() bool {
			// A replica's link keeps its id after a partial resynchronisation.
			for c := range serverinfo.Clients(s.do("CLIENT", "LIST", "TYPE", "normal") + s.do("CLIENT", "LIST", "TYPE", "pubsub")) {
				if id, _ := strconv.Atoi(c.ID); id <= lastPlain[s] {
					return false
				}
			}
			return true
		})
	}
}

func TestCommandsOfAReplacedPoolWaitForTheSlowerHandshakesOfAMajority(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 3)
	slow := []*redistest.Relay{redistest.StartRelay(t, list[1].Addr()), redistest.StartRelay(t, list[2].Addr())}
	nodes := []string{nodeAt("a", list[0], 1), nodeAt("b", slow[0], 1), nodeAt("c", slow[1], 1)}
	p := startManaged(t, cachePool, []option{newRaftMembers(t, 1).inFleet, inFleet(nil)}, nodes, nil)
	follower := p.proxies[1]
	finish := incrementThrough(t, []string{follower.Addr()})
	for _, r := range slow {
		r.Filter(redistest.ToClient, func(*redistest.Link) redistest.Filter {
			delay := sync.OnceFunc(func() { time.Sleep(400 * time.Millisecond) }) // longer than a round, and shorter than a permit
			return func(reply []byte) []byte { delay(); return reply }
		})
	}
	p.write(nodes, "preconnect: false")
	follower.prints("reloaded: 1 change", "reload")
	finish()
}
