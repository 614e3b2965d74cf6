package config

import "slices"

// Auth is the account with which Ringmain logs in.
//
// In a resolved configuration, Password holds the password, even if it comes from a file or an environment variable. The
// fields for the file and the variable are then empty. The same holds for PreviousPassword, which Password.Previous also returns.
type Auth struct {
	// Username is the name of the account (ACL user). If empty, it is the default user.
	Username string `yaml:"username" reload:"section"`
	// Password is the password itself. Give at most one of Password, PasswordFile and PasswordEnv. If no password is
	// required, give none.
	Password Secret `yaml:"password" reload:"live"`
	// PasswordFile is a file with the password. Line breaks at its end are ignored. When the file
	// changes, new connections use the new password, without a restart.
	PasswordFile string `yaml:"password_file" reload:"live"`
	// PasswordEnv is the name of an environment variable with the password.
	PasswordEnv string `yaml:"password_env" reload:"live"`
	// PreviousPassword is the password before a rotation. Ringmain tries it if a server rejects Password, and a Sentinel listener accepts
	// both. It may equal Password. Give at most one of PreviousPassword, PreviousPasswordFile and PreviousPasswordEnv.
	PreviousPassword Secret `yaml:"previous_password" reload:"live"`
	// PreviousPasswordFile is a file with the previous password. It works like PasswordFile, but may be empty.
	PreviousPasswordFile string `yaml:"previous_password_file" reload:"live"`
	// PreviousPasswordEnv is the name of an environment variable with the previous password.
	PreviousPasswordEnv string `yaml:"previous_password_env" reload:"live"`
}

func (a *Auth) previousSource() source {
	return source{"previous_password", &a.PreviousPassword, &a.PreviousPasswordFile, &a.PreviousPasswordEnv}
}

// NextPassword returns the first of the two passwords that a server has not rejected. It is for commands that do not watch the files.
func (a Auth) NextPassword(rejected []string) (next string, ok bool) {
	for _, password := range []string{a.Password.Reveal(), a.PreviousPassword.Reveal()} {
		if password != "" && !slices.Contains(rejected, password) {
			return password, true
		}
	}
	return "", false
}

// Previous returns the PreviousPassword of the resolved Auth whose Password s is. It is empty for all other secrets.
func (s Secret) Previous() Secret {
	if s.previous == nil {
		return Secret{}
	}
	return *s.previous
}

// readAuth reads both passwords of the section at path.
func (v *validator) readAuth(path string, a *Auth) {
	v.readSecret(path, a.source())
	v.readSecret(path, a.previousSource())
	if previous := a.PreviousPassword; previous.Reveal() != "" {
		a.Password.previous = &previous
	}
}

// previousPassword checks the previous password of the section at path.
func (v *validator) previousPassword(path string, a *Auth) {
	switch given := a.previousSource().given(); {
	case given > 1:
		v.problem(path, "give only one of previous_password, previous_password_file and previous_password_env")
	case given == 1 && !a.hasLogin():
		v.problem(path, "has only a previous password: add the new one as password, password_file or password_env")
	}
	if Size(len(a.PreviousPassword.Reveal())) > maxSecret {
		v.problem(path+".previous_password", "must be at most %v", maxSecret)
	}
}

// authWarnings warns about passwords of the section at path that are written in the file itself.
func (v *validator) authWarnings(path string, a *Auth, d *decoder) {
	v.passwordWarning(path+".password", a.Password, d)
	v.passwordWarning(path+".previous_password", a.PreviousPassword, d)
}
