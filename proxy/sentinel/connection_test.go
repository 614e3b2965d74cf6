package sentinel

import (
	"strings"
	"testing"

	"ringmain/proxy/local"
)

func TestClientSeesOnlyItsOwnConnection(t *testing.T) {
	f, id := newFixture(local.ListenerSettings{}), int64(0)
	f.budget.NextID = func() int64 { id++; return id }
	f.connect()
	c := f.connect()
	c.do("CLIENT SETINFO lib-name tool")
	if list := c.do("CLIENT LIST"); strings.Count(list, "id=") != 1 || !strings.Contains(list, "id=2 ") || !strings.Contains(list, " lib-name=tool ") {
		t.Errorf("CLIENT LIST returns %q", list)
	}
	expect(t, "the other one by its id", c.do("CLIENT LIST ID 1"), "$0\r\n\r\n")
	expect(t, "a redirection to the other one", c.do("CLIENT TRACKING ON REDIRECT 1"), "-"+local.ErrNoTarget+"\r\n")
	expect(t, "a redirection to itself", c.do("CLIENT TRACKING ON REDIRECT 2\r\nCLIENT GETREDIR"), "+OK\r\n:2\r\n")
	expect(t, "an unknown attribute", c.do("CLIENT SETINFO colour red"), "-ERR Unrecognized option 'colour'\r\n")
}

func TestValkeyNamesGetTheSameReplies(t *testing.T) {
	c := newFixture(local.ListenerSettings{}).connect()
	for valkey, redis := range map[string]string{
		"PRIMARY main": "MASTER main", "PRIMARIES": "MASTERS", "GET-PRIMARY-ADDR-BY-NAME main": "GET-MASTER-ADDR-BY-NAME main",
	} {
		expect(t, valkey, c.do("SENTINEL "+valkey), c.do("SENTINEL "+redis))
	}
}

func TestHelpListsWhatIsNotRefused(t *testing.T) {
	c := newFixture(local.ListenerSettings{}).connect()
	for name, container := range commands {
		if container.subcommands == nil {
			continue
		}
		help := c.do(name + " HELP")
		for word, h := range container.subcommands {
			if isListed := strings.Contains(help, "\n+"+strings.ToUpper(word)+"\r"); isListed != (h.run != nil) {
				t.Errorf("%s HELP lists %s: %v", name, word, isListed)
			}
		}
	}
}
