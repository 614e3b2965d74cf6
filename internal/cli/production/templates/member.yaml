topology:
  store: raft
  raft:
    address: @ADDRESS@
    listen: ":7390"       # a machine's own name often stands for a loopback address
    members: [@MEMBERS@]
    data: /var/lib/ringmain/raft
    tls:                  # only the members have this key
      ca_file: /etc/ringmain/raft.crt
      cert_file: /etc/ringmain/raft.crt
      key_file: /etc/ringmain/raft.key
      server_name: @NAME@

