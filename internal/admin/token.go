package admin

import (
	"crypto/sha256"
	"crypto/subtle"
	"path/filepath"
)

// token is what operators must send with a change. It is immutable.
type token struct {
	file    string // "" unless it comes from one
	current func() string
}

// matches compares digests, so that the time tells nothing about the token, not even its length.
func (t *token) matches(given string) bool {
	got, wanted := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(t.current()))
	return subtle.ConstantTimeCompare(got[:], wanted[:]) == 1
}

// SetToken replaces Options.Token.
func (a *Admin) SetToken(text string) {
	if text == "" {
		a.token.Store(nil)
		return
	}
	a.token.Store(&token{current: func() string { return text }})
}

// FollowToken is SetToken for a token in a file, which the dashboard names. current is called for each request that has a token, on
// its goroutine, and must never return "".
func (a *Admin) FollowToken(file string, current func() string) {
	if absolute, err := filepath.Abs(file); err == nil {
		file = absolute
	}
	a.token.Store(&token{file, current})
}
