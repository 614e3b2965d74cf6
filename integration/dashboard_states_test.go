package integration

import (
	"fmt"
	"testing"

	"ringmain/internal/testkit/tier"
)

// expectTopLine waits until the top line has a level and a text. It then checks that a phone shows the whole line without scrolling.
func (b *browser) expectTopLine(level, text string) {
	b.t.Helper()
	b.await("the top line says "+text, fmt.Sprintf("document.getElementById('status').dataset.level === '%s' && %s", level, shows("status-text", text)))
	b.resize(390, 844)
	b.await("the top line fits a phone", "document.getElementById('status').getBoundingClientRect().bottom < 844 / 2 && document.documentElement.scrollWidth <= 390")
	b.resize(1280, 900)
	b.expectNoErrors()
}

// where asks for the place of a key, and waits for an answer with a text.
func (b *browser) where(key, text string) {
	b.t.Helper()
	b.await("the field is empty", "(document.getElementById('where-key').value = '') === ''")
	b.write("#where-key", key)
	b.press("#where-key", "Enter")
	b.await("the answer is "+text, shows("where-answer", text))
}

func TestDashboardShowsWhereKeysStayTogether(t *testing.T) {
	b := openBrowser(t)
	b.visit(startFrom(t, keysConfig(nil, `spread: ["<b>:"]`)))
	b.await("the pool names the node", shows("pools", "spreads <b>: · all other keys stay on embedded-1"))
	b.where("job", "It is not spread.")
	b.expectNoErrors()
}

func TestDashboardShowsTheLastBackup(t *testing.T) {
	b := openBrowser(t)
	p, _ := startFilled(t, 1)
	p.begin("backup", t.TempDir(), "--warn-after", "1s").ends(0)
	b.visit(p.http)
	b.await("the pool has the time", shows("pools", "last backup "))
	b.expectTopLine("warning", "has had no backup since")
	b.expectNoErrors()
}

func TestDashboardTellsOfFullAndDeadServers(t *testing.T) {
	b := openBrowser(t)
	list := startRedis(t, 3)
	r := start(t, servers(list...), withAdminToken)
	w := dial(t, r.Addr())
	const key = "<b>k</b>"
	expect(t, "SET", w.do("SET", key, "v"), "+OK\r\n")
	home := -1
	for i, s := range list {
		if v, _ := s.Do("GET", key); v == "v" {
			home = i
		}
	}
	b.visit(r)
	b.expectTopLine("ok", "all 3 nodes are up")
	b.await("rows have addresses", shows("pools", list[0].Addr()))
	b.await("the picture has the servers", "document.querySelectorAll('#pools .part').length === 3")
	b.where(key, fmt.Sprintf("%s belongs to main/%s at %s.", key, nodeName(home), list[home].Addr()))

	for _, s := range list {
		_, err := s.Do("CONFIG", "SET", "maxmemory", "100kb")
		succeed(t, err)
	}
	for i := range 60 { // some for each server
		w.do("SET", fmt.Sprint("k", i), "v")
	}
	b.expectTopLine("critical", "All 3 nodes of pool main are full")
	b.await("the row says so", serverInState("a", "full"))

	list[home].Kill()
	b.expectTopLine("critical", fmt.Sprintf("Node %s of pool main is down", nodeName(home)))
	b.where(key, "which is down")
	b.await("the charts mark one of the failures", "/ (full|down)/.test(document.getElementById('marks').innerText) && document.querySelector('#chart-errors .flag') !== null")
	b.await("a chart has a line", "document.querySelector('#chart-commands .line')?.getAttribute('d').includes('L')")
	b.await("marks lie below the lines", `[...document.querySelectorAll('.flag')].every(
		(flag) => flag.getBoundingClientRect().top >= flag.closest('.chart').querySelector('.plot').getBoundingClientRect().bottom)`)
	b.await("a pass-through pool has no buttons", shows("pools", "pass-through")+" && "+offers())
}

func TestDashboardShowsKeysOnTheirWay(t *testing.T) {
	b := openBrowser(t)
	list := startRedis(t, 3)
	p := startSole(t, cachePool, nodesAt(list[:2]...))
	storePlain(t, p.Addr())
	b.visit(p.http)
	p.beginMove(nodesAt(list...))
	p.prints("", "move", "main", "--rate", "1") // so that the move outlasts a slow browser
	b.expectTopLine("notice", "Keys of pool main are moving")
	b.await("the picture has a third of the keys on their way to c", `(() => {
		const c = document.querySelector('#pools .flow + .bar .part:last-child');
		return c?.querySelector('strong').textContent === 'c' && Math.abs(parseFloat(c.style.width) - 33) < 8;
	})()`)
	b.await("nothing can be drained meanwhile", offers()+" && "+shows("pools", "a move is in progress"))
	p.finishMove()
	p.change(nodesAt(list...)) // without the low rate
	b.expectTopLine("ok", "all 3 nodes are up")

	p.prints("", "drain", "b")
	b.expectTopLine("notice", "Node b of pool main is drained")
	b.await("nothing is called rerouted", serverInState("b", "drained")+" && !"+shows("pools", "rerouted"))
	p.prints("", "undrain", "b")
	keys := keysOnServers(t, list[:1], 0)
	list[0].Kill()
	b.expectTopLine("warning", "Node a of pool main is out")
	b.where(keys[0], "while a is out")
}

func TestDashboardTellsOfALostQuorum(t *testing.T) {
	tier.Needs(t, tier.Race)
	b := openBrowser(t)
	q := startQuorum(t, 3, persistAll, 1)
	q.relaxedTimeouts = true
	q.initialise(t)
	r := startFrom(t, q.text()+"admin: {address: '127.0.0.1:0'}\n")
	b.visit(r)
	b.expectTopLine("ok", "every quorum is complete")
	b.where("lock:1", "belongs to quorum safe")
	q.servers[0].Kill()
	b.expectTopLine("warning", "Quorum safe works, but not with all its servers")
	q.servers[1].Kill()
	b.expectTopLine("critical", "Quorum safe is lost")
}

func TestDashboardShowsTheMembersOfAFleet(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	b := openBrowser(t)
	p := startManagedFleet(t, cachePool, nodesAt(startRedis(t, 3)...))
	b.visit(p.http)
	b.await("three members are live", "document.querySelectorAll('.members [data-state=live]').length === 3")
	b.await("they have names and roles", shows("pools", p.proxies[2].Addr())+" && "+shows("pools", "coordinator")+" && "+shows("pools", "this proxy"))
	b.await("a member has buttons", offers("Drain a", "Drain b", "Drain c"))
	b.visit(p.proxies[3].http)
	b.await("a follower names the command instead", shows("pools", "ringmain undrain on a member")+" && "+offers())
	b.visit(p.http)
	p.proxies[2].Kill()
	b.expectTopLine("warning", "Only 2 of 3 members")
	p.proxies[1].Kill()
	b.expectTopLine("warning", "has lost its store")
	b.await("no request could reach the coordinator", offers())
}

func TestDashboardShowsReplicasAFailoverAndANodeWithOneCopy(t *testing.T) {
	b := openBrowser(t)
	p := startReplicated(t, oneProxy, []int{2, 2})
	primary, replica := p.pair(p.nodes[0])
	b.visit(p.http)
	b.await("the replicas are in sync", shows("pools", "2 of 2 in sync")+" && "+shows("pools", replica.Addr())+" && "+shows("pools", "lag "))
	b.await("the set-up is named", "document.querySelector('#pools .setup').textContent === 'durable'")
	b.await("the replicas tell whether they save", "/saves nothing|append-only file|snapshots/.test(document.querySelector('.replicas').innerText)")
	b.screenshot("healthy")

	primary.crash()
	b.expectTopLine("warning", "Node a of pool main has only one copy")
	b.await("the row says so", serverInState("a", "one copy"))
	b.await("the former primary is out", shows("pools", "1 of 2 in sync")+" && "+shows("pools", "1 failover")+" && "+shows("pools", "does not answer"))
	b.await("the timeline has the failover", shows("marks", "Node a of pool main failed over"))
	b.screenshot("one-copy")

	replica.crash()
	b.expectTopLine("critical", "a of pool main is down")
	b.screenshot("down")
}
