package backend

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/resp"
)

// A *barrier* is a message that Ringmain publishes on a primary. Replicas get it in order with all writes, so its *echo* from a
// replica shows that this replica has executed everything before it.

// EchoPrefix begins the names of the shard channels for barriers.
const EchoPrefix = "__ringmain:echo:"

// linkBackoff is short, because all commands of a node wait while a link is down.
var linkBackoff = Backoff{Min: 10 * time.Millisecond, Max: 200 * time.Millisecond}

// maxEcho limits the size of a message on a link, in bytes.
const maxEcho = 4 << 10

// echoLink is a loop's subscription on one awaited replica. It implements PubSubHandler, and Receiver for SSUBSCRIBE.
type echoLink struct {
	g          *gate
	replica    Replica
	server     *Server // has the connection conn, and those of AwaitedReplicas
	conn       *PubSubConn
	subscribed bool
	refused    bool // the log already says that the replica refuses SSUBSCRIBE
	// mute is set while the link counts in Facts.mute. muteTimer runs while it has not subscribed.
	mute      bool
	muteTimer ioloop.Timer
	delay     metric.Histogram // see countEchoes
	receipt   receipt
}

func (g *gate) openLink(replica Replica) *echoLink {
	l := &echoLink{g: g, replica: replica, server: g.s.newChild(replica)}
	l.conn = &PubSubConn{conn: newConn(l.server, 2, 0), handler: l, max: maxEcho, pinned: true}
	l.server.pubSub = l.conn
	l.conn.open()
	l.awaitSubscription()
	return l
}

func (l *echoLink) close() {
	l.server.Close()
	l.stopMuteTimer()
	l.setMute(false)
}

// newChild returns a Server for a link or for reads, which only uses the replica's process. The caller must close it.
func (s *Server) newChild(replica Replica) *Server {
	child := NewServer(s.loop, childOptions(s.opt, replica.Address, &Facts{}, &Fence{}))
	child.name = s.name
	child.runID = replica.RunID
	child.clientName = s.nextName
	child.latest = s.latest
	return child
}

// childOptions returns the options for a replica. Its connections are made like those to the primary, but never write.
func childOptions(primary *Options, address string, facts *Facts, fence *Fence) *Options {
	return &Options{
		Pool: primary.Pool, Address: address, Dial: primary.Dial, ClientName: primary.ClientName,
		Connect: primary.Connect, Request: primary.Request, Slow: primary.Slow, Backoff: linkBackoff,
		Username: primary.Username, Password: primary.Password, NextPassword: primary.NextPassword, OwnAccount: primary.OwnAccount,
		PasswordInFile: primary.PasswordInFile, Queue: primary.Queue, Zone: primary.Zone, ZoneOf: primary.ZoneOf,
		Facts: facts, Fence: fence, Rand: primary.Rand, Log: primary.Log, forReplica: true,
	}
}

// useOptions passes the Server's new options on to its children.
func (g *gate) useOptions() {
	children := slices.Clone(g.readers)
	for _, l := range g.links {
		children = append(children, l.server)
	}
	for _, child := range children {
		if child != g.s {
			child.Use(childOptions(g.s.opt, child.address, child.opt.Facts, child.opt.Fence))
		}
	}
}

// Up implements PubSubHandler.
func (l *echoLink) Up() {
	l.conn.conn.Send(l, 0, resp.AppendCommand(nil, "SSUBSCRIBE", l.g.channel), false, false)
}

// Down implements PubSubHandler.
func (l *echoLink) Down(bool) {
	l.subscribed = false
	l.awaitSubscription()
}

// Unrequested implements PubSubHandler.
func (l *echoLink) Unrequested([]byte) bool { return false }

// Reply implements Receiver.
func (l *echoLink) Reply(_ uint64, b []byte, _ bool) {
	if resp.IsError(b) {
		l.subscribeLater(errorText(b))
		return
	}
	l.subscribed = true
	l.refused = false
	l.stopMuteTimer()
	l.setMute(false)
	l.g.subscriptions++
	if len(l.g.holding) > 0 {
		l.g.reviewAfter(0)
	}
}

// Failed implements Receiver. The connection is lost or silent, so Up will be called again.
func (l *echoLink) Failed(uint64, *Failure) { l.conn.Reconnect(reasonSilent) }

// subscribeLater is called when the replica has refused SSUBSCRIBE.
func (l *echoLink) subscribeLater(refusal string) {
	s, c := l.server, l.conn.conn
	if !l.refused {
		s.opt.Log.Warn("replica refused SSUBSCRIBE, so the commands of its node wait: "+
			"allow the account +ssubscribe +spublish &"+EchoPrefix+"*",
			"pool", s.opt.Pool, "node", s.name, "address", l.replica.Address, "reply", refusal)
	}
	l.refused = true
	epoch := c.epoch
	s.loop.After(linkBackoff.Max, func() {
		if c.state == ready && c.epoch == epoch {
			l.Up()
		}
	})
}

// probe finds out whether the link's connection is dead, without waiting for the usual PING.
func (l *echoLink) probe() {
	c := l.conn.conn
	if c.state == ready && c.queue.len() == 0 && l.server.loop.Elapsed()-c.lastByte >= lateEcho {
		c.send(&entry{to: discard{}, internal: true}, ping)
	}
}

// Published implements PubSubHandler.
func (l *echoLink) Published(_ []byte, p *resp.Published) {
	l.setMute(false)
	message, outcome := p.Payload, byte(0)
	if n := len(message); n > 0 && (message[n-1] == counterRaised || message[n-1] == counterRefused) {
		message, outcome = message[:n-1], message[n-1]
	}
	idText, positionText, _ := bytes.Cut(message, []byte(":"))
	id, _ := resp.ParseInteger(idText)
	position, _ := resp.ParseInteger(positionText)
	if c := l.g.conns[uint64(id)]; c != nil && uint64(position) <= c.queue.tail {
		c.echoed(l, uint64(position), outcome)
	}
}

// appendPlace appends the message of a barrier. Its echo will confirm the requests before a position on the connection with this id.
func appendPlace(b []byte, id, position uint64) []byte {
	b = append(strconv.AppendUint(b, id, 10), ':')
	return strconv.AppendUint(b, position, 10)
}

// publish sends the message of a barrier on via.
func (g *gate) publish(via *Conn, message []byte) {
	b := append(g.buffer[:0], "*3\r\n$8\r\nSPUBLISH\r\n"...)
	g.buffer = appendWord(appendWord(b, g.channel), message)
	via.sendInBarrier(g.buffer)
}

// sendInBarrier sends a command of a barrier, and copies it.
func (c *Conn) sendInBarrier(request []byte) {
	c.enqueue(&entry{internal: true, barrier: true}, request)
}

// appendWord appends a bulk string. Unlike the functions of redcon, it lets word stay on the stack.
func appendWord[T string | []byte](b []byte, word T) []byte {
	b = append(b, '$')
	b = strconv.AppendInt(b, int64(len(word)), 10)
	b = append(b, crlf...)
	b = append(b, word...)
	return append(b, crlf...)
}
