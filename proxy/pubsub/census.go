package pubsub

import (
	"bytes"

	"github.com/tidwall/redcon"

	"ringmain/resp"
)

// censusSize is how many channels a census should have at most.
const censusSize = 64

// CensusBytes is about how many bytes each channel adds to the requests of a census, besides its name.
const CensusBytes = 1 << 10

// census counts the subscribers of channels, at all proxies and directly on the servers. It adds up the servers' own
// numbers and their tallies.
type census struct {
	kind    Kind
	names   [][]byte
	totals  []subscribers // by name
	servers int64         // that have answered
}

// subscribers has the numbers of one channel.
type subscribers struct {
	tallied int64 // clients of proxies. Each server knows them all, unless it lacks a connection, so this is the highest tally.
	others  int64 // subscriptions without a tally, on all servers together
	fewest  int64 // the same, on the server that has the fewest
}

// newCensus returns a census of channels or shard channels. It keeps names.
func newCensus(kind Kind, names [][]byte) *census {
	return &census{kind: kind, names: names, totals: make([]subscribers, len(names))}
}

// requests returns what to send to each server, in this order.
func (c *census) requests() [][]byte {
	words := func(sub string) [][]byte { return [][]byte{[]byte("PUBSUB"), []byte(sub)} }
	var requests [][]byte
	args := words("NUMSUB")
	if c.kind == Shard { // tallies are ordinary channels, which have no hash slot
		requests = append(requests, resp.AppendCommand(nil, append(words("SHARDNUMSUB"), c.names...)...))
	} else {
		args = append(args, c.names...)
	}
	for _, name := range c.names {
		stem := tallyStem(c.kind, name)
		for i := range tallyDigits {
			args = append(args, []byte(tallyChannel(stem, i)))
		}
	}
	return append(requests, resp.AppendCommand(nil, args...))
}

// add counts one server. replies are its replies to requests, joined. If they are not the expected lists, add counts
// nothing and returns false.
func (c *census) add(replies []byte) bool {
	numbers, ok := readNumbers(replies)
	if !ok || len(numbers) != len(c.names)*(1+tallyDigits) {
		return false
	}
	for i := range c.totals {
		tally := numbers[len(c.names)+i*tallyDigits:][:tallyDigits]
		var clients int64
		for bit, loops := range tally[1:] {
			clients += loops << bit
		}
		others := max(0, numbers[i]-tally[0]-tally[1])
		t := &c.totals[i]
		t.tallied, t.others = max(t.tallied, clients), t.others+others
		if c.servers == 0 || others < t.fewest {
			t.fewest = others
		}
	}
	c.servers++
	return true
}

// maxNumber bounds the numbers from servers, so that no sum overflows.
const maxNumber = 1 << 31

// readNumbers returns the numbers in replies to PUBSUB NUMSUB and SHARDNUMSUB.
func readNumbers(b []byte) (numbers []int64, ok bool) {
	for len(b) > 0 {
		var n int
		if n, b, ok = resp.ArrayHeader(b); !ok {
			return nil, false
		}
		for i := range n {
			element, rest, err := resp.Element(b)
			if b = rest; err != nil {
				return nil, false
			}
			if i%2 == 0 { // a name
				continue
			}
			number, ok := resp.Integer(element)
			if !ok || number < 0 || number > maxNumber {
				return nil, false
			}
			numbers = append(numbers, number)
		}
	}
	return numbers, true
}

// appendNumbers appends each channel and its number of subscribers, as in the reply to PUBSUB NUMSUB.
func (c *census) appendNumbers(dst []byte, counts *Counts, pool int32) []byte {
	for i, name := range c.names {
		dst = redcon.AppendInt(redcon.AppendBulk(dst, name), c.subscribers(i, counts, pool))
	}
	return dst
}

// subscribers returns the number of subscribers of channel i. counts and pool supply the clients of this process that
// are in no tally.
func (c *census) subscribers(i int, counts *Counts, pool int32) int64 {
	if bytes.HasPrefix(c.names[i], []byte(tallyPrefix)) {
		return 0
	}
	t := c.totals[i]
	clients, own := counts.Untallied(pool, c.kind, c.names[i])
	others := t.others - int64(own)
	if own > 0 {
		// The servers refuse tallies, so they probably refuse those of other proxies, too. Each of their loops is
		// subscribed on every server, but counts once.
		others -= (c.servers - 1) * max(0, t.fewest-int64(own)/c.servers)
	}
	return t.tallied + int64(clients) + max(0, others)
}
