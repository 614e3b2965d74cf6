package redistest

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// SocketName is the value of the option "unixsocket" that Server.UnixAddr expects.
const SocketName = "redis.sock"

// UnixAddr returns the address of the server's Unix socket, unix:/path. It requires a redis-server with the options
// "unixsocket", SocketName.
func (s *Server) UnixAddr() string { return "unix:" + filepath.Join(s.dir, SocketName) }

// Addr6 returns the IPv6 address of a redis-server with the options "bind", "127.0.0.1 ::1".
func (s *Server) Addr6() string { return net.JoinHostPort("::1", strconv.Itoa(s.port)) }

// Start runs a Redis server until the end of the test. The environment variable RINGMAIN_REDIS selects the program (see
// Variable). options has the name of each option, followed by its value as in redis.conf: "appendonly", "yes", "appendfsync",
// "always". By default, the server persists nothing. An error ends the test.
func Start(t testing.TB, options ...string) *Server {
	t.Helper()
	p, err := Redis(options...)
	if err != nil {
		t.Fatal(err)
	}
	return StartProgram(t, p)
}

// StartProgram is like Launch, but closes the server at the end of the test, and shows its log if the test has failed.
func StartProgram(t testing.TB, p Program) *Server {
	t.Helper()
	s, err := Launch(p)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of %s at %s:\n%s", p.Name, s.Addr(), s.Log())
		}
		s.Close()
	})
	return s
}

// Redis returns the Program of the server that the environment variable RINGMAIN_REDIS selects (see Variable). options are as in
// Start.
func Redis(options ...string) (Program, error) {
	if len(options)%2 != 0 {
		return Program{}, errors.New("redis options are names and values, one each")
	}
	password := ""
	for i := 0; i < len(options); i += 2 {
		if options[i] == "requirepass" {
			password = options[i+1]
		}
	}
	args := func(port int, dir string) ([]string, error) {
		a := []string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir,
			"--daemonize", "no", "--save", "", "--appendonly", "no"}
		for i := 0; i < len(options); i += 2 {
			a = append(a, "--"+options[i])
			a = append(a, optionValue(options[i], options[i+1])...)
		}
		return a, nil
	}
	path, missing := ServerPath()
	return Program{
		Name: "redis-server", Path: path, Missing: missing,
		Args:     args,
		Password: password,
		Ready: func(ctx context.Context, addr string) error {
			return ping(ctx, addr, password)
		},
	}, nil
}

// optionValue returns the arguments for the value of an option. For some options, redis-server expects each word of the value as
// an argument of its own.
func optionValue(name, value string) []string {
	switch name {
	case "save", "client-output-buffer-limit", "bind", "user", "rename-command", "replicaof":
		if words := strings.Fields(value); len(words) > 0 {
			return words
		}
	}
	return []string{value}
}

// ping returns nil if the server answers PING. While the server is loading its data, ping returns an error.
func ping(ctx context.Context, addr, password string) error {
	deadline, _ := ctx.Deadline()
	c, err := Dial(addr, time.Until(deadline))
	if err != nil {
		return err
	}
	defer c.Close()
	if password != "" {
		if _, err := c.Do("AUTH", password); err != nil {
			return err
		}
	}
	_, err = c.Do("PING")
	return err
}
