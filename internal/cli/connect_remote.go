package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"ringmain/internal/config"
)

// This file reaches a Ringmain on another machine, which has admin.remote.

// remoteVariable has the admin.probe_address of such proxies, with commas.
const remoteVariable = "RINGMAIN_REMOTE"

// remoteOperator returns an operator for the first proxy in list that serves keys, or else for the first that is alive. It stays with
// this one, because two members need not know of a change at the same moment. section has the token.
func remoteOperator(flags *Flags, file string, section *config.Admin, list string) (*operator, error) {
	addresses, err := splitAddresses(remoteVariable, list)
	if err != nil {
		return nil, err
	}
	if err := section.ReadToken(); err != nil {
		return nil, err
	}
	if section.Token.Reveal() == "" {
		return nil, fmt.Errorf("%s needs the token of these proxies: set admin.token_file in %s", remoteVariable, file)
	}
	var first error
	for _, probe := range []string{"serving", "live"} {
		for _, address := range addresses {
			err := askProbe(context.Background(), address, probePaths[probe]) // probeTimeout limits it
			if err == nil {
				return &operator{address: address, token: section.Token.Reveal(), file: file, flags: flags, isRemote: true}, nil
			}
			first = cmp.Or(first, fmt.Errorf("%s: %w", address, err))
		}
	}
	return nil, fmt.Errorf("no Ringmain in %s answers (%w): check that they run, and that this machine may reach them", remoteVariable, first)
}

// remoteRefusal returns the error for a status that concerns admin.remote or its token, or nil. isFromAPI says whether the response
// had the form of the API's errors.
func (o *operator) remoteRefusal(status int, isFromAPI bool) error {
	switch {
	case status == http.StatusNotFound && !isFromAPI:
		return fmt.Errorf("%s takes no commands from other machines: give it admin.remote, or wait until it runs with that setting", o.address)
	case denies(status):
		return &refused{status, fmt.Sprintf("%s has another token than %s: if you have just changed it, try again when both have it", o.address, o.file)}
	}
	return nil
}
