pools: {main: {embedded: 3}}
---
pools: {main: {embedded: 3}}
