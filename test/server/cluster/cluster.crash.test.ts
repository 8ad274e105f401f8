import { test } from 'vitest'
import { loopbackHosts } from './processes/hosts.ts'
import { survives, TIMEOUT_MS } from './processes/survives.ts'

test(
  'three servers that are killed and frozen lose nothing that was acknowledged, and their map is linearizable',
  async () => survives(await loopbackHosts(3), ['kill', 'stop'], ['older disk']),
  TIMEOUT_MS,
)
