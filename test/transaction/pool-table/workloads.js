// The workloads of the table. Each has these fields:
//
//   sizes             the sizes of the pool, each of which is one row
//   reserve           the reserve that the author of such a program would declare
//   needsDeclaration  the sizes with which some jobs fail under the default reserve
//   run               drives an `Application`
//   uses              the modules to open; by default only `transactions`
//   databases         their number; by default 1
//   pool              further options of `pg.Pool`
//   kysely            true if fenbu gets the pool through Kysely
//   limitsRole        true if the server refuses connections beyond the size of the pool
import { AsyncResource } from 'node:async_hooks'
import { sleep } from './virtual-time.js'

const ALL_SIZES = [1, 2, 3, 5, 10]
const NESTING_SIZES = [2, 3, 5, 10]
const KEYED = ['transactions', 'keys']
const NESTING_INBOX = ['transactions', 'inbox']

/** A burst of one-second jobs lasts this many seconds at its intended concurrency. They time out after 30 s. */
const ROUNDS = 23

const oneSecond = () => sleep(1_000)
/** This burst needs the whole of a small pool, and all but one connection of a larger one. */
const flatJobs = ({ size }) => ROUNDS * (size <= 3 ? size : size - 1)
/** This burst leaves one connection for nested work, and two in a large pool. */
const nestedJobs = ({ size }) => ROUNDS * (size < 10 ? size - 1 : size - 2)

const FLAT = {
  'a few transactions': { sizes: ALL_SIZES, reserve: 0, run: (app) => transactions(app, 12, oneSecond) },
  'a burst': { sizes: ALL_SIZES, reserve: 0, needsDeclaration: [2, 3, 5], run: flatBurst },
  'a burst through Kysely': {
    sizes: [2, 3],
    reserve: 0,
    needsDeclaration: [2, 3],
    kysely: true,
    run: flatBurst,
  },
  'steady load at 85 % of the capacity': {
    sizes: [2, 3],
    reserve: 0,
    needsDeclaration: [2, 3],
    run: (app) =>
      app.burst(40 * app.size, async (job) => {
        await sleep((job * 2_350) / app.size)
        await app.transaction(job, () => sleep(2_000))
      }),
  },
  'a burst with a checkout timeout of 5 s': {
    sizes: [2, 3],
    reserve: 0,
    needsDeclaration: [2, 3],
    pool: { connectionTimeoutMillis: 5_000 },
    run: (app) => transactions(app, 20 * app.size, () => sleep(200)),
  },
  'a burst beside direct queries': {
    sizes: [2, 3, 5],
    reserve: 0,
    needsDeclaration: [3, 5],
    run(app) {
      void app.poll()
      return transactions(app, ROUNDS * (app.size - 1), oneSecond)
    },
  },
  'transactions that fill the pool and wait for each other': {
    sizes: [2, 10],
    reserve: 0,
    needsDeclaration: [2, 10],
    run(app) {
      const arrived = []
      const waitForAll = () =>
        new Promise((resolve) => {
          arrived.push(resolve)
          if (arrived.length === app.size) for (const resume of arrived) resume()
        })
      return transactions(app, app.size, waitForAll)
    },
  },
}

const NESTED = {
  'transactions that query the pool': {
    sizes: [2, 3, 5],
    reserve: 1,
    needsDeclaration: [3, 5],
    run: (app) => transactions(app, ROUNDS * (app.size - 1), () => oneSecond().then(() => app.query())),
  },
  'a few transactions of which the later ones nest': {
    sizes: [2, 3],
    reserve: 1,
    run: (app) =>
      transactions(app, 20, async (job) => {
        await oneSecond()
        if (job >= 10) await app.nest()
      }),
  },
  'a burst that begins to nest': { sizes: [2], reserve: 1, run: burstThatBeginsToNest },
  'a burst that begins to nest, under a connection limit': {
    sizes: [2],
    reserve: 1,
    limitsRole: true,
    run: burstThatBeginsToNest,
  },
  'transactions that do not await their nested ones': {
    sizes: [1, 2, 10],
    reserve: 0,
    needsDeclaration: [1],
    run: (app) =>
      app.burst(app.size, async (job) => {
        let nested
        await app.transaction(job, async () => {
          await oneSecond()
          nested = Promise.allSettled([app.nest()])
          await sleep(2_000)
        })
        const [{ status, reason }] = await nested
        if (status === 'rejected') throw reason
      }),
  },
  'a burst after one nested transaction': {
    sizes: [3, 5],
    reserve: 1,
    needsDeclaration: [3, 5],
    async run(app) {
      await app.transaction(null, () => app.nest())
      await transactions(app, nestedJobs(app), oneSecond)
    },
  },
  'transactions of three levels': {
    sizes: [3, 10],
    reserve: 2,
    run: (app) => transactions(app, 20, () => sleep(100).then(() => app.nest(2))),
  },
}

const SAGAS_AND_WORKFLOWS = {
  'sagas that call their step before they take a connection': {
    sizes: [1, 2, 3, 5],
    reserve: 0,
    needsDeclaration: [2, 3, 5],
    run(app) {
      const step = app.step(oneSecond)
      return app.burst(flatJobs(app), (job) =>
        app.transactions.run(async (tx) => {
          await tx.call(step, job)
          await app.insert(await tx.use(app.database), job)
        }),
      )
    },
  },
  'a few keyed sagas': {
    sizes: NESTING_SIZES,
    reserve: 1,
    uses: KEYED,
    run: fewKeyedSagas,
  },
  'a few keyed sagas through Kysely': {
    sizes: [3],
    reserve: 1,
    uses: KEYED,
    kysely: true,
    run: fewKeyedSagas,
  },
  'a few keyed sagas under a connection limit': {
    sizes: [3],
    reserve: 1,
    uses: KEYED,
    limitsRole: true,
    run: fewKeyedSagas,
  },
  'a burst of keyed sagas': {
    sizes: NESTING_SIZES,
    reserve: 1,
    needsDeclaration: [3, 5],
    uses: KEYED,
    run: (app) => keyedSagas(app, nestedJobs(app), { afterStep: oneSecond }),
  },
  'keyed sagas with a pause of 8 s': {
    sizes: NESTING_SIZES,
    reserve: 1,
    uses: KEYED,
    run(app) {
      const pause = sleep(8_000)
      return keyedSagas(app, 20, { beforeStep: () => pause })
    },
  },
  'keyed sagas whose step queries the pool': {
    sizes: [3, 5],
    reserve: 2,
    uses: KEYED,
    run: (app) => keyedSagas(app, 20, { beforeStep: oneSecond, inStep: () => app.query() }),
  },
  'workflows with a transaction': {
    sizes: ALL_SIZES,
    reserve: 1,
    uses: ['workflows'],
    run(app) {
      const workflow = app.workflows.define('job', (flow, job) =>
        flow.transaction('insert', (connection) => app.insert(connection, job).then(oneSecond)),
      )
      return app.burst(20, async (job) => {
        await workflow.start(`run-${job}`, job)
        await workflow.result(`run-${job}`)
      })
    },
  },
}

const INBOX = {
  'handlers without nested work': {
    sizes: ALL_SIZES,
    reserve: 0,
    uses: ['inbox'],
    run: (app) => app.consume({ messages: 30 }, oneSecond),
  },
  'handlers that query the pool': {
    sizes: NESTING_SIZES,
    reserve: 1,
    uses: ['inbox'],
    run: (app) => app.consume({ messages: 30 }, () => oneSecond().then(() => app.query())),
  },
  'handlers that query the pool, with a later pause of 8 s': {
    sizes: [2, 3, 10],
    reserve: 1,
    uses: ['inbox'],
    run: (app) => pausedQueries(app, { pauseMs: 8_000, fromJob: 5 }),
  },
  'handlers that query the pool, with an initial pause of 40 s': {
    sizes: [2, 5],
    reserve: 1,
    uses: ['inbox'],
    run: (app) => pausedQueries(app, { pauseMs: 40_000, fromJob: 0 }),
  },
  'handlers that fill the pool before their first query': {
    sizes: [2, 10],
    reserve: 1,
    uses: ['inbox'],
    run: (app) =>
      app.consume({ messages: 20, concurrency: app.size }, () => oneSecond().then(() => app.query())),
  },
  'handlers that fill the pool before they first nest': {
    sizes: [2, 10],
    reserve: 1,
    uses: NESTING_INBOX,
    run: (app) =>
      app.consume({ messages: 20, concurrency: app.size }, () => oneSecond().then(() => app.nest())),
  },
  'handlers of four levels': {
    sizes: [5, 10],
    reserve: 3,
    uses: NESTING_INBOX,
    run: (app) => app.consume({ messages: 20 }, () => sleep(100).then(() => app.nest(3))),
  },
  'handlers that await another handler of their process': {
    sizes: [2, 3, 10],
    reserve: 0,
    needsDeclaration: [2, 3, 10],
    uses: ['inbox'],
    run(app) {
      // As after an HTTP call, the inner handler does not have the async context of its caller.
      const inner = AsyncResource.bind(app.inbox.idempotent('inner', async () => {}))
      void app.poll()
      return app.consume(
        { messages: 2 * app.size, concurrency: app.size - 1, deliveries: 1 },
        async (job) => {
          await oneSecond()
          await inner(job, { messageId: `request-${job}` })
        },
      )
    },
  },
}

const TWO_DATABASES = {
  'a burst over two databases': {
    sizes: ALL_SIZES,
    reserve: 0,
    needsDeclaration: [2, 3, 5],
    databases: 2,
    run: (app) =>
      transactions(app, flatJobs(app), async (_job, tx) => {
        await app.insert(await tx.use(app.databases[1]), null)
        await oneSecond()
      }),
  },
  // These transactions share no rows. With row locks they would need a reserve of 2.
  'two databases in opposite orders': {
    sizes: ALL_SIZES,
    reserve: 1,
    databases: 2,
    run: (app) =>
      app.burst(20, (job) => {
        const [first, second] = job % 2 === 0 ? app.databases : app.databases.toReversed()
        const useSecond = async (tx) => {
          await sleep(200)
          await app.insert(await tx.use(second), null)
        }
        return app.transaction(job, useSecond, { database: first })
      }),
  },
  'a burst on each of two databases': {
    sizes: [1, 2, 3],
    reserve: 0,
    needsDeclaration: [1, 2, 3],
    databases: 2,
    run: (app) =>
      app.burst(40 * app.size, (job) =>
        app.transaction(job, oneSecond, { database: app.databases[job % 2] }),
      ),
  },
}

export const WORKLOADS = { ...FLAT, ...NESTED, ...SAGAS_AND_WORKFLOWS, ...INBOX, ...TWO_DATABASES }

function transactions(app, jobs, body) {
  return app.burst(jobs, (job) => app.transaction(job, (tx) => body(job, tx)))
}

function flatBurst(app) {
  return transactions(app, flatJobs(app), oneSecond)
}

/** Its first 15 transactions equal those of `flatBurst`, but it deadlocks if it gets the whole pool. */
function burstThatBeginsToNest(app) {
  return transactions(app, flatJobs(app), async (job) => {
    await sleep(job < 18 ? 1_000 : 50)
    if (job >= 15) await app.nest()
  })
}

function keyedSagas(app, jobs, { beforeStep, inStep, afterStep }) {
  const step = app.step(inStep)
  return app.burst(jobs, (job) => {
    const saga = async (tx) => {
      await beforeStep?.()
      await tx.call(step, job)
      await afterStep?.()
    }
    return app.transaction(job, saga, { key: `key-${job}` })
  })
}

function fewKeyedSagas(app) {
  return keyedSagas(app, 20, { afterStep: oneSecond })
}

function pausedQueries(app, { pauseMs, fromJob }) {
  const pause = sleep(pauseMs)
  return app.consume({ messages: 30 }, async (job) => {
    if (job >= fromJob) await pause
    await app.query()
  })
}
