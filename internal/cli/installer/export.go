package installer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"ringmain/internal/cli/production"
	"ringmain/internal/localserver"
)

// Export writes the installed files as a production.Export, and changes nothing. The error can be config.Problems.
func Export(ctx context.Context, out io.Writer) error {
	unlock, err := lockMachine()
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := os.Stat(placeOf(production.MachineFile)); err != nil {
		return fmt.Errorf("no generated folder is installed here (%w): export the other machines", err)
	}
	stage, err := localserver.TempDir("ringmain-install-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(stage) }() // only root can read what remains
	installed, err := load(placeOf, stage)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(installed.export(ctx))
}

// export leaves out the files whose installation would undo something: those that another program renews behind a link, and a timer that
// the operator has turned off.
func (s *fileSet) export(ctx context.Context) production.Export {
	e := production.Export{Files: map[string][]byte{}}
	for name, f := range s.files {
		info, err := os.Lstat(s.pathOf(name))
		isLink := err == nil && info.Mode()&fs.ModeSymlink != 0
		if !isLink || name == production.ConfigFile || !f.forProxy && !f.forServers {
			e.Files[name] = []byte(f.text)
		}
	}
	state, _ := exec.CommandContext(ctx, "systemctl", "is-enabled", production.BackupTimer).Output() // fails unless it is enabled
	if strings.TrimSpace(string(state)) == "disabled" {
		delete(e.Files, production.BackupTimer)
	}
	return e
}
