import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { historyToEdn, historyToNdjson, pick, seededRandom } from '../../../../sim/simulator/index.ts'
import { firstSeed, lastingMs } from '../../../effort.ts'
import { ClusterProcesses } from './cluster-processes.ts'
import { type Fault, runWithFaults } from './faults.ts'
import type { Hosts } from './hosts.ts'
import { keep, missing } from './marker-keys.ts'

const FOR_MS = lastingMs(60_000)
/** Number of faults between two checks of the history, for which the cluster is healed. */
const ROUNDS = 8
export const TIMEOUT_MS = 300_000 + 2 * FOR_MS

/** `last`: faults that are injected once in each period, after the others. */
export async function survives(
  places: Hosts,
  faults: readonly Fault[],
  last: readonly Fault[],
  consensus = 'raft',
): Promise<void> {
  const cluster = await ClusterProcesses.start(places, ['--consensus', consensus])
  onTestFinished(() => cluster.close())
  const untilMs = performance.now() + FOR_MS
  let operations = 0
  let stretch = 0
  do {
    const random = seededRandom(`trouble ${firstSeed} ${stretch}`)
    const chosen = Array.from({ length: ROUNDS }, () => pick(random, faults))
    const outcome = await runWithFaults(cluster, random, `${stretch}`, [...chosen, ...last])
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
  expect(operations).toBeGreaterThan(ROUNDS * stretch)
  process.stdout.write(
    `${cluster.count} servers on ${consensus}: ${stretch * ROUNDS} faults, ${operations} operations\n`,
  )
}
