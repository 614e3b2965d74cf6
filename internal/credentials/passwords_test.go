package credentials

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/config"
)

// rotated are Passwords with a login at servers whose password file the test changes.
type rotated struct {
	*testing.T
	*Passwords
	*Login
	log  *strings.Builder
	file string
}

func newRotated(t *testing.T) *rotated {
	r := &rotated{T: t, log: &strings.Builder{}, file: filepath.Join(t.TempDir(), "password")}
	r.write("alpha")
	c, err := config.Parse("f", []byte("pools: {main: {nodes: ['h:1'], auth: {password_file: "+r.file+"}}}"))
	if err != nil {
		t.Fatal(err)
	}
	r.Passwords = NewPasswords(slog.New(slog.NewTextHandler(r.log, nil)))
	r.Login = r.Of("here", c.Pools["main"].Auth.Password)
	return r
}

func (r *rotated) write(password string) {
	r.Helper()
	if err := os.WriteFile(r.file, []byte(password+"\n"), 0o600); err != nil {
		r.Fatal(err)
	}
}

// tries checks which passwords a login tries, one after the other.
func (r *rotated) tries(want ...string) {
	r.Helper()
	tried := []string{r.Password()}
	for next, ok := r.Next(tried); ok; next, ok = r.Next(tried) {
		tried = append(tried, next)
	}
	if got := strings.Join(tried, " "); got != strings.Join(want, " ") {
		r.Errorf("it tries %s, want %s", got, strings.Join(want, " "))
	}
}

func TestFormerPasswordsAreTriedAfterTheNewOne(t *testing.T) {
	r := newRotated(t)
	changes := 0
	r.OnChange(func() { changes++ })
	r.tries("alpha")
	r.write("mistake")
	r.Passwords.check(true)
	r.write("beta")
	r.Passwords.check(true)
	r.tries("beta", "mistake", "alpha")
	r.Change("here", config.NewSecret("alpha"))
	r.tries("alpha", "beta", "mistake")
	if changes != 3 {
		t.Errorf("%d changes are reported", changes)
	}
	for _, password := range []string{"alpha", "beta", "mistake"} {
		if strings.Contains(r.log.String(), password) {
			t.Errorf("the log shows %q:\n%s", password, r.log)
		}
	}
	if n := strings.Count(r.log.String(), "trying the previous one"); n != 2 {
		t.Errorf("the use of former passwords is logged %d times:\n%s", n, r.log)
	}
}

func TestAnInvisibleCharacterInANewPasswordIsLogged(t *testing.T) {
	r := newRotated(t)
	r.write("beta\u200b")
	r.Passwords.check(true)
	if got := r.log.String(); !strings.Contains(got, "(U+200B) at the end") || strings.Contains(got, "beta") {
		t.Errorf("the log is %s", got)
	}
}

func TestRejectedPasswordIsReadAgainAtOnce(t *testing.T) { synctest.Test(t, rejectPassword) }

func rejectPassword(t *testing.T) {
	r := newRotated(t)
	r.write("beta")
	if next, ok := r.NextInFile([]string{"alpha"}); !ok || next != "beta" {
		t.Errorf("next is %q, %v", next, ok)
	}
	ctx, stop := context.WithCancel(t.Context())
	done, changed := make(chan error), make(chan time.Time, 1)
	r.OnChange(func() { changed <- time.Now() })
	go func() { done <- r.Follow(ctx) }()
	r.write("gamma")
	began := time.Now()
	r.Next([]string{"beta", "alpha"})
	if took := (<-changed).Sub(began); took >= checkInterval/2 {
		t.Errorf("the file is read after %v", took)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestBothPasswordsOfAnAccountAreFollowed(t *testing.T) {
	current, previous := newRotated(t), newRotated(t)
	valid := ""
	current.SetAccounts([]Account{{Place: "users[0]", Password: current.Login.secret, Previous: previous.Login.secret,
		Changed: func(password, previous string) { valid = password + " " + previous }}})
	previous.write("old")
	current.write("new")
	if current.Passwords.check(true); valid != "new old" {
		t.Errorf("valid are %q", valid)
	}
}

func TestEmptyFileTakesAPreviousPasswordBack(t *testing.T) {
	r := newRotated(t)
	load := func() config.User {
		c, err := config.Parse("f", []byte("pools: {main: {nodes: ['h:1']}}\nusers: [{name: a, access: read, password: new, previous_password_file: "+r.file+"}]"))
		if err != nil {
			t.Fatal(err)
		}
		return c.Users[0]
	}
	user, valid := load(), ""
	r.SetAccounts([]Account{{Place: "users[0]", Password: user.Password, Previous: user.PreviousPassword,
		Changed: func(password, previous string) { valid = password + "," + previous }}})
	r.write("")
	if r.Passwords.check(true); valid != "new," || load().PreviousPassword.Reveal() != "" {
		t.Errorf("valid are %q", valid)
	}
}
