//go:build !unix

package demo

import "os"

// IsKeyboard reports whether the demo can wait for Enter on a file. Here, it always goes on by itself.
func IsKeyboard(*os.File) bool { return false }

func enterPressed(*os.File) bool { return false }
