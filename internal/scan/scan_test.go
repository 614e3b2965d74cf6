package scan

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"ringmain/resp"
)

func TestPagesFollowTheCursorOnDemand(t *testing.T) {
	errBroken := errors.New("broken")
	replies := map[string]struct {
		keys []string
		next string
	}{"0": {nil, "7"}, "7": {[]string{"a", "b"}, "3"}, "3": {nil, "5"}, "5": {[]string{"c"}, "0"}}
	all := []Page{{nil, 1, false}, {[]string{"a", "b"}, 2, false}, {nil, 3, false}, {[]string{"c"}, 4, true}}
	for _, test := range []struct {
		name, failsAt string
		stopsAfter    int
		cursors       []string
		pages         []Page
	}{
		{name: "empty pages do not end it", cursors: []string{"0", "7", "3", "5"}, pages: all},
		{name: "an early stop reads no further page", stopsAfter: 2, cursors: []string{"0", "7"}, pages: all[:2]},
		{name: "an error at once", failsAt: "0", cursors: []string{"0"}, pages: []Page{{}}},
		{name: "an error ends it", failsAt: "7", cursors: []string{"0", "7"}, pages: []Page{all[0], {}}},
		{name: "a failed page is not the last one", failsAt: "5", cursors: []string{"0", "7", "3", "5"}, pages: []Page{all[0], all[1], all[2], {}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var cursors []string
			sequence := Pages("0", func(cursor string) (keys []string, next string, err error) {
				if cursors = append(cursors, cursor); cursor == test.failsAt {
					err = errBroken
				}
				return replies[cursor].keys, replies[cursor].next, err
			})
			for range 2 { // each loop begins anew
				var pages []Page
				cursors = nil
				for page, err := range sequence {
					pages = append(pages, page)
					if len(cursors) != len(pages) || errors.Is(err, errBroken) != (cursors[len(cursors)-1] == test.failsAt) {
						t.Fatalf("page %d comes after the cursors %q, with the error %v", len(pages), cursors, err)
					}
					if len(pages) == test.stopsAfter || len(pages) > len(all) {
						break
					}
				}
				if !slices.Equal(cursors, test.cursors) || !reflect.DeepEqual(pages, test.pages) {
					t.Errorf("got %v from the cursors %q, want %v from %q", pages, cursors, test.pages, test.cursors)
				}
			}
		})
	}
}

func TestEmptyDatabaseHasOnePage(t *testing.T) {
	var pages []Page
	for page, err := range Pages(0, func(uint64) ([]string, uint64, error) { return nil, 0, nil }) {
		if pages = append(pages, page); err != nil || len(pages) > 1 {
			t.Fatalf("page %d: %v", len(pages), err)
		}
	}
	if want := []Page{{Number: 1, Last: true}}; !reflect.DeepEqual(pages, want) {
		t.Errorf("got %v, want %v", pages, want)
	}
}

// valid has replies with their cursors and keys.
var valid = map[string][]string{
	"*2\r\n$1\r\n0\r\n*0\r\n":                                      {"0"},
	"*2\r\n$2\r\n17\r\n*3\r\n$1\r\na\r\n$0\r\n\r\n$3\r\n\r\nb\r\n": {"17", "a", "", "\r\nb"},
	"*2\r\n+5\r\n~2\r\n+a\r\n=5\r\ntxt:b\r\n":                      {"5", "a", "b"},
	"|1\r\n+k\r\n:1\r\n*2\r\n$1\r\n0\r\n%1\r\n+f\r\n+v\r\n":        {"0", "f", "v"},
}

var malformed = []string{
	"-ERR invalid cursor\r\n", "+OK\r\n", "_\r\n", "*-1\r\n", "*0\r\n",
	"*1\r\n$1\r\n0\r\n",
	"*3\r\n$1\r\n0\r\n*0\r\n*0\r\n",
	"*2\r\n*0\r\n$1\r\n0\r\n",
	"*2\r\n:0\r\n*0\r\n",
	"*2\r\n$-1\r\n*0\r\n",
	"*2\r\n$1\r\n0\r\n*-1\r\n",
	"*2\r\n$1\r\n0\r\n$1\r\na\r\n",
	"*2\r\n$1\r\n0\r\n*2\r\n+a\r\n:1\r\n",
	"*2\r\n$1\r\n0\r\n*2\r\n+a\r\n$-1\r\n",
	"*2\r\n$1\r\n0\r\n*2\r\n+a\r\n*0\r\n",
	"*2\r\n$1\r\n0\r\n*2000000000\r\n+a\r\n",
}

func TestParseReturnsCursorAndKeys(t *testing.T) {
	for reply, want := range valid {
		if keys, cursor, ok := Parse([]byte(reply)); !ok || cursor != want[0] || !slices.Equal(keys, want[1:]) {
			t.Errorf("%q: got %q, %q, %v", reply, keys, cursor, ok)
		}
	}
}

func TestParseReturnsNoPartOfAMalformedReply(t *testing.T) {
	replies := slices.Clone(malformed)
	for reply := range valid {
		for end := range len(reply) {
			replies = append(replies, reply[:end])
		}
	}
	for _, reply := range replies {
		if keys, cursor, ok := Parse([]byte(reply)); ok || keys != nil || cursor != "" {
			t.Errorf("%q: got %q, %q, %v", reply, keys, cursor, ok)
		}
	}
}

// FuzzParse checks that Header agrees with Parse, and that what they accept survives a round trip.
func FuzzParse(f *testing.F) {
	for reply := range valid {
		f.Add([]byte(reply))
	}
	for _, reply := range malformed {
		f.Add([]byte(reply))
	}
	f.Fuzz(func(t *testing.T, reply []byte) {
		keys, cursor, ok := Parse(reply)
		got := fmt.Sprintf("%q %q %v", keys, cursor, ok)
		next, n, _, hasHeader := Header(reply)
		if !hasHeader && n != 0 || ok && (!hasHeader || string(next) != cursor || n != len(keys)) {
			t.Fatalf("got %s, but the header %q %d %v", got, next, n, hasHeader)
		}
		if !ok {
			if keys != nil || cursor != "" {
				t.Fatalf("got %s", got)
			}
			return
		}
		keys, cursor, ok = Parse(resp.AppendCommand(fmt.Appendf(nil, "*2\r\n$%d\r\n%s\r\n", len(cursor), cursor), keys...))
		if again := fmt.Sprintf("%q %q %v", keys, cursor, ok); again != got {
			t.Fatalf("got %s, and %s after a round trip", got, again)
		}
	})
}
