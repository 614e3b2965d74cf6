package deploy

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/tier"
)

func TestProductionPageLosesNoWrite(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	onSite(t, []string{"db1", "db2", "db3", "db4"}, func(s *site) {
		t, scripts := s.t, scriptsOfPage(s.t, upkeepRecipes(s.t))
		changes := scriptsOfPage(t, changeRecipes(t))
		scripts["Change a setting"], scripts["Add machines"] = changes["Change a setting"], changes["Add machines"]
		delete(scripts, onlyABackup) // has a test of its own
		replaceFirst := strings.ReplaceAll(scripts["Replace a machine"], "db2", "db1")
		var w *ledger
		follow := func(heading string) {
			t.Helper()
			script, began := scripts[heading], time.Now()
			if script == "" || strings.Contains(script, "--force") {
				t.Fatalf("%q has no commands, or needs force:\n%s", heading, script)
			}
			delete(scripts, heading)
			out := s.run(script)
			t.Logf("%s: %.0f s\n%s", heading, time.Since(began).Seconds(), out[max(0, len(out)-1500):])
			if w != nil {
				w.verify(t)
			}
		}

		follow("Set up")
		checkInstallation(s)
		checkMistakesChangeNothing(s)
		follow("Connect applications")
		follow("Back up and watch")
		s.run(`for day in 1 2 3 4 5 6 7 8; do ssh db3 systemctl elapse ringmain-backup.timer; done
ssh db3 ls /var/lib/ringmain-backup | wc -l | grep -x 7`)
		// Of two machines, at least one is not the coordinator's.
		s.run(`export REDISCLI_AUTH=$(cat production/db1/password)
ssh db1 ringmain backup /var/backups/ringmain/monday
for host in db1 db2; do ssh db1 tar -c -C /var/backups/ringmain monday | ssh $host tar -x; done
for restore in 'db1 ringmain restore /var/backups/ringmain/monday' 'db2 ringmain restore monday' \
  'db1 ringmain restore monday --offer db1:7400' 'db2 ringmain restore monday --offer db2:7400'; do
  redis-cli -h db3 -p 6380 DEL greeting | grep 1
  ssh $restore --yes
  redis-cli -h db3 -p 6380 GET greeting | grep hello
done`)
		w = startLedger(t, redis.NewFailoverClient(new(sentinelOptions(t, filepath.Join(s.home, "production", "db1")))))
		w.verify(t)
		follow("Reboot the machines")
		// The stop of a further machine would cost the majority, although all servers are in sync.
		s.run(`ssh db3 systemctl stop ringmain
until ssh db1 ringmain status --wait 1s 2>&1 | grep 'still waiting for .*Only 2 of 3 members'; do sleep 0.5; done
ssh db3 systemctl start ringmain
ssh db1 ringmain status --wait 5m`)
		// This replica is still writing its first file when it is told to stop, as after a large copy.
		s.run(`export REDISCLI_AUTH=$(cat production/db1/server-password)
for setting in 'rdb-key-save-delay 10000' 'appendonly no' 'appendonly yes'; do redis-cli -e -h db1 -p 7003 CONFIG SET $setting; done`)
		follow("Restart everything")
		s.run(`for host in db1 db2 db3; do ssh $host ringmain status --wait 5m | grep 'Last backup: '; done`)

		s.destroy("db2")
		w.verify(t)
		s.supply("db2")
		follow("Replace a machine")
		// The new member has its vote, and the new servers have the data, if the pool can do without another machine.
		s.destroy("db1")
		w.verify(t)
		// The timer of the new db2 makes a backup without db1, and db3 still has the earlier ones.
		s.run(`ssh db2 systemctl elapse ringmain-backup.timer
ssh db2 'ls /var/lib/ringmain-backup/*/*.rdb' | wc -l | grep -x 3
ssh db3 'ringmain restore $(ls -d /var/lib/ringmain-backup/* | head -1)'`)
		s.supply("db1")
		s.run(replaceFirst)

		follow("Change a setting")
		follow("Upgrade Redis")
		s.run(`for server in db1:7001 db2:7002 db3:7003; do
  REDISCLI_AUTH=$(cat production/db1/server-password) redis-cli -h ${server%:*} -p ${server#*:} INFO | grep redis_version:8
done`)
		s.run("ssh db4 apt-get install -y --only-upgrade redis-server")
		follow("Add machines")
		s.run(`REDISCLI_AUTH=$(cat production/db1/password) redis-cli -h db4 -p 6380 GET greeting | grep hello
ssh db1 ringmain servers main | grep '^d .*db4:7004 .* primary'
ssh db1 ringmain servers main | grep '^d .*db1:7004 .* in_sync'`)
		s.run(`ssh db4 test ! -e /etc/systemd/system/ringmain-backup.timer
ssh db1 systemctl elapse ringmain-backup.timer
ssh db1 'ls /var/lib/ringmain-backup/*/d.rdb'`)
		if len(scripts) > 0 {
			t.Errorf("these parts of the page are not tested: %q", slices.Collect(maps.Keys(scripts)))
		}
	})
}

// The headings that divide docs/machines.md.
const (
	changesHeading = "\n## Change a running set-up\n"
	ownFileHeading = "\n## Run a proxy with your own file\n"
)

// upkeepRecipes returns the part of docs/machines.md that sets machines up and maintains them.
func upkeepRecipes(t *testing.T) string {
	return partOfMachinesPage(t, "\n", changesHeading)
}

// changeRecipes returns the part of docs/machines.md that changes a generated set-up.
func changeRecipes(t *testing.T) string {
	return partOfMachinesPage(t, changesHeading, ownFileHeading)
}

// partOfMachinesPage returns the text between two marks. Subsections become sections, so that blocksOfPage tells them apart.
func partOfMachinesPage(t *testing.T, begin, end string) string {
	_, part, _ := strings.Cut(read(t, root, "docs", "machines.md"), begin)
	part, _, found := strings.Cut(part, end)
	if !found {
		t.Fatalf("docs/machines.md lacks %q, or %q after it", begin, end)
	}
	return strings.ReplaceAll(part, "\n### ", "\n## ")
}

var fencedBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// scriptsOfPage returns the blocks of each section as a shell script, by heading.
func scriptsOfPage(t *testing.T, page string) map[string]string {
	scripts := map[string]string{}
	for heading, blocks := range blocksOfPage(t, page) {
		scripts[heading] = strings.Join(blocks, "")
	}
	return scripts
}

// blocksOfPage returns each block as a shell script, by the heading of its section.
func blocksOfPage(t *testing.T, page string) map[string][]string {
	scripts := map[string][]string{}
	for section := range strings.SplitSeq(page, "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		blocks := fencedBlock.FindAllStringSubmatch(section, -1)
		if heading == "Set up" && len(blocks) != 3 {
			t.Errorf("the way to a serving pool has %d steps, want 3", len(blocks))
		}
		for _, block := range blocks {
			switch block[1] {
			case "sh":
				scripts[heading] = append(scripts[heading], block[2])
			case "python":
				scripts[heading] = append(scripts[heading], "/usr/bin/python3 - <<'END'\n"+block[2]+"END\n")
			default:
				t.Errorf("this block would not be tested:\n%s", block[0])
			}
		}
	}
	return scripts
}

// checkInstallation checks the units, the secrets and the logins of a new set-up, and that it refuses the wrong files.
func checkInstallation(s *site) {
	s.t.Helper()
	for script, want := range map[string]string{
		`ssh db1 systemd-analyze verify --man=no ringmain.service ringmain-server@7001.service`:  `^$`,
		`ssh db1 systemd-analyze verify --man=no ringmain-backup.service ringmain-backup.timer`:  `^$`,
		`ssh db1 'cd /etc/ringmain; stat -c "%a %U" *password token raft.key server-login.conf'`: `^(600 ringmain\n){10}600 ringmain-server\n$`,
		`ssh db2 ringmain check --servers --config /etc/ringmain/config.yaml && echo passed`:     `passed\n$`,
		`for port in 6380 6381 26379 7001; do redis-cli -h db1 -p $port ROLE; done`:              `^(NOAUTH .*\n+){4}$`,
		`redis-cli -h db1 -p 9380 PING || true`:                                                  `Connection refused`,
		`scp -rp production/db2 db1:; ssh db1 db2/install.sh || echo refused`:                    `this machine is db1 .* for db2 .*\nrefused\n$`,
		`scp -rp production/db2 db2:
ssh db2 'echo mistake: 1 >>db2/config.yaml; db2/install.sh; rm -r db2; grep -c mistake /etc/ringmain/config.yaml || true'`: `(?s)mistake.*\n0\n$`,
		`scp -rp production/db3 db3:
ssh db3 'echo earlier >/etc/ringmain/admin-password; db3/install.sh >/dev/null 2>&1; rm -r db3
cd /etc/ringmain; stat -c %a admin-password.~1~; cat admin-password.~1~'`: `^600\nearlier\n$`,
		`ringmain generate production db1 db2 db3 --out other >/dev/null; scp -rp other/db3 db3:
ssh db3 'db3/install.sh || echo refused; rm -r db3'`: `this machine is db3 .* for db3 .*\nrefused\n$`,
	} {
		s.expect(script, want)
	}
}
