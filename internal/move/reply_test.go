package move

import (
	"fmt"
	"slices"
	"testing"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

func TestDatabasesLeaveOutTheRefuge(t *testing.T) {
	const info = serverinfo.Info("# Keyspace\r\ndb0:keys=7,expires=0\r\ndb3:keys=2,expires=1\r\ndb14:keys=1\r\ndb15:keys=1\r\nother:keys=4\r\n")
	for _, c := range []struct{ refuges, want []int }{{nil, []int{0, 3, 14, 15}}, {[]int{15}, []int{0, 3, 14}}, {[]int{15, 14}, []int{0, 3}}} {
		if numbers, keys := Databases(info, c.refuges...); !slices.Equal(numbers, c.want) || keys[1] != 2 {
			t.Errorf("with the refuges %v: %v and %v", c.refuges, numbers, keys)
		}
	}
}

// A server can send anything. No copy may then panic, or write to another key.
func FuzzPieces(f *testing.F) {
	for _, seed := range []string{"$2\r\nab\r\n", "*2\r\n$1\r\n0\r\n*2\r\n$1\r\na\r\n,1.5\r\n", "*1\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n",
		"%1\r\n+name\r\n:7\r\n", "-ERR no\r\n", "_\r\n", "*3\r\n:1\r\n", "=16\r\ntxt:\ndb0:keys=1\n\r\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		whole, _, err := resp.Element(b)
		if err != nil {
			return
		}
		r := reply(whole)
		r.field("name").number()
		if numbers, keys := Databases(serverinfo.Info(r.text()), 15); len(numbers) != len(keys) {
			t.Errorf("%d databases have %d counts", len(numbers), len(keys))
		}
		for name, k := range kinds {
			for _, command := range k.write(&item{key: "k", reading: reading{count: 2}}, r) {
				if added(command, r); command[1] != "k" {
					t.Errorf("the copy of a %s sends %q", name, command)
				}
			}
		}
	})
}

func TestMalformedPageStopsTheLink(t *testing.T) {
	for page, want := range map[string]string{
		"*2\r\n$1\r\n0\r\n*0\r\n":       "<nil>",
		"*2\r\n$1\r\n0\r\n_\r\n":        `node "a" does not answer HSCAN like Redis`,
		"*2\r\n$1\r\n0\r\n*1\r\n*0\r\n": `node "a" does not answer HSCAN like Redis`,
	} {
		l := &link{Server: Server{Name: "a"}}
		if cursor, _ := l.mustPage("HSCAN", reply(page)); fmt.Sprint(l.err) != want || (cursor == "0") != (l.err == nil) {
			t.Errorf("%q: got the cursor %q and %v, want %s", page, cursor, l.err, want)
		}
	}
}
