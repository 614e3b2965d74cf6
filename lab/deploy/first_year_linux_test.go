package deploy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/tier"
)

// firstYear follows docs/move-in.md and the changes in docs/machines.md, block by block, while an application runs.
type firstYear struct {
	*site
	blocks map[string][]string // those that are left, by heading
	writes *ledger
	hasTLS bool
	// stopVisits ends the application's new connections. It is nil before the first deploy.
	stopVisits func()
}

func TestProductionPagesLeadThroughTheFirstYear(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	onSite(t, []string{"db1", "db2", "db3", "db4"}, func(s *site) {
		fromOneRedis, _, _ := strings.Cut(read(s.t, root, "docs", "move-in.md"), "\n## Come from Sentinel\n")
		y := &firstYear{site: s, blocks: blocksOfPage(s.t, fromOneRedis+changeRecipes(s.t))}
		for _, heading := range []string{addQuorum, addPatterns, "Move a server of the quorum", endedCertificates, lostFolder} {
			delete(y.blocks, heading) // has a test of its own
		}
		y.moveIn()
		processes := s.run(listProcesses)
		y.turnOnTLS()
		y.addCacheAndApplication()
		y.rotatePasswords()
		y.renewCertificates()
		y.follow("Raise the memory")
		s.expect(onAllServers("CONFIG GET maxmemory"), `^(maxmemory\n2147483648\n){6}$`)
		y.follow("Change a setting")
		if now := s.run(listProcesses); now != processes {
			s.t.Errorf("something has restarted: the processes were\n%sand are\n%s", processes, now)
		}
		y.follow("Add machines")
		s.expect(asApplication+`-h db4 -p 6382 GET cached`, `^yes\n$`)

		// The files must lead to what the running processes were told.
		y.stopVisits()
		s.run(`for host in db1 db2 db3 db4; do ssh $host "systemctl stop 'ringmain*'"; done
for host in db4 db3 db2 db1; do ssh $host systemctl start ringmain; done
ssh db1 ringmain status --wait 5m
ssh db2 systemctl start ringmain-backup`)
		y.writes.verify(s.t)
		s.expect(asApplication+`-h db3 -p 6380 -n 3 LPOP jobs`, `^first\n$`)
		s.run(`ssh db2 'ringmain restore /var/lib/ringmain-backup/main-* --yes'`)
		s.expect(asApplication+`-h db3 -p 6380 -n 3 LPOP jobs`, `^first\n$`)
		if len(y.blocks) > 0 {
			s.t.Errorf("these parts of the pages are not tested: %q", slices.Collect(maps.Keys(y.blocks)))
		}
	})
}

const (
	listProcesses = `for host in db1 db2 db3; do ssh $host 'grep . /run/units/ringmain /run/units/ringmain-server@*'; done`
	// These begin a command with TLS.
	withTLS       = `redis-cli --tls --cacert production/ca.crt `
	asApplication = `REDISCLI_AUTH=$(cat production/db1/password) ` + withTLS
)

// onAllServers returns a script that sends a command to the six servers of the durable pool.
func onAllServers(command string) string {
	return `for at in db1:7001 db2:7001 db2:7002 db3:7002 db3:7003 db1:7003; do ssh db1 ringmain-server-cli -h ${at%:*} -p ${at#*:} ` + command + `; done`
}

// next removes the next block of a section, and returns it.
func (y *firstYear) next(heading string) string {
	y.t.Helper()
	blocks := y.blocks[heading]
	if len(blocks) == 0 || strings.Contains(blocks[0], "--force") {
		y.t.Fatalf("%q has no further commands, or needs force: %q", heading, blocks)
	}
	if y.blocks[heading] = blocks[1:]; len(blocks) == 1 {
		delete(y.blocks, heading)
	}
	return strings.ReplaceAll(blocks[0], " && production/", "; production/") // a failure before && would not end the script
}

// follow runs the next block of a section, and returns its output.
func (y *firstYear) follow(heading string) string {
	y.t.Helper()
	began := time.Now()
	out := y.run(y.next(heading))
	y.t.Logf("%s: %.0f s\n%s", heading, time.Since(began).Seconds(), out[max(0, len(out)-1500):])
	if y.writes != nil {
		y.writes.verify(y.t)
	}
	return out
}

// deploy starts the application, or replaces it by one with the present passwords and authority.
func (y *firstYear) deploy() {
	t, folder := y.t, filepath.Join(y.home, "production", "db1")
	options := sentinelOptions(t, folder)
	if y.hasTLS {
		options.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		options.TLSConfig.RootCAs.AppendCertsFromPEM([]byte(read(t, y.home, "production", "ca.crt")))
	}
	y.env = append(y.env, "REDIS_PASSWORD="+options.Password, "SENTINEL_PASSWORD="+options.SentinelPassword)
	if y.stopVisits != nil {
		y.stopVisits()
	}
	y.stopVisits = keepVisiting(t, options)
	y.writes.use(redis.NewFailoverClient(&options))
}

// keepVisiting opens new connections to each machine in turn, until stop. Each that is refused fails the test.
func keepVisiting(t *testing.T, o redis.FailoverOptions) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var visitor sync.WaitGroup
	visitor.Go(func() {
		n := 0
		for ; ctx.Err() == nil; n++ {
			if err := visit(o, o.SentinelAddrs[n%len(o.SentinelAddrs)]); err != nil {
				t.Errorf("%s: a new client is refused: %v", time.Now().Format(time.StampMilli), err)
			}
			time.Sleep(50 * time.Millisecond) // leaves the CPU to the machines
		}
		t.Logf("%d new clients have visited", n)
	})
	stop = func() {
		cancel()
		visitor.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// visit asks a sentinel for the master, and reads from that and from the sentinel's own machine. It repeats nothing.
func visit(o redis.FailoverOptions, sentinel string) error {
	once := func(address, password string, command ...any) *redis.Cmd {
		client := redis.NewClient(&redis.Options{Addr: address, Password: password, TLSConfig: o.TLSConfig,
			MaxRetries: -1, DialerRetries: 1, ReadTimeout: o.ReadTimeout})
		defer func() { _ = client.Close() }()
		return client.Do(context.Background(), command...)
	}
	master, err := once(sentinel, o.SentinelPassword, "SENTINEL", "get-master-addr-by-name", o.MasterName).StringSlice()
	if err != nil {
		return fmt.Errorf("%s: %w", sentinel, err)
	}
	for _, address := range []string{strings.Join(master, ":"), strings.Replace(sentinel, "26379", "6380", 1)} {
		if err := once(address, o.Password, "GET", "cache:early").Err(); err != nil {
			return fmt.Errorf("%s: %w", address, err)
		}
	}
	return nil
}

// startOldServer runs a server like a hosted one on the operator's computer, and returns the options of a client.
func (y *firstYear) startOldServer() redis.Options {
	authority, err := certtest.NewAuthority("provider")
	var certificate *certtest.Certificate
	if err == nil {
		certificate, err = authority.Issue("old", 365*24*time.Hour)
	}
	if err == nil {
		_, _, err = certificate.Write(y.home, "old")
	}
	if err != nil {
		y.t.Fatal(err)
	}
	write(y.t, filepath.Join(y.home, "provider.crt"), string(authority.PEM()))
	y.run(`printf 'rename-command %s ""\n' CONFIG SYNC PSYNC REPLICAOF SLAVEOF BGSAVE SAVE ACL >old.conf
redis-server ./old.conf --port 0 --tls-port 6390 --tls-cert-file old.crt --tls-key-file old.key --tls-auth-clients no \
  --requirepass 'p@ss' --save '' --daemonize yes --pidfile $PWD/old.pid
until redis-cli -e --tls --cacert provider.crt -p 6390 -a 'p@ss' -n 3 RPUSH jobs first; do sleep 0.1; done
redis-cli -e --tls --cacert provider.crt -p 6390 -a 'p@ss' SET cache:early yes
for host in db1 db2 db3; do ssh $host 'echo 10.0.0.254 old >>/etc/hosts'; done`)
	y.env = append(y.env, "OLD_URL=rediss://:p%40ss@old:6390?ssl_ca_certs=provider.crt")
	return redis.Options{Addr: "10.0.0.254:6390", Password: "p@ss", TLSConfig: &tls.Config{RootCAs: authority.Pool(), ServerName: "old"}}
}

func (y *firstYear) moveIn() {
	t, old := y.t, y.startOldServer()
	y.writes = startLedger(t, redis.NewClient(new(old)))
	y.run("ssh db2 mkdir -p /var/lib/ringmain-server/lost+found") // as on a disk for the data
	y.follow("Start in front of the old server")
	old.ClientName = "forgotten"
	forgotten := redis.NewClient(new(old))
	if err := forgotten.Set(t.Context(), "late", "no", 0).Err(); err != nil {
		t.Fatal(err)
	}
	y.deploy()
	y.writes.verify(t)

	if out, _ := y.try(y.next("Move the keys")); !strings.Contains(out, "forgotten") {
		t.Fatalf("the client of the old server is not named:\n%s", out)
	}
	y.expect(`cp -rp production early; ringmain generate production --update early --continue; early/apply.sh --force || true`, `still uses old:6390`)
	early := y.writes.keys()
	if err := forgotten.Set(t.Context(), "late", "yes", 0).Err(); err != nil || forgotten.Close() != nil {
		t.Fatal(err)
	}
	// The move begins by itself.
	y.expect(`until ssh db1 ringmain status | tee -a said | grep 'db3:7003 .* primary' >/dev/null; do sleep 0.2; done
grep 'Give node a a replica' said || true`, `^$`)
	y.run(`production/apply.sh`)
	y.follow("Leave the old server")
	y.expect(`REDISCLI_AUTH=$REDIS_PASSWORD redis-cli -h db2 -p 6380 GET late`, `^yes\n$`)
	y.expect(`for host in db1 db2 db3; do ssh $host grep -rl p@ss /var/lib/ringmain /var/lib/ringmain-server /var/log/units || true; done`, `^$`)

	client := redis.NewClient(&old)
	defer func() { _ = client.Close() }()
	if n, err := client.Exists(t.Context(), early...).Result(); err != nil || int(n) != len(early) {
		t.Errorf("the old server has kept %d of %d keys (%v)", n, len(early), err)
	}
	y.run(`kill $(cat old.pid)`)
}

// checkRefusedWhileClientsLag tries the last step of a change in a copy of the folder, and then deploys the application.
func (y *firstYear) checkRefusedWhileClientsLag(finding, refusal string) {
	y.t.Helper()
	y.expect(`rm -r early; cp -rp production early; ringmain generate production --update early --continue; early/apply.sh || true`,
		`(?s)`+refusal+`.*Nothing has changed`)
	y.deploy()
	y.run(`for host in db1 db2 db3; do while ssh $host ringmain status --json | grep -q '"` + finding + `"'; do sleep 0.5; done; done`)
}

func (y *firstYear) turnOnTLS() {
	links := onAllServers(`CLIENT LIST TYPE master`) + ` | grep -o ' laddr=[^ ]*'`
	plainLinks, copies := y.run(links), y.run(onAllServers("INFO stats")+" | grep sync_full")
	y.follow("Turn on TLS")
	y.follow("Turn on TLS")
	second, third, _ := strings.Cut(y.next("Turn on TLS"), "\n")
	y.run(second)
	y.hasTLS = true
	y.checkRefusedWhileClientsLag("plain_clients", "would require TLS")
	y.run(third)
	y.writes.verify(y.t)
	y.expect(`for port in 6380 6381 26379 7001 7003; do redis-cli -h db1 -p $port PING 2>&1 | grep -c NOAUTH || true; done`, `^(0\n){5}$`)
	for _, link := range strings.Fields(y.run(links)) {
		if strings.Contains(plainLinks, link) {
			y.t.Errorf("the replica's link with %s is still the unencrypted one", link)
		}
	}
	y.expect(onAllServers("INFO stats")+" | grep sync_full", "^"+copies+"$")
}

func (y *firstYear) addCacheAndApplication() {
	y.follow("Add a cache")
	y.expect(asApplication+`-h db2 -p 26379 SENTINEL get-master-addr-by-name cache`, `^db.\n6382\n$`)
	y.expect(asApplication+`-h db2 -p 6382 SET cached yes; `+asApplication+`-h db2 -p 6380 EXISTS cached`, `^OK\n0\n$`)
	y.expect(`ssh db3 ringmain-server-cli -p 7000 CONFIG GET maxmemory-policy`, `allkeys-lru`)
	y.follow("Add an application")
	y.expect(`REDISCLI_AUTH=$(cat production/db1/shop-password) `+withTLS+`--user shop -h db3 -p 6380 SET cart full; `+
		asApplication+`-h db1 -p 6380 GET shop:cart`, `^OK\nfull\n$`)
}

func (y *firstYear) rotatePasswords() {
	logins := func(folder string) string {
		return `for login in '6380 default password' '6380 admin admin-password' '6380 shop shop-password' '26379 default sentinel-password' \
  '7001 default server-password' '7000 default server-password'; do
  set -- $login; ` + withTLS + `-h db2 -p $1 AUTH $2 $(cat ` + folder + `/db1/$3) | grep .
done`
	}
	y.run(`cp -rp production before`)
	y.follow("Rotate passwords")
	y.expect(logins("before")+"\n"+logins("production"), `^(OK\n){12}$`)
	y.checkRefusedWhileClientsLag("previous_password", "would refuse its previous password")
	y.follow("Rotate passwords")
	y.expect(logins("before")+"\n"+logins("production"), `^(WRONGPASS.*\n){6}(OK\n){6}$`)
	y.expect(`! cmp -s before/db1/token production/db1/token && { before/apply.sh || true; }`, `(?s)folder is older.*Nothing has changed`)
}

func (y *firstYear) renewCertificates() {
	const inUse = `for at in 6380:tls 6381:tls 6382:tls 26379:tls 7000:tls 7002:tls 7390:raft; do
  shown=$(openssl s_client -connect db3:${at%:*} </dev/null 2>/dev/null | openssl x509)
  if [ "$shown" = "$(cat before/db3/${at#*:}.crt)" ]; then echo old; elif [ "$shown" = "$(cat production/db3/${at#*:}.crt)" ]; then echo new; fi
done; rm -r before; cp -rp production before`
	y.follow("Renew certificates")
	y.expect(inUse, `^(new\n){6}old\n$`)
	y.follow("Renew certificates")
	y.deploy()
	y.follow("Renew certificates")
	y.deploy()
	y.expect(inUse, `^(new\n){7}$`)
}
