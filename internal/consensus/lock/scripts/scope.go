package scripts

// maxVariables is far more than any known script declares. It also keeps a script below Lua's own limits, which Redis would
// enforce even for variables that are never used.
const maxVariables = 60

// variable is one declaration of a local variable, a loop variable or a parameter.
type variable struct {
	name     string
	assigned bool // a statement other than its declaration gives it a value
}

// extent is a range of tokens. to is the position after the last one.
type extent struct{ from, to int }

// declaration is a statement such as "local a, b = x, y".
type declaration struct {
	extent
	variables []*variable
	values    []extent
}

// bindings says what the names in a script refer to.
type bindings struct {
	// variables has an element for each token: the variable that it declares or uses. It is nil for global variables, fields,
	// keys in a table constructor, and all tokens that are no names.
	variables []*variable
	// declarations are in the order in which they end.
	declarations []declaration
}

// bind resolves the names of a script by Lua's rules of scope. tokens must have no semicolons. It only accepts the statements that
// known scripts have, and returns errNotLua for others, such as while. Its depth of recursion is limited by the number of tokens.
func bind(tokens []token) (bindings, error) {
	b := binder{tokens: tokens, bindings: bindings{variables: make([]*variable, len(tokens))}}
	b.block()
	if b.failed || b.at < len(tokens) {
		return bindings{}, errNotLua
	}
	return b.bindings, nil
}

// binder is a parser that builds no tree. After an error, it sees no further tokens, so all its loops end.
type binder struct {
	bindings
	tokens   []token
	at       int
	visible  []*variable // those in scope, the innermost last
	declared int
	failed   bool
}

func (b *binder) fail() { b.failed, b.at = true, len(b.tokens) }

// peek returns the token at an offset from the next one. After the end, it returns a symbol without text.
func (b *binder) peek(offset int) token {
	if b.at+offset >= len(b.tokens) {
		return token{kind: symbol}
	}
	return b.tokens[b.at+offset]
}

// accept skips the next token if it is one of these symbols or keywords.
func (b *binder) accept(words ...string) bool {
	for _, word := range words {
		if b.peek(0).is(word) {
			b.at++
			return true
		}
	}
	return false
}

func (b *binder) expect(word string) {
	if !b.accept(word) {
		b.fail()
	}
}

// keywords has the keywords of Lua, which cannot be names of variables.
var keywords = map[string]bool{
	"and": true, "break": true, "do": true, "else": true, "elseif": true, "end": true, "false": true,
	"for": true, "function": true, "if": true, "in": true, "local": true, "nil": true, "not": true, "or": true,
	"repeat": true, "return": true, "then": true, "true": true, "until": true, "while": true,
}

func (b *binder) atName() bool { return b.peek(0).kind == name && !keywords[b.peek(0).text] }

// field skips a name that is no variable.
func (b *binder) field() {
	if !b.atName() {
		b.fail()
		return
	}
	b.at++
}

// declare reads the name of a new variable, which is not yet in scope.
func (b *binder) declare() *variable {
	v := &variable{name: b.peek(0).text}
	if b.declared++; !b.atName() || b.declared > maxVariables {
		b.fail()
		return v
	}
	b.variables[b.at] = v
	b.at++
	return v
}

// declareList reads names such as "a, b, c".
func (b *binder) declareList() []*variable {
	list := []*variable{b.declare()}
	for b.accept(",") {
		list = append(list, b.declare())
	}
	return list
}

// lookUp returns the innermost variable with a name, or nil if the name is global.
func (b *binder) lookUp(name string) *variable {
	for i := len(b.visible) - 1; i >= 0; i-- {
		if b.visible[i].name == name {
			return b.visible[i]
		}
	}
	return nil
}

func (b *binder) atEndOfBlock() bool {
	t := b.peek(0)
	return b.at == len(b.tokens) || t.is("end") || t.is("else") || t.is("elseif")
}

// block reads statements. own are the variables of a loop or the parameters of a function, which only this block sees.
func (b *binder) block(own ...*variable) {
	outer := b.visible
	b.visible = append(b.visible, own...)
	for !b.atEndOfBlock() {
		if b.accept("return") { // it must be the last statement
			if !b.atEndOfBlock() {
				b.expressions()
			}
			break
		}
		b.statement()
	}
	b.visible = outer
}

func (b *binder) statement() {
	switch {
	case b.accept("if"):
		b.conditional()
	case b.accept("for"):
		b.loop()
	case b.accept("local"):
		b.local()
	default:
		b.callOrAssignment()
	}
}

func (b *binder) conditional() {
	for more := true; more; more = b.accept("elseif") {
		b.expression()
		b.expect("then")
		b.block()
	}
	if b.accept("else") {
		b.block()
	}
	b.expect("end")
}

func (b *binder) loop() {
	own := b.declareList()
	if !b.accept("in", "=") {
		b.fail()
	}
	b.expressions()
	b.expect("do")
	b.block(own...)
	b.expect("end")
}

// local reads what follows this keyword. A function sees its own name, but the values of variables do not see these variables.
func (b *binder) local() {
	from := b.at - 1
	if b.accept("function") {
		b.visible = append(b.visible, b.declare())
		b.function()
		return
	}
	variables := b.declareList()
	var values []extent
	if b.accept("=") {
		values = b.expressions()
	}
	b.visible = append(b.visible, variables...)
	b.declarations = append(b.declarations, declaration{extent{from, b.at}, variables, values})
}

// function reads the parameters and the body.
func (b *binder) function() {
	var parameters []*variable
	b.expect("(")
	if b.atName() {
		parameters = b.declareList()
	}
	b.expect(")")
	b.block(parameters...)
	b.expect("end")
}

func (b *binder) callOrAssignment() {
	for more := true; more; more = b.accept(",") {
		from := b.at
		b.chain()
		if b.at == from+1 && b.variables[from] != nil { // a name on its own can only be the target of an assignment
			b.variables[from].assigned = true
		}
	}
	if b.accept("=") {
		b.expressions()
	} else if !b.failed && !b.tokens[b.at-1].is(")") {
		b.fail()
	}
}

// expressions reads a list with commas.
func (b *binder) expressions() (list []extent) {
	for more := true; more; more = b.accept(",") {
		from := b.at
		b.expression()
		list = append(list, extent{from, b.at})
	}
	return list
}

// expression ignores the precedence of operators, which has no effect on names.
func (b *binder) expression() {
	for more := true; more; more = b.accept("and", "or", "==", "~=", "<", "<=", ">", ">=", "..", "+", "-", "*", "/", "%", "^") {
		b.operand()
	}
}

func (b *binder) operand() {
	switch t := b.peek(0); {
	case t.kind == number || t.kind == text:
		b.at++
	case b.accept("nil", "true", "false"):
	case b.accept("not", "-", "#"):
		b.operand()
	case b.accept("{"):
		b.constructor()
	default:
		b.chain()
	}
}

// constructor reads a table after its opening brace.
func (b *binder) constructor() {
	for more := true; more && !b.peek(0).is("}"); more = b.accept(",") {
		if b.peek(1).is("=") {
			b.field()
			b.expect("=")
		}
		b.expression()
	}
	b.expect("}")
}

// chain reads a variable or an expression in brackets, and the fields, indexes and calls that follow it.
func (b *binder) chain() {
	switch {
	case b.accept("("):
		b.expression()
		b.expect(")")
	case b.atName():
		b.variables[b.at] = b.lookUp(b.peek(0).text)
		b.at++
	default:
		b.fail()
	}
	for {
		switch {
		case b.accept(".", ":"):
			b.field()
		case b.accept("["):
			b.expression()
			b.expect("]")
		case b.accept("("):
			if !b.peek(0).is(")") {
				b.expressions()
			}
			b.expect(")")
		default:
			return
		}
	}
}
