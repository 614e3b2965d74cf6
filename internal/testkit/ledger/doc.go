// Package ledger puts load on a proxy and checks all replies. A read must return the last acknowledged write of its
// key, a write that is in progress or whose outcome is unknown, or nothing. It must never return an older value. The
// ledger counts the reads that return nothing although a value was written.
//
// An actor is one of the clients that create the load. Each key belongs to one actor, and only this actor writes it. The
// actor may use any of its connections, but sends only one command for a key at a time. All actors may read the key. So a key
// has only a few possible values at any time, and the ledger can check each reply as soon as it arrives. All writes use
// different numbers, so a number shows which write it comes from.
package ledger
