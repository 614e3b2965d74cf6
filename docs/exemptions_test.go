package docs

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// A simulation's checker may only excuse what the manual excuses: see exempt in proxy/simtest.
func TestExemptionsQuoteTheManual(t *testing.T) {
	calls, constants := exemptionsIn(t, "../proxy/simtest/*.go")
	if len(calls) < 30 {
		t.Errorf("only %d exemptions found", len(calls))
	}
	var text func(ast.Expr) string
	text = func(e ast.Expr) string {
		switch e := e.(type) {
		case *ast.BasicLit:
			return constant.StringVal(constant.MakeFromLiteral(e.Value, e.Kind, 0))
		case *ast.BinaryExpr:
			return text(e.X) + text(e.Y)
		case *ast.Ident:
			if value := constants[e.Name]; value != nil {
				return text(value)
			}
		}
		t.Fatalf("an exemption has the argument %s: write a string, or a constant", types.ExprString(e))
		return ""
	}
	oneLine := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for _, call := range calls {
		event, page, sentence := text(call.Args[0]), text(call.Args[1]), text(call.Args[2])
		switch {
		case event == "" || words(sentence) < 5:
			t.Errorf("the exemption %q needs an event and a whole sentence, and has %q", event, sentence)
		case !strings.Contains(oneLine(read(t, "../"+page)), oneLine(sentence)):
			t.Errorf("%s does not say %q, which the exemption %q in proxy/simtest quotes", page, sentence, event)
		}
	}
}

// exemptionsIn returns the calls of exempt in some files, and the values of their package's constants by name.
func exemptionsIn(t *testing.T, pattern string) (calls []*ast.CallExpr, constants map[string]ast.Expr) {
	t.Helper()
	constants = map[string]ast.Expr{}
	for _, path := range matching(t, pattern) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if call, ok := node.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "exempt" {
				calls = append(calls, call)
			}
		}
		for _, declaration := range file.Decls {
			if d, ok := declaration.(*ast.GenDecl); ok && d.Tok == token.CONST {
				for _, spec := range d.Specs {
					spec := spec.(*ast.ValueSpec)
					for i, value := range spec.Values {
						constants[spec.Names[i].Name] = value
					}
				}
			}
		}
	}
	return calls, constants
}
