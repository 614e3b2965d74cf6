pools:
  main:
    embedded: 3
    spread:
      - ""
      - "cache:*"
      - "*"
      - "{cache}:"
      - "{user:"
      - "page:{"
