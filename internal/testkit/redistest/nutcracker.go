package redistest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// Nutcracker runs twemproxy until the end of the test. servers are addresses such as host:port, or "host:port:weight name" as
// in twemproxy's configuration. moreSettings has further settings, each as a name followed by its value, such as "hash_tag",
// `"{}"`.
func Nutcracker(t testing.TB, servers []string, distribution, hash string, moreSettings ...string) *Server {
	t.Helper()
	tier.All(t, "needs twemproxy")
	p, err := Twemproxy(servers, distribution, hash, moreSettings...)
	if err != nil {
		t.Fatal(err)
	}
	return StartProgram(t, p)
}

// Twemproxy returns the Program that Nutcracker runs.
func Twemproxy(servers []string, distribution, hash string, moreSettings ...string) (Program, error) {
	return TwemproxyOf(TwemproxyPool{
		Name: "main", Distribution: distribution, Hash: hash, Servers: servers, More: moreSettings,
	})
}

// TwemproxyPool is a pool in twemproxy's configuration.
type TwemproxyPool struct {
	// Name is the name of the pool. No other pool has the same name.
	Name string
	// Listen is host:port, or the path of a Unix socket.
	Listen             string
	Distribution, Hash string
	// Servers are addresses: host:port, or "host:port:weight" or "/path:weight" as in twemproxy's configuration. Only
	// addresses with a weight may be followed by " name".
	Servers []string
	// More has further settings, each as a name followed by its value, such as "hash_tag", `"{}"`.
	More []string
}

// TwemproxySocket returns the address (unix:/path) of a pool. s must run a Program that TwemproxyOf has returned. The last
// pool has no socket, and its address is s.Addr.
func (s *Server) TwemproxySocket(pool string) string {
	return "unix:" + filepath.Join(s.dir, pool+".sock")
}

// TwemproxyOf returns a Program that runs twemproxy with several pools. The last pool listens on the server's port, and the
// other pools listen on Unix sockets. TwemproxyOf ignores the field Listen of the pools.
func TwemproxyOf(pools ...TwemproxyPool) (Program, error) {
	if err := checkTwemproxyPools(pools); err != nil {
		return Program{}, err
	}
	pools = slices.Clone(pools)
	args := func(port int, dir string) ([]string, error) {
		stats, err := freePort()
		if err != nil {
			return nil, err
		}
		for i := range pools {
			pools[i].Listen = filepath.Join(dir, pools[i].Name+".sock")
		}
		pools[len(pools)-1].Listen = fmt.Sprintf("127.0.0.1:%d", port)
		file := filepath.Join(dir, "nutcracker.yml")
		if err := os.WriteFile(file, []byte(TwemproxyConfig(pools)), 0o600); err != nil {
			return nil, err
		}
		return []string{"-c", file, "-a", "127.0.0.1", "-s", strconv.Itoa(stats), "-v", "4"}, nil
	}
	return Program{
		Name: "nutcracker", Path: "nutcracker",
		Missing: "nutcracker (twemproxy) not found: run `make deps`",
		Args:    args, Ready: twemproxyAnswers,
	}, nil
}

// twemproxyAnswers returns nil once the twemproxy at addr replies to PING, if only to ask for a password. An open port is not
// enough: twemproxy opens its pools one by one, sorted by their names, and only replies when all are open.
func twemproxyAnswers(ctx context.Context, addr string) error {
	err := AnswersPing(ctx, addr)
	if errors.As(err, new(Error)) {
		return nil
	}
	return err
}

// checkTwemproxyPools returns an error if a pool has no servers, or a setting without a value.
func checkTwemproxyPools(pools []TwemproxyPool) error {
	if len(pools) == 0 {
		return errors.New("twemproxy needs a pool")
	}
	for _, p := range pools {
		if len(p.Servers) == 0 {
			return errors.New("twemproxy needs a server")
		}
		if len(p.More)%2 != 0 {
			return errors.New("twemproxy settings are names and values, one each")
		}
	}
	return nil
}

// TwemproxyConfig returns the text of nutcracker.yml.
func TwemproxyConfig(pools []TwemproxyPool) string {
	var b strings.Builder
	for _, p := range pools {
		fmt.Fprintf(&b, "%s:\n  listen: %s\n  redis: true\n", p.Name, p.Listen)
		fmt.Fprintf(&b, "  distribution: %s\n  hash: %s\n", p.Distribution, p.Hash)
		for i := 0; i < len(p.More); i += 2 {
			fmt.Fprintf(&b, "  %s: %s\n", p.More[i], p.More[i+1])
		}
		b.WriteString("  servers:\n")
		for _, s := range p.Servers {
			if strings.Count(s, ":") == 1 && !strings.HasPrefix(s, "/") {
				s += ":1"
			}
			fmt.Fprintf(&b, "  - %s\n", s)
		}
	}
	return b.String()
}
