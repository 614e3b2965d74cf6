package scripts

import (
	"slices"

	"ringmain/internal/command"
	locks "ringmain/internal/consensus/lock/scripts"
)

// Accounts with a key_prefix can run no other scripts than those of lock libraries, which are known to use only their KEYS. A guard
// cannot keep a script from the keys of other accounts.

// IsLock reports whether a text is a known script of a lock library that uses nothing but its KEYS.
func (k *Known) IsLock(body []byte) bool {
	if len(body) > MaxBody {
		return false
	}
	d := DigestOf(body)
	if isLockDigest(d[:]) {
		return true
	}
	script := k.Find(d)
	if script == nil { // the store only gets scripts that may run
		script = &Script{Digest: d, Body: string(body)}
	}
	return script.isLock()
}

// IsLockByDigest is IsLock for the argument of an EVALSHA. If isKnown is false, only the text of the script can tell.
func (k *Known) IsLockByDigest(digest []byte) (isLock, isKnown bool) {
	if isLockDigest(digest) {
		return true, true
	}
	script := k.FindText(digest)
	return script != nil && script.isLock(), script != nil || len(digest) != len(Digest{})
}

// isLockDigest reports whether a digest is that of a script whose whole effect is described by its locks.Entry, and which stays in the
// client's database.
func isLockDigest(digest []byte) bool {
	entry, found := locks.BySHA(string(digest))
	return found && entry.Class != locks.Unsupported && !entry.Selects
}

// isLock is for the other scripts of lock libraries, and those with another layout or other names. Their text must prove that they
// keep to their KEYS. A library that could not release a lock must not take one.
func (s *Script) isLock() bool {
	if !s.provenLock {
		entry, isKnown := locks.Recognise(s.Body)
		s.provenLock = isKnown && s.keepsToKeys(entry)
	}
	return s.provenLock
}

// keepsToKeys reports whether a script that is recognised as entry, and its library's release, use nothing but their KEYS.
func (s *Script) keepsToKeys(entry *locks.Entry) bool {
	return !entry.Publishes && s.analysed().onlyKEYS && !slices.ContainsFunc(s.analysed().names, reachesBeyondKeys)
}

// reachesBeyondKeys reports whether the command with this name could concern others than the owner of its keys, as PUBLISH does.
func reachesBeyondKeys(name string) bool {
	cmd := command.ByName([]byte(name))
	return len(cmd.Keys) == 0 && cmd.Name != "time"
}

// IsOfLockLibrary reports whether a quorum recognises the script. A text is only examined once.
func (s *Script) IsOfLockLibrary() bool {
	if !s.recognised {
		entry, isKnown := locks.Recognise(s.Body)
		s.recognised, s.ofLockLibrary, s.lockUse = true, isKnown, lockUse(entry, isKnown)
	}
	return s.ofLockLibrary
}

// lockUse returns the Use of a lock library's script. It is zero unless a quorum could keep the lock.
func lockUse(entry *locks.Entry, isKnown bool) Use {
	if !isKnown || entry.Class == locks.Unsupported || entry.Publishes || entry.Misleads {
		return Use{}
	}
	return Use{IsOnLock: true, TakesLock: entry.Class == locks.Acquire || entry.Class == locks.AcquireOrExtend}
}

// IsListedLock reports whether a quorum knows a script by its digest alone.
func IsListedLock(digest []byte) bool {
	_, found := locks.BySHA(string(digest))
	return found
}

// LockSelects reports whether a script is that of a lock library, and selects the database in its first argument. source is the text
// or the digest, as in the command. If it is a digest, text is the script or nil.
func LockSelects(source, text []byte) bool {
	entry, found := locks.BySHA(string(source))
	if !found {
		if text == nil {
			text = source
		}
		entry, found = locks.Recognise(string(text))
	}
	return found && entry.Selects
}
