// Measures variants of a transaction, each in its own process, in alternating rounds.
import { compareRates, median, rounded } from '../harness/statistics.js'

/**
 * `workers`: pairs of a variant's name and its `Child`, which calls `answerRounds`. `warmUp`: the least number of transactions
 * of each variant before the measurement, by concurrency. The JIT compiles their code after thousands of calls, however long they take.
 */
export async function measureInTurns(workers, postgres, { warmUp, rounds, roundMs }, log) {
  const concurrencies = Object.keys(warmUp).map(Number)
  const forEachCase = (valueFor) =>
    Object.fromEntries(
      workers.map(([way]) => [way, Object.fromEntries(concurrencies.map((n) => [n, valueFor(way, n)]))]),
    )
  log('warming up')
  for (const atATime of concurrencies) await warmUpInTurns(workers, atATime, warmUp[atATime], roundMs)
  const measured = forEachCase(() => [])
  const order = [...workers]
  for (let round = 1; round <= rounds; round++) {
    log(`round ${round} of ${rounds}`)
    for (const atATime of concurrencies)
      for (const [way, worker] of round % 2 ? order : order.toReversed())
        measured[way][atATime].push(await measure(worker, postgres, atATime, roundMs))
    if (round % 2 === 0) order.push(order.shift())
  }
  const medians = (what) =>
    forEachCase((way, atATime) => rounded(median(measured[way][atATime].map((each) => each[what]))))
  const ratesOf = (way, atATime) => measured[way][atATime].map(({ perSecond }) => perSecond)
  return {
    figures: {
      perSecond: medians('perSecond'),
      nodeUs: medians('nodeUs'),
      postgresUs: medians('postgresUs'),
    },
    /** Compares the rates of `ours` with those of another variant. */
    compare: (way, atATime, ours = 'fenbu') => compareRates(ratesOf(ours, atATime), ratesOf(way, atATime)),
  }
}

/** In a worker: runs `transact(slot, atATime)` in `atATime` loops for each round that the parent asks for. */
export function answerRounds(transact, close) {
  process.on('message', async ({ atATime, forMs }) => {
    const [startedMs, usage] = [performance.now(), process.cpuUsage()]
    let count = 0
    const loop = async (_, slot) => {
      for (; performance.now() - startedMs < forMs; count++) await transact(slot, atATime)
    }
    await Promise.all(Array.from({ length: atATime }, loop))
    const { user, system } = process.cpuUsage(usage)
    process.send({ count, ms: performance.now() - startedMs, cpuUs: user + system })
  })
  process.once('disconnect', close)
  process.send('ready')
}

/** Transactions per second, and CPU time for each. */
async function measure(worker, postgres, atATime, forMs) {
  const before = postgres.cpuUs()
  const { count, ms, cpuUs } = await worker.ask({ atATime, forMs })
  const postgresUs = [...postgres.cpuUs()].reduce((sum, [pid, us]) => sum + us - (before.get(pid) ?? 0), 0)
  return { perSecond: (count * 1000) / ms, nodeUs: cpuUs / count, postgresUs: postgresUs / count }
}

/** Interleaved like the measurement: in sequence, the first variant would idle for most of a minute before it. */
async function warmUpInTurns(workers, atATime, count, forMs) {
  const done = workers.map(() => 0)
  while (Math.min(...done) < count)
    for (const [at, [, worker]] of workers.entries()) done[at] += (await worker.ask({ atATime, forMs })).count
}
