package proxy

import (
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/resp"
	"ringmain/router"
)

// subscriptionCommands has the six commands that change subscriptions.
var subscriptionCommands = func() map[int]subscriptionCommand {
	m := map[int]subscriptionCommand{}
	for kind := range pubsub.Shard + 1 {
		m[command.ByName([]byte(kind.SubscribeCommand())).ID()] = subscriptionCommand{kind, true}
		m[command.ByName([]byte(kind.UnsubscribeCommand())).ID()] = subscriptionCommand{kind, false}
	}
	return m
}()

type subscriptionCommand struct {
	kind      pubsub.Kind
	subscribe bool
}

// A RESP2 client with subscriptions may only send (P|S)SUBSCRIBE, (P|S)UNSUBSCRIBE and these commands.
var allowedInSubscribeMode = func() map[int]bool {
	m := map[int]bool{}
	for _, name := range []string{"ping", "quit", "reset"} {
		m[command.ByName([]byte(name)).ID()] = true
	}
	return m
}()

// inSubscribeMode reports whether the client has subscriptions and uses RESP2. If so, most commands
// are forbidden, because the client could not distinguish replies from messages.
func (s *Session) inSubscribeMode() bool { return s.client.Subscribed && s.client.Protocol == 2 }

// refusedInSubscribeMode is called if inSubscribeMode is true. If the command is forbidden in this mode, it answers
// with an error and returns true.
func (s *Session) refusedInSubscribeMode(cmd *command.Command) bool {
	if cmd.Policy == command.Subscribe || allowedInSubscribeMode[cmd.ID()] {
		return false
	}
	multi.Refuse(s.host(), cmd, "ERR Can't execute '"+cmd.Name+"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	return true
}

// subscription is a pending command that changes subscriptions. The session executes nothing else until this command
// has its reply.
type subscription struct {
	s       *Session
	seq     uint64
	kind    pubsub.Kind
	reply   []byte
	timer   ioloop.Timer
	done    bool
	noReply bool // if the command fails, the client does not get the error (CLIENT REPLY)
}

// subscribe executes the six commands that change subscriptions.
func (s *Session) subscribe(cmd *command.Command, r *resp.Request) (done bool) {
	c := subscriptionCommands[cmd.ID()]
	names := r.Args[1:]
	if text := s.checkNames(c, names); text != "" {
		s.fail(text)
		return true
	}
	if !s.caughtUp() { // the client's earlier PUBLISH commands must be executed before its subscriptions change
		return false
	}
	sub := &subscription{s: s, kind: c.kind, noReply: s.noReply}
	s.noReply = false // confirmations are sent even if the client wants no replies
	sub.seq = s.openSlot(0)
	s.replies.at(sub.seq).local = true
	var change *pubsub.Change
	if c.subscribe {
		change = s.askServers(sub, names)
	} else {
		change = s.unsubscribe(sub, names)
	}
	if !sub.done {
		s.suspend()
		sub.timer = s.core.loop.After(s.subscriptionTimeout(), change.Expire)
	}
	return true
}

// subscriptionTimeout returns how long servers may take to confirm a changed subscription.
func (s *Session) subscriptionTimeout() time.Duration {
	return s.core.Backends[s.channelPlaces().First].Request
}

// subscriptionShare limits the memory for subscriptions. All subscriptions together may take 1/subscriptionShare of
// limits.memory. The subscriptions of one client may take 1/subscriptionShare of this amount.
const subscriptionShare = 4

// checkNames returns an error if the client must not subscribe to one of these names, or if there are too many
// subscriptions. Otherwise, it returns "".
func (s *Session) checkNames(c subscriptionCommand, names [][]byte) string {
	if !c.subscribe {
		return ""
	}
	size := 0
	for _, name := range names {
		switch {
		case isReserved(name):
			return locate.ErrReservedChannel
		case c.kind.TooLong(name):
			return "ERR the name of the channel or pattern is too long"
		}
		size += pubsub.Cost(name)
	}
	most := s.core.Memory.Limit() / subscriptionShare
	if s.core.Peers.subscriptionCounts.Bytes()+size > most || s.subscriber.Bytes()+size > most/subscriptionShare {
		return "ERR too many subscriptions for the proxy's memory (limits.memory)"
	}
	return ""
}

// askServers makes the loop subscribe to names on the servers, unless it already has these subscriptions. When all
// servers have answered, sub.serversAnswered is called.
func (s *Session) askServers(sub *subscription, names [][]byte) *pubsub.Change {
	g := s.core.subscriptionGroup(s.channelPlaces())
	if s.subscriber == nil {
		s.subscriber = g.NewClient(s)
	}
	return g.Subscribe(sub.kind, names, sub.serversAnswered)
}

// serversAnswered is called when the servers have confirmed or refused the subscriptions. It then subscribes the
// client, or returns the error.
func (sub *subscription) serversAnswered(change *pubsub.Change) {
	s := sub.s
	if s.gone {
		change.Finish(nil, nil)
		return
	}
	if text := change.Refusal(); text != "" {
		change.Finish(nil, nil)
		sub.reply = redcon.AppendError(nil, text)
		s.replies.at(sub.seq).noReply = sub.noReply
		sub.finish()
		return
	}
	change.Finish(s.subscriber, func(name string) { sub.confirm(sub.kind.SubscribeCommand(), name) })
	s.announcing = true
	change.Announce(sub.finish)
}

// unsubscribe ends subscriptions of the client at once. The client gets the reply when the servers have confirmed that
// Ringmain's subscriptions have ended, too. args are the names of the channels or patterns. If args is empty,
// unsubscribe ends all subscriptions of this kind.
func (s *Session) unsubscribe(sub *subscription, args [][]byte) *pubsub.Change {
	var names []string
	for _, arg := range args {
		names = append(names, string(arg))
	}
	if len(args) == 0 {
		names = s.subscriber.Names(sub.kind)
	}
	word := sub.kind.UnsubscribeCommand()
	if len(names) == 0 {
		sub.appendHeader(word)
		sub.reply = resp.AppendNull(sub.reply, s.client.Protocol)
		sub.appendCount()
	}
	return s.subscriber.Unsubscribe(sub.kind, names, func(name string) { sub.confirm(word, name) }, sub.finish)
}

// confirm appends the confirmation for one channel or pattern to the reply. word is the name of the command.
func (sub *subscription) confirm(word, name string) {
	sub.appendHeader(word)
	sub.reply = redcon.AppendBulk(sub.reply, sub.s.nameForClient(sub.kind, []byte(name)))
	sub.appendCount()
}

func (sub *subscription) appendHeader(word string) {
	sub.reply = resp.AppendPush(sub.reply, sub.s.client.Protocol, 3)
	sub.reply = redcon.AppendBulkString(sub.reply, word)
}

func (sub *subscription) appendCount() {
	sub.reply = redcon.AppendInt(sub.reply, int64(sub.s.subscriber.ReplyCount(sub.kind)))
}

// finish sends the reply.
func (sub *subscription) finish() {
	sub.done, sub.s.announcing = true, false
	if sub.timer != nil {
		sub.timer.Stop()
	}
	if s := sub.s; !s.gone {
		s.client.Subscribed = s.subscriber.Subscribed()
		s.Reply(sub.seq, sub.reply, true)
	}
}

// dropSubscriptions ends all subscriptions of a client that has disconnected.
func (s *Session) dropSubscriptions() {
	if s.subscriber != nil {
		s.subscriber.Close()
		s.client.Subscribed = false
	}
}

// resetSubscriptions ends all subscriptions of the client, for RESET. The session executes nothing more until the
// servers have confirmed that Ringmain's subscriptions have ended, too. Otherwise, the reply to the next PUBLISH might
// still count these subscriptions.
func (s *Session) resetSubscriptions() {
	if !s.client.Subscribed {
		return
	}
	s.client.Subscribed = false
	var timer ioloop.Timer
	confirmed := false // can already be true when UnsubscribeAll returns
	change := s.subscriber.UnsubscribeAll(func() {
		if confirmed = true; timer != nil {
			timer.Stop()
			s.resume()
		}
	})
	if !confirmed {
		s.suspend()
		timer = s.core.loop.After(s.subscriptionTimeout(), change.Expire)
	}
}

// nameForClient returns a channel or pattern without the account's key_prefix.
func (s *Session) nameForClient(kind pubsub.Kind, name []byte) []byte {
	if s.tenant == nil {
		return name
	}
	cut := s.tenant.Key
	if kind == pubsub.Pattern {
		cut = s.tenant.Pattern
	}
	name, _ = cut(name)
	return name
}

// messageForClient returns a message without the account's key_prefix.
func (s *Session) messageForClient(m *pubsub.Message) []byte {
	parts := make([][]byte, 0, 4)
	switch {
	case m.Pattern != nil:
		parts = append(parts, []byte("pmessage"), s.nameForClient(pubsub.Pattern, m.Pattern))
	case m.Shard:
		parts = append(parts, []byte("smessage"))
	default:
		parts = append(parts, []byte("message"))
	}
	parts = append(parts, s.nameForClient(pubsub.Channel, m.Channel), m.Payload)
	b := resp.AppendPush(s.scratch(), s.client.Protocol, len(parts))
	for _, p := range parts {
		b = redcon.AppendBulk(b, p)
	}
	s.core.keepScratch(b)
	return b
}

// channelPlaces returns the places of the pool in which the client publishes and subscribes. This pool depends on the
// listener and not on the account, so that all clients of a listener can send messages to each other.
func (s *Session) channelPlaces() router.PoolPlaces {
	return s.core.Servers.Snapshot().AllPlaces(s.listenerScope)
}

// Receive implements pubsub.Receiver.
func (s *Session) Receive(m *pubsub.Message) {
	if s.gone || s.closing {
		return
	}
	b := m.Encoded(s.client.Protocol)
	if s.tenant != nil {
		b = s.messageForClient(m)
	}
	if !s.core.memory.HasRoom(len(b)) {
		s.cut(metric.CutMemory, "a message arrived for it while memory was short (limits.memory)")
		return
	}
	s.push(b)
	s.core.memory.Grew(len(b))
}
