import { Kysely, PostgresDialect } from 'kysely'
import { sleep } from './virtual-time.js'

const DELIVERIES_MAX = 5
const REDELIVERY_MS = 1_000
const POLL_MS = 300

/**
 * The program that a workload drives, with fenbu's default options. Each job inserts its number into the table
 * `jobs`, and all other work inserts a null.
 */
export class Application {
  /** The number of jobs that the workload must finish. */
  jobs = 0
  finished = 0
  errors = new Set()
  #pools
  #isClosed = false

  constructor(pools, { size, kysely }) {
    this.#pools = pools
    this.size = size
    this.databases = pools.map((pool) =>
      kysely ? new Kysely({ dialect: new PostgresDialect({ pool }) }) : pool,
    )
    this.database = this.databases[0]
  }

  /** Opens only the modules that the workload uses. */
  async open(fenbu, log, { uses = ['transactions'] }) {
    if (uses.includes('transactions')) {
      this.transactions = await fenbu.connect({
        log,
        databases: Object.fromEntries(this.databases.map((database, at) => [`db${at}`, database])),
        ...(uses.includes('keys') && { keys: { database: this.database } }),
      })
    }
    if (uses.includes('inbox')) this.inbox = await fenbu.openInbox(this.database)
    if (uses.includes('workflows')) this.workflows = await fenbu.openWorkflows(this.database)
  }

  /** Starts all jobs at once. */
  burst(jobs, run) {
    return this.#runJobs(jobs, jobs, run)
  }

  /** Delivers messages to a handler behind the inbox, like a consumer without a handler timeout. */
  consume({ messages, concurrency = 16, deliveries = DELIVERIES_MAX }, body) {
    const handle = this.inbox.idempotent('consumer', async (job, connection) => {
      await this.insert(connection, job)
      await body(job)
    })
    return this.#runJobs(messages, concurrency, async (job) => {
      for (let delivery = 1; ; delivery++) {
        try {
          return await handle(job, { messageId: `message-${job}` })
        } catch (error) {
          if (delivery === deliveries) throw error
          await sleep(REDELIVERY_MS)
        }
      }
    })
  }

  /** Runs `body` in a transaction that already holds a connection. */
  transaction(job, body, { database = this.database, ...options } = {}) {
    return this.transactions.run(options, async (tx) => {
      await this.insert(await tx.use(database), job)
      await body(tx)
    })
  }

  /** Runs independent transactions, each inside the previous one. */
  async nest(levels = 1) {
    if (levels > 0) await this.transaction(null, () => this.nest(levels - 1), { independent: true })
  }

  /** Defines a saga step whose action runs `body` while it holds a connection. */
  step(body) {
    const { transactions, database } = this
    return transactions.step('step', {
      action: transactions.guarded(database, async (tx) => {
        await this.insert(await tx.use(database), null)
        await body?.()
      }),
      cancel: transactions.guarded(database, async () => {}),
    })
  }

  async insert(connection, job) {
    if (this.database instanceof Kysely) await connection.insertInto('jobs').values({ job }).execute()
    else await connection.query('insert into jobs values ($1)', [job])
  }

  /** Sends a direct query, which takes a connection without admission. */
  async query() {
    await this.#pools[0].query('select 1')
  }

  /** Sends direct queries until the application closes. */
  async poll() {
    for (await sleep(POLL_MS); !this.#isClosed; await sleep(POLL_MS)) await this.query()
  }

  async close() {
    this.#isClosed = true
    for (const module of [this.workflows, this.inbox, this.transactions]) await module?.close()
    for (const pool of this.#pools) await pool.end()
  }

  async #runJobs(jobs, concurrency, run) {
    this.jobs = jobs
    const remaining = Array.from({ length: jobs }).keys()
    const work = async () => {
      for (const job of remaining) {
        try {
          await run(job)
          this.finished++
        } catch (error) {
          this.errors.add(error.code ?? error.message)
        }
      }
    }
    await Promise.all(Array.from({ length: concurrency }, work))
  }
}
