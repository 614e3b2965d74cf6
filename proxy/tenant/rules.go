package tenant

import (
	"strings"

	"ringmain/internal/command"
)

// rule says how accounts with a key_prefix can use a command. The zero value refuses the command.
type rule struct {
	rewrite rewrite
	reply   Kind
}

// rules are indexed by command.Command.ID. Commands that are not in the command table are refused,
// since they might use keys that they do not declare.
var rules = func() []rule {
	list := make([]rule, command.Unlisted()+1)
	set := func(name string, r rule) {
		if c := command.ByName([]byte(name)); c != nil {
			list[c.ID()] = r
		}
	}
	for c := range command.All() {
		setDefaultRule(list, c)
		for sub := range c.Subcommands() {
			setDefaultRule(list, sub)
		}
	}
	for _, name := range keylessCommands {
		set(name, rule{noKeys, AsIs})
	}
	for name, r := range specialCommands {
		set(name, r)
	}
	for _, name := range refusedCommands {
		set(name, rule{})
	}
	return list
}()

// setDefaultRule sets the rule of a command if the command table certainly has the positions of all its keys. This is not
// certain for commands of modules, and for newer commands if the table does not list their options.
func setDefaultRule(list []rule, c *command.Command) {
	if len(c.Keys) == 0 || c.Flags&command.Module != 0 || c.Untested && strings.Contains(c.Args, "argument") {
		return
	}
	for i := range c.Keys {
		if s := &c.Keys[i]; s.Flags&command.KeyIncomplete != 0 || s.Find == command.FindUnknown {
			return
		}
	}
	list[c.ID()] = rule{tableKeys, AsIs}
}

// keylessCommands have no keys, and their replies contain no keys of other accounts.
var keylessCommands = []string{
	"acl|cat", "acl|help", "acl|whoami", "asking", "auth",
	"client|caching", "client|getname", "client|getredir", "client|help", "client|id", "client|info", "client|kill", "client|list",
	"client|no-evict", "client|no-touch", "client|reply", "client|setinfo", "client|setname", "client|trackinginfo",
	"client|unblock",
	"cluster|help", "cluster|info", "cluster|keyslot", "cluster|links", "cluster|myid", "cluster|myshardid", "cluster|nodes",
	"cluster|replicas", "cluster|shards", "cluster|slaves", "cluster|slots",
	"command", "command|count", "command|docs", "command|getkeys", "command|getkeysandflags", "command|help", "command|info",
	"command|list", "config|get", "config|help", "discard", "echo", "exec", "hello", "info", "latency|help", "lolwut", "memory|help", "multi",
	"object|help", "ping", "pubsub|help", "quit", "readonly", "readwrite", "reset", "ringmain|explain", "ringmain|help", "ringmain|hotkeys", "role",
	"select", "slowlog|help", "time", "unwatch", "wait", "waitaof", "xgroup|help", "xinfo|help",
}

// specialCommands need rules of their own, for one of these reasons: their keys are not where the command table says,
// their replies or errors contain keys, they have channels, or they work on all keys of the account.
var specialCommands = map[string]rule{
	"scan":    {scan, Page},
	"keys":    {patterns(1), Keys},
	"sort":    {sort, AsIs},
	"sort_ro": {sort, AsIs},

	"blpop": {tableKeys, First}, "brpop": {tableKeys, First}, "bzpopmin": {tableKeys, First}, "bzpopmax": {tableKeys, First},
	"lmpop": {tableKeys, First}, "blmpop": {tableKeys, First}, "zmpop": {tableKeys, First}, "bzmpop": {tableKeys, First},

	"xread": {tableKeys, Streams}, "xreadgroup": {tableKeys, Streams},
	// Their errors contain keys.
	"xautoclaim": {tableKeys, Errors}, "xclaim": {tableKeys, Errors}, "xpending": {tableKeys, Errors}, "xsetid": {tableKeys, Errors},
	"xgroup|create": {tableKeys, Errors}, "xgroup|createconsumer": {tableKeys, Errors}, "xgroup|delconsumer": {tableKeys, Errors},
	"xgroup|destroy": {tableKeys, Errors}, "xgroup|setid": {tableKeys, Errors},
	"xinfo|consumers": {tableKeys, Errors}, "xinfo|groups": {tableKeys, Errors}, "xinfo|stream": {tableKeys, Errors},

	"publish":   {channels(1, 1), AsIs},
	"subscribe": {channels(1, unlimited), AsIs}, "unsubscribe": {channels(1, unlimited), AsIs},
	"ssubscribe": {channels(1, unlimited), AsIs}, "sunsubscribe": {channels(1, unlimited), AsIs},
	"psubscribe": {patterns(1), AsIs}, "punsubscribe": {patterns(1), AsIs},
	"pubsub|channels": {channelList, Keys}, "pubsub|shardchannels": {channelList, Keys},
	"pubsub|numsub": {channels(2, unlimited), Pairs}, "pubsub|shardnumsub": {channels(2, unlimited), Pairs},

	"dbsize": {noKeys, AsIs}, "randomkey": {noKeys, AsIs}, // the session counts keys with SCAN
	"client|tracking": {noKeys, Errors}, // the session adds the account's prefix to the prefixes in the command
}

// refusedCommands have keys at known positions, but are refused nevertheless. Scripts can use undeclared keys. MIGRATE and
// MOVE put keys on other servers or in other databases. The rest are internal commands of Redis.
var refusedCommands = []string{
	"eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro",
	"migrate", "move", "restore-asking", "pfdebug",
}
