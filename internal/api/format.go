package api

// RostersOff is PoolState.Rosters of a cache that could have format 6.
const RostersOff = "off"

// RosterGains says what format 6 adds, as a clause.
const RosterGains = "commands wait about a second less whenever a server fails, returns or is drained"
