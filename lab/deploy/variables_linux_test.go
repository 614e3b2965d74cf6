package deploy

import (
	"os"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/redistest"
)

func TestImageServesThreeServersWithTLSAndAPasswordFromVariablesAlone(t *testing.T) {
	succeed := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	mustImage(t)
	ca, err := certtest.NewAuthority("ca")
	succeed(err)
	issued, err := ca.Issue("redis", time.Hour)
	succeed(err)
	var files redistest.TLSFiles
	files.Cert, files.Key, err = issued.Write(t.TempDir(), "redis")
	succeed(err)
	files.CA, err = ca.Write(t.TempDir(), "ca")
	succeed(err)
	var servers []*redistest.Server
	var urls []string
	for range 3 {
		s := redistest.StartTLS(t, files, "tls-auth-clients", "no", "requirepass", "hunter2,")
		servers, urls = append(servers, s.Server), append(urls, "rediss://:hunter2%2C@"+s.Addr()+"/0")
	}
	listen, admin, image := redistest.FreeAddress(t), redistest.FreeAddress(t), mustImage(t).config.Config
	w := workload{uid: 65532, gid: 65532, stop: testTimeout,
		env: map[string]string{"RINGMAIN_NODES": strings.Join(urls, ","), "RINGMAIN_LISTEN": listen, "RINGMAIN_ADMIN": admin,
			"RINGMAIN_ALLOW_OPEN": "true"}}
	tree := unpackTree(t, w)
	succeed(os.WriteFile(tree+"/etc/ssl/certs/ca-certificates.crt", ca.PEM(), 0o444)) // in place of a public CA
	c := run(t, tree, w, image.Cmd...)
	c.eventually(t, "it is ready", testTimeout, func() error { return get(admin, "/readyz", nil) })
	c.checkIsolation(t, w)
	serves(t, listen, servers)
	if code := run(t, tree, w, image.Healthcheck.Test[2:]...).wait(t, testTimeout); code != 0 {
		t.Errorf("the health check returns %d", code)
	}
	ends(t, c, w)
	if strings.Contains(c.said(), "hunter2") {
		t.Error("the log has the password")
	}
}
