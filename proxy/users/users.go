// Package users has the accounts that clients can log in as: names, passwords and permissions.
package users

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"sync/atomic"

	"ringmain/internal/command"
	"ringmain/proxy/tenant"
)

// Default is the name of the account for clients that log in without a user name.
const Default = "default"

// User is an account. It is immutable.
type User struct {
	Name string
	// Access is the highest level of commands that the user may execute.
	Access command.Access
	// Allowed has further commands that the user may execute.
	Allowed command.Set
	// On the servers, all keys and channels of the user begin with KeyPrefix. The user does not see this prefix. If
	// KeyPrefix is "", the user can use all keys.
	KeyPrefix string
	// Tenant adds the KeyPrefix to keys, and removes it again. If KeyPrefix is "", Tenant is nil. Users with the same
	// KeyPrefix share one Tenant. The method Set.Add sets this field.
	Tenant *tenant.Tenant
	// OfSentinel is set for the login of a Sentinel listener, which may have the same name as another account.
	OfSentinel bool
}

// account is a User with its passwords. Only the passwords can change.
type account struct {
	User
	digests atomic.Pointer[digests]
	marks   atomic.Pointer[[2]Mark] // of the same passwords
}

// digests has one digest for each of the two passwords that an account can have. If there is only one password, both
// digests are equal.
type digests [2]digest

// digest is stored instead of a password.
type digest [sha256.Size]byte

// Set is a set of accounts. It does not store their passwords. Once all accounts have been added, any goroutine may use
// the Set and change passwords.
type Set struct {
	key         [sha256.Size]byte // random, so that digests are useless outside this process
	byName      map[string]*account
	tenants     map[string]*tenant.Tenant // by prefix
	unknownUser account                   // Authenticate uses it for unknown names; its digests are random, so no password matches them
	accepted    []*Set                    // see Accept
	previous    *Set                      // the Set that this one replaces; nil after Complete
}

// New returns an empty Set. previous is the Set that the new one replaces, or nil. If an account is in both Sets, with
// the same permissions and KeyPrefix, both Sets use the same User. So nothing changes for clients that are logged in.
func New(previous *Set) *Set {
	s := &Set{byName: map[string]*account{}, tenants: map[string]*tenant.Tenant{}, previous: previous}
	if previous != nil {
		s.key = previous.key
		s.unknownUser.digests.Store(previous.unknownUser.digests.Load())
		return s
	}
	_, _ = rand.Read(s.key[:]) // never fails
	var random digests
	_, _ = rand.Read(random[0][:])
	_, _ = rand.Read(random[1][:])
	s.unknownUser.digests.Store(&random)
	return s
}

// Add adds an account. The Set must not have an account with this name yet. previous is a second valid password, or
// "" if there is none.
func (s *Set) Add(u User, password, previous string) {
	if u.KeyPrefix != "" {
		if s.tenants[u.KeyPrefix] == nil {
			s.tenants[u.KeyPrefix] = s.previous.tenant(u.KeyPrefix)
		}
		u.Tenant = s.tenants[u.KeyPrefix]
	}
	if unchanged := s.previous.account(u.Name); unchanged != nil && unchanged.User == u {
		s.byName[u.Name] = unchanged
	} else {
		s.byName[u.Name] = &account{User: u}
	}
	s.SetPasswords(u.Name, password, previous)
}

// Accept lets the accounts of other Sets log in, too, with the passwords that they have there. Their names may repeat those of s.
func (s *Set) Accept(others ...*Set) { s.accepted = append(s.accepted, others...) }

// Complete must be called after the last Add.
func (s *Set) Complete() *Set {
	s.previous = nil
	return s
}

// tenant returns the Tenant for a KeyPrefix. s may be nil.
func (s *Set) tenant(prefix string) *tenant.Tenant {
	if s != nil && s.tenants[prefix] != nil {
		return s.tenants[prefix]
	}
	return tenant.New(prefix)
}

// account returns the account with this name, or nil. s may be nil.
func (s *Set) account(name string) *account {
	if s == nil {
		return nil
	}
	return s.byName[name]
}

// Find returns this Set's version of an account. u can be from an earlier Set. If the account no longer exists or has
// another KeyPrefix, Find returns nil. It also returns nil if s or u is nil.
func (s *Set) Find(u *User) *User {
	if s == nil || u == nil {
		return nil
	}
	if current := s.byName[u.Name]; current != nil && current.KeyPrefix == u.KeyPrefix && current.OfSentinel == u.OfSentinel {
		return &current.User
	}
	for _, other := range s.accepted {
		if found := other.Find(u); found != nil {
			return found
		}
	}
	return nil
}

// SetPasswords changes the passwords of an account in the set. previous is a second valid password, or "" if there is
// none. Clients that are logged in stay logged in.
func (s *Set) SetPasswords(name, password, previous string) {
	s.byName[name].marks.Store(&[2]Mark{MarkOf([]byte(password)), MarkOf([]byte(cmp.Or(previous, password)))})
	s.byName[name].digests.Store(&digests{s.digest([]byte(password)), s.digest([]byte(cmp.Or(previous, password)))})
}

// Knows reports whether an account exists. A nil Set has only the default account.
func (s *Set) Knows(name string) bool {
	if s == nil {
		return name == Default
	}
	return s.byName[name] != nil
}

// Authenticate returns the account with this name and password, or nil. The time that it takes does not show whether
// the name exists, or whether the account has one password or two.
func (s *Set) Authenticate(name, password []byte) *User {
	found := s.authenticate(name, password)
	for _, other := range s.accepted {
		found = cmp.Or(found, other.authenticate(name, password))
	}
	return found
}

// authenticate is Authenticate without the accepted Sets.
func (s *Set) authenticate(name, password []byte) *User {
	given := s.digest(password)
	u, known := s.byName[string(name)]
	if !known {
		u = &s.unknownUser
	}
	valid := u.digests.Load()
	if subtle.ConstantTimeCompare(valid[0][:], given[:])|subtle.ConstantTimeCompare(valid[1][:], given[:]) != 1 || !known {
		return nil
	}
	return &u.User
}

// digest returns the digest of a password. The Set stores this digest, and not the password.
func (s *Set) digest(password []byte) (d digest) {
	mac := hmac.New(sha256.New, s.key[:])
	_, _ = mac.Write(password) // never fails
	mac.Sum(d[:0])
	return d
}
