import {
  between,
  chance,
  pick,
  type RandomSource,
  seededRandom,
  VirtualTime,
} from '../../sim/simulator/index.ts'
import { isFenbuError, sleep } from '../../src/platform/base/index.ts'
import { SqliteDecisionLog } from '../../src/transaction/log/sqlite/decision-log.ts'
import { resolveTransactionsOptions } from '../../src/transaction/options.ts'
import { databasesOf } from '../../src/transaction/resource/databases.ts'
import { Transactions } from '../../src/transaction/transactions.ts'
import { Disk, type FileName, FileProcess } from './virtual-machine.ts'

const TIMES = { timeoutMs: 2_000, lockTimeoutMs: 300, commitTimeoutMs: 1_000, leaseMs: 1_000 }

export const FAULTS = ['death', 'power', 'freeze', 'full', 'clock'] as const

interface Teller {
  readonly process: FileProcess
  handle?: (sale: number, context: { readonly messageId: string }) => Promise<void>
}

/**
 * Two processes write each sale into both files and publish it; the consumer of the event writes a delivery. The broker loses
 * requests and answers, and brings each event until one of its copies was handled.
 */
export class VirtualBank {
  /** The outcome that `run` has reported, by sale. */
  readonly answers: Map<number, 'committed' | 'aborted'> = new Map()
  /** Errors that these faults should not cause. */
  readonly surprises: unknown[] = []
  isSelling = true
  readonly random: RandomSource
  readonly time: VirtualTime = new VirtualTime()
  readonly #folder: string
  readonly #unhandled = new Set<object>()
  #disk: Disk | undefined
  #tellers: Teller[] = []
  #lastNumber = 0

  constructor(folder: string, seed: number) {
    this.#folder = folder
    this.random = seededRandom(seed)
  }

  async open(): Promise<void> {
    await this.#boot()
    for (const name of ['left', 'right'] as const)
      this.#disk!.files[name].observer.exec(
        'create table sale (id int); create table delivery (id int); pragma wal_checkpoint(truncate)',
      )
  }

  async suffer(fault: (typeof FAULTS)[number]): Promise<void> {
    const { process } = pick(this.random, this.#tellers)
    const untilMs = this.time.nowMs + between(this.random, 100, 2_000)
    if (fault === 'death') process.statementsLeft = between(this.random, 0, 60)
    else if (fault === 'freeze') process.frozenUntilMs = untilMs
    else if (fault === 'full') process.fullUntilMs = untilMs
    else if (fault === 'clock') this.time.jumpWall(between(this.random, -2_000, 5_000))
    else await this.#boot()
  }

  /** Starts what has died, and lets time pass. */
  async runFor(ms: number): Promise<void> {
    this.#tellers = this.#tellers.filter(({ process }) => !process.isDead)
    while (this.#tellers.length < 2) {
      const teller = { process: new FileProcess(`p${++this.#lastNumber}`, this.time, this.random) }
      this.#tellers.push(teller)
      this.#serve(teller).catch((error) => {
        this.#note(teller, error)
        teller.process.kill()
      })
    }
    let isDone = false
    this.time.after(ms, () => {
      isDone = true
    })
    await this.time.run(
      () => new Promise(setImmediate),
      Number.POSITIVE_INFINITY,
      () => isDone,
    )
  }

  ids(file: FileName, table: string): readonly number[] {
    const { rows } = this.#disk!.files[file].observer.query<{ id: number }>(
      `select id from ${table} order by id`,
    )
    return rows.map(({ id }) => id)
  }

  /** No branch, decision, event or message is pending. */
  get isAtRest(): boolean {
    const tables = [
      ['left', 'prepared'],
      ['right', 'prepared'],
      ['left', 'event'],
      ['log', 'decision'],
    ] as const
    return (
      this.#unhandled.size === 0 &&
      this.#tellers.every(({ handle }) => handle) &&
      tables.every(
        ([file, table]) =>
          this.#disk!.files[file].observer.query(`select 1 from fenbu_${table}`).rowCount === 0,
      )
    )
  }

  close(): void {
    for (const { process } of this.#tellers) process.kill()
    this.#disk?.close()
  }

  async #boot(): Promise<void> {
    for (const { process } of this.#tellers) process.kill()
    this.#disk = await Disk.mount(`${this.#folder}/${++this.#lastNumber}`, this.random, this.#disk)
  }

  async #serve(teller: Teller): Promise<void> {
    const { process } = teller
    const { files } = this.#disk!
    const [left, right, log] = [process.open(files.left), process.open(files.right), process.open(files.log)]
    const world = {
      clock: this.time.clock,
      timers: process.timers,
      random: this.random,
      keepAlive: () => () => {},
    }
    const sold = {
      name: 'sold',
      publish: async (sale: number, { messageId }: { readonly messageId: string }) => {
        await sleep(world.timers, 1)
        if (chance(this.random, 0.1)) throw new Error('the event was lost')
        this.#enqueue(sale, messageId)
        await sleep(world.timers, 1)
        if (chance(this.random, 0.1)) throw new Error('the answer was lost')
      },
    }
    const options = resolveTransactionsOptions({
      log,
      databases: { left, right },
      service: 'shop',
      topics: [sold],
      ...TIMES,
    })
    const decisions = await SqliteDecisionLog.open(log, ['left', 'right'], TIMES.leaseMs)
    const transactions = await new Transactions(
      decisions,
      databasesOf({ left, right }),
      options,
      world,
    ).open()
    teller.handle = transactions.idempotent('delivery', right, async (sale: number, tx) => {
      await (await tx.use(right)).query('insert into delivery values ($1)', [sale])
    })
    while (this.isSelling) {
      const sale = ++this.#lastNumber
      const selling = transactions.run(async (tx) => {
        for (const file of chance(this.random, 0.9) ? [left, right] : [right, left])
          await (await tx.use(file)).query('insert into sale values ($1)', [sale])
        await tx.publish(sold, sale)
      })
      try {
        await selling
        if (!process.isDead) this.answers.set(sale, 'committed')
      } catch (error) {
        this.#note(teller, error)
        if (!process.isDead && isFenbuError(error) && error.outcome === 'not-executed')
          this.answers.set(sale, 'aborted')
      }
      await sleep(world.timers, between(this.random, 1, 300))
    }
  }

  #enqueue(sale: number, messageId: string): void {
    const context = { messageId }
    this.#unhandled.add(context)
    const deliver = (): void => {
      if (!this.#unhandled.has(context)) return
      this.time.after(between(this.random, 1, chance(this.random, 0.5) ? 20 : 2_000), deliver)
      const teller = pick(this.random, this.#tellers)
      teller.process.timers.after(0, () => {
        teller.handle?.(sale, context).then(
          () => teller.process.isDead || this.#unhandled.delete(context),
          (error) => this.#note(teller, error),
        )
      })
    }
    this.time.after(between(this.random, 1, 300), deliver)
  }

  /** Output of a dead process is ignored. These files never lose a prepared branch, and no id is used twice. */
  #note({ process }: Teller, error: unknown): void {
    const expected = /^TX_(ABORTED|CONFLICT|OUTCOME_UNKNOWN|UNAVAILABLE|DISK_FULL)$/
    if (!process.isDead && !(isFenbuError(error) && expected.test(error.code))) this.surprises.push(error)
  }
}
