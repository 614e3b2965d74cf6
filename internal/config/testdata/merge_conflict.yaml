pools:
  main:
<<<<<<< HEAD
    nodes: ["127.0.0.1:1"]
=======
    nodes: ["127.0.0.1:2"]
>>>>>>> branch
