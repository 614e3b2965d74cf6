package direct

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
)

// Feature is something that Ringmain only does on a server that lets it.
type Feature struct {
	// Name is "" if the feature is only worth mentioning where it does not work.
	Name string
	// Without says what happens if the server lacks a part of it. "" means that the pool cannot use the server.
	Without string
	// tries has a harmless use of each command, in which KEY stands for a key that does not exist, and ID for no client. A last word after
	// ! is part of the error with which a server that permits the command answers. After | comes a command that will do instead.
	tries []string
	// queued is like tries, for commands that must not be executed.
	queued  []string
	applies func(*config.Config, *config.Pool) bool // nil: to all pools
}

// The fence needs more than its commands, see tryFence.
const (
	Fence        = "fence"
	withoutFence = "a write that was answered UNCERTAIN may be executed after newer ones"
)

// features has every command that Ringmain sends on its own, except BGREWRITEAOF, which has no harmless form.
var features = []Feature{
	{Name: Fence, Without: withoutFence,
		tries: []string{"CLIENT SETNAME " + peers.ReaderName, "CLIENT ID", "CLIENT KILL ID ID", "INFO server"}},
	{Name: "keys", Without: "clients get errors for the commands and keys that the account lacks",
		tries: []string{"GET KEY", "SET KEY 1 XX", "BLPOP KEY 0.01 !not an integer"}}, // Redis 5 only takes whole seconds
	{Name: "pubsub", Without: "clients get errors for the channels that the account lacks", tries: []string{"PUBLISH KEY 1"}},
	{Name: "health", Without: "a server that loads its data counts as up", tries: []string{"PING"}},
	{Name: "blocking", Without: "CLIENT UNBLOCK fails, and blocked clients are disconnected in a move or if the token of the login expires",
		tries: []string{"CLIENT UNBLOCK ID"}},
	{Name: "scripts", Without: "scripts fail", tries: []string{"EVAL " + TrialScript + " 0"}},
	{Without: "EVALSHA can fail with NOSCRIPT", queued: []string{"SCRIPT LOAD invalid"}},
	{Without: "commands of modules and of newer servers count as unknown", tries: []string{"COMMAND INFO get"}},
	{Name: "tracking", Without: "CLIENT TRACKING and the near cache do not work", tries: []string{"CLIENT TRACKING OFF"}},
	{Without: "the near cache does not work", tries: []string{"PTTL KEY"},
		applies: func(_ *config.Config, p *config.Pool) bool { return len(p.NearCache.Keys) > 0 }},
	{Without: "a reload cannot look for other proxies and for leftovers", tries: []string{"CLIENT LIST TYPE master", "SCAN 0"},
		applies: func(_ *config.Config, p *config.Pool) bool { return !p.IsManaged() && !p.ByCluster() }},

	{tries: []string{"CLUSTER INFO", "CLUSTER SHARDS | CLUSTER SLOTS"}, applies: isCluster},
	{Without: "commands can fail while hash slots move", tries: []string{"CLUSTER NODES", "ASKING"}, applies: isCluster},

	{Name: "managed", applies: isManaged,
		tries: []string{"CLIENT LIST TYPE master", "SCAN 0", "DBSIZE", "GET KEY", "EXISTS KEY", "SET KEY 1 XX", "UNLINK KEY"}},
	{Without: "a delayed ringmain clean may delete new values", tries: []string{"WATCH KEY"}, applies: isManaged},
	{Without: "a blocked XREAD with $ or + cannot go on after a move or an outage", tries: []string{"XREVRANGE KEY + -", "TIME"},
		applies: isManaged},
	{Name: "rerouting", tries: []string{"EVAL " + TrialScript + " 0"},
		applies: func(c *config.Config, p *config.Pool) bool {
			return p.Reroutes() || p.IsManaged() && c.Topology.Shared()
		}},
	{queued: []string{"FLUSHDB " + invalid, "FLUSHALL " + invalid},
		applies: func(_ *config.Config, p *config.Pool) bool { return p.Reroutes() }},
	{Without: "a server that pauses writes stays in use", queued: withKey("HDEL", "0"),
		applies: func(_ *config.Config, p *config.Pool) bool { return p.Reroutes() }},
	{Without: "a server that returns is emptied",
		queued:  slices.Concat(withKey("HSET HSETNX", "a b"), withKey("HGET HSCAN MOVE", "0")),
		applies: func(c *config.Config, p *config.Pool) bool { return p.Reroutes() && c.Topology.Shared() }},
	{Without: "commands can wait a second longer for a reroute",
		queued:  slices.Concat(withKey("HSET", "a b"), withKey("HGET HSCAN HDEL", "0"), withKey("HLEN", "")),
		applies: func(c *config.Config, p *config.Pool) bool { return p.Reroutes() && c.Topology.Shared() }},
	{Without: "ringmain adopt and a move to a Redis Cluster cannot empty a server", queued: []string{"FLUSHALL " + invalid},
		applies: isDurable},
	{Without: "a change may part keys that clients of other proxies use together", applies: isDurable,
		tries: []string{"SCRIPT EXISTS KEY"}},
	{Without: "a node with replicas does not count its writes, so it may need an operator after all its servers have restarted",
		queued:  []string{"EVAL " + TrialScript + " 0", "EVALSHA " + invalid + " 0", "INCR KEY", "PERSIST KEY"},
		applies: func(_ *config.Config, p *config.Pool) bool { return p.Replicates() }},
	{Without: "each proxy reads the whole plan four times a second", tries: []string{"GETRANGE KEY 0 0"},
		applies: func(c *config.Config, p *config.Pool) bool { return p.IsManaged() && c.Topology.Shared() }},
	{Without: "only database 0 can be used, and FLUSHDB and FLUSHALL fail", tries: []string{"SELECT 0"}, applies: isDurable},

	{Without: "a returning server gets no values from the others", applies: func(_ *config.Config, p *config.Pool) bool { return p.Reroutes() },
		tries: []string{"MEMORY USAGE KEY", "PTTL KEY", "DUMP KEY", "RESTORE KEY 0 invalid !payload", "TIME"}},

	{Name: "moves", Without: "keys cannot move with their servers", applies: movesKeys,
		tries: []string{"HELLO 2", "PING", "CLIENT TRACKING OFF", "TYPE KEY", "MEMORY USAGE KEY", "PTTL KEY", "DUMP KEY",
			"RESTORE KEY 0 invalid !payload", "TIME"}},
	{Without: "large keys, and keys between different versions, cannot move", applies: movesKeys,
		queued: slices.Concat(withKey("STRLEN LLEN SCARD HLEN ZCARD XLEN", ""),
			withKey("SSCAN HSCAN ZSCAN APPEND RPUSH SADD PEXPIREAT", "0"),
			withKey("GETRANGE LRANGE HSET ZADD XRANGE", "0 0"), withKey("XADD", "0 a b"), withKey("XSETID", "0"),
			withKey("XPENDING", "g"), withKey("XCLAIM", "g c 0 0"),
			[]string{"XINFO STREAM KEY", "XINFO GROUPS KEY", "XINFO CONSUMERS KEY g"},
			[]string{"XGROUP CREATE KEY g 0", "XGROUP CREATECONSUMER KEY g c", "XGROUP DESTROY KEY g"})},
	{Without: "functions cannot move", applies: movesKeys,
		queued: []string{"FUNCTION LIST", "FUNCTION LOAD invalid", "FUNCTION DELETE KEY"}},
	{Without: "ringmain rehome fails at large keys, between different versions, and at keys that exist", applies: isDurable,
		queued: slices.Concat(withKey("PEXPIRE SMISMEMBER HMGET ZMSCORE", "0"), []string{"PERSIST KEY", "RENAMENX KEY KEY"})},
	{Without: "a move does not wait for a snapshot of the keys that it has copied",
		tries: []string{"CONFIG GET save"}, queued: []string{"BGSAVE " + invalid},
		applies: func(c *config.Config, p *config.Pool) bool { return isDurable(c, p) && movesKeys(c, p) }},

	{Name: "settings", Without: "CONFIG SET fails",
		tries:   []string{"CONFIG GET timeout", "CONFIG SET ringmain-absent 1 !ringmain-absent"},
		applies: func(_ *config.Config, p *config.Pool) bool { return p.AllowConfigSet }},
	{Name: "RESP3", Without: "clients must use RESP2, and CLIENT TRACKING and the near cache do not work", tries: []string{"HELLO 3"}},
	// This is last, because the server may refuse only EXEC.
	{Name: "transactions", Without: "transactions fail", tries: []string{"MULTI", "EXEC"}},
}

// invalid is an argument with which a command fails, should a server execute it instead of queueing it.
const invalid = "ringmain-check"

func isCluster(_ *config.Config, p *config.Pool) bool { return p.ByCluster() }
func isManaged(_ *config.Config, p *config.Pool) bool { return p.IsManaged() }
func isDurable(_ *config.Config, p *config.Pool) bool { return p.IsManaged() && !p.Reroutes() }
func movesKeys(_ *config.Config, p *config.Pool) bool { return p.IsManaged() && !p.Moves.Forgets() }

// TrialScript is what TryFeatures evaluates. It stays among the server's scripts.
const TrialScript = "return"

// NoClient is the id of a connection that no server has.
const NoClient = "2251799813685248"

// Lack is a Feature that does not work on a server.
type Lack struct {
	Feature
	// Missing has the commands that the server refuses, or the properties that it lacks.
	Missing []string
}

// TryFeatures tries the features that a pool of a configuration uses on the server at an address. It changes no data. It returns the
// names of those that work, and the others.
func (a *Access) TryFeatures(ctx context.Context, cfg *config.Config, address string) (works []string, lacks []Lack, err error) {
	err = a.Do(ctx, address, func(client redisconn.Client) error {
		for _, f := range features {
			if f.applies != nil && !f.applies(cfg, a.Config) {
				continue
			}
			missing, err := refused(ctx, client, f.tries)
			if err == nil {
				var more []string
				more, err = a.refusedInQueue(ctx, address, f.queued)
				missing = append(missing, more...)
			}
			if f.Name == Fence && err == nil && missing == nil {
				missing, err = a.tryFence(ctx, client, address)
			}
			if f.Name == Fence && a.Config.IsManaged() {
				f.Without = ""
			}
			switch {
			case err != nil:
				return err
			case missing != nil:
				lacks = append(lacks, Lack{f, missing})
			case f.Name != "":
				works = append(works, f.Name)
			}
		}
		return nil
	})
	return works, lacks, err
}

// refused returns the names of the commands that a server lacks or forbids. tries is as in Feature.
func refused(ctx context.Context, client redisconn.Client, tries []string) (names []string, _ error) {
	for _, try := range tries {
		try, expected, _ := strings.Cut(try, " !")
		try, instead, hasOther := strings.Cut(try, " | ")
		name, args := parseTry(try)
		err := client.Do(ctx, args...).Err()
		if hasOther && isRefusal(err) {
			_, args = parseTry(instead)
			err = client.Do(ctx, args...).Err()
		}
		switch {
		case err == nil, err == redis.Nil, name == "EXEC" && names != nil:
		case !isRefusal(err):
			return nil, err
		case expected != "" && strings.Contains(err.Error(), expected) && !strings.Contains(err.Error(), "unknown command"):
		case IsUnsupported(err):
			names = append(names, name)
		case servererr.KindOf(err.Error()).IsGeneric(): // errors with codes of their own, such as MOVED and READONLY, come after the ACL
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return names, nil
}

// containers are the commands in features that have subcommands.
var containers = []string{"CLIENT", "CLUSTER", "COMMAND", "CONFIG", "FUNCTION", "MEMORY", "SCRIPT", "XGROUP", "XINFO"}

// parseTry returns the name of the command in a try, and its request.
func parseTry(try string) (name string, args []any) {
	words := strings.Fields(try)
	name = words[0]
	if slices.Contains(containers, name) {
		name += " " + words[1]
	}
	for i, word := range words {
		switch last := i == len(words)-1; {
		case word == "KEY":
			word = config.Reserved + "absent"
		case word == "ID" && last && i > 1:
			word = NoClient
		}
		args = append(args, word)
	}
	return name, args
}

// tryFence kills a second connection, like the fence. It returns what the server lacks for this.
func (a *Access) tryFence(ctx context.Context, client redisconn.Client, address string) (missing []string, _ error) {
	info, err := client.Info(ctx, "server").Result()
	if err != nil || serverinfo.Info(info).RunID() == "" {
		return []string{"run_id"}, err
	}
	err = a.Do(ctx, address, func(victim redisconn.Client) error {
		id, err := victim.ClientID(ctx).Result()
		if err != nil {
			return err
		}
		if killed, err := client.ClientKillByFilter(ctx, "ID", strconv.FormatInt(id, 10)).Result(); err != nil && !isRefusal(err) {
			return err
		} else if killed != 1 {
			missing = []string{"a CLIENT KILL that closes connections"}
		}
		return nil
	})
	return missing, err
}

// ProcessesAt returns the run ids of the servers at some other addresses for the same name, without duplicates. It leaves out those that
// do not answer within the given time.
func (a *Access) ProcessesAt(ctx context.Context, address string, others []string, within time.Duration) []string {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	ids := make([]string, len(others))
	Each(a.World, others, func(i int) {
		own, pool := *a, *a.Config
		own.Config, pool.Through = &pool, map[string]string{address: others[i]}
		ids[i] = own.Process(ctx, address).RunID
	})
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return id == "" })
}

// ACL returns the command that makes an account with all that Ringmain and its clients need on the servers of a pool, except for the
// password. It permits no other administration, but the account for a pool with replicas could give itself any.
func ACL(p *config.Pool) string {
	rules := "+client|kill +client|list +client|unblock +role +config|get +bgsave +lastsave"
	if p.IsManaged() {
		rules += " +bgrewriteaof"
	}
	if isDurable(nil, p) {
		rules += " +sync +replconf" // for ringmain backup
	}
	if p.AllowConfigSet || p.Replicates() {
		rules += " +config|set"
	}
	if p.Replicates() {
		rules += " +replicaof +acl|setuser +acl|deluser +acl|dryrun +config|rewrite"
	}
	name := p.Auth.Username
	switch {
	case name == "":
		name = "ringmain"
	case strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\'' }):
		name = strconv.Quote(name)
	}
	return fmt.Sprintf("ACL SETUSER %s on >PASSWORD ~* &* +@all -@admin %s", name, rules)
}
