package backend

// Protocol returns the version of RESP that the connection uses.
func (d *Dedicated) Protocol() int { return d.conn.protocol }

// Database returns the database that the connection has selected.
func (d *Dedicated) Database() int { return d.conn.database }

// Switched must be called when the server has accepted the holder's HELLO or SELECT, so that Server.Drain finds the connection.
func (d *Dedicated) Switched(protocol, database int) {
	d.conn.protocol = protocol
	d.conn.database = database
}
