package backup

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/localserver"
	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
)

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestGateOnlyLetsTheHolderOfItsPasswordRead(t *testing.T) {
	s := redistest.Start(t)
	succeed(t, s.Client().Set(t.Context(), "key", "saved", 0).Err())
	succeed(t, s.Client().Save(t.Context()).Err())
	path, _ := redistest.ServerPath()
	programs, err := localserver.Find(t.Context(), path)
	succeed(t, err)
	gate, err := OpenGate("127.0.0.1:0", Loader{Programs: programs})
	succeed(t, err)
	defer gate.Close()
	file := filepath.Join(s.Dir(), "dump.rdb")
	files, err := gate.Offer(t.Context(), Inputs{{Path: file}}, func(string) {})
	succeed(t, err)
	succeed(t, files.Check())

	do := func(host, password string, args ...any) (any, error) {
		c := redis.NewClient(&redis.Options{
			Addr: files.Address, Password: password, MaxRetries: -1, TLSConfig: &tls.Config{ServerName: host, InsecureSkipVerify: true},
		})
		defer func() { _ = c.Close() }()
		return c.Do(t.Context(), args...).Result()
	}
	if got, err := do(move.FileHost(0), files.Password, "GET", "key"); got != "saved" {
		t.Fatalf("got %v, %v", got, err)
	}
	for _, login := range [][2]string{{move.FileHost(0), ""}, {move.FileHost(0), "wrong"}, {move.FileHost(1), files.Password}} {
		if _, err := do(login[0], login[1], "GET", "key"); err == nil {
			t.Errorf("%q can read", login)
		}
	}
	for _, command := range [][]any{{"SET", "key", "new"}, {"SAVE"}, {"CONFIG", "GET", "dir"}, {"EVAL", "return 1", 0}} {
		if _, err := do(move.FileHost(0), files.Password, command...); err == nil {
			t.Errorf("%v is permitted", command)
		}
	}
	gate.unload()
	_, err = os.Stat(file)
	succeed(t, err)
}
