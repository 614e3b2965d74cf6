package integration

import (
	"regexp"
	"strings"
	"syscall"
	"testing"
)

func TestReloadIsRefusedIfItsSettingsWouldLoseAServer(t *testing.T) {
	t.Parallel()
	certs := newTestCerts(t)
	list := startGuarded(t, certs, "of-pool", 2)
	list[0].turnTLSOn()
	list[1].Kill()
	nodes := nodesAt(list[0].Server, list[1].Server)
	d := startPassThrough(t, nodes, poolLogin, certs.requiredTLS())
	for cause, settings := range map[string][]string{
		"it expects TLS":         {poolLogin},
		"TLS fails":              {poolLogin, newTestCerts(t).optionalTLS()},
		"it asks for a password": {certs.requiredTLS()},
		"it rejects the user":    {"auth: {username: nobody, password: of-pool}", certs.requiredTLS()},
	} {
		d.settings = settings
		d.edit(nodes)
		want := list[0].Addr() + " is in use, and would be lost: " + cause
		d.refuses(want, "reload")
		if out, _ := d.runWithin(testTimeout, "plan"); !strings.Contains(out, want) {
			t.Errorf("the plan lacks %q:\n%s", want, out)
		}
	}
	d.settings = []string{"auth: {password_file: '" + fileWithSecret(t, "not-yet") + "'}", certs.requiredTLS()}
	d.edit(nodes)
	d.prints("reloaded", "reload") // only this process remembers the earlier password
	succeed(t, syscall.Kill(d.Pid(), syscall.SIGUSR2))
	eventually(t, "the upgrade is refused", func() bool {
		return regexp.MustCompile(`upgrade.*would be lost`).MatchString(d.Log())
	})
}
