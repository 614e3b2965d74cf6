package integration

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

// imitate puts a service in front of a server. It refuses the commands that begin with the given words, in words of its own.
func imitate(t *testing.T, server *redistest.Server, refused ...string) *redistest.Relay {
	t.Helper()
	service := redistest.StartRelay(t, server.Addr())
	service.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			for _, command := range refused {
				_, words, _ := strings.Cut(array(strings.Fields(command)...), "\n")
				if _, args, _ := bytes.Cut(bytes.ToUpper(request), []byte("\n")); bytes.HasPrefix(args, []byte(words)) {
					return []byte(array("EVAL", "return redis.error_reply('ERR your plan does not include "+command+"')", "0"))
				}
			}
			return request
		}
	})
	return service
}

// poolText returns a configuration with a pool of these settings.
func poolText(settings string, args ...any) string {
	return "listeners: [{address: '127.0.0.1:0', allow_open: true}]\nadmin: {address: ''}\nloops: 2\npools: {main: {" + fmt.Sprintf(settings, args...) + "}}\n"
}

// operatorWith returns an operator for commands that need no running proxy.
func operatorWith(t *testing.T, text string) *operator {
	o := &operator{t, filepath.Join(t.TempDir(), "config.yaml")}
	succeed(t, os.WriteFile(o.file, []byte(text), 0o600))
	return o
}

func TestAServerWithoutAFenceIsUsedAndTheLogSaysSoOnce(t *testing.T) {
	t.Parallel()
	for lack, message := range map[string]string{
		"CLIENT KILL": "server refuses CLIENT KILL", "CLIENT ID": "server refused a command of the handshake", "run_id": "server has no run_id",
	} {
		service := imitate(t, redistest.Start(t), lack, "CONFIG", "ROLE", "SELECT")
		service.Filter(redistest.ToClient, func(*redistest.Link) redistest.Filter {
			return func(reply []byte) []byte { return bytes.ReplaceAll(reply, []byte(lack+":"), []byte("run_no:")) }
		})
		text := poolText("nodes: ['%s']", service.Addr())
		r := startFrom(t, text)
		for range 3 { // each of these clients makes Ringmain close a connection with a pending command
			w := dial(t, r.Addr())
			expect(t, "SET", w.do("SET", "k", "v"), "+OK\r\n")
			w.command("BLPOP", "queue", "0")
			w.Close()
		}
		eventually(t, "the log says so", func() bool { return r.log.contains(message) })
		expect(t, "GET", dial(t, r.Addr()).do("GET", "k"), "$1\r\nv\r\n")
		if n := strings.Count(r.log.String(), message); n != 1 {
			t.Errorf("%s is logged %d times", lack, n)
		}
		operatorWith(t, text).prints("on servers without "+lack+", a write that was answered UNCERTAIN", "check", "--servers")
		operatorWith(t, "topology: {sole_proxy: true}\n"+poolText("managed: true, nodes: ['%s']", service.Addr())).refuses("lacks "+lack+", which this kind of pool needs", "check", "--servers")
	}
}

func TestAReplicaWithoutPingAndRoleIsOnlyReadWhileItFollows(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t, "repl-diskless-sync-delay", "0")
	replica := replicaOf(t, primary)
	execute(t, replica, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-ping", "-role")
	execute(t, primary, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-ping", "-role")
	r := startFrom(t, poolText("reads: replica, health: {interval: 50ms, timeout: 10s, hold: 50ms}, auth: {username: app, password: secret}, nodes: [{name: a, address: '%s', replicas: ['%s']}]",
		primary.Addr(), replica.Addr()))
	w := dial(t, r.Addr())
	w.do("SET", "k", "old")
	eventually(t, "the replica answers reads", func() bool {
		return w.do("GET", "k") == "$3\r\nold\r\n" && strings.Contains(execute(t, replica, "INFO", "commandstats").(string), "cmdstat_get:")
	})
	_, nowhere := hostPort(redistest.FreeAddress(t))
	execute(t, replica, "REPLICAOF", "127.0.0.1", nowhere)
	w.do("SET", "k", "new")
	eventually(t, "the primary answers reads", func() bool { return w.do("GET", "k") == "$3\r\nnew\r\n" })
}

func TestTheAccountThatCheckPrintsIsEnough(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	const login = "auth: {username: app, password: PASSWORD}"
	o := operatorWith(t, "topology: {sole_proxy: true}\n"+poolText("managed: true, %s, nodes: ['%s']", login, s[0].Addr()))
	printed := o.prints("ACL SETUSER app ", "check", "--acl")
	command := printed[strings.Index(printed, "ACL SETUSER"):]
	for _, server := range s {
		execute(t, server, words(strings.Fields(command))...)
	}
	o.prints("servers: all of them can be used", "check", "--servers")
	p := startSole(t, durablePool, nodesAt(s[0]), login)
	storePlain(t, p.Addr())
	p.change(nodesAt(s...), login)
	expectPlain(t, p.Addr(), s...)
	if denied := execute(t, s[0], "ACL", "LOG").([]any); len(denied) > 0 {
		t.Errorf("the server has refused: %v", denied)
	}
	execute(t, s[0], "ACL", "SETUSER", "app", "-dump", "-client|unblock")
	o.prints("commands fence keys pubsub health scripts tracking managed RESP3 transactions  CLIENT UNBLOCK, DUMP\n", "check", "--servers")
}

func TestCheckNamesWhatAnAccountOrAServerLacks(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	o := operatorWith(t, poolText("allow_config_set: true, auth: {username: app, password: secret}, health: {timeout: 10s}, nodes: ['%s']", imitate(t, s, "HELLO 3").Addr()))
	for rule, missing := range map[string]string{
		"+get": "HELLO", "resetkeys": "BLPOP, GET, HELLO, SET", "-@write": "BLPOP, HELLO, SET", "resetchannels": "HELLO, PUBLISH", "-exec": "EXEC, HELLO", "-config|set": "CONFIG SET, HELLO",
	} {
		execute(t, s, "ACL", "SETUSER", "app", "reset", "on", ">secret", "~*", "&*", "+@all", rule)
		o.prints("  "+missing+"\n", "check", "--servers")
	}
}

func TestCheckTriesTheNodesOfAClusterThatTheFileLacks(t *testing.T) {
	t.Parallel()
	cluster := startNodes(t, 3, 0)
	o := operatorWith(t, poolText("discovery: cluster, nodes: ['%s']", cluster.nodes[0].Addr()))
	o.prints(cluster.nodes[2].Addr(), "check", "--servers")
	for _, node := range cluster.nodes {
		execute(t, node, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-info")
	}
	operatorWith(t, poolText("discovery: cluster, nodes: ['redis://app:secret@%s']", cluster.nodes[0].Addr())).prints("Ringmain can use them", "check", "--servers")
	cluster.nodes[2].Kill()
	o.refuses("the server at "+cluster.nodes[2].Addr()+" refuses connections", "check", "--servers")
}

func TestCheckFailsIfDiscoveryFindsNoServerThatWorks(t *testing.T) {
	t.Parallel()
	dead := redistest.FreeAddress(t)
	operatorWith(t, poolText("discovery: sentinel, sentinel: {addresses: ['%s']}, nodes: [{name: a, master: m}]", dead)).refuses("no sentinel answers", "check", "--servers")
	operatorWith(t, poolText("discovery: dns, nodes: ['%s']", dead)).refuses("refuses connections", "check", "--servers")
}

func TestCheckTriesTheStore(t *testing.T) {
	t.Parallel()
	etcd := redistest.StartEtcd(t)
	o := operatorWith(t, fmt.Sprintf("topology: {store: etcd, etcd: {endpoints: ['%s', '%s']}}\n", redistest.FreeAddress(t), etcd.Addr())+
		poolText("managed: true, nodes: ['%s']", redistest.Start(t).Addr()))
	eventually(t, "etcd has a leader", func() bool {
		response, err := (&http.Client{Timeout: time.Second}).Get("http://" + etcd.Addr() + "/health")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	o.prints("store: etcd works", "check", "--servers") // although its first member is down
	etcd.Kill()
	o.refuses("topology.etcd: the store cannot be used", "check", "--servers")
}
