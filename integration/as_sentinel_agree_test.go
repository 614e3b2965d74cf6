package integration

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/tier"
)

func TestSentinelClientStaysThroughAStallAndFollowsADeathAndAReturn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := startSentinelFleet(t, fleetShape{agreeing: 3})
	own, others := f.members[0], f.members[1:]
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: []string{others[0].sentinel, others[1].sentinel},
		ClientName: "app", PoolSize: 1, ReadTimeout: testTimeout, MaxRetries: -1, DialerRetries: 1})
	defer client.Close()
	uses := func(p *sentinelProxy) bool {
		return client.Incr(t.Context(), "count").Err() == nil && strings.Contains(askOnce(p.Addr(), "CLIENT", "LIST"), " name=app ")
	}

	eventuallyWithin(t, 3*testTimeout, "a connection outlasts a stall", func() bool { // a busy machine can lengthen it
		before, err := client.ClientID(t.Context()).Result()
		if err != nil || !uses(own) {
			return false
		}
		succeed(t, own.Stop())
		time.Sleep(1500 * time.Millisecond) // the stall
		succeed(t, own.Continue())
		after, err := client.ClientID(t.Context()).Result()
		return err == nil && after == before
	})

	own.Kill()
	var substitute *sentinelProxy
	eventuallyWithin(t, 3*testTimeout, "the client uses a substitute", func() bool {
		for _, p := range others {
			if others[0].names() == p.keys && others[1].names() == p.keys && uses(p) {
				substitute = p
			}
		}
		return substitute != nil
	})
	lazy := servedConn(t, substitute.Addr()) // it does not listen to the sentinels

	succeed(t, own.Restart())
	eventuallyWithin(t, 3*testTimeout, "a member sends the client back", func() bool {
		return own.names() == own.keys || others[0].names() == own.keys || others[1].names() == own.keys
	})
	lazy.command("SET", "key", "old")
	expectClosedInSilence(t, "the connection to the substitute", lazy)
	eventually(t, "the client is back", func() bool { return uses(own) })
	f.expectValue(t, "first")
}

func TestAgreeingMembersSpreadClientsByTheirAddresses(t *testing.T) {
	tier.Long(t)
	tier.Linux(t) // for the addresses
	t.Parallel()
	f := startSentinelFleet(t, fleetShape{agreeing: 3})
	ask := func(p *sentinelProxy, client byte) string {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, client)}}
		c := redis.NewSentinelClient(&redis.Options{Addr: p.sentinelListen, Dialer: dialer.DialContext, ReadTimeout: testTimeout})
		defer c.Close()
		address, err := c.GetMasterAddrByName(t.Context(), "mymaster").Result()
		succeed(t, err)
		return fmt.Sprint(address)
	}
	named := map[string]bool{}
	for client := byte(2); len(named) < 3; client++ {
		if client == 100 {
			t.Fatalf("all clients are sent to %v", named)
		}
		eventually(t, "the members give one answer", func() bool {
			first := ask(f.members[0], client)
			named[first] = true
			return ask(f.members[1], client) == first && ask(f.members[2], client) == first
		})
	}
}

func TestMembersNameThemselvesWhileOneLacksAgree(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := startSentinelFleet(t, fleetShape{agreeing: 2})
	a, b, without := f.members[0], f.members[1], f.members[2]
	succeed(t, without.Terminate(testTimeout))
	eventuallyWithin(t, 3*testTimeout, "the other two agree", func() bool { return a.names() == b.names() })
	succeed(t, without.Restart())
	eventually(t, "each names itself again", func() bool { return a.names() == a.keys && b.names() == b.keys && without.names() == without.keys })
}
