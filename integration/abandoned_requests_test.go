package integration

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"testing"

	"ringmain/internal/admin/progress"
	"ringmain/internal/testkit/redistest"
)

// awaitingAdoption returns how many of the first servers of a proxy stay out of use until an operator runs ringmain adopt.
func awaitingAdoption(t *testing.T, address string, servers int) (n int) {
	t.Helper()
	for i := range servers {
		if awaitsAdoption(t, address, nodeName(i)) {
			n++
		}
	}
	return n
}

// An operator gives up on adopt --empty while no server can be used.
func TestAbandonedAdoptionDeletesNothingLater(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	for _, s := range list {
		executeOn(t, s, []string{"SET", "key", "kept"}, []string{"ACL", "SETUSER", "default", "-get"})
	}
	r := start(t, servers(list...), rerouting(patient), withAdminToken)
	ctx, giveUp := context.WithTimeout(t.Context(), testTimeout)
	defer giveUp()
	// The first report of progress shows that Ringmain has the request.
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error {
		giveUp()
		return nil
	}})
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://%s/api/pools/main/adopt?empty=true", r.admin[0]), nil)
	succeed(t, err)
	request.Header.Set("Authorization", "Bearer a-token")
	request.Header.Set(progress.Header, "true")
	if response, err := http.DefaultClient.Do(request); err == nil {
		_ = response.Body.Close()
		t.Fatalf("the request has ended with %s", response.Status)
	}
	eventually(t, "Ringmain has noticed that the operator is gone", func() bool { return r.log.contains("request of an operator") })
	for _, s := range list {
		executeOn(t, s, []string{"ACL", "SETUSER", "default", "+get"})
	}
	// The third server is the owner of the key, and only needs an adoption if the pool has begun without it.
	eventually(t, "two servers wait for ringmain adopt", func() bool { return awaitingAdoption(t, r.addr, 2) == 2 })
	newOperator(t, r).must("adopt", "main")
	for _, s := range list {
		if r.log.contains("server is emptied", s.Addr()) {
			t.Errorf("%s was emptied", s.Addr())
		}
	}
}

// The store has the requests of two proxies that were killed while there was no coordinator. The first has an earlier version.
func TestCoordinatorDoesNotExecuteAbandonedRequests(t *testing.T) {
	t.Parallel()
	list, etcd := startRedis(t, 4), redistest.StartEtcd(t)
	const orders = `[{"id":"1","action":"change list","server":0,"change":{"action":"remove","name":"d"}},` +
		`{"id":"2","action":"drain","server":1,"node":"b","beat":7}]`
	body, err := json.Marshal(map[string]string{
		"key": base64.StdEncoding.EncodeToString([]byte("ringmain/orders/main")), "value": base64.StdEncoding.EncodeToString([]byte(orders)),
	})
	succeed(t, err)
	response, err := http.Post("http://"+etcd.Addr()+"/v3/kv/put", "application/json", strings.NewReader(string(body)))
	succeed(t, err)
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatal(response.Status)
	}
	first := start(t, servers(list...), rerouting(patient), inFleet(etcd), withAdminToken)
	eventually(t, "all keys are served", func() bool { return refusals(t, first.Addr()) == 0 })
	o := newOperator(t, start(t, servers(list...), rerouting(patient), inFleet(etcd), withAdminToken))
	if out, _ := o.run("adopt", "main"); !strings.Contains(out, "no server holds data") { // this request is behind the others in the store
		t.Fatalf("adopt: %s", out)
	}
	if listed, _ := newOperator(t, first).serversOf("main"); len(listed) != 4 || first.log.contains("server is drained") {
		t.Errorf("the servers are %v; the log:\n%s", listed, first.log.String())
	}
}
