package simtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/proxy/servers"
)

func TestSubscribersOfAFleetMissNoMessageUnnoticed(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "another proxy learns first that a sealed switch is cancelled", fleet: true, durable: true, servers: 4, play: func(s *cacheScene) {
			channel := s.channelOnA()
			c := s.connect(s.follower.address(1))
			s.require("a client subscribes", c.send("SUBSCRIBE", channel).succeeds())
			s.operate(s.changeOf(state.RemoveServer, nodeA))
			s.awaitQuery("the copies are sealed", func(q query) bool { return q.to == nodeA && q.is("PUBLISH", servers.SealChannel) })
			s.follower.control.Pause()
			s.refuse(func(q query) bool { return q.writesMarker() && strings.Contains(q.args[2], `"phase":"switching"`) })
			s.awaitNotices("the switch is cancelled", func(p *state.Plan) bool { return p.Change == nil && p.Servers[nodeA].Weight > 0 })
			s.publishThroughA(channel)
			s.run(100 * time.Millisecond)
			s.follower.control.Resume()
			s.require("the subscriber gets the message", isTheMessage(c.receive()))
		}},
		{name: "a subscription is confirmed without a slow server", fleet: true, play: func(s *cacheScene) {
			channel := s.channelOnA()
			c := s.connect(s.follower.address(1))
			s.require("the loop has connections for subscriptions", c.send("SUBSCRIBE", "other").succeeds())
			c.send("SUBSCRIBE", channel)
			release := s.delayNext(func(q query) bool { return q.to == nodeA && q.is("SUBSCRIBE") })
			s.require("the subscription is confirmed", c.succeeds())
			s.publishThroughA(channel)
			release()
			_, isClosed := c.receive().(error)
			s.require("the subscriber loses its connection", isClosed)
		}},
	})
}

// channelOnA returns a channel whose messages go through the server a.
func (s *cacheScene) channelOnA() (channel string) {
	c := s.connect(s.main.address(0))
	for i := 0; s.servers[nodeA].Executed("publish") == 0; i++ {
		channel = fmt.Sprint("channel", i)
		s.require("a gets some of the messages", i < 100 && c.send("PUBLISH", channel, "").succeeds())
	}
	return channel
}

// publishThroughA publishes the message "news" through the first loop of main.
func (s *cacheScene) publishThroughA(channel string) {
	c := s.connect(s.main.address(0)).send("PUBLISH", channel, "news")
	s.awaitQuery("a gets the message", func(q query) bool { return q.to == nodeA && q.is("PUBLISH", channel) })
	s.require("the message is acknowledged", c.succeeds())
}

func isTheMessage(reply any) bool {
	words, _ := reply.([]any)
	return slices.Contains(words, any("news"))
}
