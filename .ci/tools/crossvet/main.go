// Crossvet runs the checks of go vet on source code alone. For another platform, go vet would first compile the standard library
// and all dependencies, which takes several times as long.
//
// Usage:
//
//	GOOS=darwin crossvet ./...
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"
	"golang.org/x/tools/go/analysis/suite/vet"
)

func main() { multichecker.Main(vet.Suite...) }
