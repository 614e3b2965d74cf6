pools:
  main:
    nodes:
      - name: a
        address: h:1
        replicas: [h:101, h:102, h:103, h:104, h:105, h:106, h:107, h:108, h:109, h:110, h:111, h:112, h:113, h:114, h:115, h:116, h:117]
