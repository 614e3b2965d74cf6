package arch

import (
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// cheapInGoRedis matches the names in go-redis that do not lead to redis.Client: replies, errors and interfaces. Package redisconn
// explains what the others cost.
var cheapInGoRedis = regexp.MustCompile(`^redis\.(\w*Cmd|Cmder|Pipeliner|Pong|Nil|Err\w+|Is\w+Error|HasErrorPrefix|NewScript|SetLogger)$`)

// mayNameRedisClient has the declarations, by folder, that may name redis.Client or something that leads to it. No exported type may
// reach these through a field or a method's signature.
var mayNameRedisClient = map[string][]string{
	"health":             {"NewClient", "newClient"},
	"internal/redisconn": {"New", "NewPooled", "NewSentinel", "client", "sentinel", "wrap"},
}

// costlyNameIn returns a name in a declaration that leads to redis.Client, or "".
func costlyNameIn(declaration ast.Decl) string {
	for node := range ast.Preorder(declaration) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		if from, ok := selector.X.(*ast.Ident); ok {
			name := types.ExprString(selector)
			if name == "health.NewClient" || from.Name == "redis" && !cheapInGoRedis.MatchString(name) {
				return name
			}
		}
	}
	return ""
}

// funcOrTypeName returns the name of a function or a single type, and "" for other declarations.
func funcOrTypeName(declaration ast.Decl) string {
	switch d := declaration.(type) {
	case *ast.FuncDecl:
		return d.Name.Name
	case *ast.GenDecl:
		if spec, ok := d.Specs[0].(*ast.TypeSpec); ok && len(d.Specs) == 1 {
			return spec.Name.Name
		}
	}
	return ""
}

// mayBeInlinedElsewhere reports whether a declaration is an exported function without go:noinline.
func mayBeInlinedElsewhere(declaration ast.Decl) bool {
	f, ok := declaration.(*ast.FuncDecl)
	if !ok || !f.Name.IsExported() {
		return false
	}
	return f.Doc == nil || !slices.ContainsFunc(f.Doc.List, func(c *ast.Comment) bool { return c.Text == "//go:noinline" })
}

func TestClientOfGoRedisStaysBehindAnInterface(t *testing.T) {
	found := map[string][]string{}
	for _, s := range sources(t) {
		if s.isTest() || slices.Contains([]string{"lab", "integration", "testkit"}, s.part()) {
			continue
		}
		folder := path.Dir(s.path)
		for _, declaration := range s.file.Decls {
			costly := costlyNameIn(declaration)
			if costly == "" {
				continue
			}
			name := funcOrTypeName(declaration)
			found[folder] = append(found[folder], name)
			if !slices.Contains(mayNameRedisClient[folder], name) {
				t.Errorf("%s: %s adds seconds to the build of each package that can reach it: use package redisconn", s.path, costly)
			} else if strings.HasPrefix(folder, "internal/") && mayBeInlinedElsewhere(declaration) {
				t.Errorf("%s: %s shows %s to its callers: mark it go:noinline", s.path, name, costly)
			}
		}
	}
	for folder, names := range mayNameRedisClient {
		for _, name := range names {
			if !slices.Contains(found[folder], name) {
				t.Errorf("%s: %s names no client of go-redis: remove it from mayNameRedisClient", folder, name)
			}
		}
	}
}
