import type { TransactionSettings } from 'kysely'
import { isFenbuError } from '../../platform/base/index.ts'
import type { SqlErrorKind } from '../../sql/connection/index.ts'
import type { Statement } from '../compile/template.ts'
import { dalError, type EngineRules, rulesOf } from '../core/index.ts'
import type { RawResult } from '../engines/raw-result.ts'
import { abortedError, type SavepointCommand, type Session } from '../engines/session.ts'
import type { Cluster } from './cluster.ts'
import { type Confinement, SERIALIZABLE, type Setting } from './settings.ts'

/** A savepoint, or a setting with the statement that repeats it. */
type Step = { readonly savepoint: string } | { readonly setting: Setting; readonly statement?: Statement }

const STATEMENT_SAVEPOINT = 'fenbu_statement'

/**
 * A transaction over the sources that its statements reach. Each source joins with its first statement, and then repeats the
 * savepoints and settings that the others have. The subclasses decide where the sessions come from, and how they commit.
 */
export abstract class Transaction {
  protected readonly cluster: Cluster
  protected readonly rules: EngineRules
  protected readonly settings: TransactionSettings
  protected readonly sessions: Map<number, Session> = new Map()
  protected readonly written: Set<number> = new Set()
  /** The sources that have run more than settings. */
  readonly #used = new Set<number>()
  /** The open savepoints and the settings in force, oldest first. */
  #steps: Step[] = []

  constructor(cluster: Cluster, settings: TransactionSettings) {
    this.cluster = cluster
    this.rules = rulesOf(cluster.engine.name)
    this.settings = settings
  }

  /** Returns a session of the source in which the transaction has begun. */
  protected abstract join(source: number): Promise<Session>
  abstract commit(): Promise<void>
  /** Never fails, and may follow a failed commit. */
  abstract rollback(): Promise<void>

  /** The sources that have run more than settings, in the order of their first use. */
  get sources(): readonly number[] {
    return [...this.#used]
  }

  /** Announces writes, which fails if they could not be committed atomically. */
  willWrite(sources: readonly number[], _tables: string): void {
    for (const source of sources) this.written.add(source)
  }

  /** The session for a statement in the source. */
  async session(source: number): Promise<Session> {
    if (!this.#used.has(source) && this.#used.size > 0) checkNotConfined(this.#confinement)

    const session = await this.#joined(source)
    this.#used.add(source)
    return session
  }

  /** Undefined until the source has joined. */
  joinedSession(source: number): Session | undefined {
    return this.sessions.get(source)
  }

  /** Runs a repeatable setting in each source, and later in each that joins. Returns the sessions that have it now. */
  async set(setting: Setting, statement: Statement): Promise<[RawResult, ReadonlyMap<number, Session>]> {
    if (this.#used.size > 1) checkNotConfined(setting.confinement)

    // One source reports an invalid setting at once, and gives the result.
    const first = await this.#joined(this.sessions.keys().next().value ?? 0)
    const result = await first.query(statement)

    for (const session of this.sessions.values())
      if (session !== first) await orAbort(session, session.query(statement))
    this.#steps.push({ setting, statement })
    return [result, this.sessions]
  }

  /** Announces a setting that only one source will get, which keeps the transaction from using another. */
  confine(setting: Setting): void {
    if (this.#used.size > 1) checkNotConfined(setting.confinement)
    this.#steps.push({ setting })
  }

  async savepoint(command: SavepointCommand, name: string): Promise<void> {
    for (const session of this.sessions.values()) await session.savepoint(command, name)
    this.#noteSavepoint(command, name)
    if (command === 'rollback') await this.limitLockWaits()
  }

  /** Makes the statements of `action` one statement: if any fails, none has an effect. */
  async atomically<Result>(action: () => Promise<Result>): Promise<Result> {
    await this.savepoint('create', STATEMENT_SAVEPOINT)
    try {
      const result = await action()
      await this.savepoint('release', STATEMENT_SAVEPOINT)
      return result
    } catch (error) {
      for (const session of this.sessions.values())
        await session.savepoint('rollback', STATEMENT_SAVEPOINT).catch(() => (session.isAborted = true))
      this.#noteSavepoint('release', STATEMENT_SAVEPOINT)
      throw error
    }
  }

  noteCommitted(): void {
    for (const source of this.written) this.cluster.sources[source]!.writes++
  }

  /** Adds to the error of a statement the causes that its own database cannot know. */
  explain(error: unknown, kind: SqlErrorKind): unknown {
    if (kind !== 'lock-timeout' || this.sessions.size < 2 || !isFenbuError(error, 'DAL_TIMEOUT')) return error

    const sources = this.namesOf([...this.sessions.keys()])
    const message = `${error.message}; the transaction spans ${sources}, so this may be a deadlock across sources, which no database detects: retry the transaction, and lock all its rows with one statement`
    return dalError('DAL_TIMEOUT', message, { cause: error.cause })
  }

  protected checkNotAborted(): void {
    for (const session of this.sessions.values())
      if (session.isAborted) throw this.explain(abortedError(session), 'other')
  }

  /** Called when a source has joined, and when a rollback to a savepoint may have undone an earlier call. */
  protected async limitLockWaits(): Promise<void> {}

  protected get ownSettings(): readonly Setting[] {
    return this.#steps.flatMap((step) => ('setting' in step ? [step.setting] : []))
  }

  protected namesOf(sources: readonly number[]): string {
    return sources.map((source) => this.cluster.sources[source]!.name).join(' and ')
  }

  get #confinement(): Confinement | undefined {
    if (this.settings.isolationLevel === 'serializable') return SERIALIZABLE
    return this.ownSettings.find(({ confinement }) => confinement)?.confinement
  }

  async #joined(source: number): Promise<Session> {
    const known = this.sessions.get(source)

    // An engine that refuses the statements of a failed transaction itself must get the one that rolls back to a savepoint.
    for (const session of this.sessions.values()) {
      const refusesItself = session === known && this.rules.refusesStatementsAfterError
      if (session.isAborted && !refusesItself) throw this.explain(abortedError(session), 'other')
    }
    if (known) return known

    const session = await this.join(source)
    session.explainer = this
    this.sessions.set(source, session)

    for (const step of this.#steps) {
      if ('savepoint' in step) await orAbort(session, session.savepoint('create', step.savepoint))
      else if (step.statement) await orAbort(session, session.query(step.statement))
    }
    if (this.sessions.size > 1) await this.limitLockWaits()
    return session
  }

  #noteSavepoint(command: SavepointCommand, name: string): void {
    if (command === 'create') return void this.#steps.push({ savepoint: name })

    const at = this.#steps.findLastIndex((step) => 'savepoint' in step && step.savepoint === name)
    if (at < 0) return

    // Both commands end the later savepoints. A rollback keeps its own, and may undo the later settings.
    const isRollback = command === 'rollback'
    const keptSteps = isRollback ? at + 1 : at
    const keepsSettings = !(isRollback && this.rules.rollsBackSettings)
    this.#steps = this.#steps.filter(
      (step, index) => index < keptSteps || (keepsSettings && 'setting' in step),
    )
  }
}

function checkNotConfined(confinement: Confinement | undefined): void {
  if (confinement === undefined) return
  throw dalError(
    'DAL_UNSUPPORTED',
    `${confinement.subject} cannot span several sources; filter by one shard key, or ${confinement.advice}`,
  )
}

/** A source that lacks a savepoint or a setting of the others must not commit. */
async function orAbort(session: Session, step: Promise<unknown>): Promise<void> {
  try {
    await step
  } catch (error) {
    session.isAborted = true
    throw error
  }
}
