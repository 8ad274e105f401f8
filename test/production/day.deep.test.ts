// The long form: every event, in an order that the seed chooses, on hosted engines and with each store. FENBU_SEEDS=10 runs ten seeds in a row.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, it } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { effort, firstSeed } from '../effort.ts'
import { DAY_MS, operate, startDay } from './day.ts'
import { allEvents } from './hosted/events.ts'
import { buildReleases, type Releases } from './releases.ts'

const SEEDS = Array.from({ length: Math.ceil(effort) }, (_, index) => firstSeed + index)
const folder = mkdtempSync(join(tmpdir(), 'fenbu-production-'))
let releases: Releases

beforeAll(async () => {
  releases = await buildReleases(folder, 'hosted')
})

afterAll(() => rmSync(folder, { recursive: true, force: true }))

const STORES = ['PostgreSQL', 'a fenbu cluster'] as const

it.for(SEEDS.flatMap((seed) => STORES.map((store) => [seed, store] as const)))(
  'the reference application gets through the day of seed %i, with its registry on %s',
  { timeout: DAY_MS },
  async ([seed, store], { onTestFinished }) => {
    const day = await startDay(
      `seed-${seed}-${STORES.indexOf(store)}`,
      releases,
      'hosted',
      store,
      onTestFinished,
    )
    await operate(day, seed, allEvents(seededRandom(seed), store))
  },
)
