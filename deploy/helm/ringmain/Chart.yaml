apiVersion: v2
name: ringmain
description: Several Redis servers that look like one, and keep their keys when you add or remove servers
type: application
version: 0.9.0
appVersion: "0.9.0"
# For native sidecars.
kubeVersion: ">=1.29.0-0"
keywords: [redis, valkey, cache, proxy]
