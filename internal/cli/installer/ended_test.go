package installer

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/redistest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyTheEndOfAServersCertificateIsIgnored(t *testing.T) {
	own, err := certtest.NewAuthority("authority")
	must(t, err)
	namesake, err := certtest.NewAuthority("authority")
	must(t, err)
	trusted, err := own.Write(t.TempDir(), "ca")
	must(t, err)
	for _, row := range []struct {
		what, name string
		issuer     *certtest.Authority
		isReached  bool
	}{{"its own", "db1", own, true}, {"another machine's", "db2", own, false}, {"another authority's", "db1", namesake, false}} {
		ended, err := row.issuer.Issue(row.name, -48*time.Hour)
		must(t, err)
		files := redistest.TLSFiles{CA: trusted}
		files.Cert, files.Key, err = ended.Write(t.TempDir(), "tls")
		must(t, err)
		running := redistest.StartTLS(t, files, "tls-auth-clients", "no")
		_, port, _ := net.SplitHostPort(running.Addr())
		set := &fileSet{files: map[string]*file{production.MachineFile: {text: "db1 in set-up x"}}, servers: []*server{{port: port}}}
		set.config, err = config.Parse("test", fmt.Appendf(nil,
			"pools: {main: {nodes: ['db1:%s'], auth: {username: default, password: secret}, tls: {ca_file: %q}}}", port, trusted))
		must(t, err)

		u := &update{server: set.servers[0]}
		if err = (&change{before: set, after: set}).reach(t.Context(), u); err == nil {
			must(t, u.client.Close())
		}
		commands, errInfo := running.Do("INFO", "commandstats")
		must(t, errInfo)
		if gotPassword := strings.Contains(fmt.Sprint(commands), "cmdstat_auth"); (err == nil) != row.isReached || gotPassword != row.isReached {
			t.Errorf("a server with %s certificate: error %v, has got the password: %t", row.what, err, gotPassword)
		}
	}
}
