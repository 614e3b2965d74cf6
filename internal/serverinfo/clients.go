package serverinfo

import (
	"iter"
	"strconv"
	"strings"
)

// Client is a connection in the reply to CLIENT LIST. Fields that the server leaves out are empty.
type Client struct {
	ID, Address, Name, Database, Flags string
	LocalAddress                       string // the server's end
	Subscribes                         bool   // to a channel, pattern or shard channel
	Idle                               int    // seconds since its last command
	Command                            string // its last one, such as get or client|list
	Input                              uint64 // bytes of requests that the server has read, but not executed
	User                               string // its account
	AwaitsSocket                       bool   // the server has output for it that its socket does not take yet
}

// Clients yields the connections in the reply to CLIENT LIST.
func Clients(list string) iter.Seq[Client] {
	return func(yield func(Client) bool) {
		for line := range strings.Lines(list) {
			if c := readClient(line); c != (Client{}) && !yield(c) {
				return
			}
		}
	}
}

func readClient(line string) (c Client) {
	for field := range strings.FieldsSeq(line) {
		switch name, value, _ := strings.Cut(field, "="); name {
		case "id":
			c.ID = value
		case "addr":
			c.Address = value
		case "laddr":
			c.LocalAddress = value
		case "name":
			c.Name = value
		case "db":
			c.Database = value
		case "flags":
			c.Flags = value
		case "cmd":
			c.Command = value
		case "user":
			c.User = value
		case "events":
			c.AwaitsSocket = strings.Contains(value, "w")
		case "idle":
			c.Idle, _ = strconv.Atoi(value) // 0 if it is no number
		case "qbuf", "argv-mem":
			n, _ := strconv.ParseUint(value, 10, 32) // 0 if it is no number
			c.Input += n
		case "sub", "psub", "ssub":
			c.Subscribes = c.Subscribes || value != "0"
		}
	}
	return c
}
