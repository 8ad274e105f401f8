import { expect, test } from 'vitest'
import { effort, firstSeed } from '../../effort.ts'
import { runTreeChaos } from './simulation/tree-chaos.ts'

const GIVEN = process.env['FENBU_SEED']
const SEEDS = GIVEN === undefined ? Math.max(3, Math.round(16 * effort)) : 1

/** Minimum share of the runs in which each event must occur, or it would be untested. */
const SHARES: Readonly<Record<string, number>> = {
  'put ok': 0.7,
  'put info': 0.05,
  'get ok': 0.7,
  'cas ok': 0.6,
  'kill the leader': 0.2,
  'power cut': 0.2,
  isolate: 0.2,
  elections: 0.1,
  snapshot: 0.1,
  'session moved': 0.7,
  'session ended': 0.1,
}

test('under random faults, clients see one tree, and the session guarantees hold', async () => {
  const shares = new Map<string, number>()
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++)
    for (const what of await ran(seed)) shares.set(what, (shares.get(what) ?? 0) + 1)
  if (GIVEN !== undefined) return
  // Allowing for chance where there are few runs.
  const scarce = Object.entries(SHARES).filter(([what, share]) => {
    const least = share * SEEDS
    return (shares.get(what) ?? 0) < least - 3 * Math.sqrt(least)
  })
  expect(scarce, `in ${SEEDS} seeds from ${firstSeed}`).toEqual([])
}, 600_000)

async function ran(seed: number): Promise<ReadonlySet<string>> {
  try {
    return await runTreeChaos(seed)
  } catch (cause) {
    throw new Error(`FENBU_SEED=${seed} repeats it: ${cause}`, { cause })
  }
}
