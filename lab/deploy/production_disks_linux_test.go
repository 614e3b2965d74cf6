package deploy

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/tier"
)

func TestEveryServerLoadsItsFileAfterEachDiskHasBeenFull(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	hosts := []string{"db1", "db2", "db3"}
	onSite(t, hosts, func(s *site) {
		for _, host := range hosts {
			s.limitDisk(host)
		}
		q := newQuorumSite(s, `REDISCLI_AUTH=$(cat production/db1/password) redis-cli `)
		q.run("ringmain generate production db1 db2 db3 --spread cache: --quorum --counters 'serial:*'\n" + shortenLocks + "production/apply.sh")
		q.awaitVotes(hosts...)
		// Only a file that a rewrite has begun gets gaps.
		q.run(eachServer(hosts, `ssh $host ringmain-server-cli -e -p $port BGREWRITEAOF
until has aof_rewrite_in_progress:0; do sleep 0.1; done`))
		options := sentinelOptions(s.t, filepath.Join(s.home, "production", "db1"))
		writes := startLedger(s.t, redis.NewFailoverClient(&options))
		q.run("while [ ! -e enough ]; do " + q.on("db$((RANDOM % 3 + 1))") + "INCR serial:drawn || true; sleep 0.05; done >numbers 2>/dev/null &")

		for _, full := range [][]string{{"db1"}, {"db2"}, {"db3"}, hosts} {
			writes.verify(s.t)
			q.run("ssh db1 ringmain failover --balance")
			q.fillAndFreeDisks(full)
			q.awaitVotes(hosts...)
		}
		writes.verify(s.t)

		q.run(`for host in db1 db2 db3; do ssh $host "systemctl stop ringmain 'ringmain-*@*'"; done`)
		q.expect(eachServer(hosts, "ssh $host redis-check-aof /var/lib/ringmain-server/$port/appendonlydir/appendonly.aof.manifest | tail -n 1"),
			`^(All AOF files and manifest are valid\n){9}$`)
		q.run(`for host in db1 db2 db3; do ssh $host 'touch /run/old; systemctl reboot' || true; done
for host in db1 db2 db3; do until ssh $host test ! -e /run/old; do sleep 0.2; done; done`)
		q.awaitVotes(hosts...)
		writes.verify(s.t)
		q.verify("db1", "db3")
		expectRisingNumbers(s.t, q.run("touch enough; grep -xE '[0-9]+' numbers; "+q.on("db1")+"INCR serial:drawn"))
	})
}

// limitDisk replaces a machine by one whose only disk is small.
func (s *site) limitDisk(host string) {
	s.destroy(host)
	s.run(fmt.Sprintf("cd $SITE; mkdir -p disks/%s; mount -t tmpfs -o size=400m tmpfs disks/%[1]s; ln -s disks/%[1]s .", host))
	s.supply(host)
}

// eachServer returns a script that runs another for each $host and $port. There, `has` looks for a line in the server's INFO.
func eachServer(hosts []string, script string) string {
	return `has() { ssh $host ringmain-server-cli -p $port INFO 2>/dev/null | grep "^$1" >/dev/null; }
for host in ` + strings.Join(hosts, " ") + "; do for port in $(ssh $host ls /var/lib/ringmain-server); do\n" + script + "\ndone; done"
}

// fillAndFreeDisks keeps the disks of some machines full until each of their servers has exited or failed to write. If all are full, one
// server's failure can spare the others of its node or quorum, so one of each will do.
func (q *quorumSite) fillAndFreeDisks(hosts []string) {
	q.t.Helper()
	eachHost := "for host in " + strings.Join(hosts, " ") + "; do "
	failing := eachServer(hosts, "has aof_last_write_status:ok || echo $port")
	ports := strings.TrimSpace(q.run(eachServer(hosts, "echo $port") + " | sort -u | wc -l"))
	// The application can be waiting for one node, and would then leave the others alone.
	const writeToAllNodes = `for n in $(seq 12); do
  REDISCLI_AUTH=$(cat production/db1/password) timeout 1 redis-cli -h db1 -p 6380 SET cache:ballast:$RANDOM $(printf %05000d 0) >/dev/null &
done; wait`
	q.run("until [ $(" + failing + " | sort -u | wc -l) = " + ports + " ]; do " +
		eachHost + "ssh $host 'cat /dev/zero >>/var/filler' 2>/dev/null || true; done\n" + writeToAllNodes + "; done")
	restart := eachHost + "ssh $host systemctl start ringmain; done" // as systemd does with the servers that have exited
	q.t.Logf("the disks of %v are full:\n%s", hosts, q.run(restart+"; ssh db1 ringmain status || true"))
	q.run(eachHost + "ssh $host rm /var/filler; done\nuntil " + restart + "; ssh db1 ringmain status --wait 2s; do :; done")
}

func expectRisingNumbers(t *testing.T, lines string) {
	t.Helper()
	numbers, highest := strings.Fields(lines), 0
	for _, text := range numbers {
		n, err := strconv.Atoi(text)
		if err != nil || n <= highest {
			t.Fatalf("the counter has returned %s after %d", text, highest)
		}
		highest = n
	}
	if len(numbers) < 20 {
		t.Errorf("only %d increments have succeeded", len(numbers))
	}
	t.Logf("the counter has returned %d rising numbers", len(numbers))
}
