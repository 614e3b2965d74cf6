//go:build unix

package findings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/pools/advice"
)

func TestAdviceNamesTheServersClientWhereItIsInstalled(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for _, isInstalled := range []bool{false, true} {
		list := []Finding{{Action: "See its `SLOWLOG GET`."}, {Action: "Run `ringmain top`."}}
		NameServerCLI(list)
		if strings.Contains(list[0].Action, advice.ServerCLI) != isInstalled || strings.Contains(list[1].Action, advice.ServerCLI) {
			t.Errorf("installed %v: %+v", isInstalled, list)
		}
		if err := os.WriteFile(filepath.Join(dir, advice.ServerCLI), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}
