package credentials

import (
	"log/slog"
	"sync"

	"ringmain/internal/config"
)

// Token is the token of the operators, from admin.token_file. Any goroutine may use it.
type Token struct {
	log    *slog.Logger
	mu     sync.Mutex
	secret config.Secret
	logged string // the last logged error, "" if the file is valid
}

// NewToken returns the Token for a secret that has been read from a file.
func NewToken(s config.Secret, log *slog.Logger) *Token { return &Token{log: log, secret: s} }

// Current reads the file, so that a command works right after a new token is installed. While the file is missing, empty or
// invalid, it returns the last valid token.
func (t *Token) Current() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	section := config.Admin{TokenFile: t.secret.File()}
	switch err := section.ReadToken(); {
	case err == nil:
		if section.Token.Reveal() != t.secret.Reveal() {
			t.log.Info("the token has changed", "of", "admin.token_file")
		}
		t.secret, t.logged = section.Token, ""
	case err.Error() != t.logged:
		t.logged = err.Error()
		t.log.Error("the token's file cannot be used: the earlier token stays in use", "cause", err)
	}
	return t.secret.Reveal()
}
