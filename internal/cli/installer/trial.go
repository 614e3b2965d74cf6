package installer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/localserver"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
)

// patience limits each wait for a server, which may be on a slow machine.
const patience = 30 * time.Second

// ofTrial has the settings that keep a trial server away from the files and ports of the real one.
var ofTrial = map[string]string{
	"bind": "127.0.0.1", "logfile": `""`, "loglevel": "notice", "pidfile": `""`, "unixsocket": `""`, "supervised": "no", "syslog-enabled": "no",
}

// secretArguments matches a directive with a password, as a server quotes it in an error.
var secretArguments = regexp.MustCompile(`(?i)\b(requirepass|masterauth|primaryauth|user|file-pass)[ \t].*`)

// startTrial starts a server with the staged settings of another one, in an empty folder. The caller must kill it.
func (s *fileSet) startTrial(ctx context.Context, one *server) (*localserver.Server, error) {
	programs, err := localserver.Find(ctx, one.program)
	if err != nil {
		return nil, fmt.Errorf("%w: install it, or name another program in %s", err, one.unit)
	}
	if !one.hasTLS() && one.last("port") != one.port {
		return nil, fmt.Errorf("%s: ExecStart needs --port %%i, or --tls-port %%i", s.pathOf(one.unit))
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	trial, err := programs[0].Start(ctx, localserver.Options{WholeConfig: func(port int) string {
		text := fmt.Sprintf("include %q\n%s\n", one.main, one.flags)
		for name, value := range ofTrial {
			text += name + " " + value + "\n"
		}
		switch {
		case one.hasTLS():
			return text + fmt.Sprintf("port 0\ntls-port %d\n", port)
		case one.last("tls-port") != "": // otherwise, the program may not know this directive
			text += "tls-port 0\n"
		}
		return text + fmt.Sprintf("port %d\n", port)
	}})
	if failure, ok := errors.AsType[*localserver.StartError](err); ok {
		log := failure.LastLines()
		return nil, fmt.Errorf("%s does not start with %s, or with a file that it includes. Correct what it names:\n%s",
			programs[0].Title, s.pathOf(one.main[strings.LastIndexByte(one.main, '/')+1:]), secretArguments.ReplaceAllString(s.unstage(log), "$1 …"))
	}
	return trial, err
}

// poolOf returns the pool whose login a server needs, and the addresses of the node's other servers. One that no node lists is for main.
// A server of the generated quorum gets a pool with only its login and TLS.
func (s *fileSet) poolOf(one *server) (_ *config.Pool, peers []string) {
	if s.config == nil {
		return nil, nil
	}
	if s.isInQuorum(one) {
		return &config.Pool{Auth: s.quorum().Auth, Secure: s.quorum().Secure}, nil
	}
	address := s.addressOf(one)
	for _, name := range slices.Sorted(maps.Keys(s.config.Pools)) {
		for _, n := range s.config.Pools[name].Nodes {
			if servers := n.Servers(); slices.Contains(servers, address) {
				return s.config.Pools[name], slices.DeleteFunc(slices.Clone(servers), func(other string) bool { return other == address })
			}
		}
	}
	return s.config.Pools["main"], nil
}

var errNoPool = errors.New("no pool of the configuration has this server")

// connect logs in to a server as a proxy with these files would, but at the address at. The caller must close the client.
func (s *fileSet) connect(ctx context.Context, one *server, at string) (redisconn.Client, error) {
	pool, _ := s.poolOf(one)
	if pool == nil {
		return nil, errNoPool
	}
	return connect(ctx, pool, s.addressOf(one), at)
}

func connect(ctx context.Context, pool *config.Pool, address, at string) (redisconn.Client, error) {
	target, err := targetOf(pool, address, at)
	if err != nil {
		return nil, err
	}
	return logIn(ctx, target)
}

func targetOf(pool *config.Pool, address, at string) (health.Target, error) {
	diverted := *pool
	diverted.Through, diverted.Health.Timeout = map[string]string{address: at}, config.Duration(patience)
	access, err := direct.Read(direct.Real{}, "", &diverted, slog.New(slog.DiscardHandler))
	if err != nil {
		return health.Target{}, err
	}
	return access.Target(address), nil
}

func logIn(ctx context.Context, target health.Target) (redisconn.Client, error) {
	client := redisconn.New(target)
	if err := client.Info(ctx, "server").Err(); err != nil { // unlike PING, it works while a server loads
		_ = client.Close()
		return nil, err
	}
	return client, nil
}

// tryServer checks that a server starts with the folder's settings, and lets the proxy in. If it is running, it gets an update.
func (c *change) tryServer(ctx context.Context, s *server) error {
	trial, err := c.after.startTrial(ctx, s)
	if err != nil {
		return err
	}
	defer trial.Kill()
	model, err := c.after.connect(ctx, s, trial.Address)
	if errors.Is(err, errNoPool) {
		return nil
	}
	if isOutOfDate(err) {
		return fmt.Errorf("the folder's certificate for the server on port %s, or its authority, is not valid now (%w): if this machine's clock is right, "+
			`use --rotate certificates of ringmain generate production, as "If certificates have ended" in docs/machines.md shows`, s.port, err)
	}
	if err != nil {
		return fmt.Errorf("the proxy could not use the server on port %s (%w): the password and TLS in the server's files must match auth and tls of its pool or quorum", s.port, err)
	}
	defer func() { _ = model.Close() }()
	if err := c.after.checkMayVote(ctx, s, model); err != nil {
		return err
	}
	u, err := c.planUpdate(ctx, s, model)
	if err != nil || u == nil || !u.admitsOthers {
		return err
	}
	// Until their turn, the other machines have what is installed here.
	installed, _ := c.before.poolOf(s)
	if u.hasEnded { // they refuse its certificate already, so only their password can be lost
		wanted, _ := c.after.poolOf(s)
		installed = new(*installed)
		installed.Secure = wanted.Secure
	}
	others, err := connect(ctx, installed, c.before.addressOf(s), trial.Address)
	if err != nil {
		u.harms = append(u.harms, fmt.Errorf("the other proxies would lose the server on port %s (%w): change passwords and TLS in steps, "+
			"with --rotate or --tls of ringmain generate production", s.port, err))
		return nil
	}
	return others.Close()
}
