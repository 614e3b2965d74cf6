package servers

// UnprovenReplica is the reason why a replica gets no reads before its first health check.
const UnprovenReplica = "has yet to show that it is a replica"

// Readers returns the numbers of the servers that may execute reads on the keys of a server. These are the replicas of this
// server. If the pool has the setting `reads: any`, the list also has the server itself. If the result is empty, the server
// itself executes all reads. Options.Readers must not be nil.
func (s *Set) Readers(server int32) []int32 { return s.readers[server] }

// IsReplica reports whether the server with this number is a replica. It is false for the servers in the snapshot.
func (s *Set) IsReplica(server int32) bool { return s.replicas[server] }

// useReplicas replaces the replicas of the pool whose first server has the given number.
func (s *Set) useReplicas(first int32, l *List) {
	const reason = "is no longer a replica of this primary"
	copy(s.readers[first:], l.Readers)
	for _, i := range l.FormerReplicas {
		s.servers[i].SetDown(reason)
		s.servers[i].Disconnect(reason)
	}
	for _, r := range l.NewReplicas {
		s.servers[r.Number].ReplaceWith(r.Name, r.Address)
		s.servers[r.Number].SetDown(UnprovenReplica)
	}
}
