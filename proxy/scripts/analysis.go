package scripts

import (
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"ringmain/internal/command"
)

// maxAnalysed is the size of the largest script that is analysed, in bytes. The work is linear in the size.
const maxAnalysed = 128 << 10

// analysis is what the text of a script or library shows about its commands. In case of doubt, it assumes the worst.
type analysis struct {
	// parsed is false if the text is too large, or not valid Lua 5.1.
	parsed bool
	// onlyKEYS is set if every key of every command is an element of KEYS.
	onlyKEYS bool
	// anyServer is set if all commands have no keys, and the same result on all servers.
	anyServer bool
	// names has the names of the commands, as they are written. If anyName is set, there may be others.
	names   []string
	anyName bool
	// searches is set if one of the commands in names concerns keys that it does not name, see search.go. sweeps is set if it lists
	// or deletes them.
	searches, sweeps bool
	// alwaysSearches is set if every call reaches such a command, unless it fails before. alwaysWide is set if that has no pattern, or a
	// constant one without a hash tag.
	alwaysSearches, alwaysWide bool
	// leavesDatabase is set if one of them names a database, see databases.go.
	leavesDatabase bool
	// flushes has the flushes in names, see flush.go. If anyName is set, it has all that the text has in quotes.
	flushes flushSet
	// sureFlushes has those that every call reaches, unless it fails before.
	sureFlushes flushSet
	// reflects is set if the script can reach redis.call without naming it, through _G or code that it compiles.
	reflects bool
	// fields says which fields of the table redis the script names. If anyName is set, it may use others.
	fields usedFields
	// tailCalls has the return statements that consist of a call of redis.call, counted from 0 in the order of the text.
	tailCalls []int
}

// usedFields is a set of fields of the table redis.
type usedFields struct{ call, pcall, others bool }

func (f *usedFields) add(name string) {
	switch name {
	case "call":
		f.call = true
	case "pcall":
		f.pcall = true
	default:
		f.others = true
	}
}

// analyse analyses a script, or a library of functions.
func analyse(body string) *analysis {
	a := analyseCode(body)
	if a.anyName {
		a.flushes |= flushesQuotedIn(body)
	}
	return a
}

// analyseCode is analyse without the search for names in quotes.
func analyseCode(body string) *analysis {
	worst := &analysis{anyName: true, reflects: true}
	if len(body) > maxAnalysed {
		return worst
	}
	_, code := cutShebang(body)
	chunk, err := parse.Parse(strings.NewReader(code), "")
	if err != nil {
		return worst
	}
	w := walk(chunk, nil)
	if len(w.registered) > 0 { // only now is it known which functions nobody but the server calls
		first := w
		w = walk(chunk, func(f *ast.FunctionExpr) bool { return first.registered[f] && !first.escaped[f] })
	}
	if !w.parsed {
		return worst
	}
	slices.Sort(w.names)
	result := w.analysis
	result.names = slices.Compact(result.names)
	return &result
}

// cutShebang returns the line that names a script's engine and flags, if there is one, and the rest.
func cutShebang(body string) (shebang, code string) {
	if !strings.HasPrefix(body, "#!") {
		return "", body
	}
	end := strings.IndexByte(body, '\n') + 1
	return body[:end], body[end:]
}

// kind is what a value is known to be.
type kind uint8

const (
	unknown    kind = iota
	declared        // an element of KEYS, or nil
	keysTable       // KEYS
	redisTable      // redis or server
	redisCall
	redisPcall
	register  // redis.register_function
	iterator  // ipairs or pairs
	unpacker  // unpack
	reflector // see analysis.reflects
)

var globals = map[string]kind{
	"KEYS": keysTable, "redis": redisTable, "server": redisTable, "ipairs": iterator, "pairs": iterator, "unpack": unpacker,
	"_G": reflector, "load": reflector, "loadstring": reflector, "getfenv": reflector, "setfenv": reflector,
	"debug": reflector, "package": reflector, "require": reflector,
}

var redisFields = map[string]kind{"call": redisCall, "pcall": redisPcall, "register_function": register}

// value is what is known about an expression or a variable.
type value struct {
	kind     kind
	function *ast.FunctionExpr // if the value is this function
}

// walker visits a script once, in the order of its text. It assumes that variables keep their first value, and drops its
// conclusions when it finds an assignment that matters.
type walker struct {
	analysis
	locals   map[string][]value // the variables in scope; the last value of a name hides the others
	scope    []string           // their names, in the order of their declarations
	branches bool               // the code so far has a condition, a loop or a function
	returns  int                // return statements so far
	// registered has the callbacks of redis.register_function, and escaped the functions that have any other use.
	registered, escaped map[*ast.FunctionExpr]bool
	getsKeys            func(*ast.FunctionExpr) bool // whether the first parameter is KEYS; nil for a script
}

func walk(chunk []ast.Stmt, getsKeys func(*ast.FunctionExpr) bool) *walker {
	w := &walker{
		analysis: analysis{parsed: true, onlyKEYS: true, anyServer: true}, locals: map[string][]value{},
		registered: map[*ast.FunctionExpr]bool{}, escaped: map[*ast.FunctionExpr]bool{}, getsKeys: getsKeys,
	}
	w.block(chunk)
	return w
}

func (w *walker) declare(name string, v value) {
	w.locals[name], w.scope = append(w.locals[name], v), append(w.scope, name)
}

// leave ends the scope of all variables except the first n.
func (w *walker) leave(n int) {
	for _, name := range w.scope[n:] {
		w.locals[name] = w.locals[name][:len(w.locals[name])-1]
	}
	w.scope = w.scope[:n]
}

func (w *walker) variable(name string) value {
	if values := w.locals[name]; len(values) > 0 {
		return values[len(values)-1]
	}
	return value{kind: globals[name]}
}

// escape is called for a value that goes where the walker cannot follow it.
func (w *walker) escape(v value) {
	switch v.kind {
	case keysTable: // may be changed
		w.onlyKEYS = false
	case redisTable, redisCall, redisPcall, register, reflector:
		w.onlyKEYS, w.anyServer, w.anyName = false, false, true
		w.reflects = w.reflects || v.kind == reflector
	}
	if v.function != nil {
		w.escaped[v.function] = true
	}
}

// use visits expressions whose values escape. An expression may be nil.
func (w *walker) use(list ...ast.Expr) {
	for _, e := range list {
		w.escape(w.expression(e))
	}
}

func (w *walker) block(statements []ast.Stmt) {
	defer w.leave(len(w.scope))
	for _, s := range statements {
		w.statement(s)
	}
}

// branch visits a block that may not run, or may end the script.
func (w *walker) branch(statements []ast.Stmt) {
	w.branches = true
	w.block(statements)
}

func (w *walker) statement(statement ast.Stmt) {
	switch s := statement.(type) {
	case *ast.LocalAssignStmt:
		w.local(s)
	case *ast.AssignStmt:
		for _, target := range s.Lhs {
			w.assign(target)
		}
		w.use(s.Rhs...)
	case *ast.FuncDefStmt:
		w.assign(s.Name.Func)
		w.use(s.Name.Receiver)
		defer w.leave(len(w.scope))
		if s.Name.Receiver != nil {
			w.declare("self", value{})
		}
		w.use(s.Func)
	case *ast.FuncCallStmt:
		w.use(s.Expr)
	case *ast.DoBlockStmt:
		w.branch(s.Stmts)
	case *ast.WhileStmt:
		w.use(s.Condition)
		w.branch(s.Stmts)
	case *ast.RepeatStmt: // the condition sees the variables of the block
		w.block(append(slices.Clone(s.Stmts), &ast.WhileStmt{Condition: s.Condition}))
	case *ast.IfStmt:
		w.use(s.Condition)
		w.branch(s.Then)
		w.block(s.Else)
	case *ast.NumberForStmt:
		w.use(s.Init, s.Limit, s.Step)
		defer w.leave(len(w.scope))
		w.declare(s.Name, value{})
		w.branch(s.Stmts)
	case *ast.GenericForStmt:
		w.forIn(s)
	case *ast.ReturnStmt:
		w.returning(s)
	case *ast.BreakStmt:
	default: // goto, which only this parser knows
		w.parsed = false
	}
}

func (w *walker) local(s *ast.LocalAssignStmt) {
	// In `local function f`, the body sees the new f, and in `local f = function`, an earlier one. The parser returns the
	// same for both, so the walker trusts neither variable within the body.
	if len(s.Exprs) == 1 {
		if f, ok := s.Exprs[0].(*ast.FunctionExpr); ok {
			earlier := w.variable(s.Names[0])
			w.escape(earlier)
			w.onlyKEYS = w.onlyKEYS && earlier.kind == unknown
			w.declare(s.Names[0], value{function: f})
		}
	}
	values := make([]value, max(len(s.Names), len(s.Exprs)))
	for i, e := range s.Exprs {
		values[i] = w.expression(e)
	}
	for i, name := range s.Names {
		w.declare(name, values[i])
	}
}

// assign visits the target of an assignment, which may be nil.
func (w *walker) assign(target ast.Expr) {
	switch t := target.(type) {
	case *ast.IdentExpr:
		v := w.variable(t.Value)
		w.escape(v)
		w.onlyKEYS = w.onlyKEYS && v.kind == unknown
	case *ast.AttrGetExpr:
		w.use(t.Object, t.Key)
	}
}

func (w *walker) forIn(s *ast.GenericForStmt) {
	element := value{}
	if len(s.Exprs) == 1 && w.callsWithKEYS(s.Exprs[0], iterator) {
		element.kind = declared
	} else {
		w.use(s.Exprs...)
	}
	defer w.leave(len(w.scope))
	for i, name := range s.Names {
		if i == 1 {
			w.declare(name, element)
		} else {
			w.declare(name, value{})
		}
	}
	w.branch(s.Stmts)
}

func (w *walker) returning(s *ast.ReturnStmt) {
	if len(s.Exprs) == 1 {
		if call, ok := s.Exprs[0].(*ast.FuncCallExpr); ok && w.named(call.Func) == redisCall {
			w.tailCalls = append(w.tailCalls, w.returns)
		}
	}
	w.returns++
	w.use(s.Exprs...)
}

// named returns the kind of a variable or of a field of redis, without visiting the expression.
func (w *walker) named(e ast.Expr) kind {
	switch e := e.(type) {
	case *ast.IdentExpr:
		return w.variable(e.Value).kind
	case *ast.AttrGetExpr:
		object, isVariable := e.Object.(*ast.IdentExpr)
		if field, ok := literal(e.Key); ok && isVariable && w.named(object) == redisTable {
			return redisFields[field]
		}
	}
	return unknown
}

// callsWithKEYS reports whether e is f(KEYS), for a function f of the given kind.
func (w *walker) callsWithKEYS(e ast.Expr, f kind) bool {
	call, ok := e.(*ast.FuncCallExpr)
	return ok && w.named(call.Func) == f && len(call.Args) == 1 && w.named(call.Args[0]) == keysTable
}

// literal returns the text of a constant string or number.
func literal(e ast.Expr) (text string, ok bool) {
	switch e := e.(type) {
	case *ast.StringExpr:
		return e.Value, true
	case *ast.NumberExpr:
		return e.Value, true
	}
	return "", false
}

func (w *walker) expression(expression ast.Expr) value {
	switch e := expression.(type) {
	case *ast.IdentExpr:
		return w.variable(e.Value)
	case *ast.AttrGetExpr:
		return w.index(e)
	case *ast.FuncCallExpr:
		w.call(e)
	case *ast.FunctionExpr:
		w.branches = true
		defer w.leave(len(w.scope))
		for i, name := range e.ParList.Names {
			if i == 0 && w.getsKeys != nil && w.getsKeys(e) {
				w.declare(name, value{kind: keysTable})
			} else {
				w.declare(name, value{})
			}
		}
		if e.ParList.HasVargs { // Lua 5.1 declares this variable
			w.declare("arg", value{})
		}
		w.block(e.Stmts)
		return value{function: e}
	case *ast.TableExpr:
		for _, field := range e.Fields {
			w.use(field.Key, field.Value)
		}
	case *ast.LogicalOpExpr:
		w.branches = true
		w.use(e.Lhs, e.Rhs)
	case *ast.RelationalOpExpr:
		w.use(e.Lhs, e.Rhs)
	case *ast.StringConcatOpExpr:
		w.use(e.Lhs, e.Rhs)
	case *ast.ArithmeticOpExpr:
		w.use(e.Lhs, e.Rhs)
	case *ast.UnaryMinusOpExpr:
		w.use(e.Expr)
	case *ast.UnaryNotOpExpr:
		w.use(e.Expr)
	case *ast.UnaryLenOpExpr:
		if w.named(e.Expr) != keysTable {
			w.use(e.Expr)
		}
	}
	return value{}
}

func (w *walker) index(e *ast.AttrGetExpr) value {
	object := w.expression(e.Object)
	w.use(e.Key)
	switch field, constant := literal(e.Key); {
	case object.kind == keysTable:
		return value{kind: declared}
	case object.kind == redisTable && constant:
		w.fields.add(field)
		return value{kind: redisFields[field]}
	}
	w.escape(object)
	return value{}
}

func (w *walker) call(e *ast.FuncCallExpr) {
	if w.callsWithKEYS(e, unpacker) {
		return
	}
	w.use(e.Receiver)
	switch f := w.expression(e.Func); f.kind {
	case redisCall, redisPcall:
		w.command(e.Args)
	case register:
		w.register(e.Args)
	default:
		w.escape(f)
		w.use(e.Args...)
	}
}

// register visits the arguments of redis.register_function: a name and a callback, or a table with them.
func (w *walker) register(args []ast.Expr) {
	for _, arg := range args {
		if table, ok := arg.(*ast.TableExpr); ok {
			for _, field := range table.Fields {
				w.use(field.Key)
				w.register([]ast.Expr{field.Value})
			}
		} else if v := w.expression(arg); v.function != nil {
			w.registered[v.function] = true
		} else {
			w.escape(v)
		}
	}
}

// callArguments describes the arguments of redis.call, beginning with the name of the command.
type callArguments struct {
	texts    [][]byte // nil unless the argument is a constant
	declared []bool
	open     bool // the last argument stands for any number of them
}

// command visits the arguments of redis.call or redis.pcall.
func (w *walker) command(list []ast.Expr) {
	args := callArguments{texts: make([][]byte, len(list)), declared: make([]bool, len(list))}
	for i, e := range list {
		v := w.expression(e)
		w.escape(v)
		if text, ok := literal(e); ok {
			args.texts[i] = []byte(text)
		}
		args.declared[i] = v.kind == declared || w.callsWithKEYS(e, unpacker)
		switch e.(type) {
		case *ast.FuncCallExpr, *ast.Comma3Expr:
			args.open = true
		default:
			args.open = false
		}
	}
	if len(list) == 0 {
		return
	}
	cmd := command.ByName(args.texts[0])
	if cmd == nil || strings.Contains(cmd.Name, "|") {
		w.escape(value{kind: redisCall})
		return
	}
	w.names = append(w.names, string(args.texts[0]))
	w.leavesDatabase = w.leavesDatabase || namesDatabase(cmd, args.texts)
	w.searches = w.searches || isSearch(cmd)
	w.sweeps = w.sweeps || isSearch(cmd) && cmd.Policy != command.PoolSum && cmd.Policy != command.PoolRandom
	w.flushes |= flushesWhere(func(flush *command.Command) bool { return flush == cmd })
	if !w.branches {
		w.sureFlushes = w.flushes
		w.alwaysSearches = w.alwaysSearches || isSearch(cmd)
		w.alwaysWide = w.alwaysWide || isSearch(cmd) && isWide(cmd, args.texts)
	}
	w.anyServer = w.anyServer && keyless(cmd) && runsAnywhere(cmd)
	if cmd.IsContainer() && !keyless(cmd) {
		cmd = command.Lookup(args.texts)
	}
	w.onlyKEYS = w.onlyKEYS && cmd != nil && !(cmd.IsContainer() && !keyless(cmd)) && !slices.ContainsFunc(cmd.Keys, args.mayBeUndeclared)
}

// mayBeUndeclared reports whether one of the keys that spec describes may not be in KEYS.
func (a callArguments) mayBeUndeclared(spec command.KeySpec) bool {
	n := len(a.texts)
	first, last := spec.Begin, spec.Begin+spec.Last
	switch {
	case spec.Keyword != "" || spec.Find == command.FindUnknown:
		return true
	case spec.Find == command.FindNumKeys:
		at := spec.Begin + spec.Count
		if at >= n {
			return true
		}
		count, err := strconv.ParseUint(string(a.texts[at]), 10, 16)
		if err != nil {
			return true
		}
		first = spec.Begin + spec.First
		last = first + (int(count)-1)*spec.Step
	case spec.Last < 0 && a.open:
		last = max(first, n+spec.Step)
	case spec.Last < 0:
		last = n + spec.Last
	}
	for i := first; i <= last; i += spec.Step {
		if i >= n {
			return a.open && !a.declared[n-1]
		}
		if !a.declared[i] {
			return true
		}
	}
	return false
}
