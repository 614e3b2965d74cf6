//go:build unix

package demo

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/localserver"
)

// installed makes PATH a folder with programs that print these texts.
func installed(t *testing.T, versions map[string]string) {
	t.Helper()
	dir := t.TempDir()
	for name, version := range versions {
		succeed(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\necho '"+version+"'\n"), 0o700))
	}
	t.Setenv("PATH", dir)
}

func TestWithoutAUsableServerTheDemoSaysHowToGetOne(t *testing.T) {
	for want, versions := range map[string]map[string]string{
		"there is no program redis-server or valkey-server": nil,
		"redis-server is Redis 6.0.16, which is too old":    {"redis-server": "Redis server v=6.0.16 sha=00000000:0"},
		"valkey-server is neither Redis nor Valkey":         {"valkey-server": "hello"},
	} {
		installed(t, versions)
		var out bytes.Buffer
		err := Run(t.Context(), Options{Output: &out})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "apt install") || out.Len() > 0 {
			t.Errorf("want %q, got %v after %q", want, err, out.String())
		}
	}
}

func TestValkeyIsUsedIfRedisIsTooOld(t *testing.T) {
	for line, want := range map[string]string{"Valkey server v=8.1.1 sha=0": "Valkey 8.1.1", "Server v=7.2.5 sha=0": "Valkey 7.2.5"} {
		installed(t, map[string]string{"redis-server": "Redis server v=6.0.16 sha=0", "valkey-server": line})
		if found, err := localserver.Find(t.Context(), ""); err != nil || found[0].Title != want || found[0].Client != "valkey-cli" {
			t.Errorf("%s: %+v, %v", line, found, err)
		}
	}
}
