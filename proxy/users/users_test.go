package users

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"ringmain/internal/command"
)

func twoUsers() *Set {
	s := New(nil)
	s.Add(User{Name: "ann", Access: command.AccessRead, KeyPrefix: "a:"}, "secret", "")
	s.Add(User{Name: Default, Access: command.AccessAdmin}, "other", "")
	return s
}

func TestAuthenticateNeedsMatchingNameAndPassword(t *testing.T) {
	s := twoUsers()
	for _, c := range []struct {
		name, password string
		ok             bool
	}{
		{"ann", "secret", true}, {"default", "other", true},
		{"ann", "other", false}, {"default", "secret", false}, {"ann", "", false}, {"ann", "secret\x00", false},
		{"ann", "Secret", false}, {"Ann", "secret", false}, {"", "secret", false}, {"", "", false}, {"nobody", "secret", false},
	} {
		u := s.Authenticate([]byte(c.name), []byte(c.password))
		if (u != nil) != c.ok || c.ok && u.Name != c.name {
			t.Errorf("%q with %q: %v", c.name, c.password, u)
		}
	}
}

func TestPasswordsAreNotStored(t *testing.T) {
	s := twoUsers()
	if text := fmt.Sprintf("%+v %+v", s, s.byName["ann"]); bytes.Contains([]byte(text), []byte("secret")) {
		t.Errorf("the password is stored: %s", text)
	}
	if *s.byName["ann"].digests.Load() == *twoUsers().byName["ann"].digests.Load() {
		t.Error("two sets have the same digest of a password: the key is not random")
	}
}

func TestPasswordCanBeChanged(t *testing.T) {
	s := twoUsers()
	before := s.Authenticate([]byte("ann"), []byte("secret"))
	s.SetPasswords("ann", "new", "")
	if s.Authenticate([]byte("ann"), []byte("secret")) != nil || s.Authenticate([]byte("ann"), []byte("new")) != before {
		t.Error("the earlier password is valid, or the new one is not")
	}
	if s.Authenticate([]byte("default"), []byte("other")) == nil {
		t.Error("the password of another account has changed")
	}
}

func TestTwoPasswordsAreValidDuringARotation(t *testing.T) {
	s := twoUsers()
	valid := func(want ...string) {
		t.Helper()
		for _, password := range []string{"secret", "new", "newer", ""} {
			if got := s.Authenticate([]byte("ann"), []byte(password)) != nil; got != slices.Contains(want, password) {
				t.Errorf("password %q is valid: %v", password, got)
			}
		}
	}
	valid("secret")
	s.SetPasswords("ann", "new", "secret")
	valid("new", "secret")
	next := New(s)
	next.Add(User{Name: "ann", Access: command.AccessRead, KeyPrefix: "a:"}, "newer", "new")
	s = next.Complete()
	valid("newer", "new")
	s.SetPasswords("ann", "newer", "")
	valid("newer")
}
