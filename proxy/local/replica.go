package local

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
)

// This file has the replies in which a listener with `mode: replica` differs from others.

// Master is the listener whose replica another one claims to be. It is zero for all other listeners.
type Master struct {
	Host string
	Port int
}

// Master returns that of the client's listener.
func (c *Client) Master(session interface{ LocalAddr() string }) Master {
	if !c.isOnReplica() {
		return Master{}
	}
	reached, _, _ := net.SplitHostPort(session.LocalAddr())
	host, digits, _ := net.SplitHostPort(c.Listener.Settings().ReplicaOf)
	port, _ := strconv.Atoi(digits)
	return Master{cmp.Or(host, reached), port}
}

func (c *Client) isOnReplica() bool {
	return c.Listener != nil && c.Listener.Settings().ReplicaOf != ""
}

// helloRole returns the role for HELLO.
func (c *Client) helloRole() string {
	if c.isOnReplica() {
		return "replica"
	}
	return "master"
}

// replicaRole answers ROLE like a replica that is in sync.
func replicaRole(c *Call) {
	m := c.Client.Master(c.Session)
	c.array(5)
	c.bulk("slave")
	c.bulk(m.Host)
	c.integer(int64(m.Port))
	c.bulk("connected")
	c.integer(0)
}

// roleFields returns the first lines of INFO's section Replication.
func (m Master) roleFields() string {
	if m == (Master{}) {
		return "role:master\r\n"
	}
	return fmt.Sprintf("role:slave\r\nmaster_host:%s\r\nmaster_port:%d\r\nmaster_link_status:up\r\nmaster_last_io_seconds_ago:0\r\n"+
		"master_sync_in_progress:0\r\nslave_read_repl_offset:0\r\nslave_repl_offset:0\r\nslave_priority:100\r\nslave_read_only:0\r\n"+
		"replica_announced:1\r\n", m.Host, m.Port)
}
