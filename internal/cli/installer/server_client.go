package installer

import (
	_ "embed"
	"os/exec"
	"path/filepath"
)

//go:embed ringmain-server-cli.sh
var serverClientScript string

// serverClient returns the script with which operators reach the servers, and its place: beside ringmain, where sudo finds it, too.
// path is "" if ringmain is not in PATH.
func serverClient() (path, text string) {
	program, err := exec.LookPath("ringmain")
	if err != nil {
		return "", ""
	}
	return filepath.Join(filepath.Dir(program), "ringmain-server-cli"), serverClientScript
}
