package production

import (
	"fmt"
	"slices"
	"strings"
)

// serverKind describes the servers of a cache or a quorum, of which a machine has at most one each.
type serverKind struct {
	owner          string // in the unit's description
	unit, settings string // the names of files
	port           int
}

var (
	cacheServer  = serverKind{"cache", cacheUnit, cacheSettings, cacheServerPort}
	quorumServer = serverKind{"quorum", quorumUnit, quorumSettings, quorumPort}
)

// addServer gives a host a server with the text of its settings. Its unit is that of the pool's servers, with the operator's edits.
func (s *Setup) addServer(host string, kind serverKind, settings string) error {
	f := s.folders[host]
	if !strings.Contains(f[serverUnit].text, Installed+serverSettings) {
		return fmt.Errorf("%s of %s does not name %s: put that back into ExecStart", serverUnit, host, Installed+serverSettings)
	}
	if s.HasTLS() {
		settings += includeServerTLS
	}
	forKind := strings.NewReplacer(Installed+serverSettings, Installed+kind.settings, "Ringmain's pool", "Ringmain's "+kind.owner)
	f[kind.unit], f[kind.settings] = file{forKind.Replace(f[serverUnit].text), plain}, file{settings, plain}
	f.want(kind.unit, kind.port)
	return nil
}

// accessLines returns the settings auth and tls with which a host's proxy uses the set-up's servers, each after a line break.
func (s *Setup) accessLines(host string) string {
	lines := "\nauth:\n  password_file: " + Installed + ServerPasswordFile
	if previous := previousOf(ServerPasswordFile); s.folders[host].has(previous) {
		lines += "\n  previous_password_file: " + Installed + previous
	}
	if s.HasTLS() {
		lines += "\ntls: " + poolTLS
	}
	return lines
}

// ownServers returns the paths of the pools and the quorum whose servers the set-up runs.
func (s *Setup) ownServers(d *document) []string {
	paths := slices.DeleteFunc(d.children("pools"), func(pool string) bool { return fileAt(d, pool+".auth.password_file") != ServerPasswordFile })
	if s.HasQuorum() && d.has(quorumPath) {
		paths = append(paths, quorumPath)
	}
	return paths
}
