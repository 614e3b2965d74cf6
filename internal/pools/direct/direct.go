// Package direct talks to the servers of a pool on connections of its own, beside those of the event loops.
package direct

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/discovery"
	"ringmain/internal/pace"
	"ringmain/internal/redisconn"
	"ringmain/internal/scan"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/internal/topology"
)

// Access says how to connect to the servers of a pool. It is immutable.
type Access struct {
	World        World
	Config       *config.Pool
	Certificates *credentials.Certificates // nil if the pool does not use TLS
	Sentinels    *credentials.Certificates // nil if its sentinels do not
	Primaries    *discovery.Directory      // nil unless the pool is managed, and has Sentinel
	Aliases      *Aliases                  // may be nil; all versions of an Access share it
	// Login has the passwords. If it is nil, only those in Config are used.
	Login      *credentials.Login
	ClientName string

	pool        string
	own         map[string]Endpoint // the entries of addresses, by config.NormalAddress; see At
	ofSentinels bool
}

// Read returns an Access with all fields but Login and ClientName. It fails if the certificates cannot be read.
func Read(w World, pool string, cfg *config.Pool, log *slog.Logger) (a *Access, err error) {
	a = &Access{World: w, Config: cfg, pool: pool}
	if cfg.Secure.On {
		a.Certificates, err = credentials.ReadCertificates("pools."+pool+".tls", cfg.Secure.Files(), log, credentials.ForServers)
	}
	if t := &cfg.Sentinel.Secure; t.On && err == nil {
		a.Sentinels, err = credentials.ReadCertificates("pools."+pool+".sentinel.tls", t.Files(), log, credentials.ForServers)
	}
	if cfg.BySentinel() && cfg.IsManaged() {
		a.Primaries = discovery.NewDirectory(a.SentinelSettings(log))
	}
	if err != nil {
		return nil, err
	}
	return a.WithAddresses(cfg, log)
}

// Of is Read for a command that does not log.
func Of(cfg *config.Config, pool string) (*Access, error) {
	return Read(Real{}, pool, cfg.Pools[pool], slog.New(slog.DiscardHandler))
}

// Target returns the settings for a connection to the server at an address.
func (a *Access) Target(address string) health.Target {
	address = a.Aliases.Of(address)
	e := a.At(address)
	account := e.Account()
	t := health.Target{
		Username: account.Username, Password: account.Password, NextPassword: account.NextPassword,
		TLS: e.tlsFor(address), OptionalTLS: e.Secure.Optional, ClientName: a.ClientName, Timeout: time.Duration(a.Config.Health.Timeout),
	}
	if e.login != nil {
		t.NextPassword = e.login.NextInFile
	}
	t.Network, t.Address = health.SplitAddress(cmp.Or(a.Config.Through[address], address))
	t.Dial = a.World.Dialer(t)
	if _, ok := config.MasterAt(address); ok {
		a.throughSentinels(&t, address)
	}
	return t
}

// Do calls f with a client for the server at an address, and returns its result. When ctx ends, pending commands fail at once.
func (a *Access) Do(ctx context.Context, address string, f func(redisconn.Client) error) error {
	client := redisconn.New(a.Target(address))
	end := func() { _ = client.Close() }
	defer end()
	defer a.World.AfterFunc(ctx, end)()
	return f(client)
}

// Words executes a command on the server at an address, and returns the strings in its reply, separated by spaces.
func (a *Access) Words(ctx context.Context, address string, command ...string) (text string, err error) {
	var args []any
	for _, word := range command {
		args = append(args, word)
	}
	err = a.Do(ctx, address, func(client redisconn.Client) error {
		reply, err := client.Do(ctx, args...).Result()
		if list, isArray := reply.([]any); isArray {
			text = fmt.Sprintln(list...)
		} else {
			text = fmt.Sprint(reply)
		}
		return err
	})
	if err != nil {
		return "", fmt.Errorf("%s: %w", command[0], err)
	}
	return text, nil
}

// IsFinalRefusal reports whether a server has replied with an error that does not pass by itself. Hosted servers have many of them.
func IsFinalRefusal(err error) bool {
	var reply redis.Error
	if !errors.As(err, &reply) || servererr.IsLoginFailure(err) {
		return false
	}
	kind := servererr.KindOf(reply.Error())
	return !kind.IsNotReady() && kind != servererr.TooManyClients
}

// Process asks the server at an address for its process. It waits for about health.timeout. The result is empty if the server
// does not tell.
func (a *Access) Process(ctx context.Context, address string) (p topology.Process) {
	_ = a.Do(ctx, address, func(client redisconn.Client) error {
		info, err := client.Info(ctx).Result() // older servers accept only one section
		if err == nil {
			p = topology.ReadProcess(info)
		}
		return err
	})
	return p
}

const (
	// Page is the number of keys for each SCAN.
	Page = 1000
	// maxAsked is how many servers Each asks at the same time.
	maxAsked = 32
)

// Each calls f with the index of each server, for several servers at the same time.
func Each[S any](w pace.World, servers []S, f func(i int)) {
	var taken atomic.Int64
	work := pace.Group{World: w}
	for range min(len(servers), maxAsked) {
		work.Go(func() {
			for n := int(taken.Add(1)); n <= len(servers); n = int(taken.Add(1)) {
				f(n - 1)
			}
		})
	}
	work.Wait()
}

// Databases returns the numbers of a server's databases, but leaves out empty databases.
func Databases(ctx context.Context, client redisconn.Commands) (list []int, err error) {
	info, err := client.Info(ctx, "keyspace").Result()
	for database := range serverinfo.Info(info).Databases() {
		list = append(list, database.Number)
	}
	return list, err
}

// Scan returns the pages of SCAN in a database. match can be "".
func Scan(ctx context.Context, client redisconn.Client, database int, match string) iter.Seq2[scan.Page, error] {
	return scan.Pages(0, func(cursor uint64) ([]string, uint64, error) { return ScanPage(ctx, client, database, cursor, match) })
}

// ScanPage executes one SCAN in a database. match can be "".
func ScanPage(ctx context.Context, client redisconn.Client, database int, cursor uint64, match string) (keys []string, next uint64, err error) {
	var page *redis.ScanCmd
	if err := InDatabase(ctx, client, database, func(p redis.Pipeliner) { page = p.Scan(ctx, cursor, match, Page) }); err != nil {
		return nil, 0, err
	}
	return page.Result()
}

// HasOnlyOwnKeys reports whether a database has no keys but Ringmain's own.
func HasOnlyOwnKeys(ctx context.Context, client redisconn.Client, database int) (bool, error) {
	for page, err := range Scan(ctx, client, database, "") {
		if err != nil || slices.ContainsFunc(page.Keys, func(key string) bool { return !strings.HasPrefix(key, config.Reserved) }) {
			return false, err
		}
	}
	return true, nil
}

// InDatabase executes a pipeline in a database, and returns the first error. A client must use database 0 before all others.
func InDatabase(ctx context.Context, client redisconn.Client, database int, add func(redis.Pipeliner)) error {
	_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
		if database != 0 {
			p.Do(ctx, "SELECT", database)
		}
		add(p)
		return nil
	})
	return err
}
