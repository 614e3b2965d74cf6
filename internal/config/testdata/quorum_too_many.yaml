pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  q1: {embedded: 1}
  q2: {embedded: 1}
  q3: {embedded: 1}
  q4: {embedded: 1}
  q5: {embedded: 1}
  q6: {embedded: 1}
  q7: {embedded: 1}
  q8: {embedded: 1}
  q9: {embedded: 1}
  q10: {embedded: 1}
  q11: {embedded: 1}
  q12: {embedded: 1}
  q13: {embedded: 1}
  q14: {embedded: 1}
  q15: {embedded: 1}
  q16: {embedded: 1}
  q17: {embedded: 1}
