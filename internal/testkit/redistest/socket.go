package redistest

import (
	"os"
	"testing"
)

// SocketDir returns an empty folder for Unix sockets, which is deleted at the end of the test. The path of a socket can have only about
// 100 bytes, and t.TempDir alone exceeds that on macOS.
func SocketDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "ringmain-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
