package deploy

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// The headings in docs/machines.md about the quorum.
const (
	addQuorum   = "Add a quorum"
	addPatterns = "Add locks or counters"
)

// shortenLocks spares a test the minutes of each quarantine.
const shortenLocks = "sed -i 's/max_ttl: 2m/max_ttl: 5s/' production/*/config.yaml\n"

// quorumSite is a site whose machines have a quorum.
type quorumSite struct {
	*site
	blocks map[string][]string // of changeRecipes, by heading
	client string              // begins a command of the application
	count  int                 // the value of serial:n
	locks  int                 // how many were taken
}

func newQuorumSite(s *site, client string) *quorumSite {
	q := &quorumSite{site: s, client: client, blocks: blocksOfPage(s.t, changeRecipes(s.t))}
	q.installPackages("db1", "db2", "db3")
	return q
}

func (q *quorumSite) installPackages(hosts ...string) {
	for _, host := range hosts {
		q.run(fmt.Sprintf("scp ringmain.deb %s:; ssh %[1]s apt-get install -y ./ringmain.deb redis-server", host))
	}
}

// reinstall replaces machines by new ones that have only the packages.
func (q *quorumSite) reinstall(hosts ...string) {
	for _, host := range hosts {
		q.destroy(host)
		q.supply(host)
	}
	q.installPackages(hosts...)
}

// follow runs the first block of a section, with short locks.
func (q *quorumSite) follow(heading string) {
	q.t.Helper()
	q.run(strings.Replace(q.blocks[heading][0], "production/apply.sh", shortenLocks+"production/apply.sh", 1))
}

// on begins a command of the application on a host.
func (q *quorumSite) on(host string) string { return q.client + "-p 6380 -h " + host + " " }

// awaitVotes waits until the proxies on some hosts can use all servers of the quorum.
func (q *quorumSite) awaitVotes(hosts ...string) {
	q.t.Helper()
	for _, host := range hosts {
		q.run("ssh " + host + " ringmain status --wait 1m")
	}
}

// verify checks that the counter goes on, and that one host sees a lock of another. Only a quorum knows RINGMAIN.LOCK.
func (q *quorumSite) verify(one, other string) {
	q.t.Helper()
	q.awaitVotes(one, other)
	for _, host := range []string{one, other} {
		q.count++
		q.expect(q.on(host)+"INCR serial:n", fmt.Sprintf(`^%d\n$`, q.count))
		q.run("while " + q.on(host) + "GET lock:free | grep NOQUORUM; do sleep 0.2; done") // while locks pause
	}
	q.locks++
	take := fmt.Sprintf("RINGMAIN.LOCK lock:%d $RANDOM-$RANDOM PX 4000\n", q.locks)
	q.expect(q.on(one)+take+q.on(other)+take, `^1\n\d+\n\d+\n0\n0\n\d+\n$`)
}

// refuses runs a script that must fail, and say something. It returns the output.
func (q *quorumSite) refuses(script, want string) string {
	q.t.Helper()
	out, err := q.try(script)
	if err == nil || !regexp.MustCompile("(?s)"+want).MatchString(out) {
		q.t.Fatalf("%s\nmust fail with %q, but ends with %v:\n%s", script, want, err, out)
	}
	return out
}

func TestQuorumJoinsRunningMachinesAndFollowsTheirChanges(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	onSite(t, []string{"db1", "db2", "db3", "db4"}, func(s *site) {
		q := newQuorumSite(s, `REDISCLI_AUTH=$(cat production/db1/password) redis-cli `)
		q.run("ringmain generate production db1 db2 db3; production/apply.sh; cp -rp production without\n" + q.on("db1") + "SET serial:n 4711")
		q.refuses(q.blocks[addQuorum][0], `"serial:n" in database 0 become counters.*quorum adopt.*Nothing has changed`)
		q.expect(q.on("db2")+"GETDEL serial:n", `^4711\n$`)
		q.refuses("production/apply.sh db1 db2", "a new quorum needs all machines")
		q.refuses("ssh db1 ip rule add to 10.0.0.3 dport 7201 prohibit; production/apply.sh", "db3:7201.*open its port.*keeps its earlier files")
		q.run("ssh db1 ip rule del to 10.0.0.3 dport 7201 prohibit")
		q.follow(addQuorum)
		q.expect(q.on("db2")+"SET serial:n 4711", `^OK\n$`)
		q.count = 4711
		q.verify("db1", "db3")

		const listServers = `for host in db1 db2 db3; do ssh $host grep . /run/units/ringmain-quorum@7201; done`
		servers := q.run(listServers)
		q.refuses("without/apply.sh", "1 counter will be missing.*Nothing has changed")
		q.refuses("cp -rp production wrong; echo appendfsync everysec >>wrong/db1/quorum.conf; wrong/apply.sh --force", "could not vote.*Nothing has changed")
		for _, step := range []string{"--tls", "--continue", "--continue", "--rotate passwords,authority", "--continue", "--continue --maxmemory 2gb"} {
			q.run("ringmain generate production --update production " + step + "; production/apply.sh")
			q.client = asApplication
			// A connection outlasts its password and its certificate.
			q.run("for host in db1 db2 db3; do ssh $host ringmain-server-cli -e -p 7201 CLIENT KILL TYPE normal; done")
			q.verify("db2", "db3")
		}
		q.expect("redis-cli -h db1 -p 7201 PING 2>&1 | grep -c NOAUTH || true", `^0\n$`)
		q.expect(withTLS+"-h db1 -p 7201 AUTH $(cat without/db1/server-password)", "^WRONGPASS")

		q.follow("Add machines")
		q.verify("db4", "db1")
		q.follow("Add an application")
		q.follow(addPatterns)
		q.verify("db4", "db2")
		q.expect(`shop() { REDISCLI_AUTH=$(cat production/db1/shop-password) `+withTLS+`--user shop -h db4 -p 6380 "$@"; }
while shop GET lock:a | grep -q NOQUORUM; do sleep 0.2; done; shop RINGMAIN.LOCK lock:a token PX 5000`, `^1\n`)
		q.refuses("sed -i 's/max_ttl: 5s/max_ttl: 4s/' production/*/config.yaml; production/apply.sh", "add --pause-quorum.*Nothing has changed")
		q.run("production/apply.sh --pause-quorum")
		q.verify("db1", "db4")
		q.expect(listServers, "^"+servers+"$")
	})
}

func TestGeneratedQuorumIsInitialisedOnlyOnce(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	onSite(t, []string{"db1", "db2", "db3"}, func(s *site) {
		const refusal = "most servers of quorum safe are empty"
		q := newQuorumSite(s, asApplication+"-n 1 ")
		q.run("ringmain generate production db1 db2 db3 --tls --quorum --counters 'serial:*'\n" + shortenLocks + "cp -rp production copy; production/apply.sh")
		q.expect("ls -A production | grep -c new-quorum || true", `^0\n$`)
		q.verify("db1", "db2")

		q.reinstall("db1")
		q.run("production/apply.sh db1")
		q.verify("db1", "db3")

		// The copy takes the quorum for new, and so does the first machine.
		q.run(`for host in db1 db2 db3; do ssh $host 'systemctl stop ringmain-quorum@7201 && rm -r /var/lib/ringmain-server/7201'; done
ssh db1 rm /etc/ringmain/quorum-initialised`)
		advice := q.refuses("copy/apply.sh", refusal)
		q.refuses("ssh db2 ringmain install --init-quorum", refusal)
		q.expect(q.on("db2")+"INCR serial:n", "^NOQUORUM")
		q.run("ssh db3 " + regexp.MustCompile(`sudo ringmain quorum init .*`).FindString(advice) + "; production/apply.sh --restart")
		q.count = 0
		q.verify("db1", "db2")

		q.reinstall("db1", "db2", "db3")
		q.refuses("production/apply.sh", refusal)
		q.expect("ssh db1 ringmain-server-cli -p 7201 DBSIZE", `^0\n$`)
		q.expect("ssh db1 sudo ringmain quorum init safe", "locks can be acquired in")
	})
}
