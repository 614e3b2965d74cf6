package driver

import "ringmain/internal/ioloop"

// Departure is what a connection knows about the leaving of its peer, and what its handler has been told. The zero value is for a
// handler that is no ioloop.Client.
type Departure struct {
	Client      ioloop.Client
	known, told peerState
}

// peerState only ever grows.
type peerState uint8

const (
	present peerState = iota
	sendsNoMore
	readsNoMore
)

// Note records that the peer has left, and whether it may still read. It reports whether Tell has news.
func (d *Departure) Note(reads bool) (isNew bool) {
	state := readsNoMore
	if reads {
		state = sendsNoMore
	}
	d.known = max(d.known, state)
	return d.Client != nil && d.known > d.told
}

// Tell calls the Client's PeerLeft if there is news.
func (d *Departure) Tell() {
	if d.Client != nil && d.known > d.told {
		d.told = d.known
		d.Client.PeerLeft(d.known == sendsNoMore)
	}
}

// Awaited reports whether the Client needs to hear of a close that is not known yet.
func (d *Departure) Awaited() bool { return d.Client != nil && d.known == present }

// DiscardsOutput reports whether the peer is known to read no more.
func (d *Departure) DiscardsOutput() bool { return d.known == readsNoMore }

// ReadsLittle is ioloop.Client.ReadsLittle for any handler.
func (d *Departure) ReadsLittle() bool { return d.Client != nil && d.Client.ReadsLittle() }
