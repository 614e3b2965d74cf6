package installer

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
)

// The users of the proxy and of the servers.
const (
	proxyUser  = "ringmain"
	serverUser = "ringmain-server"
)

// owners has their numbers.
type owners struct{ proxy, servers account }

type account struct{ user, group int }

// addUsers creates the users that are missing.
func addUsers(ctx context.Context) (owners, error) {
	proxy, errProxy := addUser(ctx, proxyUser)
	servers, errServers := addUser(ctx, serverUser)
	return owners{proxy, servers}, errors.Join(errProxy, errServers)
}

func addUser(ctx context.Context, name string) (account, error) {
	if found, err := findUser(ctx, name); err == nil {
		return found, nil
	}
	if err := execute(ctx, "useradd", "--system", "--user-group", "--no-create-home", "--home-dir", "/", "--shell", "/usr/sbin/nologin", name); err != nil {
		return account{}, err
	}
	return findUser(ctx, name)
}

// findUser asks the system, because a static program only knows the users in /etc/passwd.
func findUser(ctx context.Context, name string) (account, error) {
	line, err := exec.CommandContext(ctx, "getent", "passwd", name).Output()
	fields := strings.Split(string(line), ":")
	if err != nil || len(fields) < 4 {
		return account{}, fmt.Errorf("getent does not find the user %s: create it", name)
	}
	user, errUser := strconv.Atoi(fields[2])
	group, errGroup := strconv.Atoi(fields[3])
	return account{user, group}, errors.Join(errUser, errGroup)
}

// of returns the permissions of an installed file.
func (o owners) of(f *file) permissions {
	isCertificate := strings.HasPrefix(f.text, "-----BEGIN CERTIFICATE-----") && !strings.Contains(f.text, "PRIVATE KEY")
	switch {
	case isCertificate:
	case f.forProxy && f.forServers:
		return permissions{0o640, o.proxy.user, o.servers.group}
	case f.forProxy:
		return permissions{mode: 0o600, user: o.proxy.user}
	case f.forServers:
		return permissions{mode: 0o600, user: o.servers.user}
	}
	return permissions{mode: 0o644}
}
