package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
)

// short formats a number with two or three significant digits. If v is not a finite number, it returns "-".
func short(v float64) string {
	switch {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return "-"
	case v >= 10000:
		return fmt.Sprintf("%.0f k", v/1000)
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

func writeResult(dir, name, text string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "written:", path)
	return nil
}

const caseHeader = "| command | P | clients | size |"

func caseCells(r benchCase) string {
	return fmt.Sprintf("| %s | %d | %d | %s |", r.op, r.pipeline, r.clients, sizeName(r.size))
}
