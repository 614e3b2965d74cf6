package deploy

import (
	"strings"

	"ringmain/internal/testkit/pagetest"
)

// incidents has an entry for each heading of docs/runbooks.md that has commands. It causes the trouble, and follows the section's text.
var incidents = map[string]func(d *drill, text string){
	"A server is down": func(d *drill, text string) {
		d.do("crash db2")
		d.follow(text)
	},
	"All servers of a node were down": func(d *drill, text string) {
		d.killNode()
		d.do("start db2; start db3")
		d.follow(text)
	},
	"An append-only file is damaged": func(d *drill, text string) {
		d.killNode()
		d.do(`ssh db2 'sed -i "s/^\*[0-9]\{3\}/garbage/" /var/lib/ringmain-server/7002/appendonlydir/*.incr.aof' # the write of all keys
start db2; start db3
until ssh db2 "grep 'Bad file format' /var/log/units/ringmain-server@7002"; do sleep 0.1; done`)
		d.follow(text)
	},
	"A full disk has left zero bytes": func(d *drill, text string) {
		d.killNode()
		d.do(`ssh db2 'sed -i "s/^\*[0-9]\{3\}/\x00\x00\x00&/" /var/lib/ringmain-server/7002/appendonlydir/*.incr.aof' # before the write of all keys
ssh db3 rm -r /var/lib/ringmain-server/7002/appendonlydir
start db2; start db3
until ssh db2 "grep 'Bad file format' /var/log/units/ringmain-server@7002"; do sleep 0.1; done`)
		d.follow(text)
		d.expect("redis-cli -h db1 -p 6380 DBSIZE", "(integer) 1000")
	},
	"Only an outdated replica is left": func(d *drill, text string) {
		d.dropReplica()
		d.do("crash db2; start db3")
		d.follow(text)
		d.expect("redis-cli -h db1 -p 6380 DBSIZE", "(integer) 1000")
	},
	"No server of the node is left": (*drill).loseTwoMachines,
	"A server is slow":              func(d *drill, text string) { d.slowDown("db2", text) },
	"A replica is slow":             func(d *drill, text string) { d.slowDown("db3", text) },
	"A server is full": func(d *drill, text string) {
		d.do("server db2 7002 CONFIG SET maxmemory 500kb")
		d.follow(text)
		d.do(d.recipe("machines.md", "Raise the memory"))
		d.expectHealth()
	},
	"A node has one copy": func(d *drill, text string) {
		d.dropReplica()
		d.do(`printf '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n' |
  ssh db3 'cd /var/lib/ringmain-server/7002; rm -r appendonlydir; cat >appendonly.aof; chown ringmain-server appendonly.aof'
start db3`)
		d.follow(text)
		d.expectHealth()
	},
	"Rebuild a replica": func(d *drill, text string) {
		d.do(`for host in db2 db3; do server $host 7002 ACL SETUSER $(server $host 7002 ACL WHOAMI) -persist; done # which ends the write counter
while server db3 7002 GET __ringmain:marker | grep -q orders; do sleep 0.1; done`)
		d.killNode()
		d.do("start db2; start db3")
		d.follow(text)
		d.expect("ssh db1 ringmain status", "…\nb db2:7002 primary up\nb db3:7002 replica in sync\n…")
	},
	"A server of a quorum is down": func(d *drill, text string) {
		d.addQuorum()
		d.do("ssh db2 systemctl stop ringmain-quorum@7201")
		d.follow(text)
		d.expect("redis-cli -h db2 -p 6380 INCR serial:n", "(integer) 2")
	},
	"A quorum is at a limit": func(d *drill, text string) {
		d.addQuorum()
		d.do("for host in db1 db2 db3; do server $host 7201 CONFIG SET maxmemory 500kb; done")
		d.expect("ssh db1 ringmain status", "CRITICAL: Quorum safe refuses writes…\n…")
		d.follow(text)
		d.do("ssh db1 ringmain status --wait 1m")
		d.expect("redis-cli -h db1 -p 6380 INCR serial:n", "(integer) 2")
	},
	"Undo a flush": (*drill).undoFlush,
	"Restore a backup": func(d *drill, text string) {
		d.do("ssh db1 systemctl start ringmain-backup\n" + flushAsAdmin)
		d.follow(strings.ReplaceAll(text, "main-2027-01-01T020000Z", d.do("ssh db1 ls /var/lib/ringmain-backup")))
	},
	"Strays": func(d *drill, text string) {
		d.do(`redis-cli -h db1 -p 6380 DEL $(server db2 7002 KEYS 'session:1??' | sed -n 1,2p | tee strays)
for key in session:3 $(cat strays); do server db1 7001 SET $key other; done
ssh db1 ringmain rehome`)
		d.follow(text)
		d.expectHealth()
	},
	"The store is lost": func(d *drill, text string) {
		d.do(`for host in db2 db3; do ssh $host 'systemctl stop ringmain && rm -r /var/lib/ringmain/raft'; done
for host in db2 db3; do ssh $host systemctl start ringmain; done`)
		d.follow(text)
	},
}

const flushAsAdmin = "REDISCLI_AUTH=$(cat production/db1/admin-password) redis-cli -e -h db1 -p 6380 --user admin FLUSHALL\n"

func (d *drill) expectHealth() {
	d.expect("ssh db1 ringmain status", "All is well: all 3 nodes are up, with 6 servers.\n…")
}

// dropReplica kills the replica of node b, and waits until it is out.
func (d *drill) dropReplica() {
	d.do("crash db3")
	d.expect("ssh db1 ringmain status", "WARNING: …\n…\nb db3:7002 replica out\n…")
}

// addQuorum gives the site a quorum with short locks, on which serial:n is 1.
func (d *drill) addQuorum() {
	d.do(strings.Replace(d.recipe("machines.md", addQuorum), "production/apply.sh", shortenLocks+"production/apply.sh", 1))
	d.do("until [ \"$(redis-cli -h db1 -p 6380 INCR serial:n)\" = '(integer) 1' ]; do sleep 0.2; done")
}

// killNode kills both servers of node b at once: a frozen primary cannot confirm that its replica is dropped.
func (d *drill) killNode() {
	d.do("signal STOP db2; crash db3; crash db2")
	d.expect("ssh db1 ringmain status", "CRITICAL: …\n…\nb db2:7002 primary down\n…")
}

// slowDown freezes a server of node b during each read of a client, while it follows text.
func (d *drill) slowDown(host, text string) {
	d.do("host=" + host + `
key=$(server db2 7002 KEYS 'session:*' | sed -n 1p)
touch slow
{
  while [ -e slow ]; do
    signal STOP $host; redis-cli -h db1 -p 6380 GET $key & sleep 0.4
    signal CONT $host; wait; sleep 0.2
  done
  touch fast
} >/dev/null 2>&1 &`)
	d.follow(text)
	d.do("rm slow; until [ -e fast ]; do sleep 0.1; done")
}

// loseTwoMachines also takes the steps to which the runbook links.
func (d *drill) loseTwoMachines(text string) {
	install, _, _ := strings.Cut(d.recipe("machines.md", "Replace a machine"), "ssh db2 sudo ringmain status")
	d.destroy("db2")
	d.destroy("db3")
	for _, host := range []string{"db2", "db3"} {
		d.supply(host)
		d.do(strings.ReplaceAll(install, "db2", host))
	}
	_, sections := pagetest.Sections(read(d.t, root, "docs", "runbooks.md"))
	emptyStore := pagetest.Blocks(sections["The store is lost"])[1] // between the symptom and the check
	for _, step := range emptyStore.Steps() {
		d.expect(step.Command, step.Output)
	}
	d.follow(text)
}

// undoFlush writes a key shortly before the flush, and one after it.
func (d *drill) undoFlush(text string) {
	second := d.do("redis-cli -e -h db1 -p 6380 SET session:8 later >/dev/null; date +%s")
	d.do("until [ $(date +%s) -gt $((" + second + " + 1)) ]; do sleep 0.1; done # a server's clock can lag\n" +
		flushAsAdmin + "redis-cli -e -h db1 -p 6380 SET session:3 since")
	d.follow(strings.ReplaceAll(text, "1798783199", second))
	d.expect("redis-cli -h db1 -p 6380 DBSIZE", "(integer) 1000")
	d.expect("redis-cli -h db1 -p 6380 MGET session:8 session:3", "1) \"later\"\n2) \"since\"")
}
