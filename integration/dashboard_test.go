package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// serverInState is a JavaScript expression that tells whether the dashboard shows a server in a state.
func serverInState(node, state string) string {
	return fmt.Sprintf("[...document.querySelectorAll('#pools tbody tr')].some((r) => r.querySelector('th').textContent === '%s' && r.querySelector('.word').textContent === '%s')", node, state)
}

// shows is a JavaScript expression that tells whether the text of an element contains another one.
func shows(id, text string) string {
	return fmt.Sprintf("document.getElementById('%s').innerText.includes('%s')", id, text)
}

// offers is a JavaScript expression that tells whether the servers have exactly these buttons.
func offers(labels ...string) string {
	return fmt.Sprintf("[...document.querySelectorAll('#pools .action button')].filter((b) => b.checkVisibility({visibilityProperty: true}))"+
		".map((b) => b.ariaLabel).join() === '%s'", strings.Join(labels, ","))
}

// markedWithin is how soon the dashboard must show that a server is down.
const markedWithin = 3 * time.Second

// logEverySlow makes the slow log contain every command.
func logEverySlow(c *config.Config) { c.Slowlog.Threshold = 0 }

// withLocks configures locks on embedded servers, for keys that begin with lock:.
func withLocks(c *config.Config) {
	quorum := config.DefaultQuorum()
	quorum.Embedded, quorum.NodeTimeout = 3, 400*config.Millisecond // as in tryParse
	c.Quorums = map[string]*config.Quorum{"safe": quorum}
	locks := config.DefaultLock()
	locks.Keys, locks.Quorum = "lock:*", "safe"
	c.Locks = []config.Lock{locks}
}

func TestDashboardShowsAndDrainsServers(t *testing.T) {
	tier.Needs(t, tier.Foreign)
	b := openBrowser(t)
	list := startRedis(t, 3)
	r := start(t, servers(list...), loops(2), rerouting(patient), withAdminToken, logEverySlow, withLocks)
	eventually(t, "all keys are served", func() bool { return refusals(t, r.Addr()) == 0 })
	w := dial(t, r.Addr())
	eventually(t, "a lock is taken", func() bool { return w.do("SET", "lock:import", "token", "NX", "PX", "60000") == "+OK\r\n" })
	for range 500 {
		w.do("GET", "popular")
	}
	b.visit(r)
	for i := range list {
		b.await("all servers are up", serverInState(nodeName(i), "up"))
	}
	b.click("#locks-button")
	b.await("the lock is listed", shows("locks", "lock:import"))
	b.await("slow commands are listed", shows("slow", "GET popular"))
	b.await("the client is listed", shows("clients", w.LocalAddr().String()))
	b.await("a hot key is listed", "document.querySelector('#hot tbody th')?.textContent === 'popular'")

	b.drainAndUndrain()
	list[2].Kill()
	if took := b.await("c is marked", "!"+serverInState("c", "up")); tier.IsTorture() && took > markedWithin {
		t.Errorf("it took %v until the dashboard showed that a server is down", took)
	}
	b.await("the event is listed", shows("events", "refuses connections"))
	b.await("it is a sentence", shows("events", "Node c of pool main is out, its keys are rerouted: it "))
	b.await("no further server may be out", offers()+" && "+shows("pools", "health.max_down_percent"))
	b.expectNoErrors()
	b.screenshotAllStyles()
}

// drainAndUndrain drains the server b with the buttons of the dashboard, and puts it back into use.
func (b *browser) drainAndUndrain() {
	b.t.Helper()
	b.await("each server has a button", offers("Drain a", "Drain b", "Drain c"))
	b.click("button[aria-label='Drain b']")
	b.write("#token", "a-token")
	b.screenshot("dialog")
	b.click("#change-confirm")
	b.await("b is drained", serverInState("b", "drained"))
	b.await("only b has a button", offers("Undrain b"))
	b.await("the dialog is closed", "!document.getElementById('change').open")
	b.click("button[aria-label='Undrain b']") // the page knows the token now
	b.click("#change-confirm")
	b.await("b is up", serverInState("b", "up"))
	b.await("the move has ended", offers("Drain a", "Drain b", "Drain c"))
}

// screenshotAllStyles takes screenshots with light and dark colours, each for a wide and for a narrow screen.
func (b *browser) screenshotAllStyles() {
	b.t.Helper()
	for _, scheme := range []string{"light", "dark"} {
		b.prefer(scheme)
		b.resize(1280, 900)
		b.screenshot(scheme)
		b.resize(390, 844)
		b.screenshot(scheme + "-narrow")
	}
}

func TestDashboardTrustsNeitherClientsNorWrongTokens(t *testing.T) {
	b := openBrowser(t)
	r := start(t, servers(startRedis(t, 3)...), rerouting(patient), withAdminToken, logEverySlow)
	eventually(t, "all keys are served", func() bool { return refusals(t, r.Addr()) == 0 })
	w := dial(t, r.Addr())
	const html = `<img src=x onerror=alert(1)>"'&lt;` + "\x00\x1b[31m\u202e"
	expect(t, "SET", w.do("SET", html, "1"), "+OK\r\n")
	expect(t, "SET", w.do("SET", strings.Repeat("<b>", 1<<20/3), "2"), "+OK\r\n")
	expect(t, "CLIENT SETNAME", w.do("CLIENT", "SETNAME", "<h1>name</h1>"), "+OK\r\n")
	b.visit(r)
	b.await("the commands are listed", shows("slow", "<img src=x onerror=alert(1)>"))
	b.await("the long key is listed", shows("slow", "more bytes"))
	b.await("the client is listed", shows("clients", "<h1>name</h1>"))
	b.await("no text became HTML", "document.querySelectorAll('main img, main b, main h1').length === 0")
	b.await("control characters are visible", shows("slow", `\\u001b`))
	b.expectNoErrors()

	b.click("button[aria-label='Drain b']")
	b.await("the dialog says where the token is", "document.getElementById('token-hint').textContent.includes('admin.token_env')")
	b.write("#token", "wrong")
	b.click("#change-confirm")
	b.await("the token is refused", "document.getElementById('change-error').textContent === 'This token is wrong.'")
	if r.log.contains("server is drained") {
		t.Error("the server is drained")
	}
}

func TestDashboardRecoversFromAnOutage(t *testing.T) {
	b := openBrowser(t)
	list := startRedis(t, 1)
	address := redistest.FreeAddress(t)
	at := func(c *config.Config) { c.Admin.Address = address }
	r := start(t, servers(list...), at)
	b.visit(r)
	b.await("a is up", serverInState("a", "up"))
	r.stop()
	b.await("the page tells of the outage", shows("outage", "has not replied since"))
	b.screenshot("outage")
	start(t, servers(list...), at)
	b.await("the page has recovered", "document.getElementById('outage').hidden")

	// The other tests rely on noticing each kind of error.
	b.await("errors are made", "(console.error('a logged error'), setTimeout(() => { throw new Error('an exception'); }), true)")
	for _, text := range []string{"Failed to load resource", "a logged error", "an exception"} {
		eventually(t, "the console has "+text, func() bool { return strings.Contains(b.consoleErrors(), text) })
	}
}
