package arch

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/peers"
)

// TestOnlyOnePackageSpellsAndReadsConnectionNames looks for names and their parts in literals, and for names in comparisons and searches.
func TestOnlyOnePackageSpellsAndReadsConnectionNames(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() || slices.Contains([]string{"peers", "testkit", "lab", "integration"}, s.part()) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				isUnit := s.path == "internal/cli/installer/units.go" && stringIn(n) == peers.NamePrefix // of systemd
				if !isUnit && slices.ContainsFunc(strings.Fields(stringIn(n)), isConnectionName) {
					t.Errorf("%s: spells a connection name in %s: use package peers", s.path, n.Value)
				}
			case *ast.SelectorExpr:
				if nameParts.MatchString(selectedName(n)) {
					t.Errorf("%s: uses %s: call a function of package peers", s.path, selectedName(n))
				}
			}
			for _, e := range patternsIn(n) {
				if _, isList := n.(*ast.CompositeLit); !isList && wholeNames.MatchString(selectedName(e)) {
					t.Errorf("%s: matches %s: use peers.Parse", s.path, selectedName(e))
				}
			}
			return true
		})
	}
}

var (
	nameParts  = regexp.MustCompile(`^peers\.\w+(Prefix|Suffix)$`)
	wholeNames = regexp.MustCompile(`^peers\.(Reader|Notices|Joined|Backup|\w*Plans|Data|Copier|Control|)Name$`)
)

// isConnectionName leaves out the names of files, units and accounts, which have the same prefixes.
func isConnectionName(word string) bool {
	id := peers.Parse(word)
	return id.IsOurs() && id.Kind != peers.Unknown ||
		slices.Contains([]string{peers.NamePrefix, peers.ControlPrefix, peers.CopierSuffix, peers.BackupName, "sentinel-"}, word)
}

// selectedName returns a name such as peers.PlansName, also for a call, or "".
func selectedName(e ast.Expr) string {
	call, isCall := e.(*ast.CallExpr)
	if !isCall {
		call = &ast.CallExpr{Fun: e}
	}
	return calledName(call)
}
