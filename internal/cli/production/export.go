package production

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
)

// Export is the files of a machine's folder as they are installed, with their secrets. `ringmain install --export` prints it as JSON.
type Export struct {
	Files map[string][]byte `json:"files"` // by name
}

// maxExports limits the exports of all machines together, in bytes.
const maxExports = 256 << 20

// readExports returns the folders in a series of exports, by host. Its errors quote no contents.
func readExports(r io.Reader) (map[string]folder, error) {
	folders := map[string]folder{}
	for in := json.NewDecoder(io.LimitReader(r, maxExports)); len(folders) <= maxHosts; {
		var e Export
		err := in.Decode(&e)
		switch {
		case err == io.EOF && len(folders) > 0:
			return folders, nil
		case err == io.EOF:
			return nil, errors.New("the input is empty: pipe in what sudo ringmain install --export prints on each machine")
		case err != nil || !e.isValid():
			return nil, fmt.Errorf("part %d of the input is not the whole output of ringmain install --export: run that again, and let the login print nothing else", len(folders)+1)
		}
		f := folder{}
		for name, text := range e.Files {
			f[name] = file{string(text), secret}
		}
		f[installScript] = file{render(installScript), executable}
		host, _ := f.machine()
		if err := checkHosts([]string{host}); err != nil { // it becomes a path
			return nil, err
		}
		if folders[host] != nil {
			return nil, fmt.Errorf("the input has %s twice: export each machine once", host)
		}
		folders[host] = f
	}
	return nil, fmt.Errorf("the input has more than %d machines: export those of one set-up", maxHosts)
}

func (e Export) isValid() bool {
	for name, text := range e.Files {
		if !fs.ValidPath(name) || !filepath.IsLocal(name) || name == "." || len(text) > maxFile {
			return false
		}
	}
	return len(e.Files) < maxFiles && e.Files[MachineFile] != nil && e.Files[ConfigFile] != nil && e.Files[ServersFile] != nil
}

// machine returns the two parts of MachineFile.
func (f folder) machine() (host, id string) {
	host, id, _ = strings.Cut(strings.TrimSpace(f[MachineFile].text), " in set-up ")
	return host, id
}
