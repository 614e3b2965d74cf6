package config

import "embed"

//go:embed setups/*.yaml
var setups embed.FS

// Setup returns the configuration file to start with for a set-up: sidecar, cache, durable or pass-through. The name "full" stands for
// the file that explains all settings. ok is false for other names.
func Setup(name string) (text string, ok bool) {
	data, err := setups.ReadFile("setups/" + name + ".yaml")
	return string(data), err == nil
}
