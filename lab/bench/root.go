package main

import (
	"os"
	"path/filepath"
)

// enterRoot changes from a folder of the module lab to the root of the repository, where Ringmain is built and where relative paths
// begin. Elsewhere it does nothing.
func enterRoot() error {
	for _, dir := range []string{"..", "../.."} {
		if _, err := os.Stat(filepath.Join(dir, "lab", "go.mod")); err == nil {
			return os.Chdir(dir)
		}
	}
	return nil
}
