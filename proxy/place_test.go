package proxy

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/proxy/locate"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

func TestKeysOnDifferentServersAreRefused(t *testing.T) {
	f := newPoolScene(t, 3)
	a, b, a2 := f.keyOf(0, "a"), f.keyOf(1, "b"), f.keyOf(0, "c")
	for _, words := range []string{
		"MSETNX " + a + " 1 " + a2 + " 2 " + b + " 3", "RENAME " + b + " " + a, "SINTER " + a + " " + a2 + " " + b,
		"ZUNIONSTORE " + b + " 2 " + a + " " + a2, "XREAD COUNT 1 STREAMS " + a + " " + b + " 0 0",
		"SORT " + a + " STORE " + b, "GEORADIUS " + a + " 1 1 1 km STORE " + b, "LMPOP 2 " + a + " " + b + " LEFT",
	} {
		f.sends(words + "\r\n")
		f.gets("-" + locate.ErrCrossSlot + "\r\n")
	}
	f.sends("SINTER " + a + " " + a2 + "\r\n")
	f.answers(0, "*0\r\n")
	f.gets("*0\r\n")
}

func TestInvalidRequestGetsErrorOfServer(t *testing.T) {
	f := newPoolScene(t, 3)
	f.sends("ZUNION x a\r\n")
	f.answers(0, "-ERR value is not an integer or out of range\r\n")
	f.gets("-ERR value is not an integer or out of range\r\n")
}

func TestSortPatternsNeedHashTagOfList(t *testing.T) {
	f := newPoolScene(t, 3)
	list := f.keyOf(0, "list")
	for words, want := range map[string]string{
		"SORT " + list + " BY w_*":                       locate.ErrSortBy,
		"SORT " + list + " GET w_*":                      locate.ErrSortGet,
		"SORT " + list + " GET w_*->f":                   locate.ErrSortGet,
		"SORT " + list + " BY *{" + list + "}":           locate.ErrSortBy,
		"SORT_RO " + list + " LIMIT 0 1 BY __ringmain:*": locate.ErrSortBy,
	} {
		f.sends(words + "\r\n")
		f.gets("-" + want + "\r\n")
	}
	for _, words := range []string{"BY nosort GET # GET none", "BY {" + list + "}w:* GET {" + list + "}d:*->f", "DESC ALPHA"} {
		f.sends("SORT " + list + " " + words + "\r\n")
		f.answers(0, "*0\r\n")
		f.gets("*0\r\n")
	}
}

func TestSortAllowsAllPatternsOnOneServer(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("SORT list BY w_* GET d_*->f\r\n")
	f.answers(0, "*0\r\n")
	f.gets("*0\r\n")
}

func TestSortPatternsCannotMatchReservedKeys(t *testing.T) {
	f := newPoolScene(t, 1)
	for _, pattern := range []string{"__ringmain:{l}*", "__ring{l}*", "_*"} {
		f.sends("SORT {l} BY nosort GET " + pattern + "\r\nSORT {l} BY " + pattern + "\r\n")
		if pattern == "__ring{l}*" { // this pattern cannot match reserved keys
			f.answers(0, "*0\r\n*0\r\n")
			f.gets("*0\r\n*0\r\n")
			continue
		}
		f.gets("-ERR GET" + locate.ErrSortReserved + "\r\n-ERR BY" + locate.ErrSortReserved + "\r\n")
	}
}

func TestSortRefusesPatternsThatRoutesMaySplit(t *testing.T) {
	f := newPoolScene(t, 1)
	other := router.Pool{Name: "other", HashTag: "{}", Servers: []router.Server{{Name: "x", Weight: 1}}}
	main := router.Pool{Name: "main", HashTag: "{}", Servers: []router.Server{{Name: "a", Weight: 1}}}
	snapshot, err := router.New(2, []router.Pool{main, other}, []router.Route{{Pool: "main"}, {Prefix: "{l}w:1", Pool: "other"}})
	if err != nil {
		t.Fatal(err)
	}
	f.core.Servers.Open(f.loop, &servers.Options{Snapshot: snapshot, Backends: append(f.core.Backends, f.core.Backends...)})
	f.sends("SORT {l} BY {l}w:*\r\n")
	f.gets("-" + locate.ErrSortBy + "\r\n")
}

func TestCopyToOtherDatabaseIsForwarded(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("COPY a b REPLACE DB 1\r\n")
	f.answers(0, ":1\r\n")
	f.gets(":1\r\n")
}

// Servers read options as C strings, so they ignore a NUL byte and everything after it. Ringmain
// must find the same keys.
func TestOptionsFollowedByNULAreRecognised(t *testing.T) {
	f := newPoolScene(t, 3)
	a, b := f.keyOf(0, "a"), f.keyOf(1, "b")
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"SORT", a, "STORE\x00", b}, "-" + locate.ErrCrossSlot},
		{[]string{"SORT", a, "store\x00x", "__ringmain:x"}, "-" + locate.ErrReserved},
		{[]string{"GEORADIUS", a, "1", "1", "1", "km", "STORE\x00", "__ringmain:x"}, "-" + locate.ErrReserved},
		{[]string{"SORT", a, "BY\x00", "w*"}, "-" + locate.ErrSortBy},
		{[]string{"SORT", a, "BY", "nosort", "GET\x00", "w*"}, "-" + locate.ErrSortGet},
		{[]string{"XREAD", "STREAMS\x00", a, b, "0", "0"}, "-" + locate.ErrCrossSlot},
	} {
		f.sends(string(resp.AppendCommand(nil, test.args...)))
		if got := f.client.takeOutput(); !strings.HasPrefix(got, test.want) {
			t.Errorf("%q: %q, want %q", test.args, got, test.want)
		}
	}
}

func TestCommandForAnyServerAvoidsServersThatAreDown(t *testing.T) {
	f := newPoolScene(t, 2)
	f.loop.dialled[0].Closed(nil)
	for range 2 { // the first attempt, and the one after a pause
		f.loop.lastTimer()
		f.loop.dialled[len(f.loop.dialled)-1].Opened(nil, fmt.Errorf("refused"))
	}
	f.sends("OBJECT HELP\r\n")
	f.answers(1, "$2\r\nhi\r\n")
	f.gets("$2\r\nhi\r\n")
}
