// From N to 10 N operations, a process and its engine keep nothing of an operation that has ended.
//
// `open(url, network)` of a row gets the URL of its `engine`, and returns:
//   run(name, signal)   one operation with a new name. The signal is the same for all, and never aborts
//   metrics()           optional: the metric families, whose series are counted
//   settle()            optional: waits for the work that follows the operations in the background
// `keeps` of a row has the least and the most that an operation is documented to leave, by quantity.
// `reconnects` adds that condition. It is true, or has the most that a reconnect leaves.
import assert from 'node:assert/strict'
import { getEventListeners, setMaxListeners } from 'node:events'
import { reports, uniqueName, until } from '../cell.js'
import { Network, openEngine } from './engines.js'
import { heapBytes, medianGrowth } from './growth.js'

export { isPlace, reasons } from './reasons.js'
export const hasOwnTests = true

/** N: the operations before the first sample. */
const WARM_UP = 10
/** The operations between two samples. */
const BATCH = 20
const INTERVALS = 5
const CALLERS = 5
/**
 * The batches of an interval, for each successive measurement. A leak shows in every measurement, whereas warm-up
 * and noise show only in the first, short ones.
 */
const BATCHES_PER_INTERVAL = [1, 1, 2, 4, 8]
/** The growth for each operation that counts as flat. The smallest leak of an object is a `WeakRef` of 32 bytes. */
const FLAT = { heapBytes: 24, timersAndSockets: 0, listeners: 0, series: 0, engineObjects: 0 }
/**
 * The same for each reconnect. Its code runs seldom, so V8 is still caching its lookups. It adds operations,
 * and an interrupted one may not delete what it has created.
 */
const PER_RECONNECT = { heapBytes: 1_500, engineObjects: 5 }

/** A reconnect clears the state of a connection, so it would hide the leaks that `steady` finds. */
export function conditionsOf(row) {
  return row.reconnects ? ['steady', 'reconnects'] : ['steady']
}

export async function check(row, condition) {
  const network = new Network(condition === 'reconnects')
  const engine = await openEngine(row.engine)
  const { run, metrics, settle } = await row.open(engine.url && (await network.to(engine.url)), network)
  const { signal } = new AbortController()
  setMaxListeners(0, signal)
  const runOne = () => run(uniqueName() + uniqueName(), signal)

  async function runMany(count) {
    for (let done = 0; done < count; done += CALLERS)
      await Promise.all(Array.from({ length: CALLERS }, runOne))
    await settle?.()
  }

  async function sample() {
    reports.length = 0
    return {
      engineObjects: (await engine.countObjects?.()) ?? 0,
      series: [...(metrics?.() ?? [])].flatMap(({ samples }) => samples).length,
      heapBytes: await heapBytes(),
      timersAndSockets: process.getActiveResourcesInfo().length,
      listeners: getEventListeners(signal, 'abort').length,
    }
  }

  await runMany(WARM_UP)
  const runBatch = () => (condition === 'reconnects' ? reconnect(network, runOne, runMany) : runMany(BATCH))
  await assertGrowth(runBatch, sample, rangesOf(row, condition))
}

/** The least and the most growth for each operation, by quantity. */
function rangesOf({ keeps = {}, reconnects }, condition) {
  const perReconnect = condition === 'reconnects' ? { ...PER_RECONNECT, ...reconnects } : {}
  return Object.entries(FLAT).map(([quantity, flat]) => {
    const [least, most] = keeps[quantity] ?? [-Infinity, flat]
    const more = (perReconnect[quantity] ?? 0) / BATCH
    return { quantity, least, most: most + more }
  })
}

/** Resets all connections during an operation, and then repeats a batch until every connection is back. */
async function reconnect(network, runOne, runMany) {
  const succeeds = async (work) => (await Promise.allSettled([work]))[0].status === 'fulfilled'

  await Promise.all([succeeds(runOne()), network.dropConnections()])
  await until('recovery', async () => (await succeeds(runOne())) && succeeds(runMany(BATCH)))
}

async function assertGrowth(runBatch, sample, ranges) {
  const failures = []
  for (const batches of BATCHES_PER_INTERVAL) {
    // Allocated first, so that the samples do not measure themselves.
    const series = ranges.map((range) => ({
      ...range,
      minima: new Float64Array(INTERVALS + 1).fill(Infinity),
    }))

    // A socket that is idle or closing raises single samples by about 10 KB. Only a leak raises their minimum.
    for (let done = 0; done < (INTERVALS + 1) * batches; done++) {
      if (done > 0) await runBatch()
      const values = await sample()
      const at = Math.floor(done / batches)
      for (const { quantity, minima } of series) minima[at] = Math.min(minima[at], values[quantity])
    }

    const unexpected = series.flatMap(({ quantity, least, most, minima }) => {
      const growth = medianGrowth(minima) / (batches * BATCH)
      return growth < least || growth > most ? `${growth} ${quantity}` : []
    })
    if (unexpected.length === 0) return
    failures.push(unexpected.join(', '))
  }
  assert.fail(`each operation leaves ${failures.join('; then ')}`)
}
