package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ringmain/internal/admin/preview"
	"ringmain/internal/peers"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const withStatus = "listeners: [{address: '127.0.0.1:0', allow_open: true}]\nadmin: {address: '127.0.0.1:0'}\n"

// refusesWith expects that both the plan and the reload refuse a configuration with this cause.
func (r *reloadable) refusesWith(cause, text string) {
	r.Helper()
	r.text = text
	plan, err := r.app.Preview()
	succeed(r.T, err)
	_, err = r.app.Reload(r.Context(), false)
	if refused := fmt.Sprint(plan.(*preview.Preview).Refused); !strings.Contains(refused, cause) || !strings.Contains(fmt.Sprint(err), cause) {
		r.Fatalf("plan: %s, reload: %v, want %q", refused, err, cause)
	}
}

func TestPasswordThatOnlyWorksUntilARestartIsRefusedOrReported(t *testing.T) {
	t.Parallel()
	for kind, n := range map[string]int{"pool": 1, "quorum": 3} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			list := startRedis(t, n, append([]string{"requirepass", "good"}, durable...)...)
			text := func(auth string) string {
				if kind == "pool" {
					return withStatus + plainPool(list[0]) + "    auth: {" + auth + "}\n"
				}
				return withStatus + fmt.Sprintf("pools: {main: {embedded: 1}}\nquorums: {q: {nodes: [%s, %s, %s], auth: {%s}}}\n",
					list[0].Addr(), list[1].Addr(), list[2].Addr(), auth)
			}
			file, write := passwordFile(t)
			inFile := "password_file: '" + file + "'"
			r := startReloadable(t, text("password: good"))
			r.refusesWith("the password is rejected", text("password: typo"))
			write("next")
			r.warnsOf("", text(inFile+", previous_password: good"), false)
			r.refusesWith("the password is rejected", text(inFile))
			write("good")
			r.warnsOf("", text(inFile), false)

			write("next")
			r.awaitPage(t, "/api/status", `"warning","kind":"earlier_password"`)
			r.warnsOf("a restart of Ringmain forgets", text(inFile), false)
			for _, s := range list {
				changePassword(t, s, "good", "next")
			}
			if kind == "pool" {
				r.awaitPage(t, "/api/status", allIsWell)
			}
			r.warnsOf("", text(inFile), false)
		})
	}
}

func TestCertificatesThatChangeInPlaceLoseNoServer(t *testing.T) {
	t.Parallel()
	for _, changed := range []string{"authority", "client", "forced"} {
		t.Run(changed, func(t *testing.T) {
			t.Parallel()
			old, next, own := newTestCerts(t), newTestCerts(t), newTestCerts(t)
			install := func(authority, client *testCerts) {
				copyOver(t, own.ca, authority.ca)
				copyOver(t, own.cert, client.cert)
				copyOver(t, own.key, client.key)
			}
			install(old, old)
			server := redistest.StartTLS(t, old.files())
			operator := dialTLS(t, server.Addr(), old.client(t, old.cert, old.key))
			r := startReloadable(t, withStatus+own.pool(server))
			c := dial(t, r.addr)
			expectReplies(t, c, [2]string{"SET k v", "+OK"})
			reconnects := func(reply string) {
				t.Helper()
				operator.do(killAll...)
				eventually(t, "GET returns "+reply, func() bool { return strings.Contains(c.do("GET", "k"), reply) })
			}
			authority, client := next, old
			if changed == "client" {
				authority, client = old, next
			}
			install(authority, client)
			r.refusesWith(server.Addr()+" would be lost: TLS fails", r.text)
			r.awaitPage(t, "/api/status", `"warning","kind":"earlier_certificates"`)
			reconnects(bulk("v"))
			if changed == "forced" {
				r.force(r.text)
				reconnects("CLUSTERDOWN")
			}
			expect(t, "the renewal", operator.do("CONFIG", "SET", "tls-cert-file", authority.cert, "tls-key-file", authority.key,
				"tls-ca-cert-file", client.ca), "+OK\r\n")
			reconnects(bulk("v"))
			r.reload(r.text)
		})
	}
}

func TestReloadRefusesAnAccountThatLacksWhatThePoolNeeds(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 1)
	executeOn(t, list[0], []string{"ACL", "SETUSER", "limited", "on", ">secret", "+@all"})
	p := startManaged(t, durablePool, []option{newRaftMembers(t, 1).inFleet}, nodesAt(list[0]), nil)
	storePlain(t, p.Addr())
	p.write(nodesAt(list[0]), "auth: {username: limited, password: secret}")
	p.refuses("it refuses this account EXISTS, GET, SET", "reload")
	executeOn(t, list[0], []string{"ACL", "SETUSER", "limited", "~*"}) // the pool can do without channels
	p.prints("reloaded", "reload")
}

func TestFleetRefusesNewServersThatAMemberOrASidecarCouldNotUse(t *testing.T) {
	tier.Long(t)
	certs := newTestCerts(t)
	old, fresh := startGuarded(t, certs, "of-old", 1)[0], startGuarded(t, certs, "of-pool", 1)[0]
	const oldLogin = "auth: {password: of-old}"
	own, after := fmt.Sprintf("addresses: [{address: '%s', %s}]", old.Addr(), oldLogin), []string{nodeAt("b", fresh, 1)}
	p := startMemberOf(t, durablePool, nodesAt(old.Server), oldLogin)
	storePlain(t, p.Addr())
	p.write(after, oldLogin)
	p.refuses("the new server at "+fresh.Addr()+" could not be used: it rejects the user or the password", "reload")

	sidecar := startURLProxy(t, currentProgram(t), "redis://:of-old@"+old.Addr())
	sidecar.awaitPlan()
	eventually(t, "the sidecar checks the server", func() bool { return strings.Contains(old.do("CLIENT", "LIST"), peers.JoinedName) })
	p.write(after, poolLogin, own)
	p.refuses("has its login and TLS from a URL", "reload")
	sidecar.findsAllKeys()

	sidecar.Kill()
	p.change(after, poolLogin, own)
	if n := countPlain(t, p.Addr()); n != plainKeys {
		t.Errorf("%d of %d keys are left", n, plainKeys)
	}
}

// oneQuorum returns a configuration with a quorum that has these further settings.
func oneQuorum(settings string, addresses ...string) string {
	return withStatus + fmt.Sprintf("pools: {main: {embedded: 1}}\nquorums: {safe: {nodes: [%s], timeouts: {connect: 5s}, %s}}\n",
		strings.Join(addresses, ", "), settings)
}

func TestFirstPasswordIsRefusedUntilTheServersHaveIt(t *testing.T) {
	t.Parallel()
	for kind, n := range map[string]int{"pool": 1, "quorum": 3} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			list := startRedis(t, n, durable...)
			text := func(auth string) string {
				if kind == "pool" {
					return withStatus + plainPool(list[0]) + "    " + auth + "\n"
				}
				return oneQuorum(auth, list[0].Addr(), list[1].Addr(), list[2].Addr())
			}
			file, write := passwordFile(t)
			write("first")
			r := startReloadable(t, text(""))
			for _, auth := range []string{"auth: {password: first}", "auth: {password_file: '" + file + "'}"} {
				r.refusesWith(list[0].Addr()+" is in use, and would be lost: it has no password", text(auth))
			}
			for _, s := range list {
				executeOn(t, s, []string{"CONFIG", "SET", "requirepass", "first"})
			}
			r.warnsOf("", r.text, false)
		})
	}
}

func TestReloadRefusesAUserThatOneServerOfAQuorumLacks(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 5, append([]string{"requirepass", "secret"}, durable...)...)
	var addresses []string
	for _, s := range list {
		addresses = append(addresses, s.Addr())
	}
	before, after := oneQuorum("auth: {password: secret}", addresses...), oneQuorum("auth: {username: proxy, password: secret}", addresses...)
	for _, s := range list[:4] {
		executeOn(t, s, []string{"AUTH", "secret"}, []string{"ACL", "SETUSER", "proxy", "on", ">secret", "~*", "&*", "+@all"})
	}
	if code, said := quorumInit(t, before, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startReloadable(t, before)
	r.refusesWith(list[4].Addr()+" is in use, and would be lost: it rejects the user", after)
	list[4].Kill()
	r.reload(after)
}

func TestReloadRefusesTLSSettingsThatLoseAServerOfAQuorum(t *testing.T) {
	t.Parallel()
	usual, other := newTestCerts(t), newTestCerts(t)
	files := other.files()
	files.CA = usual.ca
	var addresses []string
	for _, f := range []redistest.TLSFiles{files, usual.files(), usual.files()} {
		addresses = append(addresses, redistest.StartTLS(t, f, durable...).Addr())
	}
	text := func(setting string) string {
		return oneQuorum(fmt.Sprintf("tls: {%s, cert_file: '%s', key_file: '%s'}", setting, usual.cert, usual.key), addresses...)
	}
	r := startReloadable(t, text("verify: none"))
	r.refusesWith(addresses[0]+" is in use, and would be lost: it expects TLS", oneQuorum("", addresses...))
	r.refusesWith(addresses[0]+" is in use, and would be lost: TLS fails", text("ca_file: '"+usual.ca+"'"))
	r.force(r.text)
}

func TestPasswordThatEtcdRejectsIsRefusedOrReported(t *testing.T) {
	t.Parallel()
	etcd := redistest.StartEtcd(t, "--bcrypt-cost", "4")
	for _, step := range [][2]string{
		{"user/add", `{"name": "root", "password": "good"}`}, {"role/add", `{"name": "root"}`},
		{"user/grant", `{"user": "root", "role": "root"}`}, {"enable", "{}"},
	} {
		response, err := http.Post("http://"+etcd.Addr()+"/v3/auth/"+step[0], "application/json", strings.NewReader(step[1]))
		succeed(t, err)
		succeed(t, response.Body.Close())
		expect(t, step[0], response.Status, "200 OK")
	}
	server, down := startRedis(t, 1)[0], redistest.FreeAddress(t)
	text := func(auth string) string {
		return withStatus + plainPool(server) + "    managed: true\n" +
			fmt.Sprintf("topology: {store: etcd, etcd: {endpoints: [%s, %s], auth: {username: root, %s}}}\n", etcd.Addr(), down, auth)
	}
	file, write := passwordFile(t)
	write("next")
	r := startReloadable(t, text("password: good"))
	r.refusesWith("topology.etcd.auth: the password is rejected by the server at "+etcd.Addr()+".", text("password: typo"))
	r.warnsOf("", text("password: next, previous_password: good"), false)
	r.refusesWith("the password is rejected", text("password: next"))
	r.warnsOf("", text("password: good"), false)
	r.warnsOf("a restart of Ringmain forgets", text("password_file: '"+file+"'"), false)
	r.awaitPage(t, "/api/status", `"warning","kind":"earlier_password"`)
	etcd.Kill()
	r.warnsOf("", text("password: unknown"), false)
}

func TestPasswordThatZooKeeperRefusesThePlanIsRefused(t *testing.T) {
	tier.Variant(t, "another store")
	zooKeeper, server := redistest.StartZooKeeper(t), startRedis(t, 1)[0]
	text := func(password string) string {
		return withStatus + plainPool(server) + "    managed: true\n" +
			fmt.Sprintf("topology: {store: zookeeper, zookeeper: {servers: [%s], auth: {username: proxy, password: %s}}}\n", zooKeeper.Addr(), password)
	}
	r := startReloadable(t, text("good"))
	client := dial(t, r.Addr())
	eventually(t, "the pool has a plan", func() bool { return client.do("SET", "key", "value") == "+OK\r\n" })
	r.refusesWith("topology.zookeeper.auth: the password is rejected", text("typo"))
}
