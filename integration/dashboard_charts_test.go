package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
)

// matches is a JavaScript expression that tells whether n elements match a selector.
func matches(selector string, n int) string {
	return fmt.Sprintf("document.querySelectorAll(`%s`).length === %d", selector, n)
}

// saves is a JavaScript expression that tells whether the column about saving has these texts, separated by commas.
func saves(texts string) string {
	return fmt.Sprintf("[...document.querySelectorAll('#pools td.saving')].map((cell) => cell.textContent).join() === '%s'", texts)
}

func TestDashboardChartsHaveLinesAxesAndRanges(t *testing.T) {
	b := openBrowser(t)
	const name = "<b>c</b>"
	r := start(t, servers(startRedis(t, 3)...), withAdminToken, func(c *config.Config) { c.Pools["main"].Nodes[2].Name = name })
	b.visit(r)
	b.await("each server has a line in its own colour",
		"new Set([...document.querySelectorAll('#chart-memory .line[d*=L]')].map((line) => getComputedStyle(line).stroke)).size === 3")
	b.await("the legend has the names as text", shows("legend", name)+" && "+matches("main b", 0))
	b.await("the chart has both axes", `/[KM]iB/.test(document.querySelector('#chart-memory .scale').innerText) &&
		/\d\d:\d\d/.test(document.querySelector('#chart-memory .axis').innerText)`)

	b.click("label:has(#range-2m)")
	b.await("the range is in the address", "location.hash === '#range=2m' && "+shows("charts-title", "Last 2 minutes"))
	b.press("#chart-memory .plot", "Home")
	b.await("the keyboard reads the first values", `(() => {
		const plot = document.querySelector('#chart-memory .plot');
		window.first = plot.ariaValueText;
		return /^\d\d:\d\d:\d\d/.test(first) && plot.querySelector('.readout').checkVisibility();
	})()`)
	b.press("#chart-memory .plot", "End")
	b.await("it reads later ones", `document.activeElement.ariaValueText !== first && document.activeElement.ariaValueText.includes('`+name+` ')`)

	b.press("#legend button", "Enter")
	b.await("a line is singled out", matches("#chart-memory.singled .chosen", 1)+" && "+matches("#legend [aria-pressed=true]", 1))
	b.click("label:has(#view-total)")
	b.await("only the total is drawn", matches("#chart-memory .line[d*=L]", 1)+" && "+matches("#chart-memory .line", 1))
	b.press("#range-2m", "ArrowLeft") // wraps around
	b.await("the hour has its own points", shows("charts-title", "Last hour")+" && "+matches("#chart-memory .line[d*=M]", 1))
	b.expectNoErrors()
}

func TestDashboardColoursOnlyWhatStandsOutAmongManyServers(t *testing.T) {
	b := openBrowser(t)
	list := startRedis(t, 10)
	_, err := list[6].Do("SETRANGE", "large", 20<<20, "x")
	succeed(t, err)
	b.visit(start(t, servers(list...), withAdminToken))
	b.await("the largest server has a colour", "[...document.querySelectorAll('#legend button')].some((b) => b.innerText.trim() === 'g')")
	b.await("others are grey", "document.querySelector('#chart-memory .crowd').getAttribute('d').includes('L') && "+shows("legend", "other node"))
	b.press("#legend-picker", "d")
	b.await("any server can be singled out",
		"document.querySelector('#legend [aria-pressed=true]')?.innerText.startsWith('d') && "+matches("#chart-memory .chosen", 1))
	b.expectNoErrors()
}

func TestDashboardShowsWhetherServersSave(t *testing.T) {
	b := openBrowser(t)
	list := []*redistest.Server{
		redistest.Start(t, "appendonly", "yes"), redistest.Start(t, "save", "3600 1", "stop-writes-on-bgsave-error", "no"),
		redistest.Start(t), redistest.Start(t),
	}
	_, err := list[3].Do("ACL", "SETUSER", "default", "-config")
	succeed(t, err)
	b.visit(start(t, servers(list...), withAdminToken))
	b.await("each way is named", saves("append-only file,snapshots,nothing,unknown"))
	succeed(t, os.Mkdir(filepath.Join(list[1].Dir(), "dump.rdb"), 0o700)) // in the way of the next snapshot
	_, err = list[1].Do("BGSAVE")
	succeed(t, err)
	b.await("the failure is shown", saves("append-only file,last save failed,nothing,unknown"))
	b.expectNoErrors()
}

func TestDashboardWithoutATokenNamesCommandsInsteadOfButtons(t *testing.T) {
	b := openBrowser(t)
	r := start(t, servers(startRedis(t, 3)...), rerouting(patient), withLocks, func(c *config.Config) {
		c.Admin.Address = "127.0.0.1:0"
		c.Users = []config.User{{Name: "app", Password: config.NewSecret("secret"), Access: "write"}}
	})
	b.visit(r)
	b.await("the commands are named", shows("pools", "ringmain drain main/NODE")+" && "+shows("main", "ringmain explain KEY"))
	b.await("the quorum is shown", shows("quorums", "safe"))
	b.await("nothing asks for a token", offers()+
		" && ['where-button', 'locks-button', 'login-button'].every((id) => !document.getElementById(id).checkVisibility())")
	b.expectNoErrors()
}
