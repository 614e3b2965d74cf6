package move

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// Files says how to reach the servers that ringmain restore has started for RDB files. They share one TLS port.
type Files struct {
	Address string `json:"address"`
	// Certificate is the SHA-256 of the port's certificate, in hex.
	Certificate string `json:"certificate"`
	// Password only allows to read, and only until the command ends.
	Password string `json:"password"`
	// Names has a name for each file, for messages. FileHost gives the server name for its index.
	Names []string `json:"names"`
}

// A fleet passes Files through its store, so they have these limits.
const (
	MaxFiles = 255
	// MaxFileName also limits the other texts, in bytes.
	MaxFileName = 200
)

// FileHost returns the TLS server name that leads to the file with an index.
func FileHost(file int) string { return "file-" + strconv.Itoa(file) }

// Check returns an error if Files from outside are incomplete, or exceed the limits.
func (f *Files) Check() error {
	isBad := func(text string) bool { return text == "" || len(text) > MaxFileName }
	if sum, err := hex.DecodeString(f.Certificate); err != nil || len(sum) != sha256.Size {
		return errors.New("certificate: give a SHA-256 in hex")
	}
	if len(f.Names) == 0 || len(f.Names) > MaxFiles {
		return fmt.Errorf("give 1 to %d files at a time", MaxFiles)
	}
	if isBad(f.Address) || isBad(f.Password) || slices.ContainsFunc(f.Names, isBad) {
		return fmt.Errorf("the address, the password and each name must have 1 to %d bytes", MaxFileName)
	}
	return nil
}

// Way returns how to connect to the file with an index. The owner of the job must set Dial by its Pin.
func (f *Files) Way(file int) Way {
	return Way{Address: f.Address, Password: func() string { return f.Password }, Pin: Pin{Host: FileHost(file), Certificate: f.Certificate}}
}

// Pin identifies a server that has neither the pool's login nor its TLS settings. The fields are as in FileHost and Files.
type Pin struct{ Host, Certificate string }
