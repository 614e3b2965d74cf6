package config

import "fmt"

// CheckServer returns an error if a node cannot have this name or this address. If address is empty, CheckServer only
// checks the name.
func CheckServer(name, address string) error {
	if name == "" || len(name) > maxName || !isVisible(name) {
		return fmt.Errorf("name %q: must be 1 to %d bytes of visible UTF-8 characters without spaces", clip(name), maxName)
	}
	if master, _ := MasterAt(address); address == "" || isMaster(master) {
		return nil
	}
	a, err := splitAddress(address)
	switch {
	case err != nil:
		return fmt.Errorf("address: %w", err)
	case a.path == "" && (a.host == "" || a.port == 0):
		return fmt.Errorf("address %q: must have a host and a port from 1 to 65535", clip(address))
	}
	return nil
}
