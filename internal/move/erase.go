package move

import "ringmain/internal/remote/erase"

// eraseCopies queues the deletion of keys in a database of a taker. The caller must take the reply with expectErased.
func (c *Copier) eraseCopies(taker *party, database int, keys ...string) {
	send := func(args ...string) error {
		taker.sendIn(database, args...)
		return nil
	}
	if err := (erase.Server{Durable: c.job.Lossless, Send: send}).Keys(erase.Copied, keys...); err != nil {
		taker.stop(err)
	}
}

// expectErased takes the reply to eraseCopies.
func (p *party) expectErased() { p.expect(erase.Command) }
