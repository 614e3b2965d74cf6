package backend

import "cmp"

// Account is how Ringmain logs in on one server. The fields are as in Options.
type Account struct {
	Username       string
	Password       func() string
	NextPassword   func(rejected []string) (string, bool)
	PasswordInFile bool
}

// AccountAt returns the account for the server at an address.
func (o *Options) AccountAt(address string) Account {
	if o.OwnAccount != nil {
		if own, ok := o.OwnAccount(address); ok {
			return own
		}
	}
	return Account{o.Username, o.Password, o.NextPassword, o.PasswordInFile}
}

// account returns the account for the address that the connection has dialled, which the Server may have left by now.
func (c *Conn) account() Account { return c.server.opt.AccountAt(c.attempt.address) }

// password returns the present password for the Server's address, or "".
func (s *Server) password() string { return s.opt.AccountAt(s.address).password() }

func (a Account) password() string {
	if a.Password == nil {
		return ""
	}
	return a.Password()
}

// authSteps returns the login of a connection with protocol 2, if it needs one.
func (a Account) authSteps(password string) []step {
	switch {
	case password == "":
		return nil
	case a.Username == "":
		return []step{{[]string{"AUTH", password}, required("AUTH", '+')}}
	}
	return []step{{[]string{"AUTH", a.Username, password}, required("AUTH", '+')}}
}

func (a Account) helloArgs(password string) []string {
	args := []string{"HELLO", "3"}
	if password != "" {
		args = append(args, "AUTH", cmp.Or(a.Username, "default"), password)
	}
	return args
}
