package api

// LackingList is the reply to /api/lacking-locks.
type LackingList struct {
	Quorums []LackingLocks `json:"quorums"`
}

// LackingLocks says whether the stop of a quorum's server could end held locks, because another server has been away and lacks them.
type LackingLocks struct {
	Quorum string `json:"quorum"`
	// Locks is their number, unless Error says why it is unknown.
	Locks int    `json:"locks"`
	Error string `json:"error,omitempty"`
	// Seconds is the longest time until they have ended or been extended. It is 0 if there is nothing to wait for.
	Seconds int `json:"seconds_left"`
}
