package api

import (
	"context"
	"time"
)

// Activity reports what clients do, and what has happened to servers. Any goroutine may call its methods.
type Activity interface {
	// Public reports whether the activity can be seen without the operators' token. This is the case if clients need no
	// login.
	Public() bool
	// SlowCommands returns the latest slow commands, the newest first.
	SlowCommands() []SlowCommand
	// Clients describes some of the connected clients, above all those for which Ringmain stores requests or replies. If
	// ctx ends early, the list is incomplete.
	Clients(ctx context.Context) ClientList
	// Locks returns the locks of all quorums. This is slow, because every server of the quorums has to search all its keys.
	Locks(ctx context.Context) (*LockList, error)
	// Events returns the latest log messages, the newest first.
	Events() []Event
}

// SlowCommand is an entry of the slow log. Address and Name describe the client that has sent the command.
type SlowCommand struct {
	At      time.Time `json:"at"`
	Seconds float64   `json:"seconds"`
	// Args are the arguments of the command, shortened and without secrets.
	Args    []string `json:"args"`
	Address string   `json:"address"`
	Name    string   `json:"name"`
}

// ClientList is the result of Activity.Clients. Connected is the number of all connected clients, and Clients describes
// only some of them.
type ClientList struct {
	Connected int      `json:"connected"`
	Clients   []Client `json:"clients"`
}

// Client is a connected client.
type Client struct {
	ID      int64  `json:"id"`
	Address string `json:"address"`
	Name    string `json:"name"`
	User    string `json:"user"`
	Library string `json:"library"`
	// Command is the name of the latest command.
	Command string `json:"command"`
	// Age is how long the client has been connected. Idle is how long it has sent nothing.
	Age  float64 `json:"age_seconds"`
	Idle float64 `json:"idle_seconds"`
	// Bytes is the size of the client's requests and replies that are in Ringmain's memory.
	Bytes int `json:"bytes"`
}

// LockList has the locks that clients hold, sorted by key. Held is their number. If there are very many locks, Locks
// has only the first ones.
type LockList struct {
	Held  int    `json:"held"`
	Locks []Lock `json:"locks"`
}

// Lock is a lock that a client holds.
type Lock struct {
	Quorum string `json:"quorum"`
	Key    string `json:"key"`
	// Database is the one in which clients use the key.
	Database int `json:"database,omitempty"`
	// Left is the time until the lock ends if the client does not extend it. Fence is the fencing number, or 0 if there is
	// none.
	Left  float64 `json:"seconds_left"`
	Fence int64   `json:"fence"`
	// Servers is the number of servers that store the lock. Waiting is the number of clients of this process that wait for
	// the lock.
	Servers int `json:"servers"`
	Waiting int `json:"waiting"`
}

// Event is a log message.
type Event struct {
	At    time.Time `json:"at"`
	Level string    `json:"level"`
	Text  string    `json:"text"`
	// Details has the attributes that follow the text in the log. Each of them is a pair of a name and a value.
	Details [][2]string `json:"details"`
	// Sentence tells Text and Details in plain words. Admin adds it.
	Sentence string `json:"sentence"`
}
