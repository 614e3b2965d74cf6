package cli

import (
	"os"
	"testing"
)

// TestMain keeps the commands from finding a Ringmain that is installed on this machine.
func TestMain(m *testing.M) {
	if err := os.Setenv(InstalledVariable, "not-installed.yaml"); err != nil {
		panic(err)
	}
	m.Run()
}
