package command

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

// realServer is a raw connection to a redis-server that only this test uses.
type realServer struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

// startRealServer starts the redis-server that RINGMAIN_REDIS selects.
func startRealServer(t *testing.T) *realServer {
	t.Helper()
	conn, err := net.Dial("tcp", redistest.Start(t).Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(60 * time.Second))
	return &realServer{t, conn, bufio.NewReader(conn)}
}

// startRedis70 starts a real server for tests that need Redis 7.0. Other versions describe the same commands
// differently.
func startRedis70(t *testing.T) *realServer {
	t.Helper()
	redistest.NeedRedis70(t)
	return startRealServer(t)
}

// do sends a request and returns the reply, byte for byte.
func (s *realServer) do(args ...string) string {
	s.t.Helper()
	req := fmt.Sprintf("*%d\r\n", len(args))
	for _, a := range args {
		req += fmt.Sprintf("$%d\r\n%s\r\n", len(a), a)
	}
	if _, err := io.WriteString(s.conn, req); err != nil {
		s.t.Fatal(err)
	}
	var reply strings.Builder
	s.frame(&reply)
	return reply.String()
}

// frame copies one reply from the connection.
func (s *realServer) frame(to *strings.Builder) {
	line, err := s.in.ReadString('\n')
	if err != nil {
		s.t.Fatal(err)
	}
	to.WriteString(line)
	n, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
	switch line[0] {
	case '$', '=':
		if n >= 0 {
			io.CopyN(to, s.in, int64(n)+2)
		}
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		for ; n > 0; n-- {
			s.frame(to)
		}
	}
}

// commands returns the names of all commands and subcommands of the server.
func (s *realServer) commands() []string {
	var names []string
	var walk func(list []any)
	walk = func(list []any) {
		for _, c := range list {
			info := c.([]any) // the ten fields of COMMAND INFO: the first is the name, the last are the subcommands
			names = append(names, info[0].(string))
			walk(info[9].([]any))
		}
	}
	walk(parse(s.do("COMMAND")).([]any))
	return names
}

// parse converts a reply to strings, ints, and slices for all aggregates.
func parse(reply string) any {
	v, _ := parseNext(reply)
	return v
}

// parseNext parses the first reply in a text, and returns the rest.
func parseNext(in string) (v any, rest string) {
	line, rest, _ := strings.Cut(in, "\r\n")
	n, _ := strconv.Atoi(line[1:])
	switch line[0] {
	case '$', '=':
		if n < 0 {
			return nil, rest
		}
		return rest[:n], rest[n+2:]
	case ':':
		return n, rest
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		list := make([]any, max(n, 0))
		for i := range list {
			list[i], rest = parseNext(rest)
		}
		return list, rest
	}
	return line[1:], rest
}

// version returns the server's version as a number; see versionNumber.
func (s *realServer) version() int {
	_, after, _ := strings.Cut(s.do("INFO", "server"), "redis_version:")
	v, _, _ := strings.Cut(after, "\r")
	return versionNumber(v)
}

// versionNumber converts a version to a number: "7.0.15" to 7000015. It returns -1 if the
// version is invalid.
func versionNumber(v string) int {
	n := 0
	for part := range strings.SplitSeq(v, ".") {
		i, err := strconv.Atoi(part)
		if err != nil {
			return -1
		}
		n = n*1000 + i
	}
	return n
}

// bulks returns the elements of a reply that is an array of bulk strings.
func bulks(reply string) []string {
	var out []string
	lines := strings.Split(reply, "\r\n")
	for i, line := range lines {
		if strings.HasPrefix(line, "$") && i+1 < len(lines) {
			out = append(out, lines[i+1])
		}
	}
	return out
}
