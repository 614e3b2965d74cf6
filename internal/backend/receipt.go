package backend

import (
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// A replica that min_copies needs is not dropped while it is receiving (package replset), so the replies that wait for it need that time, too.

const (
	// receiptInterval is the least time between two questions of a link.
	receiptInterval = muteAfter / 4
	// maxExcuse is the most that a replica's progress adds to the hold of a reply.
	maxExcuse = time.Minute
)

var infoReplication = resp.AppendCommand(nil, "INFO", "replication")

// receipt follows how much of the stream the replica of a link has read. It implements Receiver.
type receipt struct {
	link   *echoLink
	asking bool
	next   time.Duration // the earliest Elapsed time for a question
	read   int64         // slave_read_repl_offset in the latest reply, or 0
	text   []byte        // the reply, as far as it has arrived
}

// askAboutReceipt asks for the replica's progress if a question is due. A link that does not answer its probes would get no echo anyway.
func (l *echoLink) askAboutReceipt() {
	r, now := &l.receipt, l.server.loop.Elapsed()
	isAlive := l.subscribed && now-l.conn.conn.lastByte < muteAfter
	if l.g.MinCopies > 1 && isAlive && !r.asking && now >= r.next {
		r.link, r.asking, r.next = l, true, now+receiptInterval
		l.server.Conn(2, 0).Send(r, 0, infoReplication, false, false) // a subscribed connection takes no INFO
	}
}

// Reply implements Receiver.
func (r *receipt) Reply(_ uint64, b []byte, last bool) {
	if r.text = append(r.text, b[:min(len(b), maxHandshakeReply-len(r.text))]...); !last {
		return
	}
	text, _ := resp.Bulk(r.text)
	info, before := serverinfo.Info(text), r.read
	r.asking, r.text, r.read = false, nil, info.Number("slave_read_repl_offset")
	isWithinCommand := r.read > info.Number("slave_repl_offset") // otherwise, it has caught up, and the echo is missing for another reason
	if before > 0 && r.read > before && isWithinCommand {
		r.link.excuse(r.read - before)
	}
}

// Failed implements Receiver.
func (r *receipt) Failed(uint64, *Failure) { r.asking, r.text = false, nil }

// excuse credits n bytes at minRate to the replies that wait for the link. Time cannot be saved up. A connection with an overdue write
// gets none, because its server refuses all requests meanwhile.
func (l *echoLink) excuse(n int64) {
	earned, now := time.Duration(min(n, 1<<32))*(time.Second/minRate), l.server.loop.Elapsed()
	for _, c := range l.g.holding {
		if p := &c.passage; p.holds && p.lacking == l && c.overdue == 0 {
			p.excused = min(p.excused+min(earned, p.heldFor(now)), maxExcuse)
		}
	}
}
