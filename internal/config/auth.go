package config

// Auth is the account with which Ringmain logs in.
//
// In a resolved configuration, Password holds the password, even if it comes from a file or an environment variable. The
// fields for the file and the variable are then empty.
type Auth struct {
	// Username is the name of the account (ACL user). If empty, it is the default user.
	Username string `yaml:"username"`
	// Password is the password itself. Give at most one of Password, PasswordFile and PasswordEnv. If no password is
	// required, give none.
	Password Secret `yaml:"password"`
	// PasswordFile is a file with the password. Line breaks at its end are ignored. When the file
	// changes, new connections use the new password, without a restart.
	PasswordFile string `yaml:"password_file"`
	// PasswordEnv is the name of an environment variable with the password.
	PasswordEnv string `yaml:"password_env"`
}
