package integration

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// pendingScript matches the line in CLIENT LIST of a connection for clients' commands that waits with a script.
var pendingScript = regexp.MustCompile(`name=ringmain-\w+@.* flags=b `)

// A follower has a script pending on two of three servers, which are silent for much longer than a permit lasts and than the
// health checks need. A suspended server stands for a busy one, and needs no CPU.
func TestSlowCommandsOfAFollowerCostNoKeyAndNoReply(t *testing.T) {
	tier.Long(t)
	for _, busy := range []int{1, 2} {
		t.Run(fmt.Sprint(busy, " of 3 servers"), func(t *testing.T) {
			t.Parallel()
			list, etcd := startRedis(t, 3), redistest.StartEtcd(t)
			checks := func(c *config.Config) { mainPool(c).Health.Timeout = config.Second }
			f := &fleet{}
			for _, store := range []*redistest.Server{etcd, nil} {
				f.proxies = append(f.proxies, start(t, servers(list...), rerouting(soon), checks, inFleet(store)))
			}
			f.serves(t, "all keys are served")
			var keys []string
			for _, s := range list {
				key, err := s.Do("RANDOMKEY")
				succeed(t, err)
				keys = append(keys, fmt.Sprint(key))
			}
			member, follower := f.proxies[0], f.proxies[1]
			sender, reader := dial(t, follower.Addr()), dial(t, member.Addr())
			for i, s := range list[:busy] { // the pause keeps the script pending until the server is suspended
				onRedis(t, s, "0", "CLIENT PAUSE 60000 WRITE")
				sender.command("EVAL", "return 1", "1", keys[i])
				eventually(t, "the script has arrived", func() bool {
					conns, err := s.Do("CLIENT", "LIST")
					return err == nil && pendingScript.MatchString(fmt.Sprint(conns))
				})
			}
			succeed(t, suspended(func() {
				<-time.After(4 * time.Second) // the permits have expired if most servers are busy
				reader.command("GET", keys[2])
				dial(t, follower.Addr()).command("INFO") // it goes to all servers without waiting for a permit
				<-time.After(2 * time.Second)
			}, list[:busy]...))
			for _, s := range list[:busy] {
				onRedis(t, s, "0", "CLIENT UNPAUSE")
			}
			for range busy {
				expect(t, "the slow script", sender.next(), ":1\r\n")
			}
			expect(t, "the key of the idle server", reader.next(), "$5\r\nvalue\r\n")
			for _, key := range keys {
				eventually(t, key+" is still there", func() bool { return reader.do("GET", key) == "$5\r\nvalue\r\n" })
			}
			if member.log.contains("server is out") {
				t.Errorf("a busy server was taken out:\n%s", member.log)
			}

			succeed(t, suspended(func() {
				eventually(t, "a server that hangs without a slow command is rerouted", func() bool { return stateOf(member.addr, "a") == "rerouted" })
			}, list[0]))
		})
	}
}
