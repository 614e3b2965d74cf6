package backup

import (
	"bufio"
	"bytes"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/internal/move"
	"ringmain/resp"
)

// This file answers the connections that begin with move.FileGreeting.

// maxRequest limits their commands, in bytes.
const maxRequest = 4 << 10

// gathering is a connection that, while isOn is set, puts writes off until the next read. TLS would wake the proxy for each 16 KiB of a
// page. Only one goroutine may then use it.
type gathering struct {
	net.Conn
	isOn   bool
	unsent []byte
}

// Write implements io.Writer.
func (c *gathering) Write(p []byte) (int, error) {
	if !c.isOn {
		return c.Conn.Write(p)
	}
	if c.unsent = append(c.unsent, p...); len(c.unsent) < pageBytes {
		return len(p), nil
	}
	return len(p), c.flush()
}

// Read implements io.Reader.
func (c *gathering) Read(p []byte) (int, error) {
	if err := c.flush(); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c *gathering) flush() (err error) {
	if len(c.unsent) > 0 {
		_, err = c.Conn.Write(c.unsent)
		c.unsent = c.unsent[:0]
	}
	return err
}

// isGreeted reports whether a connection begins so. It waits for no more bytes than it needs to tell.
func isGreeted(in *bufio.Reader) bool {
	want := fmt.Appendf(nil, "*3\r\n$%d\r\n%s\r\n", len(move.FileGreeting), move.FileGreeting)
	for n := range want {
		if got, _ := in.Peek(n + 1); !bytes.Equal(got, want[:n+1]) {
			return false
		}
	}
	return true
}

// serveFile answers until the connection ends, or a command is invalid. The buffer of in must have maxRequest bytes.
func (g *Gate) serveFile(in *bufio.Reader, out io.Writer, file *offered) {
	pages := &pager{file: file}
	var reply []byte
	for isFirst := true; ; isFirst = false {
		args, err := readCommand(in)
		switch {
		case err != nil:
		case isFirst:
			reply, err = g.greet(args, file)
		case len(args) == 2 && args[0] == "PING":
			reply = redcon.AppendBulkString(reply[:0], args[1])
		case len(args) == 4 && (args[0] == move.FileNames || args[0] == move.FileValues):
			reply = appendPage(reply[:0], pages, args)
		default:
			return
		}
		if err != nil {
			return
		}
		if _, err := out.Write(reply); err != nil {
			return
		}
	}
}

func readCommand(in *bufio.Reader) (args []string, _ error) {
	limits := resp.Limits{Request: maxRequest, Arguments: 4, Bulk: maxRequest, Inline: maxRequest}
	var parser resp.Parser
	var request resp.Request
	for seen := 0; ; {
		input, err := in.Peek(max(seen+1, in.Buffered()))
		if err != nil {
			return nil, err
		}
		length, err := parser.Next(input, &limits, &request)
		if err != nil {
			return nil, err
		}
		if seen = len(input); length > 0 {
			for _, arg := range request.Args {
				args = append(args, string(arg))
			}
			_, err = in.Discard(length)
			return args, err
		}
	}
}

// greet checks the password, notes the pool's encodings, and returns the facts about a file.
func (g *Gate) greet(args []string, file *offered) (reply []byte, _ error) {
	var encodings move.Encodings
	if len(args) != 3 || subtle.ConstantTimeCompare([]byte(args[1]), []byte(g.password)) != 1 ||
		json.Unmarshal([]byte(args[2]), &encodings) != nil || !encodings.IsValid() {
		return nil, errors.New("the greeting is invalid")
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.loader.encodings = encodings
	facts := file.facts
	facts.Overdrafts = g.overdrafts
	text, err := json.Marshal(facts)
	return redcon.AppendBulk(nil, text), err
}

func appendPage(reply []byte, pages *pager, args []string) []byte {
	database, badDatabase := strconv.Atoi(args[1])
	cursor, badCursor := strconv.ParseInt(args[2], 10, 64)
	count, badCount := strconv.ParseUint(args[3], 10, 16)
	if errors.Join(badDatabase, badCursor, badCount) != nil || count == 0 {
		return redcon.AppendError(reply, "the request for a page is invalid")
	}
	next, keys, err := pages.read(database, cursor, int(count), args[0] == move.FileValues)
	if err != nil {
		return redcon.AppendError(reply, err.Error())
	}
	return redcon.AppendBulk(redcon.AppendBulkInt(redcon.AppendArray(reply, 2), next), keys)
}
