import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { historyToEdn, historyToNdjson, pick, seededRandom } from '../../src/sim/index.ts'
import { firstSeed, lastingMs } from '../effort.ts'
import { ClusterProcesses } from './processes/cluster-processes.ts'
import { keep, missing } from './processes/keepsakes.ts'
import { canMakeHosts, hostPlaces, loopbackPlaces, type Places } from './processes/places.ts'
import { type Trouble, troubled } from './processes/trouble.ts'

const FOR_MS = lastingMs(60_000)
/** Troubles between two times at which all heals, and the history until then is judged. */
const ROUNDS = 8
const TIMEOUT_MS = 300_000 + 2 * FOR_MS

/** `last`: what comes once in each stretch, after the others. */
async function survives(
  places: Places,
  troubles: readonly Trouble[],
  last: readonly Trouble[],
): Promise<void> {
  const cluster = await ClusterProcesses.start(places)
  onTestFinished(() => cluster.close())
  const untilMs = performance.now() + FOR_MS
  let operations = 0
  let stretch = 0
  do {
    const random = seededRandom(`trouble ${firstSeed} ${stretch}`)
    const drawn = Array.from({ length: ROUNDS }, () => pick(random, troubles))
    const outcome = await troubled(cluster, random, `${stretch}`, [...drawn, ...last])
    if (outcome.verdict.verdict !== 'legal') {
      const folder = mkdtempSync(join(tmpdir(), 'fenbu-history-'))
      writeFileSync(join(folder, 'history.ndjson'), historyToNdjson(outcome.history))
      writeFileSync(join(folder, 'history.edn'), historyToEdn(outcome.history))
      throw new Error(`FENBU_SEED=${firstSeed}, history in ${folder}: ${JSON.stringify(outcome.verdict)}`)
    }
    operations += outcome.operations
    await keep(cluster, stretch++)
  } while (performance.now() < untilMs)
  expect(await missing(cluster, stretch), 'what was acknowledged long ago').toEqual([])
  expect(operations).toBeGreaterThan(50 * ROUNDS * stretch)
  process.stdout.write(`${cluster.count} servers: ${stretch * ROUNDS} troubles, ${operations} operations\n`)
}

test(
  'three servers that are killed and frozen lose nothing that was acknowledged, and their map is linearizable',
  async () => survives(await loopbackPlaces(3), ['kill', 'stop'], ['older disk']),
  TIMEOUT_MS,
)

test(
  'nor do five servers on hosts of their own, whose packets get lost in one direction or both, and whose disks fill up (needs root)',
  async () => {
    expect(canMakeHosts(), 'run as root: it makes network namespaces').toBe(true)
    await survives(hostPlaces(5), ['kill', 'stop', 'cut', 'cut'], ['full disk'])
  },
  TIMEOUT_MS,
)
