pools:
  main:
    discovery: dns
    nodes: [n1.example:6379, n2.example:6379, n3.example:6379, n4.example:6379, n5.example:6379, n6.example:6379, n7.example:6379, n8.example:6379, n9.example:6379, n10.example:6379, n11.example:6379, n12.example:6379, n13.example:6379, n14.example:6379, n15.example:6379, n16.example:6379, n17.example:6379, ]
