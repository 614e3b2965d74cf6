//go:build linux || darwin

package owner

import (
	"os"
	"strings"
	"testing"
)

func TestOnlyRootAndTheOwnUserMayOperate(t *testing.T) {
	for _, c := range []struct {
		peer peer
		own  int
		want string // a part of the error, or ""
	}{
		{peer{uid: 0}, 0, ""},
		{peer{uid: 0}, 54321, ""},
		{peer{uid: 54321}, 54321, ""},
		{peer{uid: 65534}, 65534, ""},
		{peer{uid: 1000}, 0, "only root may operate this Ringmain: run the command with sudo"},
		{peer{uid: 1000}, 54321, "only root and the user 54321 may"},
		{peer{uid: 65534, unmapped: true}, 65534, "with sudo"},
		{peer{uid: 0, outside: true}, 0, "run the command in that container"},
	} {
		if err := c.peer.mayOperate(c.own); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v at a process of user %d: %v, want %q", c.peer, c.own, err, c.want)
		}
	}
}

func TestSocketKnowsWhoHasConnected(t *testing.T) {
	l, id, err := Listen()
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := Dial(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if uid, err := Check(c); uid != os.Geteuid() || err != nil {
		t.Errorf("user %d, %v", uid, err)
	}
	for _, invalid := range []string{"", id[1:], id + "/../" + id, id + "\n"} {
		if _, err := Dial(t.Context(), invalid); err == nil || !strings.Contains(err.Error(), "invalid id") {
			t.Errorf("%q: %v", invalid, err)
		}
	}
}
