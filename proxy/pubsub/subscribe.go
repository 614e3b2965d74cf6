package pubsub

import (
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/proxy/locate"
	"ringmain/resp"
)

// subscriptionCommands has the six commands that change subscriptions.
var subscriptionCommands = func() map[int]subscriptionCommand {
	m := map[int]subscriptionCommand{}
	for kind := range Shard + 1 {
		m[command.ByName([]byte(kind.SubscribeCommand())).ID()] = subscriptionCommand{kind, true}
		m[command.ByName([]byte(kind.UnsubscribeCommand())).ID()] = subscriptionCommand{kind, false}
	}
	return m
}()

type subscriptionCommand struct {
	kind      Kind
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

// Refusal returns the error for a command that the client must not send because of its subscriptions, or "". With RESP2, most
// commands are forbidden, because the client could not distinguish replies from messages.
func Refusal(client *local.Client, cmd *command.Command) string {
	if !client.Subscribed || client.Protocol != 2 || cmd.Policy == command.Subscribe || allowedInSubscribeMode[cmd.ID()] {
		return ""
	}
	return "ERR Can't execute '" + cmd.Name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
}

// pendingChange is a pending command that changes subscriptions. The session executes nothing else until this command
// has its reply.
type pendingChange struct {
	s       Caller
	seq     uint64
	kind    Kind
	reply   []byte
	timer   ioloop.Timer
	done    bool
	noReply bool // if the command fails, the client does not get the error (CLIENT REPLY)
}

// Subscribe executes the six commands that change subscriptions.
func Subscribe(s Caller, cmd *command.Command, r *resp.Request) (done bool) {
	c := subscriptionCommands[cmd.ID()]
	names := r.Args[1:]
	if text := checkNames(s, c, names); text != "" {
		s.Fail(text)
		return true
	}
	if !s.CaughtUp() { // the client's earlier PUBLISH commands must be executed before its subscriptions change
		return false
	}
	sub := &pendingChange{s: s, kind: c.kind}
	sub.seq, sub.noReply = s.OpenConfirmationSlot()
	var change *groupChange
	if c.subscribe {
		change = askServers(s, sub, names)
	} else {
		change = unsubscribe(s, sub, names)
	}
	if !sub.done {
		s.Suspend()
		sub.timer = s.Loop.After(subscriptionTimeout(s), change.expire)
	}
	return true
}

// subscriptionTimeout returns how long servers may take to confirm a changed subscription.
func subscriptionTimeout(s Caller) time.Duration {
	return s.Options(poolOf(s).First).Request
}

// MemoryShare limits the memory for subscriptions. All subscriptions together may take 1/MemoryShare of
// limits.memory. The subscriptions of one client may take 1/MemoryShare of this amount.
const MemoryShare = 4

// checkNames returns an error if the client must not subscribe to one of these names, or if there are too many
// subscriptions. Otherwise, it returns "".
func checkNames(s Caller, c subscriptionCommand, names [][]byte) string {
	if !c.subscribe {
		return ""
	}
	size := 0
	for _, name := range names {
		switch {
		case locate.IsReserved(name):
			return locate.ErrReservedChannel
		case c.kind.TooLong(name):
			return "ERR the name of the channel or pattern is too long"
		}
		size += costOf(name)
	}
	most := s.loop.core.Memory.Limit() / MemoryShare
	if s.loop.counts.Bytes()+size > most || s.client().Bytes()+size > most/MemoryShare {
		return "ERR too many subscriptions for the proxy's memory (limits.memory)"
	}
	return ""
}

// askServers makes the loop subscribe to names on the servers, unless it already has these subscriptions. When all
// servers have answered, sub.serversAnswered is called.
func askServers(s Caller, sub *pendingChange, names [][]byte) *groupChange {
	g := s.loop.group(poolOf(s))
	if s.client() == nil {
		*s.subscriptions = g.newClient(s)
	}
	return g.subscribe(sub.kind, names, sub.serversAnswered)
}

// serversAnswered is called when the servers have confirmed or refused the subscriptions. It then subscribes the
// client, or returns the error.
func (sub *pendingChange) serversAnswered(change *groupChange) {
	s := sub.s
	if s.Gone() {
		change.finish(nil, nil)
		return
	}
	if text := change.refusal(); text != "" {
		change.finish(nil, nil)
		sub.reply = redcon.AppendError(nil, text)
		s.SetNoReply(sub.seq, sub.noReply)
		sub.finish()
		return
	}
	change.finish(s.client(), func(name string) { sub.confirm(sub.kind.SubscribeCommand(), name) })
	s.Announcing = true
	change.announce(sub.finish)
}

// unsubscribe ends subscriptions of the client at once. The client gets the reply when the servers have confirmed that
// Ringmain's subscriptions have ended, too. args are the names of the channels or patterns. If args is empty,
// unsubscribe ends all subscriptions of this kind.
func unsubscribe(s Caller, sub *pendingChange, args [][]byte) *groupChange {
	var names []string
	for _, arg := range args {
		names = append(names, string(arg))
	}
	if len(args) == 0 {
		names = s.client().Names(sub.kind)
	}
	word := sub.kind.UnsubscribeCommand()
	if len(names) == 0 {
		sub.appendHeader(word)
		sub.reply = resp.AppendNull(sub.reply, s.Client().Protocol)
		sub.appendCount()
	}
	return s.client().Unsubscribe(sub.kind, names, func(name string) { sub.confirm(word, name) }, sub.finish)
}

// confirm appends the confirmation for one channel or pattern to the reply. word is the name of the command.
func (sub *pendingChange) confirm(word, name string) {
	sub.appendHeader(word)
	sub.reply = redcon.AppendBulk(sub.reply, nameForClient(sub.s.Tenant(), sub.kind, []byte(name)))
	sub.appendCount()
}

func (sub *pendingChange) appendHeader(word string) {
	sub.reply = resp.AppendPush(sub.reply, sub.s.Client().Protocol, 3)
	sub.reply = redcon.AppendBulkString(sub.reply, word)
}

func (sub *pendingChange) appendCount() {
	sub.reply = redcon.AppendInt(sub.reply, int64(sub.s.client().ReplyCount(sub.kind)))
}

// finish sends the reply.
func (sub *pendingChange) finish() {
	sub.done = true
	sub.s.Announcing = false
	if sub.timer != nil {
		sub.timer.Stop()
	}
	if s := sub.s; !s.Gone() {
		s.Client().Subscribed = s.client().Subscribed()
		s.Reply(sub.seq, sub.reply, true)
	}
}

// Drop ends all subscriptions of a client that has disconnected.
func Drop(s Caller) {
	if s.client() != nil {
		s.client().Close()
		s.Client().Subscribed = false
	}
}

// Reset ends all subscriptions of the client, for RESET. The session executes nothing more until the
// servers have confirmed that Ringmain's subscriptions have ended, too. Otherwise, the reply to the next PUBLISH might
// still count these subscriptions.
func Reset(s Caller) {
	if !s.Client().Subscribed {
		return
	}
	s.Client().Subscribed = false
	var timer ioloop.Timer
	confirmed := false // can already be true when UnsubscribeAll returns
	change := s.client().UnsubscribeAll(func() {
		if confirmed = true; timer != nil {
			timer.Stop()
			s.Resume()
		}
	})
	if !confirmed {
		s.Suspend()
		timer = s.Loop.After(subscriptionTimeout(s), change.expire)
	}
}

// MustMove reports whether the client's subscriptions are in another pool than the one that it uses now, or in an earlier
// version of that pool.
func MustMove(s Caller) bool {
	if s.client() == nil {
		return false
	}
	p := s.loop.pool(poolOf(s).First)
	return p == nil || !s.client().In(p.group)
}

// Move moves the subscriptions if MustMove is true. No command that changes them may be pending.
func Move(s Caller) {
	if s.client().Subscribed() {
		*s.subscriptions = s.client().MoveTo(s.loop.group(poolOf(s)))
	} else {
		*s.subscriptions = nil
	}
}
