package preflight

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state/traits"
	"ringmain/internal/topology/coordination"
	"ringmain/resp"
)

const (
	// maxMonitorBytes is after how many bytes MONITOR is given up, because it slows a busy server down.
	maxMonitorBytes = 256 << 20
	// maxOwnAddresses limits the connections of Ringmain that watchMonitor keeps track of.
	maxOwnAddresses = 100_000
)

// watchMonitor listens with MONITOR on the server at an address, for at most a time. It returns the address of the first application that
// uses data there, or "". client is another connection to that server. No key or value is kept.
func watchMonitor(ctx context.Context, a *direct.Access, address string, client redisconn.Client, limit time.Duration) (string, error) {
	// Before Redis 7, MONITOR leaves out CLIENT SETNAME, so only CLIENT LIST shows that a new connection is Ringmain's.
	hidesNames := traits.IsRedisBefore(serverinfo.Info(client.Info(ctx, "server").Val()).Release(), "7.0")
	own := ownAddresses{}
	if err := own.addListed(ctx, client); err != nil { // those that end right after MONITOR has begun
		return "", err
	}
	target := a.Target(address)
	conn, err := target.Connect(ctx)
	if err != nil {
		return "", err
	}
	listening, cancel := a.World.WithTimeout(ctx, limit)
	defer cancel()
	end := func() { _ = conn.Close() }
	defer end()
	defer a.World.AfterFunc(listening, end)()

	commands := [][]string{{"CLIENT", "SETNAME", peers.ReaderName}, {"MONITOR"}}
	if target.Password != nil && target.Password() != "" {
		commands = append([][]string{{"AUTH", cmp.Or(target.Username, "default"), target.Password()}}, commands...)
	}
	lines := monitorReader{Reader: bufio.NewReaderSize(conn, 64<<10)}
	for _, command := range commands {
		if _, err := conn.Write(resp.AppendCommand(nil, command...)); err != nil {
			return "", err
		}
		if reply, err := lines.next(); err != nil || !strings.HasPrefix(reply, "+OK") {
			return "", errors.New("the server refuses " + command[0])
		}
	}
	if err := own.addListed(ctx, client); err != nil {
		return "", err
	}
	for {
		line, err := lines.next()
		switch {
		case listening.Err() != nil:
			return "", ctx.Err()
		case err != nil:
			return "", err
		}
		from := own.applicationIn(line)
		if from == "" || hidesNames && mayBeOwnVisit(line) {
			continue
		}
		if !hidesNames || own.addListed(ctx, client) != nil || !own[from] {
			return from, nil
		}
	}
}

// mayBeOwnVisit reports whether a line of MONITOR has a command of the connections that Ringmain closes before they can be listed.
// None of these reads or writes a value of an application.
func mayBeOwnVisit(line string) bool {
	_, words, _ := strings.Cut(line, `] "`)
	name, arguments, _ := strings.Cut(words, `" "`)
	return strings.EqualFold(name, "script") || strings.EqualFold(name, "scan") || strings.HasPrefix(arguments, config.Reserved)
}

// monitorReader reads the lines of MONITOR.
type monitorReader struct {
	*bufio.Reader
	total int // bytes
}

// next returns the beginning of the next line.
func (r *monitorReader) next() (head string, _ error) {
	const enough = 256
	for r.total < maxMonitorBytes {
		part, err := r.ReadSlice('\n')
		if r.total += len(part); head == "" {
			head = string(part[:min(len(part), enough)])
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return head, err
		}
	}
	return "", errors.New("the server is too busy for MONITOR")
}

// ownAddresses has the connections to a server that are not from applications.
type ownAddresses map[string]bool

func (own ownAddresses) addListed(ctx context.Context, client redisconn.Client) error {
	list, err := client.ClientList(ctx).Result()
	for c := range serverinfo.Clients(list) {
		if coordination.IsInfrastructure(c) {
			own[c.Address] = true
		}
		if coordination.IsInfrastructure(c) && strings.Contains(c.Flags, "U") { // MONITOR has one name for all clients of a Unix socket
			own["unix:"+strings.TrimSuffix(c.Address, ":0")] = true
		}
	}
	return err
}

// applicationIn takes a line such as +1700000000.1 [0 10.0.0.7:51234] "get" "k". It returns the address if an application uses data.
func (own ownAddresses) applicationIn(line string) string {
	_, rest, _ := strings.Cut(line, " [")
	origin, words, isWhole := strings.Cut(rest, `] "`)
	_, address, _ := strings.Cut(origin, " ")
	name, _, _ := strings.Cut(words, `"`)
	newName, isRenaming := strings.CutPrefix(strings.ToLower(words), `client" "setname" "`)
	switch {
	case !isWhole, address == "lua", own[address]:
	case isRenaming && peers.Parse(newName).IsOurs() && len(own) < maxOwnAddresses:
		own[address] = true
	case coordination.UsesData(name):
		return address
	}
	return ""
}
