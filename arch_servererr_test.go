package main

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

var (
	textSearch        = regexp.MustCompile(`^(strings|bytes)\.(HasPrefix|CutPrefix|Contains|Index|Equal|EqualFold)$`)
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
