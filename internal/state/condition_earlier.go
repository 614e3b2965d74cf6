package state

import (
	"encoding/json"
	"strings"
)

// Plans and markers that releases up to 0.4.0 have stored have clauses without codes. This file has their frozen spellings, so it must
// not follow a rewording in package advice.

// storedClauses has the clauses whose codes count before the server's next inspection.
var storedClauses = map[string]Code{
	Unused:                NotInUseYet,
	"is not attached yet": NotAttached,
	"is drained":          Drained,
}

// translate returns the condition for a clause that is stored without one, or none for "".
func translate(clause string) Condition {
	if code, found := storedClauses[clause]; found {
		return Condition{Code: code}
	}
	c := Untyped(clause)
	holdsStart := strings.HasPrefix(clause, "is not in use, because ")
	// This clause does not tell whether the server waits for adoption yet. A needless warning is the safe error.
	hasOtherLayout := strings.HasPrefix(clause, "has another record of the pool's servers")
	c.Unadopted = hasOtherLayout || !holdsStart && strings.Contains(clause, "ringmain adopt")
	return c
}

// UnmarshalJSON implements json.Unmarshaler. A stored goal may only tell by its Trouble that it is Unconfirmed.
func (g *Goal) UnmarshalJSON(text []byte) error {
	type plain Goal
	err := json.Unmarshal(text, (*plain)(g))
	g.Unconfirmed = g.Paused && (g.Unconfirmed || strings.HasSuffix(g.Trouble, "ringmain reload --force"))
	return err
}
