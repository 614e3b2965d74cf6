package arch

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/servererr"
)

// TestOnlyOnePackageMatchesServersErrors looks for error codes in comparisons, searches and tables. Code may still write such errors.
func TestOnlyOnePackageMatchesServersErrors(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() || slices.Contains([]string{"servererr", "testkit", "lab", "integration"}, s.part()) || strings.Contains(s.path, "/looptest/") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			for _, e := range patternsIn(n) {
				text := stringIn(e)
				if kind := servererr.KindOf(strings.TrimPrefix(text, "-")); kind != servererr.Other && kind != servererr.Generic {
					t.Errorf("%s: matches the error %q: use package servererr", s.path, text)
				}
			}
			if call, ok := n.(*ast.CallExpr); ok && libraryClassifier.MatchString(calledName(call)) {
				t.Errorf("%s: calls %s: use package servererr", s.path, calledName(call))
			}
			return true
		})
	}
}

// earlierWords has the files that read the sentences of earlier releases, at most one in a package.
var earlierWords = []string{"internal/admin/findings/uncoded.go", "internal/state/condition_earlier.go"}

// foreignWords has the phrases that code looks for in the replies of servers, or in installed files, although the program has them, too.
var foreignWords = []string{"ERR No such master", ", with args beginning with", "wrong number of arguments", "unknown command",
	"cluster support disabled", "in progress", "not found", "not (allowed|permitted)", "default on ", " in set-up ", "ringmain install"}

// phrase matches two words, in a text or a regular expression.
var phrase = regexp.MustCompile(`[A-Za-z_]{2,}\)? \(?[a-z_]{2,}`)

// TestNoCodeSearchesOurOwnSentences looks for searches that match a phrase in another string of the program. Declare a cause as a value
// instead. If only a text can travel, the writer and the reader share one declaration.
func TestNoCodeSearchesOurOwnSentences(t *testing.T) {
	var written []string
	searches := map[string]func(string) bool{}
	for _, s := range sources(t) {
		if s.isTest() || slices.Contains([]string{"servererr", "testkit", "lab", "integration"}, s.part()) || slices.Contains(earlierWords, s.path) {
			continue
		}
		patterns := phrasesSearchedIn(s.file)
		ast.Inspect(s.file, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && phrase.MatchString(literal.Value) {
				isForeign := func(words string) bool { return strings.Contains(literal.Value, words) }
				if matches := patterns[literal]; matches == nil {
					written = append(written, stringIn(literal))
				} else if !slices.ContainsFunc(foreignWords, isForeign) {
					searches[s.path+": "+literal.Value] = matches
				}
			}
			return true
		})
	}
	for search, matches := range searches {
		if i := slices.IndexFunc(written, matches); i >= 0 {
			t.Errorf("%s finds our own %q: decide on a value", search, written[i])
		}
	}
}

// phrasesSearchedIn returns the literals that a file searches for, directly or from a table, each with its search.
func phrasesSearchedIn(file *ast.File) map[*ast.BasicLit]func(string) bool {
	found, rows, searchesRows := map[*ast.BasicLit]func(string) bool{}, []ast.Expr(nil), false
	add := func(e ast.Expr, isRegexp bool) {
		ast.Inspect(e, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if pattern := stringIn(n); !isRegexp {
					found[n] = func(text string) bool { return strings.Contains(text, pattern) }
				} else if r, err := regexp.Compile(pattern); err == nil {
					found[n] = func(text string) bool { return phrase.MatchString(r.FindString(text)) }
				}
			case *ast.SelectorExpr:
				searchesRows = searchesRows || !isRegexp
			}
			return true
		})
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if name := calledName(n); textSearch.MatchString(name) {
				add(n.Args[1], false)
			} else if name == "regexp.MustCompile" {
				add(n.Args[0], true)
			}
		case *ast.CompositeLit:
			if n.Type == nil && len(n.Elts) > 1 {
				if first, ok := n.Elts[0].(*ast.BasicLit); ok {
					rows = append(rows, first)
				}
			}
		}
		return true
	})
	if searchesRows {
		for _, first := range rows {
			add(first, false)
		}
	}
	return found
}

var (
	textSearch        = regexp.MustCompile(`^(strings|bytes)\.(HasPrefix|HasSuffix|Cut|CutPrefix|CutSuffix|Contains|Index|Equal|EqualFold)$`)
	libraryClassifier = regexp.MustCompile(`^redis\.(HasErrorPrefix|Is(Auth|Permission|Loading|ReadOnly|MasterDown|MaxClients|OOM)Error)$`)
)

// patternsIn returns the expressions in a node with which code may compare a text.
func patternsIn(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.CallExpr:
		if textSearch.MatchString(calledName(n)) {
			return n.Args
		}
	case *ast.BinaryExpr:
		if n.Op == token.EQL || n.Op == token.NEQ {
			return []ast.Expr{n.X, n.Y}
		}
	case *ast.CaseClause:
		return n.List
	case *ast.KeyValueExpr:
		return []ast.Expr{n.Key}
	case *ast.CompositeLit:
		if len(n.Elts) > 1 { // a single word is a command, such as READONLY
			return n.Elts
		}
	}
	return nil
}

// calledName returns a name such as strings.Contains, or "".
func calledName(call *ast.CallExpr) string {
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		if owner, ok := selector.X.(*ast.Ident); ok {
			return owner.Name + "." + selector.Sel.Name
		}
	}
	return ""
}

// stringIn returns the text of "text" or []byte("text"), or "".
func stringIn(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.CallExpr:
		if _, isConversion := e.Fun.(*ast.ArrayType); isConversion {
			return stringIn(e.Args[0])
		}
	}
	return ""
}
