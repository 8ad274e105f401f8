import { shownError, type Timer } from '../base/index.ts'
import type { Database, Prepared } from './database.ts'
import type { Decisions, HeldOffice } from './decisions.ts'
import { partForgotten, txError } from './errors.ts'
import { fewAtATime } from './few-at-a-time.ts'
import { Office, type OfficeOptions } from './office.ts'
import { callerOf } from './services/protocol.ts'
import { preparedIn } from './session.ts'
import { type TransactionWorld, within } from './world.ts'

const TICK_MS = 100
/** Connections to each database with which it finishes what others have left: the application needs some as well. */
const FINISHING_MAX = 4

export interface OfficesOptions extends OfficeOptions {
  readonly leaseMs: number
}

/**
 * The office in which this process begins transactions, and those that it has taken over from others who are gone: until
 * what they left is finished.
 */
export class Offices {
  readonly #decisions: Decisions
  readonly #databases: readonly Database[]
  /** The same, for what is finished here. */
  readonly #finishing: ReadonlyMap<string, Database>
  readonly #options: OfficesOptions
  readonly #world: TransactionWorld
  readonly #offices = new Map<string, Office>()
  #present: Office | undefined
  #own: Promise<Office> | undefined
  #timer: Timer | undefined
  #renewedMs: number
  /** One look at a time: a database may be slow to answer. */
  #looking: Promise<void> | undefined
  /** Why it is not known what others have left, by where it was to be found. */
  readonly #unseen = new Map<string, unknown>()
  /** What was promised to coordinators that the log does not know. Nobody ends it. */
  #orphans: readonly Prepared[] = []
  #isClosed = false

  constructor(
    decisions: Decisions,
    databases: readonly Database[],
    options: OfficesOptions,
    world: TransactionWorld,
  ) {
    this.#decisions = decisions
    this.#databases = databases
    const finishing = databases.map((database) => fewAtATime(database, FINISHING_MAX))
    this.#finishing = new Map(finishing.map((database) => [database.name, database]))
    this.#options = options
    this.#world = world
    this.#renewedMs = world.clock.monotonicMs()
  }

  async open(): Promise<void> {
    await this.own()
    await this.#look()
    this.#tick()
  }

  /** What `own` gives, if that is there. */
  get present(): Office | undefined {
    return this.#present?.isLost === false ? this.#present : undefined
  }

  /** Another one if that of before was lost, as after a long standstill. */
  async own(): Promise<Office> {
    if (this.present) return this.present
    const own = this.#own
    if (own !== undefined && !(await own).isLost) return own
    // Others may have asked meanwhile.
    if (this.#own === own) {
      this.#own = this.#take()
      this.#own.catch(() => {
        this.#own = undefined
      })
    }
    return this.#own!
  }

  /** What waits, and why; empty if all is well. */
  get problems(): ReadonlyMap<string, unknown> {
    const problems = new Map(this.#unseen)
    const unwritten = this.#present?.problem
    if (unwritten !== undefined) problems.set('decisions wait', unwritten)
    const accounts = [...this.#offices.values()].flatMap((office) => [...office.accounts])
    for (const [name, { forgotten, problem }] of accounts) {
      for (const gid of forgotten) problems.set(`${gid} needs repair in ${name}`, partForgotten(gid, [name]))
      if (problem !== undefined) problems.set(`receipts in ${name} pile up`, problem)
    }
    for (const [gid, why] of this.#present?.unanswered ?? [])
      problems.set(`${gid} waits for the last agent`, why)
    for (const { stuck } of this.#offices.values())
      for (const { database, problem } of stuck)
        problems.set(`${database} does not end what it has prepared`, problem)
    for (const { name } of this.#databases) {
      const orphan = this.orphanIn(name)
      if (orphan) problems.set(`${name} waits for a decision that is lost`, orphan)
    }
    return problems
  }

  /** Says what the database has promised that nobody will end, if there is any such thing. */
  orphanIn(database: string): Error | undefined {
    const gid = this.#orphans.find((orphan) => orphan.database === database)?.transaction
    if (gid === undefined) return undefined
    const text = `${database} has promised ${gid}, which the log does not know: name the right log, or see fenbu tx show ${gid}`
    return txError('TX_LOG_LOST', text)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    await this.#looking
    const left = [...this.#offices.values()].map((office) => office.leave())
    // Where the log does not hear that an office is free, its lease ends before long.
    await Promise.allSettled(left)
  }

  async #take(): Promise<Office> {
    try {
      const office = this.#begin(await this.#decisions.take())
      this.#present = office
      return office
    } catch (cause) {
      const text = `no transaction was begun: the log of decisions is out of reach: ${shownError(cause)}`
      throw txError('TX_UNAVAILABLE', text, { cause })
    }
  }

  #begin(held: HeldOffice): Office {
    const office = new Office(held, this.#finishing, this.#options, this.#world)
    this.#offices.set(office.name, office)
    return office
  }

  #tick(): void {
    if (this.#isClosed) return
    for (const office of this.#offices.values()) office.tick()
    const nowMs = this.#world.clock.monotonicMs()
    if (nowMs - this.#renewedMs >= this.#options.leaseMs / 4) {
      this.#renewedMs = nowMs
      for (const office of this.#offices.values()) void office.renew()
      this.#looking ??= this.#lookAgain().finally(() => {
        this.#looking = undefined
      })
    }
    this.#timer = this.#world.timers.after(TICK_MS, () => this.#tick())
  }

  /** What could not be looked for now is looked for the next time. */
  async #lookAgain(): Promise<void> {
    const what = 'it is not known whether others have left something'
    try {
      await this.#look()
      this.#unseen.delete(what)
    } catch (error) {
      this.#unseen.set(what, error)
    }
  }

  /** Takes over what nobody cares for, and asks for every prepared transaction that the databases have. */
  async #look(): Promise<void> {
    const own = await this.own()
    const answers = await Promise.all(this.#databases.map((database) => this.#ask(database)))
    const names = new Set(answers.flatMap((answer) => answer ?? []).map(({ coordinator }) => coordinator))
    for (const [name, office] of this.#offices) {
      const isDone = office !== own && office.isFinished && !answers.includes(undefined) && !names.has(name)
      if (!isDone && !office.isLost) continue
      this.#offices.delete(name)
      await office.leave()
    }
    if (this.#isClosed) return
    const taken = await this.#decisions.takeAbandoned([...names], [...this.#offices.keys()])
    for (const held of taken) this.#begin(held)
    for (const [at, prepared] of answers.entries()) {
      if (prepared === undefined) continue
      for (const office of this.#offices.values()) {
        const ofOffice = prepared.filter(({ coordinator }) => coordinator === office.name)
        office.foundIn(
          this.#databases[at]!.name,
          ofOffice.map(({ transaction }) => transaction),
        )
      }
    }
    await this.#findOrphans(answers.flatMap((answer) => answer ?? []))
  }

  async #findOrphans(prepared: readonly Prepared[]): Promise<void> {
    const ofOthers = prepared.filter(({ coordinator }) => !this.#offices.has(coordinator))
    const names = [...new Set(ofOthers.map(({ coordinator }) => coordinator))]
    const known = names.length > 0 ? await this.#decisions.known(names) : []
    this.#orphans = ofOthers.filter(({ coordinator }) => !known.includes(coordinator))
  }

  /** Undefined if it does not answer. */
  async #ask(database: Database): Promise<readonly Prepared[] | undefined> {
    const what = `${database.name} does not say what it has prepared`
    try {
      const late = (): never => {
        throw txError('TX_UNAVAILABLE', 'no answer in time')
      }
      const prepared = await within(this.#world, this.#options.commitTimeoutMs, preparedIn(database), late)
      this.#unseen.delete(what)
      // Those are decided by other services, in logs of their own.
      return prepared.filter(({ transaction }) => callerOf(transaction) === undefined)
    } catch (error) {
      this.#unseen.set(what, error)
      return undefined
    }
  }
}
