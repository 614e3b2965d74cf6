//go:build !linux

package main

func sharpenTimers() (stop func(), err error) { return nil, errNotLinux }
