package dbkey

import (
	"strings"
	"testing"
)

func TestNamesKeepTheirStoredForm(t *testing.T) {
	for database, want := range map[int]string{0: "lock:a", 1: "__ringmain:db1:lock:a", 63: "__ringmain:db63:lock:a"} {
		if got := Name(database, "lock:a"); got != want {
			t.Errorf("database %d: got %q, want %q", database, got, want)
		}
	}
}

func FuzzNameAndSplitAreInverse(f *testing.F) {
	for _, text := range []string{"", "1:a", prefix, prefix + "1:", prefix + "0:a", prefix + "01:a", prefix + "-1:a", prefix + "12345678901:a"} {
		f.Add(uint8(0), text)
		f.Add(uint8(1), text)
	}
	f.Fuzz(func(t *testing.T, database uint8, text string) {
		if again := Name(Split(text)); again != text {
			t.Errorf("%q and %q are the same key", text, again)
		}
		isReserved := database == 0 && strings.HasPrefix(text, "__ringmain:")
		if n, key := Split(Name(int(database), []byte(text))); !isReserved && (n != int(database) || string(key) != text) {
			t.Errorf("%q in %d becomes %q in %d", text, database, key, n)
		}
	})
}
