// Package peers knows the other proxies, as a server shows them in CLIENT LIST. It builds and parses the names of all connections that
// Ringmain opens. It does no I/O, so state machines may use it.
//
// Proxies of different releases read each other's names, so a name never changes its form.
package peers
