package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"ringmain/internal/config"
)

var (
	drainCommand = Command{
		Name: "drain", Arguments: "NODE [--config FILE]",
		Summary: "Take a server out of use for maintenance, in a pool that reroutes",
		Details: `NODE is the name of a node, or POOL/NODE if several pools have a node of this name. Running
commands finish first. Then the other servers take over the node's keys. They do not have the
values of these keys, so the keys are missing at first. No command fails. When drain has ended,
you can stop the server.` + operatorDetails,
	}
	undrainCommand = Command{
		Name: "undrain", Arguments: "NODE [--config FILE]",
		Summary: "Put a drained server back into use",
		Details: `NODE is written as for drain. First, Ringmain deletes outdated data from the server: the keys
that clients have written on other servers in the meantime. If Ringmain does not know all these
keys, it deletes everything.` + operatorDetails,
	}
	adoptCommand = Command{
		Name: "adopt", Arguments: "POOL [--empty] [--config FILE]",
		Summary: "Let a pool that reroutes use servers that already have data",
		Details: `A pool that reroutes neither uses nor deletes data of unknown origin or age until you run this
command. Without --empty, the pool uses the data. So make sure that the data is up to date, and
that each key is on the server where the pool looks for it (ringmain explain): Ringmain deletes
all other keys. With --empty, Ringmain deletes all data on these servers.` + operatorDetails,
	}
)

const operatorDetails = `

The command connects to the running Ringmain at admin.address in the configuration, with the
token from admin.token_file or admin.token_env.`

const (
	// maxResponse is the maximum size of a response, in bytes. It is large, because some responses have an entry for each
	// server.
	maxResponse = 4 << 20
	// maxRefusal is the maximum length of an error message from the running Ringmain, in bytes. The rest is cut off. An error
	// message about the configuration file has a line for each error in the file, so its maximum is maxFileRefusal.
	maxRefusal     = 1000
	maxFileRefusal = 8000
	// pathOfFileErrors is the only path whose errors are about the configuration file.
	pathOfFileErrors = "/api/reload"
	// operatorTimeout is the maximum time to wait for a response. The running Ringmain always responds earlier, even if it
	// has not completed the request yet.
	operatorTimeout = 3 * time.Minute
)

// drain runs `ringmain drain`.
func drain(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return nodeCommand(ctx, NewFlags(drainCommand, stdout, stderr), args, "drained: the other servers have taken over its keys")
}

// undrain runs `ringmain undrain`.
func undrain(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return nodeCommand(ctx, NewFlags(undrainCommand, stdout, stderr), args, "back in use")
}

// nodeCommand runs drain or undrain: it sends the command for a node to the running Ringmain. newState is the new state
// of the node, for example "back in use".
func nodeCommand(ctx context.Context, flags *Flags, args []string, newState string) int {
	return operatorCommand(flags, args, "NODE", func(o *operator, name string) (string, error) {
		pool, node, err := o.find(ctx, name)
		if err != nil {
			return "", err
		}
		path := "/api/pools/" + url.PathEscape(pool) + "/nodes/" + url.PathEscape(node) + "/" + flags.command.Name
		return fmt.Sprintf("%s/%s is %s", pool, node, newState), o.ask(ctx, http.MethodPost, path, nil)
	})
}

// adopt runs `ringmain adopt`.
func adopt(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(adoptCommand, stdout, stderr)
	empty := flags.Bool("empty", false, "delete all data on these servers")
	return operatorCommand(flags, args, "POOL", func(o *operator, pool string) (string, error) {
		path := fmt.Sprintf("/api/pools/%s/adopt?empty=%v", url.PathEscape(pool), *empty)
		return fmt.Sprintf("pool %s is adopted", pool), o.ask(ctx, http.MethodPost, path, nil)
	})
}

// operatorCommand runs a command that has exactly one argument. It calls send with this argument, to send the requests
// to the running Ringmain, and then prints the text that send returns. placeholder stands for the argument in error
// messages, for example NODE.
func operatorCommand(flags *Flags, args []string, placeholder string, send func(o *operator, name string) (done string, err error)) int {
	file := flags.Config()
	rest, code, over := flags.Parse(args)
	switch {
	case over:
		return code
	case len(rest) == 0:
		return flags.UsageError("missing argument %s", placeholder)
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q", rest[1])
	}
	o, err := newOperator(*file)
	if err != nil {
		return flags.Fail(err)
	}
	done, err := send(o, rest[0])
	if err != nil {
		return flags.Fail(err)
	}
	fmt.Fprintln(flags.stdout, done)
	return ExitOK
}

// newOperator returns an operator. The address and the token come from a configuration file. Errors in other sections
// than admin do not matter.
func newOperator(file string) (*operator, error) {
	admin, err := config.LoadAdmin(file)
	if err == nil {
		err = admin.ReadToken()
	}
	if err != nil {
		return nil, err
	}
	if admin.Address != "" && admin.Token.Reveal() == "" {
		return nil, fmt.Errorf("%s has no token: set admin.token_file or admin.token_env, then send SIGHUP to Ringmain", file)
	}
	return operatorAt(file, &admin)
}

// newReader returns an operator without a token, which can only send requests that change nothing. The address comes from a
// configuration file, see loadAdmin.
func newReader(file string) (*operator, error) {
	admin, found, err := loadAdmin(file)
	if err != nil {
		return nil, err
	}
	o, err := operatorAt(file, admin)
	if err == nil {
		o.guessed = !found
	}
	return o, err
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

func operatorAt(file string, admin *config.Admin) (*operator, error) {
	if admin.Address == "" {
		return nil, fmt.Errorf("%s has no admin.address, which is needed to connect to the running Ringmain", file)
	}
	at, err := reachable(file, admin.Address, "give admin.address a port")
	if err != nil {
		return nil, err
	}
	return &operator{address: at, token: admin.Token.Reveal()}, nil
}

// operator sends requests to a running Ringmain.
type operator struct {
	address, token string
	guessed        bool // there is no configuration file, so address is the default
}

// find returns the pool and the name of a node that the user has written as NODE or POOL/NODE.
func (o *operator) find(ctx context.Context, name string) (pool, node string, err error) {
	var known struct {
		Pools []struct {
			Name    string
			Servers []struct{ Node string }
		}
	}
	if err := o.ask(ctx, http.MethodGet, "/api/pools", &known); err != nil {
		return "", "", err
	}
	var pools []string
	for _, p := range known.Pools {
		for _, s := range p.Servers {
			if p.Name+"/"+s.Node == name {
				return p.Name, s.Node, nil
			}
			if s.Node == name {
				pools = append(pools, p.Name)
			}
		}
	}
	switch len(pools) {
	case 0:
		return "", "", fmt.Errorf("there is no node %q", name)
	case 1:
		return pools[0], name, nil
	}
	return "", "", fmt.Errorf("several pools have a node %q: write %s", name, strings.Join(pools, "/"+name+" or ")+"/"+name)
}

// ask sends a request, and decodes the response into v, unless v is nil.
func (o *operator) ask(ctx context.Context, method, path string, v any) error {
	limited, cancel := context.WithTimeout(ctx, operatorTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(limited, method, "http://localhost"+path, nil)
	if err != nil {
		return err
	}
	if method != http.MethodGet { // requests with GET require no token
		request.Header.Set("Authorization", "Bearer "+o.token)
	}
	response, err := clientFor(o.address).Do(request)
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted, but the running Ringmain continues what it has begun")
	case limited.Err() != nil:
		return fmt.Errorf("%s: no response within %v", o.address, operatorTimeout)
	case err != nil && o.guessed:
		return fmt.Errorf("there is no %s here, and no Ringmain at the default admin.address, %s: give the configuration file of the running Ringmain with --config", config.DefaultFile, o.address)
	case err != nil:
		return fmt.Errorf("cannot connect to a running Ringmain at admin.address: %w. "+
			"If the file has another admin.address now, send SIGHUP to Ringmain, so that it reloads the file", errors.Unwrap(err)) // Unwrap removes the URL, because the address in it is not the real one
	}
	defer func() { _ = response.Body.Close() }()
	body := io.LimitReader(response.Body, maxResponse)
	if response.StatusCode != http.StatusOK {
		return o.refusal(response.StatusCode, body, strings.HasPrefix(path, pathOfFileErrors))
	}
	if v == nil {
		return nil
	}
	if err := json.NewDecoder(body).Decode(v); err != nil {
		return fmt.Errorf("%s: the program at this address is not Ringmain", o.address)
	}
	return nil
}

// refusal returns the error in a response. This error has a single line, unless it is about the configuration file.
func (o *operator) refusal(status int, body io.Reader, aboutFile bool) error {
	var answer struct{ Error string }
	err := json.NewDecoder(body).Decode(&answer)
	switch {
	case err != nil || answer.Error == "":
		return fmt.Errorf("%s: %d %s: the program at this address is not Ringmain, or an older version", o.address, status, http.StatusText(status))
	case status == http.StatusUnauthorized:
		return errors.New("wrong token: the running Ringmain uses another one. If the file has changed, send SIGHUP to Ringmain")
	case status == http.StatusForbidden:
		return errors.New("the running Ringmain has no token: send it SIGHUP, so that it reads the file again")
	}
	lines, most := []string{answer.Error}, maxRefusal
	if aboutFile {
		lines, most = strings.Split(answer.Error, "\n"), maxFileRefusal
	}
	for i := range lines {
		lines[i] = printable(lines[i])
	}
	shown := strings.Join(lines, "\n")
	return errors.New(strings.ToValidUTF8(shown[:min(len(shown), most)], ""))
}

// printable replaces all characters that are not printable, because such characters could change the state of the
// terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}
