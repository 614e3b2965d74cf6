package cli

import (
	"os"
	"testing"

	"ringmain/internal/state/advice"
)

// TestMain keeps the commands from finding a Ringmain that is installed on this machine, and from advising for a Pod that runs the tests.
func TestMain(m *testing.M) {
	if err := os.Setenv(InstalledVariable, "not-installed.yaml"); err != nil {
		panic(err)
	}
	for _, name := range advice.SiteVariables() {
		_ = os.Unsetenv(name) // only fails for an invalid name
	}
	readingTime = 0
	m.Run()
}
