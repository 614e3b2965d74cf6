package deploy

import (
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// The headings of the ways back in docs/machines.md.
const (
	endedCertificates = "If certificates have ended"
	lostFolder        = "If the folder is lost"
	onlyABackup       = "Start again from a backup"
)

// startWithEverything sets up three machines with TLS, a cache, a quorum, an edit and some keys.
func startWithEverything(s *site) *quorumSite {
	q := newQuorumSite(s, asApplication)
	q.run("ringmain generate production db1 db2 db3 --spread cart: --maxmemory 100mb --tls --cache 64mb --quorum --counters 'serial:*'\n" +
		shortenLocks + "production/apply.sh\n" + q.on("db1") + `-e MSET $(seq 300 | sed 's/.*/cart:& &/')`)
	q.verifyAll()
	return q
}

// verifyAll checks the keys of startWithEverything, a write to each pool, and the quorum, all on new connections.
func (q *quorumSite) verifyAll() {
	q.t.Helper()
	q.verify("db1", "db2")
	q.expect(q.on("db3")+"EXISTS $(seq 300 | sed s/^/cart:/)\n"+q.on("db3")+"SET a b\n"+q.client+"-h db2 -p 6382 SET a b", `^300\nOK\nOK\n$`)
}

// followBlock runs a block of changeRecipes, which must do without force.
func (q *quorumSite) followBlock(heading string, index int) {
	q.t.Helper()
	block := q.blocks[heading][index]
	if strings.Contains(block, "--force") {
		q.t.Fatalf("%q needs force", heading)
	}
	q.t.Log(q.run(strings.ReplaceAll(block, " && production/", "; production/"))) // a failure before && would not end the script
}

// endCertificate defines a function that makes a certificate end, both in the folder and on each machine. Its further arguments sign it.
const endCertificate = `end() {
  for host in db1 db2 db3; do
    if [ $1 = tls.crt ]; then
      openssl req -new -key production/$host/tls.key -subj /CN=$host -addext subjectAltName=DNS:$host |
        openssl x509 -req -copy_extensions copy -days 0 "${@:2}" -out ended
    elif [ $host = db1 ]; then # all share it
      openssl x509 -in production/$host/$1 -days 0 "${@:2}" -out ended
    fi
    tee production/$host/$1 <ended | ssh $host "cat >/etc/ringmain/$1"
  done
  sleep 1 # it is valid through its last second
}
`

func TestEndedCertificatesAreRenewedAsPrinted(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	onSite(t, []string{"db1", "db2", "db3"}, func(s *site) {
		q := startWithEverything(s)
		processes := q.run(listProcesses)
		q.run(endCertificate + `end tls.crt -CA production/ca.crt -CAkey production/ca.key
for host in db1 db2 db3; do for port in $(ssh $host ls /var/lib/ringmain-server); do
  printf 'CONFIG SET tls-cert-file /etc/ringmain/tls.crt\nCLIENT KILL TYPE normal\nCLIENT KILL TYPE replica\n' | ssh $host ringmain-server-cli -p $port
done; done
while ssh db1 ringmain status --wait 1s; do sleep 0.2; done`)
		q.refuses("ssh db2 ringmain-server-cli -p 7201 PING", "certificate verify failed")
		q.refuses("production/apply.sh", "--rotate certificates.*Nothing has changed")
		q.followBlock(endedCertificates, 0)
		q.verifyAll()
		q.expect(listProcesses, "^"+processes+"$")

		// Here, the operator has also tried a restart, so no connection is left.
		restart := `
for host in db1 db2 db3; do ssh $host "systemctl stop 'ringmain*'"; done
for host in db1 db2 db3; do ssh $host systemctl start ringmain; done`
		const endAuthority = endCertificate + "end ca.crt -signkey production/ca.key; cp ended production/ca.crt"
		q.run(endAuthority + restart)
		q.refuses(q.blocks[endedCertificates][0], "--rotate authority")
		q.followBlock(endedCertificates, 1)
		q.verifyAll()
		q.followBlock("Renew certificates", 2)

		q.run(endCertificate + "end raft.crt -signkey production/db1/raft.key" + restart)
		q.run(strings.Replace(q.blocks[endedCertificates][1], "authority", "raft", 1))
		q.verifyAll()
		q.followBlock("Renew certificates", 2)

		q.followBlock("Rotate passwords", 0)
		q.run(endAuthority + restart)
		q.followBlock(endedCertificates, 1)
		q.followBlock("Rotate passwords", 1)
		q.verifyAll()

		// They end before the first step of a new authority is applied.
		q.run("ringmain generate production --update production --rotate authority\n" +
			endCertificate + "end tls.crt -CA production/ca.crt -CAkey production/ca.key" + restart)
		q.followBlock(endedCertificates, 0)
		q.verifyAll()
		q.followBlock("Renew certificates", 2)
		q.verifyAll()
	})
}

func TestLostFolderIsRecoveredAsPrinted(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	onSite(t, []string{"db1", "db2", "db3"}, func(s *site) {
		q := startWithEverything(s)
		q.followBlock("Add an application", 0)
		q.followBlock("Rotate passwords", 0)
		q.run("mv production lost")
		q.refuses(q.blocks["Raise the memory"][0], lostFolder)
		q.refuses("ringmain generate production db1 db2 db3 --out other; other/apply.sh", lostFolder)

		q.followBlock(lostFolder, 0)
		q.expect("diff -r -x .earlier -x .sum lost production || true", `^Only in lost: ca.key\n$`)
		q.followBlock("Rotate passwords", 1)
		q.refuses(q.blocks["Renew certificates"][0], "--rotate authority")
		for _, block := range []int{1, 2, 0} {
			q.followBlock("Renew certificates", block)
		}
		q.verifyAll()

		q.run("rm -r production")
		q.reinstall("db2")
		q.refuses(q.blocks[lostFolder][0], `lacks the machine "db2"`)
		q.run(strings.NewReplacer(" db2", "", "--recover", "--recover db2").Replace(q.blocks[lostFolder][0]) + "production/apply.sh")
		q.verifyAll()
	})
}

func TestPoolIsBuiltAgainFromABackupAsPrinted(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	onSite(t, []string{"db1", "db2", "db3"}, func(s *site) {
		q, page := startWithEverything(s), blocksOfPage(s.t, upkeepRecipes(s.t))
		q.run(page["Back up and watch"][0] + "mv main-*.tar backup.tar")
		q.expect("cat production/db1/*password production/db1/token | grep -acFf - backup.tar || true", `^0\n$`)
		q.run("rm -r production")
		for _, host := range []string{"db1", "db2", "db3"} {
			q.destroy(host)
			q.supply(host)
		}

		description := q.run(page[onlyABackup][0])
		q.t.Log(description)
		q.run(regexp.MustCompile(`ringmain generate production .*`).FindString(description) + " --cache 64mb\n" + shortenLocks)
		q.expect("grep -h -e '^maxmemory ' -e ' spread:' production/db1/{server.conf,config.yaml}", `^maxmemory 100mb\n +spread: \["cart:"\]\n$`)
		for _, block := range append(page["Set up"][1:], page[onlyABackup][1:]...) {
			q.t.Log(q.run(block))
		}
		q.count += 1000000
		q.verifyAll()
	})
}

func TestInstallationLabelsForSELinux(t *testing.T) {
	onSite(t, []string{"db1", "db2", "db3"}, func(s *site) {
		q := newQuorumSite(s, "")
		const standIn = `stand_in() { printf '#!/bin/sh\n%s\n' "$2" | ssh db1 "cat >/usr/local/bin/$1; chmod 755 /usr/local/bin/$1"; }; `
		q.run(standIn + `stand_in getenforce 'echo Enforcing'
ringmain generate production db1 db2 db3 --cache 64mb --quorum; scp -rp production/db1 db1:`)
		q.refuses("production/apply.sh", "policycoreutils-python-utils.*Nothing has changed")
		q.run(standIn + `for program in semanage restorecon; do stand_in $program 'echo "$*" >>/calls'; done
production/apply.sh --check; ssh db1 test ! -e /calls`)
		q.expect("ssh db1 'db1/install.sh >/dev/null && cat /calls'", `(?s)tcp 7000\n.*tcp 7001\n.*tcp 7003\n.*tcp 7201\n.*redis_var_lib_t.*-R -i /var/lib/ringmain-server\n$`)
	})
}
