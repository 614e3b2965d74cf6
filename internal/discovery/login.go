package discovery

import (
	"sync"

	"ringmain/internal/servererr"
)

// login selects the password for new connections to one sentinel. While operators change a password, some sentinels
// may still require the old one. Any goroutine may use a login.
type login struct {
	settings Settings

	mu sync.Mutex
	// latest is the password that the latest connection has used.
	latest string
	// earlier is set if new connections must still use an earlier password. If it is "", they use the current
	// password.
	earlier string
}

// credentials returns the username and the password for a new connection.
func (l *login) credentials() (username, password string) {
	if l.settings.Password == nil {
		return "", ""
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest = l.earlier; l.latest == "" {
		l.latest = l.settings.Password()
	}
	return l.settings.Username, l.latest
}

// next must be called when the sentinel has rejected the latest password. It adds this password to rejected, and
// selects another one for new connections. If there is no other password to try, it returns false.
func (l *login) next(rejected *[]string) bool {
	if l.settings.NextPassword == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	*rejected = append(*rejected, l.latest)
	password, ok := l.settings.NextPassword(*rejected)
	l.earlier = ""
	if ok && password != l.settings.Password() {
		l.earlier = password
	}
	return ok
}

// isRejection reports whether the sentinel has rejected the login.
func isRejection(err error) bool {
	return isReply(err) && servererr.Quotes(err, servererr.WrongPassword, servererr.NeedsPassword)
}
