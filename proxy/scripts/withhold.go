package scripts

import (
	"bytes"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"ringmain/internal/command"
	"ringmain/router"
)

// A proxy that lacks the text of a digest cannot guard it. So servers only get the guarded forms of a script whose search a guard may
// refuse, and other proxies answer NOSCRIPT until they have the text. flush.go does the same for flushes.

// unknownText stands for a computed part in analysis.patterns.
const unknownText = "\x00"

// patternOf returns the element of analysis.patterns for a command that searches. args begins with its name.
func patternOf(cmd *command.Command, args []ast.Expr) string {
	pattern := "*"
	if cmd.Name == "keys" && len(args) > 1 {
		pattern = textOf(args[1])
	}
	for i := 2; cmd.Name == "scan" && i+1 < len(args); i += 2 {
		if strings.EqualFold(textOf(args[i]), "match") {
			pattern = textOf(args[i+1])
		}
	}
	return pattern
}

// textOf returns the value of an expression, with unknownText for each part that is not a constant.
func textOf(e ast.Expr) string {
	var text strings.Builder
	for {
		joined, isJoined := e.(*ast.StringConcatOpExpr) // the operator groups to the right
		if isJoined {
			e = joined.Lhs
		}
		part, isConstant := literal(e)
		if !isConstant {
			part = unknownText
		}
		if text.WriteString(part); !isJoined {
			return text.String()
		}
		e = joined.Rhs
	}
}

// quotesSearch reports whether a text has the name of a command that searches in quotes.
func quotesSearch(text string) bool {
	for name := range searchPatterns {
		if isQuotedIn(text, name) {
			return true
		}
	}
	return false
}

// spellsSearch reports whether the keys and further arguments of a call would make a script search that takes its command from them.
// KEYS and SCAN are common words, so they only count with a pattern and with the first cursor.
func spellsSearch(args [][]byte) bool {
	isPattern := func(arg []byte) bool { return bytes.ContainsAny(arg, "*?[") && !bytes.ContainsAny(arg, ` "`) }
	for i, arg := range args {
		switch {
		case command.IsWord(arg, "keys") && slices.ContainsFunc(args, isPattern),
			command.IsWord(arg, "scan") && i+1 < len(args) && string(args[i+1]) == "0",
			command.IsWord(arg, "dbsize"), command.IsWord(arg, "randomkey"):
			return true
		}
	}
	return flushesAmong(args) != 0
}

// isNarrow reports whether a pattern, as in analysis.patterns, shows that all its matches are on one server.
func isNarrow(snapshot *router.Snapshot, scope router.Scope, pattern string) bool {
	start, end := []byte(pattern), strings.IndexAny(pattern, `*?[\`)
	if end >= 0 {
		start = start[:end]
	}
	if known, _, isComputed := bytes.Cut(start, []byte(unknownText)); isComputed {
		return len(snapshot.HashedPart(scope, start)) < len(start) || snapshot.ExtensionsTogether(scope, known)
	}
	return end < 0 || snapshot.ExtensionsTogether(scope, start)
}

// WithholdsSearch reports whether the servers of a key's pool must not get a script, because its search may be refused there. The key
// is nil for the default pool.
func (g *Planner) WithholdsSearch(c Checker, script *Script, key []byte) bool {
	patterns := script.analysed().patterns
	if len(patterns) == 0 {
		return false
	}
	pool := c.Snapshot.PoolOf(c.Scope, key)
	isWide := func(pattern string) bool { return !isNarrow(c.Snapshot, c.Scope, pattern) }
	return pool.Servers > 1 && !g.codeFor(c, pool.Name, key).isWhole && slices.ContainsFunc(patterns, isWide) &&
		(c.ReachesStrictPool() || !g.showsTexts(c.Snapshot, pool.Name))
}

// showsTexts reports whether a Recall gets the scripts of a pool's servers, so that each proxy can guard them.
func (g *Planner) showsTexts(snapshot *router.Snapshot, pool string) (shows bool) {
	for number, listed := range snapshot.Servers {
		if listed.Pool != pool {
			continue
		}
		facts := g.servers.Server(int32(number)).Facts()
		if facts == nil || facts.Release() == "" {
			continue
		}
		version, isValkey := strings.CutPrefix(facts.Release(), "valkey ")
		if shows = isValkey && !strings.HasPrefix(version, "7.") && !g.known.refusesShow[facts.Process()]; !shows {
			break
		}
	}
	return shows
}

// Withhold records that a script exists although no server has it.
func (k *Known) Withhold(s *Script) {
	if s.withheld {
		return
	}
	s.withheld = true
	k.Shared.add(s.Digest, s.Body)
	k.Shared.mu.Lock()
	defer k.Shared.mu.Unlock()
	if kept := k.Shared.store.find(s.Digest); kept != nil {
		kept.withheld = true
	}
}

// ConfirmWithheld reports whether Withhold was called for a digest that a client asks about. If so, the loops load its guarded forms
// again, because the servers may have been flushed through another proxy.
func (sh *Shared) ConfirmWithheld(digest []byte) bool {
	d, _ := ParseDigest(digest)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if kept := sh.store.find(d); kept == nil || !kept.withheld {
		return false
	}
	sh.loadsOf(d).Add(1)
	return true
}
