package credentials

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
)

// Login has the password with which Ringmain logs in to a group of servers. While an operator changes the password,
// some servers may already need the new one, and others still the old one. So Login also remembers earlier passwords.
// Any goroutine may use it.
type Login struct {
	all           *Passwords
	watchedSecret          // the current password, and the file that it comes from
	changed       []func() // functions from OnChange; lock Passwords.mu to use this field
	// previous is the configured previous password, which may be empty.
	previous watchedSecret
	// known has the current password, followed by the configured previous one, and then by the earlier ones, the newest first.
	known atomic.Pointer[[]string]
	// rejected is the time when a server last rejected a password, in Unix nanoseconds.
	rejected atomic.Int64
	// formerLogged is set when Ringmain has logged that it uses an earlier password.
	formerLogged atomic.Bool
}

// maxKnown is the maximum number of passwords that Ringmain tries: the current one and two earlier ones. If an operator
// first writes a wrong password to the file, and then the right one, some servers may still need the password that was
// in the file before these two. A configured previous password is tried in addition.
const maxKnown = 3

// When a server rejects a password, the method Follow reads the password's file more often for the duration urgentTime.
// Each further rejection begins this period again. Ringmain tries to connect at least once in this time, so the period
// does not end before the server accepts a password.
const urgentTime = 3 * time.Second

// Of returns the login for a section of the configuration. path says which section, for example
// "pools.main.auth". The first call for a section creates the login with the password s and s.Previous. Later calls ignore s.
func (p *Passwords) Of(path string, s config.Secret) *Login {
	p.mu.Lock()
	defer p.mu.Unlock()
	l, ok := p.logins[path]
	if !ok {
		l = p.newLogin(path, s)
		p.logins[path] = l
	}
	return l
}

// InForce is like Of, but returns nil if the section has no login.
func (p *Passwords) InForce(path string, _ config.Secret) *Login {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.logins[path]
}

// Draft returns a login with the password s for a section of a new configuration. It also knows the earlier passwords of this
// section, because servers may not have the new one yet. Nothing else changes until Use is called.
func (p *Passwords) Draft(path string, s config.Secret) *Login {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.newLogin(path, s)
}

// newLogin returns a login that also knows the passwords of the section's current one, if any. p.mu must be locked.
func (p *Passwords) newLogin(path string, s config.Secret) *Login {
	l := &Login{all: p, watchedSecret: watchedSecret{place: path, secret: s},
		previous: watchedSecret{place: path + ".previous_password", secret: s.Previous()}}
	l.known.Store(&[]string{s.Reveal()})
	if former := p.logins[path]; former != nil {
		l.known.Store(former.known.Load())
	}
	l.usePassword()
	return l
}

// Use makes a draft the login of its section.
func (l *Login) Use() {
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	l.all.logins[l.place] = l
}

// Change replaces the password of the login for a section of the configuration. If there is no such login, Change does
// nothing.
func (p *Passwords) Change(path string, s config.Secret) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.logins[path]; l != nil {
		l.secret, l.previous.secret = s, s.Previous()
		l.usePassword()
	}
}

// Password returns the current password, or "" if there is none. It does not block.
func (l *Login) Password() string { return (*l.known.Load())[0] }

// Next is called after a server has rejected some passwords. It returns the newest password that is not among them. If
// there is none, ok is false. In that case, call Next again a little later: the method Follow now reads the password's
// file again, and may find a new password. Next does not block.
func (l *Login) Next(rejected []string) (next string, ok bool) {
	l.rejected.Store(time.Now().UnixNano())
	select {
	case l.all.rejections <- struct{}{}:
	default:
	}
	known := *l.known.Load()
	i := slices.IndexFunc(known, func(password string) bool { return password != "" && !slices.Contains(rejected, password) })
	if i < 0 {
		return "", false
	}
	l.all.doubts.Add(1)
	if i > 0 && !l.formerLogged.Swap(true) {
		l.all.log.Warn("a server rejects the new password: trying the previous one", "of", l.place)
	}
	return known[i], true
}

// NextInFile reads the password's file again, and then does the same as Next. It may block while it reads the file.
func (l *Login) NextInFile(rejected []string) (next string, ok bool) {
	l.all.mu.Lock()
	l.check(l.all.log)
	l.all.mu.Unlock()
	return l.Next(rejected)
}

// OnChange registers a function that is called after each change of the password. This function must not block, and
// must not use Passwords.
func (l *Login) OnChange(f func()) {
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	l.changed = append(l.changed, f)
}

// Forget deletes the login for a section of the configuration, so that its file is not read any more.
func (p *Passwords) Forget(path string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.logins, path)
}

// rejectedLately reports whether a server has rejected a password during the last urgentTime.
func (l *Login) rejectedLately() bool {
	return time.Since(time.Unix(0, l.rejected.Load())) < urgentTime
}

// check reads the files of both passwords again, if there are any. Passwords.mu must be locked.
func (l *Login) check(log *slog.Logger) {
	changed := l.watchedSecret.check(log)
	if changed {
		log.Info("password has changed: new connections to servers use it", "of", l.place)
	}
	if l.previous.check(log) || changed {
		l.usePassword()
	}
}

// configured returns the passwords that a new process would know. Passwords.mu must be locked.
func (l *Login) configured() []string {
	list := []string{l.secret.Reveal()}
	if previous := l.previous.secret.Reveal(); previous != "" && previous != list[0] {
		list = append(list, previous)
	}
	return list
}

// usePassword is called when a secret has changed. It puts the configured passwords first, and calls the functions from OnChange
// unless they already were. Passwords.mu must be locked.
func (l *Login) usePassword() {
	configured, was := l.configured(), *l.known.Load()
	if !slices.Equal(configured, was) {
		l.all.doubts.Add(1)
	}
	if slices.Equal(configured, was[:min(len(was), len(configured))]) {
		return
	}
	former := slices.DeleteFunc(slices.Clone(was), func(p string) bool { return slices.Contains(configured, p) })
	known := append(configured, former[:min(len(former), maxKnown-1)]...)
	l.formerLogged.Store(false)
	l.known.Store(&known)
	for _, f := range l.changed {
		f()
	}
}
