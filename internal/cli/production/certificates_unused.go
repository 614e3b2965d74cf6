package production

import (
	"fmt"
	"os"
	"path/filepath"

	"ringmain/internal/config"
)

// isPEMFile reports whether path names a certificate or a key.
func isPEMFile(path string) bool { return filepath.Ext(path) == ".crt" || filepath.Ext(path) == ".key" }

// UnusedBlocks returns a warning for each certificate or key in the operator's folder that has a part without effect. The machines may
// never see that part, so their own checks would not name it. dir may be "".
func UnusedBlocks(dir string) (warnings []string) {
	entries, _ := os.ReadDir(dir) // readCertificates reports what it needs and cannot read
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if !isPEMFile(path) {
			continue
		}
		text, _ := ReadText(path)
		if clause := config.UnusedPEM(text); clause != "" {
			warnings = append(warnings, fmt.Sprintf("in %q, %s", path, clause))
		}
	}
	return warnings
}
