package move

import (
	"reflect"
	"testing"
)

func FuzzSavedKey(f *testing.F) {
	f.Add(SavedKey{Name: []byte("key"), Expires: 1 << 41, Size: 300, Dump: []byte("dump")}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		k, _, ok := cutSavedKey(b)
		if !ok {
			return
		}
		if again, rest, ok := cutSavedKey(k.Append(nil)); !ok || len(rest) > 0 || !reflect.DeepEqual(k, again) {
			t.Fatalf("%+v is read as %+v", k, again)
		}
	})
}
