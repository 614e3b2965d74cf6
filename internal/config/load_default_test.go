package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestEmbeddedServersAreTheDefaultWithoutAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	c, err := LoadDefault()
	if err != nil || c.Pools["main"].Embedded != 3 || c.Listeners[0].Address != "127.0.0.1:6380" || !strings.Contains(fmt.Sprint(c.Notes), "serving 3 embedded servers on 127.0.0.1:6380") {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestFileWithSimilarNameIsNotIgnored(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "config.yaml.txt", "pools: {main: {embedded: 1}}")
	if _, err := LoadDefault(); err == nil || !strings.Contains(err.Error(), "but there is config.yaml.txt: rename it") {
		t.Errorf("got %v", err)
	}
}

func TestConfigFileInWorkingDirectoryIsTheDefault(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "config.yaml.txt", "pools: {main: {embedded: 2}}")
	write(t, "config.yaml", "pools: {main: {embedded: 1}}")
	if c, err := LoadDefault(); err != nil || c.Pools["main"].Embedded != 1 {
		t.Errorf("got %v", err)
	}
}
