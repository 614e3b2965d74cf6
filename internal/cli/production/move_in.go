package production

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/config"
)

// moveInSteps lead from a pool whose only node is the operator's old server to the set-up's own nodes.
var moveInSteps = []step{
	{edit: (*Setup).awaitNodes, does: "The proxies serve the keys of the old server, which applications can still use directly.",
		then: "Switch the applications to Ringmain, one by one."},
	{edit: (*Setup).listNodes, does: "The keys move to the new servers, once no other client uses the old one. It keeps its copies.",
		then: "If that names clients of the old server, switch or stop them, and run it again."},
	{edit: (*Setup).forgetOldServer, does: "The files no longer name the old server. You can turn it off."},
}

// The files with which the proxies connect to the old server.
const (
	oldPassword    = "old-password"
	oldAuthority   = "old-ca.crt"
	oldCertificate = "old-client.crt"
	oldKey         = "old-client.key"
)

// plannedNodes is the file in nextFolder with the list that takes the old server's place.
const plannedNodes = "nodes.yaml"

// moveIn makes a new set-up begin in front of the server with a URL.
func (s *Setup) moveIn(url string) error {
	if s.HasQuorum() {
		return errors.New("--move-in: the old server's clients would not see the locks and counters of a quorum: add it after the move, with --update")
	}
	old, err := s.readOldServer(url)
	if err != nil {
		return fmt.Errorf("--move-in: %w", err)
	}
	secure, err := s.copyOldTLS(old.Secure)
	if err != nil {
		return fmt.Errorf("--move-in: %w", err)
	}
	address := quoted(old.Nodes[0].Address)
	access := fmt.Sprintf("\n- address: %s\n  auth: %s\n  tls: %s", address, s.copyOldLogin(old.Auth), secure)
	err = s.editConfigs(func(_ string, d *document) {
		d.set(mainPool+".on_node_down", "wait") // the default of the list with replicas
		d.set(mainPool+".addresses", access)
		d.set(mainPool+".moves.keep_data", "["+address+"]")
		d.set(mainPool+".nodes", fmt.Sprintf("\n- {name: %q, address: %s}", s.Nodes[0].Name, address))
	})
	if err != nil {
		return err
	}
	return s.takeStep(0, changeMoveIn)
}

// readOldServer returns a pool with the server of a URL as its only node. Errors do not quote the password.
func (s *Setup) readOldServer(url string) (*config.Pool, error) {
	c, err := config.Inline{Nodes: []string{url}}.Load()
	if problems, ok := errors.AsType[config.Problems](err); ok {
		err = errors.New(problems[0].Message)
	}
	if err != nil {
		return nil, err
	}
	pool := c.Pools[config.InlinePool]
	host, digits, _ := net.SplitHostPort(pool.Nodes[0].Address)
	port, err := strconv.Atoi(digits)
	if err != nil || len(pool.Nodes[0].Replicas) > 0 {
		return nil, errors.New("name only the primary, as in rediss://user:password@host:6380")
	}
	if _, err := normalHost(strings.TrimSuffix(host, ".")); err != nil {
		return nil, fmt.Errorf("the host %w", err)
	}
	taken := append(portsOn(host, s.Nodes), clientPort, replicaPort, cacheClientPort, sentinelPort, cacheServerPort, raftPort)
	if slices.Contains(s.Hosts, host) && slices.Contains(taken, port) {
		return nil, fmt.Errorf("the set-up needs port %d of %s itself: use another machine", port, host)
	}
	return pool, nil
}

// copyOldLogin gives the machines the old server's password, and returns its setting auth.
func (s *Setup) copyOldLogin(auth config.Auth) string {
	var settings []string
	if auth.Username != "" {
		settings = append(settings, "username: "+quoted(auth.Username))
	}
	if password := auth.Password.Reveal(); password != "" {
		s.put(oldPassword, file{password + "\n", secret})
		settings = append(settings, "password_file: "+Installed+oldPassword)
	}
	return "{" + strings.Join(settings, ", ") + "}"
}

// copyOldTLS gives the machines the certificates for the old server, and returns its setting tls.
func (s *Setup) copyOldTLS(t config.PoolTLS) (string, error) {
	if !t.On {
		return "false", nil
	}
	var settings []string
	for _, one := range []struct{ key, from, name string }{
		{"ca_file", t.CAFile, oldAuthority}, {"cert_file", t.CertFile, oldCertificate}, {"key_file", t.KeyFile, oldKey},
	} {
		if one.from == "" {
			continue
		}
		f, err := readFile(one.from)
		if err != nil {
			return "", err
		}
		s.put(one.name, file{f.text, secret})
		settings = append(settings, one.key+": "+Installed+one.name)
	}
	if t.ServerName != "" {
		settings = append(settings, "server_name: "+quoted(t.ServerName))
	}
	if t.Verify != "" {
		settings = append(settings, "verify: "+t.Verify)
	}
	if len(settings) == 0 {
		return "true", nil
	}
	return "{" + strings.Join(settings, ", ") + "}", nil
}

func (s *Setup) awaitNodes() error {
	s.top[nextFolder+plannedNodes] = file{nodeLines(s.Nodes, ""), plain}
	return nil
}

func (s *Setup) listNodes() error {
	nodes, err := s.next(plannedNodes)
	if err != nil {
		return err
	}
	return s.editConfigs(func(_ string, d *document) { d.set(mainPool+".nodes", "\n"+strings.TrimSpace(nodes.text)) })
}

func (s *Setup) forgetOldServer() error {
	return s.editConfigs(func(host string, d *document) {
		d.remove(mainPool + ".addresses")
		d.remove(mainPool + ".moves.keep_data")
		if len(d.children(mainPool+".moves")) == 0 {
			d.remove(mainPool + ".moves")
		}
		for _, name := range []string{oldPassword, oldAuthority, oldCertificate, oldKey} {
			delete(s.folders[host], name)
		}
	})
}
