package router

import (
	"encoding/json"
	"fmt"
	"math/bits"
	"strings"
)

// MaxDatabase is the highest number that Databases can contain.
const MaxDatabase = 63

// Databases is a set of databases that always contains database 0. The zero value contains no other one. In JSON, it is a list of
// numbers.
type Databases uint64

// NewDatabases returns the set with database 0 and the given ones. It ignores numbers that are out of range.
func NewDatabases(numbers ...int) (d Databases) {
	for _, n := range numbers {
		if n > 0 && n <= MaxDatabase {
			d |= 1 << n
		}
	}
	return d
}

// Has reports whether the set contains a database.
func (d Databases) Has(database int) bool { return database == 0 || d>>uint(database)&1 != 0 }

// List returns the numbers in ascending order.
func (d Databases) List() []int {
	list := []int{0}
	for rest := uint64(d); rest != 0; rest &= rest - 1 {
		list = append(list, bits.TrailingZeros64(rest))
	}
	return list
}

// String returns a text such as "[0, 1]".
func (d Databases) String() string { return strings.ReplaceAll(fmt.Sprint(d.List()), " ", ", ") }

// MarshalJSON implements json.Marshaler.
func (d Databases) MarshalJSON() ([]byte, error) { return json.Marshal(d.List()) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *Databases) UnmarshalJSON(text []byte) error {
	var numbers []int
	if err := json.Unmarshal(text, &numbers); err != nil {
		return err
	}
	for _, n := range numbers {
		if n < 0 || n > MaxDatabase {
			return fmt.Errorf("database %d: must be 0 to %d", n, MaxDatabase)
		}
	}
	*d = NewDatabases(numbers...)
	return nil
}

// Refuges says which databases of a server have the keys of servers that are out. Each rerouted database has its own refuge. The zero
// value is for a pool that does not reroute.
type Refuges struct {
	// Main is the refuge of database 0. Those of the further Databases count down from it.
	Main      int
	Databases Databases
}

// Of returns the refuge of a rerouted database, and Main for any other one.
func (r Refuges) Of(database int) int {
	if !r.Databases.Has(database) {
		return r.Main
	}
	return r.Main - bits.OnesCount64(uint64(r.Databases)<<(MaxDatabase-database))
}

// Lowest returns the refuge with the lowest number. Clients can only use the databases below it.
func (r Refuges) Lowest() int { return r.Main - bits.OnesCount64(uint64(r.Databases)) }

// Has reports whether a database of a server is a refuge.
func (r Refuges) Has(database int) bool {
	return r.Main != 0 && r.Lowest() <= database && database <= r.Main
}

// Covers reports whether a database of a server is rerouted, or is a refuge.
func (r Refuges) Covers(database int) bool { return r.Databases.Has(database) || r.Has(database) }

// SeenAs returns the database in which clients see the keys of a server's database. For a refuge, it is the inverse of Of.
func (r Refuges) SeenAs(database int) int {
	if !r.Has(database) {
		return database
	}
	return r.Databases.List()[r.Main-database]
}

// List returns all refuges, beginning with Main.
func (r Refuges) List() (list []int) {
	for refuge := r.Main; r.Has(refuge); refuge-- {
		list = append(list, refuge)
	}
	return list
}

// Fit reports whether all refuges are above the rerouted databases.
func (r Refuges) Fit() bool { return r.Databases == 0 || r.Lowest() >= bits.Len64(uint64(r.Databases)) }

// RefugesOf returns the refuges of a server's pool.
func (s *Snapshot) RefugesOf(server int32) Refuges { return s.poolAt(server).allRefuges() }

func (p *pool) allRefuges() Refuges { return Refuges{Main: int(p.refuge), Databases: p.databases} }

// Reroutes reports whether a pool that clients with this scope can use reroutes a database.
func (s *Snapshot) Reroutes(scope Scope, database int) bool {
	return s.anyPool(scope, func(p *pool) bool { return p.refuge != 0 && p.databases.Has(database) })
}

// DatabaseLimit returns the lowest database of a server that clients must not use because of refuges, or 0 if its pool has none. The
// refuges of a change that is being prepared count, too.
func (s *Snapshot) DatabaseLimit(server int32) int { return s.poolAt(server).databaseLimit() }

func (p *pool) databaseLimit() int {
	limit := p.allRefuges().Lowest()
	if p.view != nil && p.view.next != nil {
		limit = min(limit, p.view.next.allRefuges().Lowest())
	}
	return limit
}

// PickIn is Pick for a client that has selected a database. Unless the key's pool reroutes it, the place is never a refuge.
func (s *Snapshot) PickIn(scope Scope, database int, key []byte) Place {
	p := s.Pick(scope, key)
	if p.Rerouted && !s.poolAt(p.Server).databases.Has(database) {
		return s.Home(scope, key)
	}
	return p
}

// DatabaseAt returns the server's database that has the keys at a place, for a client that has selected a database which MaySelect
// allows.
func (s *Snapshot) DatabaseAt(p Place, selected int) int {
	if p.Rerouted && selected != 0 {
		return s.RefugesOf(p.Server).Of(selected)
	}
	return int(p.Database) + selected // one of them is 0
}
