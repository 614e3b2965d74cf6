package local

import (
	"strings"
	"testing"
)

func TestReplicaListenerNamesItsMasterAtTheHostThatTheClientHasReached(t *testing.T) {
	client := &Client{Protocol: 2, Listener: NewListener(ListenerSettings{ReplicaOf: ":7000"})}
	if got, want := ask(t, client, "ROLE"), "*5\r\n$5\r\nslave\r\n$8\r\n10.0.0.1\r\n:7000\r\n$9\r\nconnected\r\n:0\r\n"; got != want {
		t.Errorf("ROLE: got %q, want %q", got, want)
	}
	if got := ask(t, client, "HELLO"); !strings.Contains(got, "role\r\n$7\r\nreplica\r\n") {
		t.Errorf("HELLO: %q", got)
	}
	info := string(testAnswers().AppendInfo(nil, 2, []string{"replication"}, &View{Master: client.Master(testSession(""))}))
	if !strings.Contains(info, "role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:7000\r\nmaster_link_status:up\r\n") {
		t.Errorf("INFO: %q", info)
	}
}
