package simtest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// reloadPubSub has clients that publish messages and receive them while the configuration changes. During this time, messages can
// be lost, but must not arrive twice. After the last reload, all messages must arrive.
type reloadPubSub struct {
	r           *reloader
	subscribers []*subscriber
	publishers  []*client
	stopped     bool
}

// reloadChannels are the channels to which all subscribers listen.
var reloadChannels = []string{"ab", "ac", "b"}

// startPubSub starts the clients: some of each kind use the routes, and some use the listener with a pool.
func (r *reloader) startPubSub() *reloadPubSub {
	p := &reloadPubSub{r: r}
	for i := range 4 {
		c := &subscriber{s: r.scene, address: p.address(i), protocol: 2 + i/2%2, login: []string{"ann", "secret"}, heard: map[string][]int{}}
		c.requests = [][]string{{"SUBSCRIBE", "b"}, {"PSUBSCRIBE", "a*"}}
		p.subscribers = append(p.subscribers, c)
		c.dial()
	}
	p.publish("rough", func(int) bool { return !p.stopped }, 20*time.Millisecond)
	return p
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
		err := c.repeated()
		if p.r.stats.defaults > 0 && !p.isBound(i) {
			err = nil // a message can arrive from a server in the former default pool, and later from the same server in the new one
		}
		if err = errors.Join(err, c.fault); err != nil || c.left > 0 {
			return fmt.Errorf("subscriber %d waits for %d confirmations: %w", i, c.left, err)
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
		if err := c.repeated(); err != nil {
			return fmt.Errorf("subscriber %d: %w", i, err)
		}
	}
	return nil
}

// In this run, a server is renamed, and its former slot is disconnected a moment after the change. Then the pool gets a new version.
func TestSubscribersOutliveANewVersionOfAPoolWhoseServerWasRenamed(t *testing.T) {
	if _, err := reloadUnderFaults(1550, nil, reloadMutant{}); err != nil {
		t.Error(err)
	}
}
