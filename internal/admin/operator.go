package admin

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"ringmain/internal/pools/move"
)

// Operator executes the requests of operators. Any goroutine may call its methods.
//
// Each error is a single line. If a method returns an error that was made with NotFound or Refused, nothing has
// changed. After any other error, a part of the changes may have been made. If ctx ends early, the method returns, but
// its work continues.
type Operator interface {
	// Pools returns the current states of the pools, sorted by name.
	Pools() []PoolState
	// Drain takes a server out of use for maintenance. It returns when Ringmain no longer uses the server.
	Drain(ctx context.Context, pool, node string) error
	// Undrain puts a drained server back into use. It returns when the server is in use.
	Undrain(ctx context.Context, pool, node string) error
	// Adopt lets a pool use servers that contain data of unknown origin. If empty is set, this data is
	// deleted first. Adopt returns when the servers are in use.
	Adopt(ctx context.Context, pool string, empty bool) error
	// Servers returns the list of a pool's servers.
	Servers(pool string) (*ServerList, error)
	// ChangeServers changes the list of a pool's servers, waits until the new list is in use, and returns which keys have
	// moved. If preview is set, ChangeServers only returns which keys would move, and changes nothing.
	ChangeServers(ctx context.Context, pool string, change ServerChange, preview bool) ([]Move, error)
	// SteerMove passes an order to the move of a pool's keys, and returns when it has taken effect.
	SteerMove(ctx context.Context, pool string, order move.Order) error
}

// ServerList is the list of a pool's servers.
type ServerList struct {
	Pool string `json:"pool"`
	// Shared is set if the proxies of a fleet have agreed on the list. Otherwise, the list comes from the configuration.
	Shared  bool           `json:"shared"`
	Servers []ListedServer `json:"servers"`
	// Differs says how the configuration of this proxy differs from the list. If there is no difference, Differs is empty.
	Differs string `json:"differs,omitempty"`
	// Outlook and Move have the same meaning as in PoolState.
	Outlook string       `json:"outlook,omitempty"`
	Move    *move.Status `json:"move,omitempty"`
}

// ListedServer is a server in a ServerList.
type ListedServer struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Weight  int    `json:"weight"`
	State   string `json:"state"`
	// Share is the server's part of the keys, from 0 to 1.
	Share float64 `json:"share"`
	// Cleaning is set while Ringmain deletes the server's copies of keys that have moved to other servers. The list cannot
	// change until all these copies are deleted.
	Cleaning bool `json:"cleaning,omitempty"`
}

// ServerChange is a change to the list of a pool's servers. Action is add, remove, weight or move. Address is needed for
// add and move. Weight is needed for add and weight.
type ServerChange struct {
	Action, Name, Address string
	Weight                int
}

// Move says that a part of a pool's keys moves from one server to another. Share is the size of this part, from 0 to 1.
type Move struct {
	From  string  `json:"from"`
	To    string  `json:"to"`
	Share float64 `json:"share"`
}

// PoolState is the state of a pool.
type PoolState struct {
	Name       string `json:"name"`
	OnNodeDown string `json:"on_node_down"`
	// Managed is set if keys move with their servers. Move is the present or latest move, or nil.
	Managed bool         `json:"managed,omitempty"`
	Move    *move.Status `json:"move,omitempty"`
	// Trouble says why the pool does not reroute as configured, and what operators can do. It is empty if there is no
	// problem.
	Trouble string `json:"trouble,omitempty"`
	// Differs says how the nodes in this proxy's configuration differ from the servers that all proxies of the fleet use.
	// If there is no difference, Differs is empty.
	Differs string `json:"differs,omitempty"`
	// Outlook says how the list of servers is going to change, and what the change waits for. It is empty if there is nothing to tell.
	Outlook string `json:"outlook,omitempty"`
	// Retries is set if a change of the list has stopped, and Ringmain tries it again by itself.
	Retries bool `json:"retries,omitempty"`
	// View is nil if the pool has no fleet. In this case, this proxy decides alone how the servers are used.
	View *View `json:"view,omitempty"`
	// Fleet is nil unless this proxy is a member of the pool's fleet. Followers do not know the members.
	Fleet *FleetState `json:"fleet,omitempty"`
	// Cluster is nil if the pool is not a Redis Cluster, or if no node of the cluster has answered yet.
	Cluster *ClusterState `json:"cluster,omitempty"`
	Servers []ServerState `json:"servers"`
}

// ClusterState is what this proxy knows about a Redis Cluster.
type ClusterState struct {
	// HashSlots is the number of hash slots that have a primary. A working cluster has 16,384.
	HashSlots int `json:"hash_slots"`
	// Replicas is the number of all replicas, including those that answer no reads.
	Replicas int `json:"replicas"`
	// MapAgeSeconds is the time since a node of the cluster last told Ringmain where the hash slots are.
	MapAgeSeconds float64 `json:"map_age_seconds"`
	// Redirects counts the errors with which nodes have redirected or delayed commands. The keys are the codes of these
	// errors, such as moved.
	Redirects map[string]uint64 `json:"redirects"`
}

// View says what this proxy knows about the plan of its fleet. The plan says how all proxies of the fleet use the servers
// of the pool.
type View struct {
	// Epoch grows with each change of the plan. It is 0 until this proxy has read the plan for the first time.
	Epoch uint64 `json:"epoch"`
	// Coordinator is the name of the proxy that has made the plan. Decides is set if this proxy is the coordinator now.
	Coordinator string `json:"coordinator"`
	Decides     bool   `json:"decides"`
	// PermitSeconds is the time until this proxy's permit ends. If the proxy gets no new permit until then, it stops
	// serving the pool.
	PermitSeconds float64 `json:"permit_seconds"`
}

// ServerState is the state of a server. State is a word, such as up or down.
type ServerState struct {
	Node  string    `json:"node"`
	State string    `json:"state"`
	Since time.Time `json:"since"`
	// Address is empty while it is not known. A Replica only answers reads.
	Address string `json:"address,omitempty"`
	Replica bool   `json:"replica,omitempty"`
	// Reason says why the server is in this state. It is empty if the server has always been up.
	Reason string `json:"reason,omitempty"`
	// Falls is how often the server has gone down since Ringmain was started.
	Falls int `json:"falls"`
	// If the server is a primary in a Redis Cluster, HashSlots is the number of its hash slots. Otherwise, it is nil.
	HashSlots *int `json:"hash_slots,omitempty"`
	// In a fleet, State comes from the plan. Unusable is set if the server is up there, but this proxy fails its commands.
	Unusable *Unusable `json:"unusable,omitempty"`
}

// Unusable says why, and since when, this proxy cannot use a server.
type Unusable struct {
	Reason string    `json:"reason"`
	Since  time.Time `json:"since"`
}

// here returns the state that this proxy's clients meet.
func (s ServerState) here() ServerState {
	if u := s.Unusable; u != nil {
		s.State, s.Reason, s.Since = "down", u.Reason, u.Since
	}
	return s
}

// problem is an error with an HTTP status.
type problem struct {
	status int
	text   string
}

// Error implements error.
func (p *problem) Error() string { return p.text }

// NotFound returns an error for a pool or a server that does not exist.
func NotFound(format string, args ...any) error {
	return &problem{http.StatusNotFound, fmt.Sprintf(format, args...)}
}

// NoPool returns the NotFound for a pool that is not among the known ones.
func NoPool[P any](pool string, known map[string]P) error {
	return NotFound("there is no pool %q: use %s", pool, strings.Join(slices.Sorted(maps.Keys(known)), " or "))
}

// Refused returns an error for a request that cannot be executed now.
func Refused(format string, args ...any) error {
	return &problem{http.StatusConflict, fmt.Sprintf(format, args...)}
}
