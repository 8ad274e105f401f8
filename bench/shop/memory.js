// The memory pass: each process's heap and RSS at several points of a long run.
import { table } from '../harness/page.js'
import { rounded } from '../harness/statistics.js'

const POINTS = 10
const CLIENTS = 16
/** Caches and compiled code reach their size within this many points. */
const WARM_UP_POINTS = 3
/** Growth after the warm-up that still counts as level, in MiB. V8 and malloc resize their reserves by several MiB. */
const GROWTH_MIB_MAX = { heapMiB: 1, rssMiB: 16 }

const mebibytes = (bytes) => rounded(bytes / 2 ** 20)

export async function measureMemory(shop, orders, log) {
  const processes = {}
  const points = []
  for (let placed = 0; points.length < POINTS; ) {
    const round = await shop.round({ clients: CLIENTS, orders: Math.ceil(orders / POINTS) })
    if (round.failures.length > 0) throw new Error(`an order failed: ${round.failures[0]}`)
    placed += round.orders
    points.push(placed)
    for (const { name, heapBytes, rssBytes } of await shop.memory()) {
      processes[name] ??= { heapMiB: [], rssMiB: [] }
      processes[name].heapMiB.push(mebibytes(heapBytes))
      processes[name].rssMiB.push(mebibytes(rssBytes))
    }
    log(`${placed} orders`)
  }
  const growing = Object.keys(processes).filter((name) =>
    Object.entries(GROWTH_MIB_MAX).some(([what, most]) => growth(processes[name][what]) > most),
  )
  return { points, processes, growing }
}

/** The lowest of the last points above the highest of the warm-up, so that a sawtooth is no growth. */
function growth(values) {
  return Math.min(...values.slice(-WARM_UP_POINTS)) - Math.max(...values.slice(0, WARM_UP_POINTS))
}

export function reportMemory(passes) {
  const tables = passes.map(({ database, mode, points, processes, growing }) => {
    const shown = [WARM_UP_POINTS - 1, POINTS - 1]
    const rows = Object.entries(processes)
      .sort(([a], [b]) => a.localeCompare(b, 'en'))
      .map(([name, { heapMiB, rssMiB }]) => [
        name,
        ...shown.map((at) => `${heapMiB[at]}, ${rssMiB[at]}`),
        growing.includes(name) ? 'yes' : 'no',
      ])
    const head = [
      `process (${database}, ${mode})`,
      ...shown.map((at) => `heap, RSS after ${points[at]} orders`),
      'grows',
    ]
    return table(head, rows)
  })
  return `${tables.join('\n\n')}

Each cell is the heap after a full garbage collection and the RSS, in MiB, with ${CLIENTS} clients. Both are sampled ${POINTS} times. A process
grows if its last ${WARM_UP_POINTS} samples all exceed its first ${WARM_UP_POINTS} by ${GROWTH_MIB_MAX.heapMiB} MiB of heap or ${GROWTH_MIB_MAX.rssMiB} MiB of RSS. The server's index of its log
rises until the next snapshot, which it takes every 100,000 entries.`
}
