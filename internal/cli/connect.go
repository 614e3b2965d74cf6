package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"time"

	"ringmain/internal/admin"
	"ringmain/internal/admin/owner"
	"ringmain/internal/config"
	"ringmain/internal/state/advice"
)

// operator sends requests to a running Ringmain.
type operator struct {
	address, token string
	file           string       // the configuration; "" if there is none, so that address is the default
	flags          *Flags       // for saying what a request waits for; may be nil
	costs          *costPrinter // may be nil
	step           string       // follows each report of progress
	site           advice.Site
	// fileErr is why the installed file gives no token, and perhaps no address, and tokenErr why its token cannot be read. They are
	// only reported if that turns out to matter.
	fileErr, tokenErr error
	// isRemote is set if address is an admin.probe_address, where each request needs the token.
	isRemote bool
	// hasNoFile is set if the configuration is in flags or variables.
	hasNoFile bool
	// noteClock gets the serverinfo.ClockError of the proxy with each response. It may be nil.
	noteClock func(ahead time.Duration)
}

// newOperator returns an operator with the address and the token in a configuration (see loadAdmin). Errors in other
// sections than admin do not matter.
func newOperator(flags *Flags, s *Source) (*operator, error) { return operatorOf(flags, s, true) }

// newReader is newOperator for commands that change nothing. It does not read the token.
func newReader(flags *Flags, s *Source) (*operator, error) { return operatorOf(flags, s, false) }

func operatorOf(flags *Flags, source *Source, withToken bool) (*operator, error) {
	file := source.String()
	section, found, fileErr := source.admin()
	if list := os.Getenv(remoteVariable); list != "" {
		if fileErr != nil {
			return nil, fileErr
		}
		return remoteOperator(flags, file, section, list)
	}
	var tokenErr error
	if fileErr == nil && withToken {
		tokenErr = section.ReadToken()
	}
	if err := cmp.Or(fileErr, tokenErr); err != nil && !source.isInstalled {
		return nil, err
	}
	if fileErr != nil {
		var err error
		if section, err = installedAddresses(section, fileErr); err != nil {
			return nil, err
		}
	}
	if section.Address == "" {
		return nil, fmt.Errorf("%s has no admin.address, which this command needs: set it, then %s", file, rereading(source.site))
	}
	at, err := reachable(file, section.Address, "give admin.address a port, then "+rereading(source.site))
	if err != nil {
		return nil, err
	}
	if fileErr != nil && withToken {
		fmt.Fprintf(flags.stderr, "warning: this command goes to the Ringmain at %s, but the installed file cannot be used: %v\n", at, fileErr)
	}
	o := &operator{address: at, flags: flags, site: source.site, fileErr: fileErr, tokenErr: tokenErr, hasNoFile: source.hasInline}
	if withToken {
		o.token = section.Token.Reveal()
	}
	if found {
		o.file = file
	}
	return o, nil
}

// loadAdmin reads the section admin of a configuration file. If there is no config.yaml in the working directory, the result has
// the defaults, and found is false: Ringmain may have been started elsewhere, or without a file.
func loadAdmin(file string) (admin *config.Admin, found bool, err error) {
	read, err := config.LoadAdmin(file)
	if file != config.DefaultFile || !errors.Is(err, fs.ErrNotExist) {
		return &read, true, err
	}
	defaults, err := config.LoadDefault() // returns an error if there is a file with a similar name
	if err != nil {
		return nil, false, err
	}
	return &defaults.Admin, false, nil
}

// route is the way of one request: over TCP, with or without the token, or over a connection to the socket of package owner.
type route struct {
	token  string
	socket net.Conn
}

// close releases the route, whether or not a request has used it.
func (r route) close() {
	if r.socket != nil {
		_ = r.socket.Close()
	}
}

// privileged returns the route for a request that not everybody may send: the socket if the running Ringmain offers it, and
// otherwise TCP with the given token. The token is never sent over the socket.
func (o *operator) privileged(ctx context.Context, token string) (route, error) {
	if o.isRemote {
		return route{token: token}, nil
	}
	for tried := ""; ; {
		var socket admin.Socket
		err := o.send(ctx, route{}, http.MethodGet, admin.SocketPath, &socket)
		if statusOf(err) == http.StatusNotFound {
			return route{token: token}, cmp.Or(o.fileErr, o.tokenErr)
		}
		if err != nil {
			return route{}, err
		}
		conn, err := owner.Dial(ctx, socket.ID)
		switch {
		case err == nil:
			return route{socket: conn}, nil
		case errors.Is(err, fs.ErrPermission):
			return route{}, errors.New("only root and its own user may operate this Ringmain: run the command with sudo")
		case tried != "" || socket.ID == "":
			return route{}, fmt.Errorf("the Ringmain at %s runs on another machine or in another container: run the command there", o.address)
		}
		tried = socket.ID // in an upgrade, the process that has answered may just have closed its socket
	}
}

// unreachable returns the error for a failure to connect to admin.address.
func (o *operator) unreachable(cause error) error {
	if o.isRemote {
		return fmt.Errorf("the Ringmain at %s has stopped answering (%w): run the command again", o.address, cause)
	}
	if o.fileErr != nil {
		return fmt.Errorf("no Ringmain answers at %s, and its file cannot be used: %w", o.address, o.fileErr)
	}
	if o.site.InPod && (o.file != "" || o.site.InChart()) {
		return fmt.Errorf("cannot connect to a running Ringmain at %s: %w. Run the command in a proxy's container, or see kubectl logs for why it does not answer",
			o.address, cause)
	}
	if o.hasNoFile {
		return fmt.Errorf("cannot connect to a running Ringmain at %s: %w. Start Ringmain, or give its address with --admin or RINGMAIN_ADMIN", o.address, cause)
	}
	if o.file == installedPath() {
		return fmt.Errorf("cannot connect to a running Ringmain at the admin.address of %s: %w. See systemctl status ringmain, "+
			"or give the file of another Ringmain with --config", o.file, cause)
	}
	if o.file == "" {
		return fmt.Errorf("there is no %s here, and no Ringmain at the default admin.address, %s: give the configuration file of the running Ringmain with --config", config.DefaultFile, o.address)
	}
	return fmt.Errorf("cannot connect to a running Ringmain at admin.address: %w. "+
		"Start Ringmain, or send it SIGHUP if it still has an earlier admin.address", cause)
}

// rereading returns how to make Ringmain read its file when ringmain reload cannot reach it. Its image has no program to send a signal.
func rereading(site advice.Site) string {
	if site.InPod {
		return "replace Ringmain's Pod"
	}
	return "send SIGHUP to Ringmain"
}

// howToHangUp is rereading, with the command for the installed service.
func (o *operator) howToHangUp() string {
	if o.file != installedPath() || o.site.InPod {
		return rereading(o.site)
	}
	return "send SIGHUP to Ringmain, with sudo systemctl reload ringmain. Its user must be able to read the token"
}

// aboutToken returns the advice for a request over TCP that Ringmain has refused with the status 401 or 403.
func (o *operator) aboutToken(status int) string {
	switch {
	case status == http.StatusUnauthorized && o.token != "":
		return "wrong token: the running Ringmain uses another one. If the file has changed, " + o.howToHangUp()
	case status == http.StatusUnauthorized && o.file == "" && o.site.InChart():
		return "the running Ringmain requires its token: add --config " + o.site.File()
	case status == http.StatusUnauthorized && o.file == "":
		return "the running Ringmain requires its token: give its configuration file with --config"
	case status == http.StatusUnauthorized:
		return o.file + " has no token, but the running Ringmain requires one. If you have removed it from the file, " + o.howToHangUp()
	case o.site.InPod:
		return "the running Ringmain has no token: set admin.token_file (auth.tokenSecret in the Helm chart), then " + rereading(o.site)
	case o.token != "":
		return "the running Ringmain has no token: send it SIGHUP, so that it reads the file again"
	}
	return "the running Ringmain has no token, and its version or system requires one: set admin.token_file in its configuration, then send it SIGHUP"
}
