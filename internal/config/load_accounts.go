package config

// LoadPreviousPasswords returns the configuration in a file with only the previous passwords of its users and listeners resolved, or nil
// if the file cannot be read. It ignores mistakes, because one in another setting must not lock clients out during a rotation.
func LoadPreviousPasswords(path string) *Config {
	if isStream(path) {
		return nil
	}
	data, err := ReadFile(path)
	if err != nil {
		return nil
	}
	c, _ := decodeFile(data)
	c.findFiles(folderOf(path))
	ignored := &validator{}
	for i := range c.Users {
		ignored.readSecret("", c.Users[i].previousSource())
	}
	for i := range c.Listeners {
		ignored.readSecret("", c.Listeners[i].Auth.previousSource())
	}
	return c
}
