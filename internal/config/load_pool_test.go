package config

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnePoolIsLoadedWithoutTheSecretsOfAnother(t *testing.T) {
	for _, cache := range []string{
		`{nodes: ["127.0.0.1:2"], auth: {password_env: RINGMAIN_TEST_UNSET}}`,
		`{nodes: ["127.0.0.1:2"], auth: {password_file: "${RINGMAIN_TEST_UNSET}/password"}}`,
		`{nodes: ["${RINGMAIN_TEST_UNSET}"]}`,
	} {
		path := filepath.Join(t.TempDir(), "config.yaml")
		text := "routes: [{prefix: 'c:', pool: cache}, {prefix: '', pool: main}]\npools:\n  main: {nodes: ['127.0.0.1:1'], auth: {password: own}}\n  cache: " + cache
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := LoadPool(path, "main"); err != nil || len(c.Pools) != 1 || c.Pools["main"].Auth.Password.Reveal() != "own" {
			t.Errorf("beside %s: got %v", cache, err)
		}
		if _, err := LoadPool(path, "cache"); err == nil {
			t.Errorf("%s is accepted", cache)
		}
	}
}
