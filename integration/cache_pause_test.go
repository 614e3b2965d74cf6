package integration

import (
	"fmt"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/tier"
)

func TestCacheReroutesAServerThatPausesWrites(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 3)
	proxy := start(t, servers(list...), rerouting(soon), func(c *config.Config) { mainPool(c).Health.Timeout = config.Second })
	(&fleet{proxies: []*ringmain{proxy}}).serves(t, "all keys are served")
	key, err := list[0].Do("RANDOMKEY")
	succeed(t, err)

	onRedis(t, list[0], "0", "CLIENT PAUSE 600000 WRITE")
	eventually(t, "the server is rerouted", func() bool { return stateOf(proxy.addr, "a") == "rerouted" })
	client := dial(t, proxy.Addr())
	expect(t, "a write of its key", client.do("SET", fmt.Sprint(key), "new"), "+OK\r\n")

	onRedis(t, list[0], "0", "CLIENT UNPAUSE")
	eventually(t, "the server is back", func() bool { return stateOf(proxy.addr, "a") == "up" })
	expect(t, "the key at home", client.do("GET", fmt.Sprint(key)), "$3\r\nnew\r\n")
}
