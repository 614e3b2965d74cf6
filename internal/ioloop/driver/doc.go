// Package driver has the common code of the drivers with real sockets: iterations, buffers, timers,
// addresses and name resolution.
package driver
