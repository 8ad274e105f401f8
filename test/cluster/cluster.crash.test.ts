import { test } from 'vitest'
import { loopbackPlaces } from './processes/places.ts'
import { survives, TIMEOUT_MS } from './processes/survives.ts'

test(
  'three servers that are killed and frozen lose nothing that was acknowledged, and their map is linearizable',
  async () => survives(await loopbackPlaces(3), ['kill', 'stop'], ['older disk']),
  TIMEOUT_MS,
)
