package servers

// SetDown marks a server as down, so that commands for it fail. reason says why, such as "does not answer". If
// reason is "", the server is up again.
func (s *Set) SetDown(server int, reason string) { s.servers[server].SetDownInPlace(reason) }

// ProcessChanged is called when a server's address leads to a new process. runID is the run id of this process.
// ProcessChanged replaces the connections to the earlier process. moved is set if the new process is a
// different server, and not the same server after a restart. See backend.Server.ProcessChanged.
func (s *Set) ProcessChanged(server int, address, runID string, moved bool) {
	s.servers[server].ProcessChanged(address, runID, moved)
}
