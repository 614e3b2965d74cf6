package credentials

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
)

// Passwords has the passwords with which Ringmain logs in to servers, and those of clients' accounts.
// When a password file changes, new connections use the new password. Existing connections stay open.
// Any goroutine may use Passwords.
type Passwords struct {
	log      *slog.Logger
	mu       sync.Mutex
	logins   map[string]*Login // logins to servers; the key is the path in the configuration
	accounts []*account
	upcoming func() *config.Config // see SetUpcoming
	rotates  atomic.Bool           // readable while a file hangs
	doubts   atomic.Uint64         // see Doubts
	// rejections has an element when a server has rejected a password. This element wakes the method Follow.
	rejections chan struct{}
}

// NewPasswords returns a Passwords without any passwords.
func NewPasswords(log *slog.Logger) *Passwords {
	return &Passwords{log: log, logins: map[string]*Login{}, rejections: make(chan struct{}, 1),
		upcoming: func() *config.Config { return nil }}
}

// watchedSecret is a secret from the configuration. If the secret comes from a file, check reads this file again.
// Passwords.mu must be locked while you use a watchedSecret.
type watchedSecret struct {
	place  string // path in the configuration
	secret config.Secret
	logged string // the last logged error, "" if the file is valid
}

// Account is an account for clients.
type Account struct {
	Place    string // path in the configuration
	Password config.Secret
	// Previous is a second password that is also valid. It is empty if there is none.
	Previous config.Secret
	// PreviousIn returns the previous password that another configuration gives this account. It may be nil.
	PreviousIn func(*config.Config) config.Secret
	// When a file with one of the two passwords has changed, Changed is called with both passwords.
	Changed func(password, previous string)
}

// account is an Account whose passwords are read again when their files change.
type account struct {
	password, previous watchedSecret
	changed            func(password, previous string)
	previousIn         func(*config.Config) config.Secret
}

// SetUpcoming sets the function that reads the accounts of the next reload, or returns nil. It must not use Passwords.
func (p *Passwords) SetUpcoming(read func() *config.Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upcoming = read
}

// SetAccounts replaces the list of accounts, and calls Changed for each. The files may have changed since the configuration was
// read, and the earlier list may have reported that.
func (p *Passwords) SetAccounts(list []Account) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accounts = nil
	for _, a := range list {
		p.accounts = append(p.accounts, &account{changed: a.Changed, previousIn: a.PreviousIn,
			password: watchedSecret{place: a.Place, secret: a.Password},
			previous: watchedSecret{place: a.Place + ".previous_password", secret: a.Previous}})
	}
	p.checkAccounts()
	for _, a := range p.accounts {
		a.changed(a.password.secret.Reveal(), a.previous.secret.Reveal())
	}
}

// urgentInterval is the time between two checks of a password's file while servers reject this password.
const urgentInterval = 100 * time.Millisecond

// Follow reads the files with passwords every second, until ctx ends. When a server has rejected a password, Follow
// reads the file of this password at once, and then every urgentInterval. These additional checks end when urgentTime
// has passed since the last rejection.
func (p *Passwords) Follow(ctx context.Context) error {
	timer := time.NewTimer(checkInterval)
	defer timer.Stop()
	checked := time.Now() // time of the last check of all files
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.rejections:
		case <-timer.C:
		}
		all := time.Since(checked) >= checkInterval
		if all {
			checked = time.Now()
		}
		next := time.Until(checked.Add(checkInterval))
		if p.check(all) {
			next = min(next, urgentInterval)
		}
		timer.Reset(next)
	}
}

// check reads the files again. If allFiles is false, it reads only the files of passwords that servers have rejected.
// The result says whether a server has rejected a password during the last urgentTime.
func (p *Passwords) check(allFiles bool) (rejected bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.logins {
		urgent := l.rejectedLately()
		if rejected = rejected || urgent; allFiles || urgent {
			l.check(p.log)
		}
	}
	if allFiles {
		p.checkAccounts()
	}
	return rejected
}

// checkAccounts reads the files of all accounts again. p.mu must be locked.
//
// To change a password, an operator first writes the old one to previous_password_file, then the configuration that names this file,
// and then the new one to password_file. checkAccounts reads that last file first. So if it finds the new password, it also finds
// the old one, which stays valid all the time.
func (p *Passwords) checkAccounts() {
	was := make([]string, len(p.accounts))
	for i, a := range p.accounts {
		was[i] = a.password.secret.Reveal()
		a.password.check(p.log)
	}
	upcoming := sync.OnceValue(p.upcoming)
	for i, a := range p.accounts {
		isReplaced := a.password.secret.Reveal() != was[i]
		if !a.previous.check(p.log) && !isReplaced {
			continue
		}
		if isReplaced && a.previous.secret.Reveal() != was[i] {
			a.keepValid(was[i], upcoming())
		}
		a.changed(a.password.secret.Reveal(), a.previous.secret.Reveal())
		p.log.Info("password has changed: new logins of clients can use it", "of", a.password.place)
	}
	p.rotates.Store(slices.ContainsFunc(p.accounts, func(a *account) bool {
		previous := a.previous.secret.Reveal()
		return previous != "" && previous != a.password.secret.Reveal()
	}))
}

// keepValid makes a replaced password the previous one, if the next reload would do so. upcoming may be nil.
func (a *account) keepValid(replaced string, upcoming *config.Config) {
	if upcoming == nil || a.previousIn == nil {
		return
	}
	if previous := a.previousIn(upcoming); previous.Reveal() == replaced {
		a.previous.secret = previous
	}
}

// check reads the file of the secret again, if there is one. It reports whether the secret has changed.
func (f *watchedSecret) check(log *slog.Logger) bool {
	renewed, err := f.secret.Reread()
	if err != nil {
		if err.Error() != f.logged {
			f.logged = err.Error()
			log.Error("password file cannot be read: the earlier password stays in use", "of", f.place, "cause", err)
		}
		return false
	}
	f.logged = ""
	changed := renewed.Reveal() != f.secret.Reveal()
	if why := renewed.Unseen(); changed && why != "" {
		log.Warn("the new password "+why, "of", f.place)
	}
	f.secret = renewed
	return changed
}

// Rotates reports whether any account has two different passwords.
func (p *Passwords) Rotates() bool { return p.rotates.Load() }
