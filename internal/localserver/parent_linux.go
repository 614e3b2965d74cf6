package localserver

import "syscall"

// endWithParent makes the kernel kill a server if this process is killed.
func endWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }
