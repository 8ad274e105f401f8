// Whether instances at different distances from PostgreSQL all get strict ids while the others are busy.
import { connect } from 'fenbu/id'
import { Environment } from './distance/environment.js'
import { closedLoopRate } from './harness/closed-loop.js'
import { ratioCell, table } from './harness/page.js'
import { compareRates, median, rounded } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Strict ids'

const FULL = { rounds: 5, roundMs: 700 }
const QUICK = { rounds: 1, roundMs: 100 }
const DELAYS_MS = [2, 4, 6, 8]

export async function run({ log, quick }) {
  const { rounds, roundMs } = quick ? QUICK : FULL
  const postgres = await startPostgres()
  const environment = new Environment(postgres)
  try {
    const url = await environment.database()
    const instances = []
    for (const delayMs of DELAYS_MS) {
      const sources = connect(await environment.distant(url, delayMs))
      environment.defer(() => sources.close())
      const ids = sources.strict('invoice')
      const rate = () => closedLoopRate(() => ids.take(), 1, roundMs)
      // This opens the connections and warms up the code.
      await rate()
      instances.push({ delayMs, rate, alone: [], together: [] })
    }

    for (let round = 1; round <= rounds; round++) {
      log(`round ${round} of ${rounds}`)
      for (const { rate, alone } of instances) alone.push(await rate())
      await Promise.all(instances.map(async ({ rate, together }) => together.push(await rate())))
    }

    const figures = instances.map(({ delayMs, alone, together }) => ({
      delayMs,
      alone: rounded(median(alone)),
      together: rounded(median(together)),
      ...compareRates(together, alone),
    }))
    return { bench: 'id-strict', figures }
  } finally {
    await environment.close()
    await postgres.stop()
  }
}

export function report({ figures }) {
  const rows = figures.map((each) => [`${each.delayMs} ms away`, each.alone, each.together, ratioCell(each)])
  return `${table(['ids per second', 'alone', 'together', 'together ÷ alone'], rows)}

Four clients in one process take strict ids of one name from PostgreSQL, each one id at a time and without a pause. Each has its own
connections, and a proxy that delays every round trip.`
}
