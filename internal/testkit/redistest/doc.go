// Package redistest starts real server programs on free loopback ports, for tests and benchmarks: redis-server,
// twemproxy (nutcracker), and any other program that a Program describes. Relay is a TCP relay that can hold, delay,
// cut, reset, filter and lose data, and change the time of a server.
//
// The programs die with the process that started them. If a program is missing, the test fails. It is never skipped.
package redistest
