// The long form: every event, in an order that the seed chooses, on RabbitMQ 4. FENBU_SEEDS=10 runs ten seeds in a row.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, it } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { effort, firstSeed } from '../effort.ts'
import { DAY_MS, operate, startDay } from './day.ts'
import { allEvents } from './events.ts'
import { buildReleases, type Releases } from './releases.ts'

const SEEDS = Array.from({ length: Math.ceil(effort) }, (_, index) => firstSeed + index)
const folder = mkdtempSync(join(tmpdir(), 'fenbu-production-'))
let releases: Releases

beforeAll(async () => {
  releases = await buildReleases(folder)
})

afterAll(() => rmSync(folder, { recursive: true, force: true }))

it.for(SEEDS)(
  'the reference application gets through the day of seed %i',
  { timeout: DAY_MS },
  async (seed, { onTestFinished }) => {
    const day = await startDay(`seed-${seed}`, releases, 'conda', onTestFinished)
    await operate(day, seed, allEvents(seededRandom(seed)))
  },
)
