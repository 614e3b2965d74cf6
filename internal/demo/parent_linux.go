package demo

import "syscall"

// endWithParent makes the kernel kill a server if the demo is killed.
func endWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }
