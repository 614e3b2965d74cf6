package integration

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestMemberOnANetworkAddressStartsOncePlainRaftIsAccepted(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	s, dir := startRedis(t, 1)[0], t.TempDir()
	client, member, file := redistest.FreeAddress(t), redistest.FreeAddress(t), filepath.Join(dir, "config.yaml")
	_, port, err := net.SplitHostPort(member)
	succeed(t, err)
	succeed(t, os.WriteFile(file, fmt.Appendf(nil, `listeners: [{address: '%s'}]
admin: {address: '%s'}
topology: {store: raft, raft: {address: '%s', listen: '0.0.0.0:%s', members: ['%[3]s'], data: '%[5]s'}}
pools: {main: {managed: true, nodes: [{name: a, address: '%s'}]}}
`, client, redistest.FreeAddress(t), member, port, filepath.Join(dir, "data"), s.Addr()), 0o600))

	for _, command := range [][]string{{"check", "--servers"}, {"serve"}} {
		_, ended := launch(t, nil, append(command, "--config", file)...)
		eventually(t, "the process ends", func() bool { return len(ended) > 0 })
		if out := <-ended; !strings.Contains(out, "RINGMAIN_ACCEPT=plain_raft") || !strings.Contains(out, "exit status") {
			t.Fatalf("%s must fail, and name the acceptance:\n%s", command, out)
		}
	}
	launch(t, map[string]string{"RINGMAIN_ACCEPT": "plain_raft"}, "--config", file)
	eventually(t, "the member serves", func() bool { return servesKeys(client) })
}
