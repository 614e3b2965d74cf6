//go:build linux

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestMemberThatCannotWriteIsNoSpareOne(t *testing.T) {
	tier.Long(t)
	raft := newRaftMembers(t, 3)
	p := startManaged(t, durablePool, []option{raft.inFleet, raft.inFleet, raft.inFleet}, nodesAt(startRedis(t, 1)...), nil)
	p.begin("status", "--wait", "1m").ends(0)
	folder := filepath.Join(raft.dir, raft.listen[2])
	succeed(t, os.Rename(folder, folder+".away"))
	for _, d := range p.proxies {
		d.advises("store_unwritable", "On "+raft.addresses[2]+", a write in "+folder+" fails")
		d.awaitMetric(`ringmain_store_unwritable{member="` + raft.addresses[2] + `"} 1`)
	}
	p.begin("status", "--wait", "2s").ends(1, "cannot write")
	succeed(t, os.Rename(folder+".away", folder))
	p.begin("status", "--wait", "1m").ends(0)
}

func TestMemberThatHasMissedARotationIsNamedByAll(t *testing.T) {
	tier.Long(t)
	raft, server := newRaftMembers(t, 3), startRedis(t, 1)[0]
	nodes := nodesAt(server)
	execute(t, server, "ACL", "SETUSER", "proxy", "on", ">first", ">second", "~*", "&*", "+@all")
	login := func(password string) string { return "auth: {username: proxy, password: " + password + "}" }
	p := startManaged(t, durablePool, []option{raft.inFleet, raft.inFleet, raft.inFleet}, nodes, []string{login("first")})
	away, others := p.proxies[2], p.proxies[:2]
	sentinels := map[*deployed]string{}
	give := func(d *deployed, ofClients, ofServers string) {
		_, rest, _ := strings.Cut(d.head, "\n")
		d.head = fmt.Sprintf("listeners: [{address: '%s', mode: sentinel, auth: {%s}}, {address: '%s', allow_open: true}]\n", sentinels[d], ofClients, d.Addr()) + rest
		d.settings = p.lines([]string{login(ofServers)})
		d.edit(nodes)
		d.begin("reload", "--force").ends(0)
	}
	expectNamed := func(text string) {
		for _, d := range p.proxies {
			d.await("a warning names the member", func() bool {
				return slices.ContainsFunc(d.findings(), func(f verdictFinding) bool {
					return f.Kind == "passwords_differ" && f.Level == "warning" && strings.Contains(f.Text, away.Addr()+" differ") && strings.Contains(f.Action, text)
				})
			})
			d.awaitMetric(`ringmain_fleet_passwords_differ{pool="main"} 1`)
		}
	}
	expectNone := func() {
		for _, d := range p.proxies {
			d.awaitEndOf("passwords_differ")
		}
	}
	const before, after = "password: old-secret", "password: new-secret, previous_password: old-secret"
	for _, d := range p.proxies {
		sentinels[d] = redistest.FreeAddress(t)
		give(d, before, "first")
	}

	away.Kill()
	for _, d := range others {
		give(d, after, "second")
	}
	p.advises("members", "Start")
	succeed(t, away.Restart())
	expectNamed("For Sentinel listener 1")
	p.begin("status", "--wait", "1m").ends(0)
	give(away, after, "first")
	expectNone()

	away.Kill()
	execute(t, server, "ACL", "SETUSER", "proxy", "<first")
	succeed(t, away.Restart())
	expectNamed("Servers reject")
	give(away, after, "second")
	expectNone()
}
