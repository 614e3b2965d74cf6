package pubsub

import (
	"fmt"
	"testing"

	"ringmain/resp"
)

func TestNotificationsNameTheirDatabaseKeyAndEvent(t *testing.T) {
	for _, test := range []struct{ channel, payload, want string }{
		{"__keyspace@0__:a__:b", "set", "0 a__:b set"},
		{"__keyevent@15__:expired", "a|b", "15 a|b expired"},
		{"__subkeyspace@1__:a|b", "hset|3:f|g", "1 a|b hset"},
		{"__subkeyevent@2__:hdel", "5:a|1:b|1:f", "2 a|1:b hdel"},
		{"__subkeyevent@2__:hdel", "99:a", "2 99:a hdel"},
		{"__subkeyspaceitem@3__:a|b\nf\ng", "hexpired", "3 a|b hexpired"},
		{"__subkeyspaceevent@4__:hset|a|b", "1:f", "4 a|b hset"},
		{"__keyspace@x__:a", "set", ""},
		{"__keyring", "set", ""},
	} {
		got := ""
		if n, ok := readNotification(&resp.Published{Channel: []byte(test.channel), Payload: []byte(test.payload)}); ok {
			got = fmt.Sprintf("%d %s %s", n.database, n.key, n.event)
		}
		if got != test.want {
			t.Errorf("%q on %q: %q, want %q", test.payload, test.channel, got, test.want)
		}
	}
}
