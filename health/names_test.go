package health

import (
	"strings"
	"testing"

	"ringmain/internal/pace"
	"ringmain/internal/testkit/redistest"
)

func TestNameOfTheConnectionChangesWithoutASecondConnection(t *testing.T) {
	server, suffix := redistest.Start(t), ":1"
	p := NewProber(pace.Real{}, Target{Network: "tcp", Address: server.Addr(), ClientName: "x", NameSuffix: func() string { return suffix }, Timeout: testTimeout})
	defer p.Close()
	if p.Rename(t.Context()) {
		t.Error("there is a connection before the first probe")
	}
	if o := p.Probe(t.Context()); o.Kind != OK {
		t.Fatal(o)
	}
	for _, suffix = range []string{":1", ":2"} {
		if !p.Rename(t.Context()) {
			t.Error("there is no connection after a probe")
		}
		list, err := p.ClientList(t.Context())
		if err != nil || strings.Count(list, " name=x") != 1 || !strings.Contains(list, " name=x"+suffix+" ") {
			t.Errorf("the names with %s: %v\n%s", suffix, err, list)
		}
	}
}
