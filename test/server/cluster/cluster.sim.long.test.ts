import { describe, expect, test } from 'vitest'
import { effort, firstSeed } from '../../effort.ts'
import { runChaos } from './simulation/chaos.ts'
import { runDiskChaos } from './simulation/disk-chaos.ts'

const GIVEN = process.env['FENBU_SEED']
const SEEDS = GIVEN === undefined ? Math.max(4, Math.round(24 * effort)) : 1

/** Minimum share of the runs in which each event must occur, or it would be untested. */
const SHARES: Readonly<Record<string, number>> = {
  'put ok': 0.7,
  'put info': 0.2,
  'get ok': 0.7,
  'cas ok': 0.6,
  'delete ok': 0.5,
  'kill the leader': 0.15,
  'power cut': 0.15,
  isolate: 0.2,
  'one way': 0.15,
  elections: 0.1,
  'snapshot installed': 0.05,
}

test('under random faults, three servers lose nothing acknowledged, and the map is linearizable', async () => {
  const shares = new Map<string, number>()
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++)
    for (const what of await ran(seed, runChaos(seed, ['a', 'b', 'c'])))
      shares.set(what, (shares.get(what) ?? 0) + 1)
  if (GIVEN !== undefined) return
  // Allowing for chance where there are few runs.
  const scarce = Object.entries(SHARES).filter(([what, share]) => {
    const least = share * SEEDS
    return (shares.get(what) ?? 0) < least - 3 * Math.sqrt(least)
  })
  expect(scarce, `in ${SEEDS} seeds from ${firstSeed}`).toEqual([])
}, 600_000)

const DAMAGE = [
  'bit rot',
  'bad sector',
  'misdirected write',
  'damaged log detected',
  'damaged snapshot detected',
]
const TEARS = ['torn tail', 'lost write', 'reordered sectors']
const ERRORS = ['failed datasync', 'failed write', 'failed read', 'stopped for an error of the disk']
/** Maximum number of runs in which each fault must occur. */
const DISK_SEEDS_MAX = 300

test.each([
  [
    'one decays, the others go on with all that was acknowledged',
    1,
    [...TEARS, ...ERRORS, '2 go on', '3 go on'],
  ],
  ['all decay, each server has what it acknowledged or names the damage', 3, ['a majority refuses to start']],
])('where disks tear and fail, and %s', async (_, decayingDisks, wanted) => {
  const missing = new Set(GIVEN === undefined ? ['put ok', 'get ok', ...DAMAGE, ...wanted] : [])
  for (let runs = 0; runs < SEEDS / 3 || (missing.size > 0 && runs < DISK_SEEDS_MAX); runs++) {
    const seed = firstSeed + runs
    for (const what of await ran(seed, runDiskChaos(seed, decayingDisks))) missing.delete(what)
  }
  expect([...missing], `in the seeds from ${firstSeed}`).toEqual([])
})

describe.each(['zab', 'paxos'] as const)('on %s', (consensus) => {
  const seeds = Array.from({ length: Math.ceil(SEEDS / 2) }, (_, run) => firstSeed + run)

  test('three servers lose nothing acknowledged under random faults, and the map is linearizable', async () => {
    const seen: string[] = []
    for (const seed of seeds) seen.push(...(await ran(seed, runChaos(seed, ['a', 'b', 'c'], consensus))))
    expect(seen).toContain('put ok')
  })

  test('servers whose disks tear, fail and decay keep what they acknowledged, or name the damage', async () => {
    const seen: string[] = []
    for (const seed of seeds.slice(0, Math.ceil(seeds.length / 3)))
      seen.push(...(await ran(seed, runDiskChaos(seed, seed % 2 === 0 ? 3 : 1, consensus))))
    expect(seen).toContain('put ok')
  })
})

async function ran(seed: number, run: Promise<ReadonlySet<string>>): Promise<ReadonlySet<string>> {
  try {
    return await run
  } catch (cause) {
    throw new Error(`FENBU_SEED=${seed} repeats it: ${cause}`, { cause })
  }
}
