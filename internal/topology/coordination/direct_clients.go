package coordination

import (
	"slices"
	"strings"

	"ringmain/internal/peers"
	"ringmain/internal/serverinfo"
)

// This file tells the applications that use a server past Ringmain from its replicas, its monitoring, and Ringmain itself.

var (
	// watchingCommands use no keys. Monitoring and the agents of providers send them.
	watchingCommands = []string{
		"acl", "bgrewriteaof", "bgsave", "client", "cluster", "command", "commandlog", "config", "dbsize", "echo", "info", "lastsave",
		"latency", "memory", "module", "monitor", "ping", "psync", "pubsub", "quit", "replconf", "role", "slowlog", "sync", "time",
	}
	// openingCommands prepare a connection. CLIENT LIST shows NULL before the first command.
	openingCommands = []string{"null", "auth", "hello", "select", "client|setname", "client|setinfo", "client|maint_notifications"}
)

const (
	// openingSeconds is how long a connection can need to get its name, or to send its first real command. After that, one that has
	// only been opened is a spare in an application's pool.
	openingSeconds = 2
	// watchingSeconds is the longest pause of a monitor. Applications also send PING or INFO, but only when they connect.
	watchingSeconds = 310
)

// UsesData reports whether a command is one that only applications send. name is as in CLIENT LIST, such as get or client|list.
func UsesData(name string) bool {
	name, _, _ = strings.Cut(strings.ToLower(name), "|")
	return !slices.Contains(watchingCommands, name) && !slices.Contains(openingCommands, name)
}

// IsInfrastructure reports whether a connection is from Ringmain, a Sentinel, a replica or MONITOR.
func IsInfrastructure(c serverinfo.Client) bool {
	return peers.Parse(c.Name).Kind != peers.Foreign || strings.ContainsAny(c.Flags, "SMO")
}

// DirectClientsIn returns the connections of applications in a reply to CLIENT LIST. That only shows the latest command of each, so
// those in an earlier result still count after a PING. earlier may be nil.
func DirectClientsIn(clientList string, earlier []serverinfo.Client) (found []serverinfo.Client) {
	known := map[[2]string]bool{}
	for _, c := range earlier {
		known[[2]string{c.ID, c.Address}] = !isOpening(c)
	}
	for c := range serverinfo.Clients(clientList) {
		if !IsInfrastructure(c) && (known[[2]string{c.ID, c.Address}] || isApplication(c)) {
			found = append(found, c)
		}
	}
	return found
}

// MayHideUse reports whether the latest command of a connection is one with which applications test it between their other commands.
func MayHideUse(c serverinfo.Client) bool {
	return !IsInfrastructure(c) && slices.Contains([]string{"ping", "echo"}, strings.ToLower(c.Command))
}

func isOpening(c serverinfo.Client) bool {
	mayBeSetName := c.Command == "client" && c.Name != "" // before Redis 7, the list has no subcommands
	return mayBeSetName || slices.Contains(openingCommands, strings.ToLower(c.Command))
}

func isApplication(c serverinfo.Client) bool {
	switch {
	case c.Subscribes, strings.ContainsAny(c.Flags, "bxt"): // blocked, in a transaction, or tracking
		return true
	case isOpening(c):
		return c.Idle >= openingSeconds
	}
	return UsesData(c.Command) || c.Idle > watchingSeconds
}
