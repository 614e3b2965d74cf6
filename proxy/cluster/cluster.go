// Package cluster follows the redirects of a Redis Cluster, and keeps a client's commands in order meanwhile. It also has the
// commands that no redirect corrects: commands for all nodes, SCAN and SELECT.
//
// In a pool that is a Redis Cluster, the nodes decide which of them has a key. If a client's command reaches the wrong
// node, this node does not execute it, but returns a redirect. Ringmain then sends the command again, to the right
// node. So clients never see a redirect.
//
// Commands of one client on one key must stay in order. So before Ringmain sends a redirected command again, it waits
// until each pending command of the client on the same hash slot has a reply or a redirect. New commands of the client
// wait until no reply is pending. Redirects are rare, so clients seldom have to wait.
//
// Everything in this package belongs to the event loop of its session.
package cluster
