package deploy

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/tier"
)

// stateOfMachines prints what an installation can change, except for the earlier versions of files.
const stateOfMachines = `for host in db1 db2 db3; do ssh $host '
  files=$(find /etc/ringmain /etc/systemd/system/ringmain* /etc/enabled-units /etc/passwd /run/units -type f ! -name "*~" | sort)
  sha256sum $files; stat -c "%n %a %U %G" $files; ls -d /tmp/ringmain-install-* .ringmain-* 2>/dev/null || true'
done
for command in 'CONFIG GET maxmemory' 'ACL GETUSER default'; do ssh db1 ringmain-server-cli -p 7001 $command; done`

// checkMistakesChangeNothing installs folders with a valid change and a mistake on a running set-up. The folder other has another set-up.
func checkMistakesChangeNothing(s *site) {
	const edited = "rm -rf wrong; cp -rp production wrong; ringmain generate production --update wrong --maxmemory 3gb --rotate admin-password >/dev/null\n"
	unchanged := "^" + regexp.QuoteMeta(s.run(stateOfMachines)) + "$"
	for mistake, want := range map[string]string{
		`echo mistake: 1 >>config.yaml`:                           `config.yaml:\d+:1: mistake`,
		`sed -i s,/token,/missing, config.yaml`:                   `db1/missing: file does not exist`,
		`: >sentinel-password`:                                    `db1/sentinel-password" is empty`,
		`echo maxmemroy 1gb >>server.conf`:                        `(?s)db1/server.conf.*maxmemroy`,
		`echo replicaof db2 7001 >>server.conf`:                   `server.conf:\d+: remove replicaof`,
		`echo include /etc/ringmain/more.conf >>server.conf`:      `more.conf: file does not exist`,
		`echo maxmemory 2 >>server.conf`:                          `would refuse writes`,
		`echo requirepass other >server-login.conf`:               `could not use the server`,
		`echo other | tee previous-password >password`:            `would refuse its present password`,
		`sed -i s/^Restart=/Restrat=/ ringmain-server@.service`:   `ringmain-server@.service:\d+: .*Restrat`,
		`sed -i s/=redis-server/=other/ ringmain-server@.service`: `there is no program other`,
		`rm servers.conf`:                                         `servers.conf: file does not exist`,
		`sed -i s/7003/7030/ servers.conf`:                        `lists db1:7003, but servers.conf starts no server`,
		`echo bind 127.0.0.1 >>server.conf`:                       `only loopback addresses`,
		`echo appendonly no >>server.conf`:                        `would lose writes in a restart`,
		`echo requirepass two words >server-login.conf`:           `'requirepass …\n`,
		`sed -i 's/ --dir .*//' ringmain-server@.service`:         `would restart without its data`,
		`sed -i 's/":6381"/"10.9.9.9:6381"/' config.yaml`:         `lacks that address`,
		`cp ../db2/config.yaml .`:                                 `is the Raft member db1:7390`,
		`cp ../../other/db1/raft.* .`:                             `would not accept each other's certificates`,
		`echo 2 >step`:                                            `has missed a step`,

		`echo requirepass other >server-login.conf; echo other >server-password`: `other proxies would lose the server`,
		`sed -i s,/etc/ringmain/token,/home/operator/db1/token, config.yaml`:     `ringmain cannot read /home`,
		// Here, the machine fails when the files and the servers have changed already.
		`ssh db1 mount -o bind,ro /etc/enabled-units /etc/enabled-units`: `the earlier files are in place`,
	} {
		s.expect(edited+"(cd wrong/db1; "+mistake+`); scp -rp wrong/db1 db1:
ssh db1 'db1/install.sh || echo refused; umount -q /etc/enabled-units; rm -r db1'`, want+`(?s:.*)\nrefused\n$`)
		s.expect(stateOfMachines, unchanged)
	}
	s.run(`for host in db1 db2 db3; do
  REDISCLI_AUTH=$(cat production/db1/password) redis-cli -e -h $host -p 6380 EVAL 'return 1' 20 $(seq -f job:%g 20)
done`)
	for mistake, want := range map[string]string{
		`sed -i s/strict_keys/strict_key/ wrong/db2/config.yaml`: `(?s)write strict_keys.*db2 refuses its folder. Nothing has changed`,
		`sed -i s/cache:/job:/ wrong/*/config.yaml`:              `(?s)used together.*so the pool keeps its earlier files`,

		`echo mistake: 1 >>wrong/db3/config.yaml`:       `db3 refuses its folder. Nothing has changed`,
		`echo other >wrong/db3/password`:                `db1/password and db3/password differ`,
		`sed -i s/cache:/cahce:/ wrong/db2/config.yaml`: `differ in their pools`,
		`echo loops: 7 >>wrong/db3/config.yaml`:         `db3 refuses the reload, so the pool keeps its earlier files`,
	} {
		s.expect(edited+mistake+"; wrong/apply.sh || echo refused", want+`.*\nrefused\n$`)
		s.expect(stateOfMachines, unchanged)
	}
	s.run(`for host in db1 db2 db3; do while ssh $host ringmain status | grep confirmation; do sleep 0.5; done; done`)
}

func TestFoldersOfAnEarlierReleaseInstallGrowAndChange(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	earlier, err := filepath.Abs(filepath.Join(root, "integration", "testdata", "stored", "0.5.0.tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	onSite(t, []string{"db1", "db2", "db3", "db4"}, func(s *site) {
		s.env = append(s.env, "EARLIER="+earlier)
		s.run(`tar -xzpf "$EARLIER" --no-same-owner --strip-components 1 generated/production; mv production first
for host in db1 db2 db3 db4; do scp ringmain.deb $host:; ssh $host apt-get install -y ./ringmain.deb redis-server; done
for host in db1 db2 db3; do scp -rp first/$host $host:; ssh $host "$host/install.sh && rm -r $host && systemctl restart ringmain"; done
ssh db1 ringmain status --wait 5m`)
		options := sentinelOptions(s.t, filepath.Join(s.home, "first", "db1"))
		w := startLedger(s.t, redis.NewFailoverClient(new(options)))
		s.run(`REDISCLI_AUTH=$(cat first/db1/password) redis-cli -e -h db1 -p 6380 SET cache:early yes
sed -i 's/$/\r/' first/*/*
ringmain generate production db4 --grow first --out production
for host in db1 db2 db3 db4; do scp -rp production/$host $host:; ssh $host "$host/install.sh && rm -r $host"; done
ssh db4 systemctl restart ringmain
for host in db1 db2 db3; do ssh $host 'systemctl start ringmain && ringmain reload'; done
ssh db1 ringmain status --wait 5m
ssh db1 ringmain servers main | grep '^d .*db4:7004 .* primary'`)
		w.verify(s.t)

		// These files name no previous passwords.
		stop := keepVisiting(s.t, options)
		s.run(`ringmain generate production --update production --rotate passwords --maxmemory 2gb; production/apply.sh`)
		s.expect(`REDISCLI_AUTH=$(cat production/db1/password) redis-cli -h db4 -p 6380 GET cache:early`, `^yes\n$`)
		s.expect(`ringmain generate production --update production --back; production/apply.sh || true`, `would refuse clients that have its new password`)
		s.run(`production/apply.sh --force`)
		s.run(`ringmain generate production --update production --tls; production/apply.sh`)
		for _, step := range []string{"--continue", "--back"} {
			s.run(`ringmain generate production --update production ` + step + `; production/apply.sh`)
			s.expect(onAllServers("PING"), `^(PONG\n){6}$`)
		}
		stop()
		s.destroy("db4")
		s.run(`for file in production/*/config.yaml; do echo loops: 3 >>$file; done; production/apply.sh --restart db1 db2 db3`)
		s.expect(`ssh db3 ringmain reload`, `nothing has changed`)
		w.verify(s.t)
	})
}
