package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// reloadPubSub has clients that publish messages and receive them while the configuration changes. During this time, messages can
// be lost, but must not arrive twice. After the last reload, all messages must arrive.
type reloadPubSub struct {
	r           *reloader
	subscribers []*subscriber
	publishers  []*client
	stopped     bool
	repeats     []repeatedMessage
}

// repeatedMessage is a message that a subscriber has received twice.
type repeatedMessage struct {
	subscriber    int
	message       string
	first, second time.Duration
}

var messageAtNewDefault = exempt("another pool becomes the subscriber's default between the two arrivals of a message",
	"docs/guarantees.md", "When another pool becomes the default, and the pools share a server, a message can arrive twice.")

// reloadChannels are the channels to which all subscribers listen.
var reloadChannels = []string{"ab", "ac", "b"}

// startPubSub starts the clients: some of each kind use the routes, and some use the listener with a pool.
func (r *reloader) startPubSub() *reloadPubSub {
	p := &reloadPubSub{r: r}
	for i := range 4 {
		c := &subscriber{s: r.scene, address: p.address(i), protocol: 2 + i/2%2, login: []string{"ann", "secret"}, heard: map[string][]int{}}
		c.requests = [][]string{{"SUBSCRIBE", "b"}, {"PSUBSCRIBE", "a*"}}
		c.gets = p.noteRepeats(i)
		p.subscribers = append(p.subscribers, c)
		c.dial()
	}
	p.publish("rough", func(int) bool { return !p.stopped }, 20*time.Millisecond)
	return p
}

// noteRepeats returns subscriber.gets for the subscriber with this number.
func (p *reloadPubSub) noteRepeats(subscriber int) func(string, int) {
	arrived := map[string]time.Duration{}
	return func(stream string, number int) {
		message := fmt.Sprint(stream, " ", number)
		if first, isRepeat := arrived[message]; isRepeat {
			p.repeats = append(p.repeats, repeatedMessage{subscriber, message, first, p.r.w.Now()})
		}
		arrived[message] = p.r.w.Now()
	}
}

// checkRepeats returns an error if a message has arrived twice without a change of the default pool.
func (p *reloadPubSub) checkRepeats() error {
	const transit = 50 * time.Millisecond // from the proxy to a subscriber, at most
	for _, m := range p.repeats {
		isBetween := func(change reloadPeriod) bool { return m.first <= change.ended+transit && m.second >= change.began }
		if !messageAtNewDefault.when(!p.isBound(m.subscriber) && slices.ContainsFunc(p.r.defaultChanges, isBetween)) {
			return fmt.Errorf("subscriber %d gets the message %s at %v, and again at %v", m.subscriber, m.message, m.first, m.second)
		}
	}
	return nil
}

// address returns the address of the proxy for a client with this number. Every third client uses the listener with a pool.
func (p *reloadPubSub) address(client int) string {
	if loop := client % len(p.r.loops); p.isBound(client) {
		return boundAddress(loop)
	} else {
		return proxyAddress(loop)
	}
}

func (p *reloadPubSub) isBound(client int) bool { return client%3 == 2 }

// publish starts clients that publish numbered messages on all channels. Before each message, they call more with the number of
// messages so far, and end if the result is false.
func (p *reloadPubSub) publish(name string, more func(sent int) bool, pause time.Duration) {
	p.publishers = nil
	for i := range 3 {
		sent := 0
		c := &client{s: p.r.scene, address: p.address(i), greeting: []string{"AUTH", "ann", "secret"}, done: func([]string, []byte) {}}
		c.think = func() time.Duration { return p.r.between(0, pause) }
		c.next = func() []string {
			if !more(sent) {
				return nil
			}
			sent++
			return []string{"PUBLISH", reloadChannels[sent%len(reloadChannels)], fmt.Sprintf("%s%d %d", name, i, (sent-1)/len(reloadChannels))}
		}
		p.publishers = append(p.publishers, c)
		c.start()
	}
}

// check is called when there are no more reloads and faults. It returns an error if a message has arrived twice, or if a new message
// does not reach all subscribers.
func (p *reloadPubSub) check() error {
	const each = 3 // messages of each publisher on each channel
	p.stopped = true
	if !p.r.w.RunUntil(allEnded(p.publishers), time.Minute) {
		return errors.New("after a minute, publishers still wait for a reply")
	}
	p.r.run(5 * time.Second) // the proxy's subscriptions are restored
	for i, c := range p.subscribers {
		if c.fault != nil || c.left > 0 {
			return fmt.Errorf("subscriber %d waits for %d confirmations: %w", i, c.left, c.fault)
		}
		for _, numbers := range c.heard {
			p.r.stats.heard += len(numbers)
		}
		c.heard = map[string][]int{}
	}
	p.publish("calm", func(sent int) bool { return sent < each*len(reloadChannels) }, time.Millisecond)
	if !p.r.w.RunUntil(allEnded(p.publishers), time.Minute) {
		return errors.New("after a minute, publishers still wait for a reply")
	}
	p.r.run(time.Second)
	for i, c := range p.subscribers {
		for sender := range p.publishers {
			if p.isBound(i) != p.isBound(sender) {
				continue // they can use different servers
			}
			for _, channel := range reloadChannels {
				heard := 0
				for stream, numbers := range c.heard {
					if strings.HasSuffix(stream, fmt.Sprintf(" %s calm%d", channel, sender)) && slices.Equal(numbers, []int{0, 1, 2}) {
						heard++
					}
				}
				if heard != 1 {
					return fmt.Errorf("subscriber %d has not received each message of publisher %d on channel %s once: %v", i, sender, channel, c.heard)
				}
			}
		}
	}
	return p.checkRepeats()
}

// pingWhileHeld keeps a request pending on a server whenever commands are held, as the kill of a connection can be. It ends when the
// server is disconnected.
func pingWhileHeld(loop ioloop.Loop, s *backend.Server) {
	if s.Address() == "" {
		return
	}
	if s.Held() {
		s.Conn(2, 0).Send(session.Ignore{}, 0, resp.AppendCommand(nil, "PING"), false, false)
	}
	loop.After(50*time.Microsecond, func() { pingWhileHeld(loop, s) })
}

// A server is renamed while a request is pending, so its former slot is only disconnected a moment after the change. Then the pool gets a
// new version.
func TestSubscribersOutliveANewVersionOfAPoolWhoseServerWasRenamed(t *testing.T) {
	rename := func(p *config.Pool) { p.Nodes[0].Name = "z" }
	renew := func(p *config.Pool) {
		p.Nodes = p.Nodes[:1] // so that all messages pass through the renamed server
		p.Database = 1
	}
	explore(t, tier.Seeds(4, 40), func(seed uint64, trace io.Writer) error {
		r := newReloader(seed, trace, reloadMutant{}, nil)
		defer r.stop()
		pubSub := r.startPubSub()
		for i, loop := range r.loops {
			loop.After(100*time.Millisecond, func() { pingWhileHeld(loop, r.cores[i].Servers.Server(0)) })
		}
		for _, change := range []func(*config.Pool){rename, renew} {
			r.run(100 * time.Millisecond)
			if err := r.await(func() error { return r.use(withPool(r.settings, "main", change), true) }); err != nil {
				return err
			}
		}
		return pubSub.check()
	})
}
