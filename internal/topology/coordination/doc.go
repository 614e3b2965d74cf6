// Package coordination makes the proxies of a fleet agree. The Coordinator stores each plan and writes it to the servers, and the
// Follower in each proxy reads it there, and grants the permits to use it. DESIGN.md has the protocol.
package coordination
