x-a: &a [x, x, x, x, x, x, x, x, x, x]
x-b: &b [*a, *a, *a, *a, *a, *a, *a, *a, *a, *a]
x-c: &c [*b, *b, *b, *b, *b, *b, *b, *b, *b, *b]
x-d: &d [*c, *c, *c, *c, *c, *c, *c, *c, *c, *c]
x-m: &m {<<: [*m], nodes: *d}
x-n: &n {<<: [*m, *m, *m, *m]}
pools: {main: {nodes: [*d, *d, *d, *d, *d, *d, *d, *d, *d, *d]}}
