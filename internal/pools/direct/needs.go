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
)

// Feature is something that Ringmain only does on a server that lets it.
type Feature struct {
	Name string
	// Without says what happens if the server lacks a part of it. "" means that the pool cannot use the server.
	Without string
	// tries has a harmless use of each command, in which KEY stands for a key that does not exist, and ID for no client. A last word after
	// ! is part of the error with which a server that permits the command answers.
	tries   []string
	applies func(*config.Config, *config.Pool) bool // nil: to all pools
}

// The fence needs more than its commands, see tryFence.
const (
	Fence        = "fence"
	withoutFence = "a write that was answered UNCERTAIN may be executed after newer ones"
)

var features = []Feature{
	{Fence, withoutFence, []string{"CLIENT SETNAME ringmain-follower", "CLIENT ID", "CLIENT KILL ID ID", "INFO server"}, nil},
	{"keys", "clients get errors for the commands and keys that the account lacks", []string{"GET KEY", "SET KEY 1 XX", "BLPOP KEY 0.01"}, nil},
	{"pubsub", "clients get errors for the channels that the account lacks", []string{"PUBLISH KEY 1"}, nil},
	{"health", "a server that loads its data counts as up", []string{"PING"}, nil},
	{"blocking", "CLIENT UNBLOCK fails, and a blocking command fails if the token of its login expires", []string{"CLIENT UNBLOCK ID"}, nil},
	{"scripts", "scripts fail", []string{"EVAL return 0"}, nil},
	{"tracking", "CLIENT TRACKING and the near cache do not work", []string{"CLIENT TRACKING OFF"}, nil},
	{"managed", "", []string{"CLIENT LIST TYPE master", "SCAN 0", "DBSIZE", "GET KEY", "EXISTS KEY", "SET KEY 1 XX", "UNLINK KEY"},
		func(_ *config.Config, p *config.Pool) bool { return p.IsManaged() }},
	{"rerouting", "", []string{"EVAL return 0"}, func(c *config.Config, p *config.Pool) bool {
		return p.Reroutes() || p.IsManaged() && c.Topology.Shared()
	}},
	{"moves", "keys cannot move with their servers", []string{"HELLO 2", "CLIENT TRACKING OFF", "TYPE KEY", "MEMORY USAGE KEY", "PTTL KEY", "DUMP KEY", "RESTORE KEY 0 invalid !payload", "TIME"},
		func(_ *config.Config, p *config.Pool) bool { return p.IsManaged() && !p.Moves.Forgets() }},
	{"settings", "CONFIG SET fails", []string{"CONFIG GET timeout", "CONFIG SET ringmain-absent 1 !ringmain-absent"},
		func(_ *config.Config, p *config.Pool) bool { return p.AllowConfigSet }},
	{"RESP3", "clients must use RESP2, and CLIENT TRACKING and the near cache do not work", []string{"HELLO 3"}, nil},
	{"transactions", "transactions fail", []string{"MULTI", "EXEC"}, nil}, // last, because the server may refuse only EXEC
}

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
	err = a.Do(ctx, address, func(client *redis.Client) error {
		for _, f := range features {
			if f.applies != nil && !f.applies(cfg, a.Config) {
				continue
			}
			missing, err := refused(ctx, client, f.tries)
			if f.Name == Fence && err == nil && missing == nil {
				missing, err = a.tryFence(ctx, client, address)
			}
			if f.Name == Fence && a.Config.IsManaged() {
				f.Without = ""
			}
			switch {
			case err != nil:
				return err
			case missing == nil:
				works = append(works, f.Name)
			default:
				lacks = append(lacks, Lack{f, missing})
			}
		}
		return nil
	})
	return works, lacks, err
}

// refused returns the names of the commands that a server lacks or forbids. tries is as in Feature.
func refused(ctx context.Context, client *redis.Client, tries []string) (names []string, _ error) {
	for _, try := range tries {
		try, expected, _ := strings.Cut(try, " !")
		words := strings.Fields(try)
		args, name := []any{}, words[0]
		if name == "CLIENT" || name == "MEMORY" || name == "CONFIG" {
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
		switch err := client.Do(ctx, args...).Err(); {
		case err == nil, err == redis.Nil, name == "EXEC" && names != nil:
		case !isRefusal(err):
			return nil, err
		case expected != "" && strings.Contains(err.Error(), expected) && !strings.Contains(err.Error(), "unknown command"):
		case IsUnsupported(err):
			names = append(names, name)
		case strings.HasPrefix(err.Error(), "ERR "): // errors with codes of their own, such as MOVED and READONLY, come after the ACL
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return names, nil
}

// tryFence kills a second connection, like the fence. It returns what the server lacks for this.
func (a *Access) tryFence(ctx context.Context, client *redis.Client, address string) (missing []string, _ error) {
	info, err := client.Info(ctx, "server").Result()
	if err != nil || InfoField(info, "run_id") == "" {
		return []string{"run_id"}, err
	}
	err = a.Do(ctx, address, func(victim *redis.Client) error {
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
// password. It permits no other administration.
func ACL(p *config.Pool) string {
	rules := "+client|kill +client|list +client|unblock +role +config|get"
	if p.IsManaged() && !p.Reroutes() || p.Managed && p.ByCluster() {
		rules += " +bgsave"
	}
	if p.AllowConfigSet {
		rules += " +config|set"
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
