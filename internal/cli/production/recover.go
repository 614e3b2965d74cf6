package production

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
)

// IfFolderIsLost ends the errors that an operator meets without the set-up's folder.
const IfFolderIsLost = `If it is lost, get it back from the machines with ringmain generate production --recover: see "If the folder is lost" in docs/machines.md`

// Recover returns the set-up that the machines run, from a series of their Exports. It lacks the authority's key, which no machine has.
// lost names the machines without an export, whose files follow from the others'. certificates is a folder with the operator's own for
// these, or "".
func Recover(exports io.Reader, lost []string, certificates string) (*Setup, error) {
	folders, err := readExports(exports)
	if err != nil {
		return nil, err
	}
	s := &Setup{Hosts: slices.Sorted(maps.Keys(folders)), folders: folders, top: folder{}}
	model, err := s.newestMember()
	if err != nil {
		return nil, err
	}
	if err := s.addLostHosts(model, lost); err != nil {
		return nil, err
	}
	var rebuilt []string
	for _, host := range s.Hosts {
		if f := s.folders[host]; f == nil || f.stepCount() != s.folders[model].stepCount() {
			if err := s.rebuild(host, model); err != nil {
				return nil, fmt.Errorf("the files of %s cannot be derived from those of %s: %w", host, model, err)
			}
			rebuilt = append(rebuilt, host)
			s.notef("%s is lost, or has missed a step of a change, so its files are derived from those of %s. Repeat any edits that only it had.", host, model)
		}
	}
	if err := s.resumeChange(); err != nil {
		return nil, err
	}
	if len(certificatesIn(s.folders[model][raftCertificate])) > 1 {
		s.notef("The Raft members trust several certificates. If --rotate raft was under way, begin it again.")
	}
	return s, s.recoverTLS(rebuilt, certificates)
}

// newestMember returns a Raft member that has taken the most steps. It fails if the machines are of several set-ups.
func (s *Setup) newestMember() (string, error) {
	_, id := s.first().machine()
	for _, host := range s.Hosts {
		if _, other := s.folders[host].machine(); other != id {
			return "", fmt.Errorf("%s and %s belong to different set-ups: export the machines of one", s.Hosts[0], host)
		}
	}
	members := s.members()
	if len(members) == 0 {
		return "", errors.New("the input has no Raft member: export all machines")
	}
	return slices.MaxFunc(members, func(a, b string) int { return s.folders[a].stepCount() - s.folders[b].stepCount() }), nil
}

// addLostHosts adds to Hosts, which must then have all that the files of model name. A machine that is merely forgotten would miss each change.
func (s *Setup) addLostHosts(model string, lost []string) error {
	d := &document{text: s.folders[model][ConfigFile].text}
	named := hostsAt(d, raftMembersPath)
	if !awaitsNodes(d) {
		s.Nodes, _ = nodesIn(d.text) // none if the operator has their own layout
	}
	for _, n := range s.Nodes {
		named = append(named, n.Primary, n.Replica)
	}
	for _, host := range lost {
		if s.folders[host] != nil || !slices.Contains(named, host) {
			return fmt.Errorf("%.80q is in the input, or not in the set-up: name only the machines that are lost", host)
		}
	}
	s.Hosts = slices.Sorted(slices.Values(slices.Concat(s.Hosts, lost)))
	for _, host := range named {
		if !slices.Contains(s.Hosts, host) {
			return fmt.Errorf("the input lacks the machine %.80q: export it, too. If it is lost, add its name to this command", host)
		}
	}
	return errors.Join(d.err, checkHosts(s.Hosts))
}

const raftMembersPath = "topology.raft.members"

// hostsAt returns the hosts in a list of addresses.
func hostsAt(d *document, list string) (hosts []string) {
	for _, element := range d.children(list) {
		if host, _, err := net.SplitHostPort(d.get(element)); err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// rebuild gives a host the files of the member model, with its own addresses and servers. It keeps its certificate, if it has one.
func (s *Setup) rebuild(host, model string) error {
	common := maps.Clone(s.folders[model])
	d := &document{text: common[ConfigFile].text}
	own, shared, found := strings.Cut(d.text, sharedLine)
	if !found || len(s.Nodes) == 0 {
		return fmt.Errorf("%s does not list the nodes as generated: install a copy by hand there, and export that", ConfigFile)
	}
	listeners, err := listenersLike(own, host)
	if err != nil {
		return err
	}
	members := hostsAt(d, raftMembersPath)
	notShared := []string{ServersFile, quorumUnit, quorumSettings}
	if i := slices.Index(members, host); i < 0 {
		notShared = append(notShared, raftCertificate, raftKey, BackupService, BackupTimer)
	} else if common.has(BackupTimer) {
		common[BackupTimer] = backupTimer(i, len(members))
	}
	for _, name := range notShared {
		delete(common, name)
	}
	if was := s.folders[host]; was.has(hostKey) {
		common[hostCertificate], common[hostKey] = was[hostCertificate], was[hostKey]
	}
	_, id := common.machine()
	s.addMachine(host, id, members, common, listeners, shared)
	if common.has(QuorumFile) && slices.Contains(hostsAt(d, quorumPath+".nodes"), host) {
		return s.copyQuorumServer(s.folders[host])
	}
	return nil
}

// copyQuorumServer gives a folder the quorum's server of another one that is at the same step.
func (s *Setup) copyQuorumServer(to folder) error {
	for _, host := range s.Hosts {
		if from := s.folders[host]; from.has(quorumUnit) && from.stepCount() == to.stepCount() {
			to[quorumUnit], to[quorumSettings] = from[quorumUnit], from[quorumSettings]
			to.want(quorumUnit, quorumPort)
			return nil
		}
	}
	return errors.New("the input has no other server of the quorum: export a machine with one")
}

// recoverTLS restores the applications' copy of the authorities, and certifies those of the rebuilt hosts that need it.
func (s *Setup) recoverTLS(rebuilt []string, dir string) error {
	if !s.HasTLS() {
		return nil
	}
	trusted := bundle(s.first()[authorityCertificate])
	s.top[authorityCertificate] = trusted
	s.notef("No machine has the key of the authority. Unless the certificates are your own, use --rotate authority before you renew them or " +
		"add a machine. A rotation of the authority that was under way must begin again.")
	lacking := slices.DeleteFunc(rebuilt, func(host string) bool {
		return VerifyDespiteEnd(parseCertificates(s.folders[host][hostCertificate].text), trusted.text, host) == nil
	})
	switch {
	case len(lacking) == 0:
		return nil
	case dir != "":
		return s.certify(lacking, dir)
	}
	// The new key is not kept. A renewal with it would lock out the applications that still have the old ca.crt.
	c, err := newCertificates(lacking, "")
	if err != nil {
		return err
	}
	s.trust(bundle(trusted, c[authorityCertificate]))
	for _, host := range lacking {
		s.folders[host][hostCertificate], s.folders[host][hostKey] = c[host+"/"+hostCertificate], c[host+"/"+hostKey]
	}
	s.notef("A further authority has certified %s. First give all applications the new ca.crt, and then apply the folders to all machines.", strings.Join(lacking, ", "))
	return nil
}
