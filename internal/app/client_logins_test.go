package app

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/fleet/rotation"
)

func TestMembersCompareAccountsAndTheLoginsOfSentinels(t *testing.T) {
	const text = `
listeners: ['127.0.0.1:1', {address: '127.0.0.1:2', mode: sentinel, auth: {password: asks}}]
users: [{name: default, access: write, password: new, previous_password: old}, {name: ops, access: admin, password: local}]
pools: {main: {nodes: ['127.0.0.1:3']}}
`
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	a := &App{passwords: credentials.NewPasswords(slog.New(slog.DiscardHandler))}
	a.useAccounts(cfg)
	want := []rotation.Login{
		{Name: "account default", Password: "new", Previous: "old", Roams: true},
		{Name: "account ops", Password: "local"},
		{Name: "Sentinel listener 1", Password: "asks", Roams: true},
	}
	if got := a.currentLogins(); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}
