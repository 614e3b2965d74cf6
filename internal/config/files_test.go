package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// folders creates a working directory and, next to it, a folder for a configuration. It returns the
// path of the configuration.
func folders(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"here", "conf"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(dir, "here"))
	write(t, "../conf/config.yaml", text)
	return filepath.Join("..", "conf", "config.yaml")
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFilesAreFoundNextToTheConfiguration(t *testing.T) {
	file := folders(t, "admin: {token_file: token}\npools: {main: {nodes: ['h:1'], auth: {password_file: secret.txt}}}\n")
	_, err := Load(file)
	here, _ := filepath.Abs(".")
	if err == nil || !strings.Contains(err.Error(), `"secret.txt": no such file in the working directory `+here) ||
		!strings.Contains(err.Error(), filepath.Join(filepath.Dir(here), "conf")) {
		t.Fatalf("got %v", err)
	}
	write(t, "../conf/secret.txt", "beside")
	write(t, "../conf/token", "abc")
	c, err := Load(file)
	if err != nil || c.Pools["main"].Auth.Password.Reveal() != "beside" || c.Admin.Token.Reveal() != "abc" {
		t.Fatalf("got %+v, %v", c, err)
	}
	admin, err := LoadAdmin(file)
	if err != nil || admin.ReadToken() != nil || admin.Token.Reveal() != "abc" {
		t.Errorf("got %+v, %v", admin, err)
	}
	write(t, "secret.txt", "here")
	if c, err = Load(file); err != nil || c.Pools["main"].Auth.Password.Reveal() != "here" {
		t.Errorf("the working directory does not come first: %v", err)
	}
}
