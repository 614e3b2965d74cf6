package admin

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestRequestsWithALoginAreRefusedAndNotRepeated(t *testing.T) {
	for _, server := range []string{"redis://:hunter2@a:1", "redis://a:1?pass_word=hunter2", "me:hunter2@a:1", "a:1,password=hunter2"} {
		for _, path := range []string{
			"nodes/a/failover?to=*", "nodes/a/failover?from=*", "rehome?from=*", "nodes/*/drain",
			"servers/a/move?address=*", "servers/a/replicas?replica=b:1&replica=*", "servers/*/add?address=a:1",
		} {
			a, log := newOperatedAdmin(&fakeOperator{}, rightToken)
			a.opt.MayHaveLogin = config.MayHaveLogin
			w := postChange(a, "/api/pools/main/"+strings.Replace(path, "*", url.QueryEscape(server), 1), "Bearer "+rightToken)
			if said := w.Body.String() + log.String(); w.Code != http.StatusBadRequest || strings.Contains(said, "hunter2") {
				t.Errorf("%s with %s: %d %s", path, server, w.Code, said)
			}
		}
	}
}

func TestNamesAndSocketsMayHaveAnAtSign(t *testing.T) {
	a, _ := newOperatedAdmin(&fakeOperator{}, rightToken)
	a.opt.MayHaveLogin = config.MayHaveLogin
	if w := postChange(a, "/api/pools/main/servers/cache@eu/add?address=unix:///run/redis@1.sock", "Bearer "+rightToken); w.Code != http.StatusOK {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
