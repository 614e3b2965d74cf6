package move

import (
	"fmt"
	"strings"

	"ringmain/internal/state/traits"
)

// A taker passes each write on to its replicas, which skip in silence what they cannot execute. So the copier refuses in their place.

// replicaRefusal returns why a replica would skip these commands, or "".
func (s *Server) replicaRefusal(commands ...[]string) string {
	for _, replica := range s.Replicas {
		for _, command := range commands {
			if replica.LacksCommand(strings.ToLower(command[0])) {
				return fmt.Sprintf("its replica at %s has no command %s", replica.Address, command[0])
			}
		}
	}
	return ""
}

// dumpRefusal returns why a replica would skip the RESTORE of a dump, or "".
func (s *Server) dumpRefusal(dump reply) string { return s.formatRefusal(traits.FormatOf(dump)) }

func (s *Server) formatRefusal(format int) string {
	for _, replica := range s.Replicas {
		if !traits.ReadsDump(replica.Traits, s.Traits, format) {
			return fmt.Sprintf("its replica at %s runs %s, which cannot read the DUMP", replica.Address, replica.Release)
		}
	}
	return s.replicaRefusal([]string{"RESTORE"})
}

// databaseRefusal returns why a replica would skip the writes to a database, or "".
func (s *Server) databaseRefusal(database int) string {
	for _, replica := range s.Replicas {
		if replica.LacksDatabase(database) {
			return fmt.Sprintf("its replica at %s has only %d", replica.Address, replica.Databases)
		}
	}
	return ""
}

// useWithReplicas is link.use for a taker. It also refuses a database that a replica lacks.
func (p *party) useWithReplicas(database int) (refusal string) {
	if refusal = p.databaseRefusal(database); refusal != "" {
		return refusal
	}
	return p.use(database)
}
