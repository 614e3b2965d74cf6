package quorums

import (
	"bufio"
	"context"
	"errors"
	"syscall"
	"time"

	"ringmain/health"
	"ringmain/internal/consensus/voting"
	"ringmain/resp"
)

// oldServerTimeout limits the connection to a server of an earlier quorum, and then its reply.
const oldServerTimeout = 2 * time.Second

// oldServerState is what a Restore knows about such a server.
type oldServerState int

const (
	oldServerIsGone oldServerState = iota // it is stopped, or has no identity
	oldServerIsSilent
	oldServerRuns
)

// askOldServer never logs in, because the address is from a file, and may be somebody else's by now. So whatever listens there counts as
// running, unless it shows that it has no identity.
func askOldServer(ctx context.Context, address string) oldServerState {
	t := health.Target{Timeout: oldServerTimeout}
	t.Network, t.Address = health.SplitAddress(address)
	conn, err := t.Connect(ctx)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		return oldServerIsGone
	case err != nil:
		return oldServerIsSilent
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(oldServerTimeout)) // only fails with the connection
	_, _ = conn.Write(resp.AppendCommand(nil, "EXISTS", voting.IdentityKey))
	if line, _ := bufio.NewReader(conn).ReadSlice('\n'); string(line) == ":0\r\n" {
		return oldServerIsGone
	}
	return oldServerRuns
}
