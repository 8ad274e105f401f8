// Moves rows to the shards of a new layout while the application is stopped. docs/internals/dal.md lists the steps.
import { describeError, isFenbuError, shownError, sleep } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { actualName, dalError, Layout, rulesOf } from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import { tryFileLock } from '../../shards/file-lock.ts'
import { applyChange, createSteps, type Entry, incomplete } from '../ddl/ddl-journal.ts'
import { Findings } from '../layout/findings.ts'
import {
  type LayoutRecord,
  RECHECK_MS,
  readRecord,
  type Target,
  writeRecord,
} from '../layout/layout-record.ts'
import { tableExists } from '../layout/own-tables.ts'
import { checkNewSources } from '../layout/source-settings.ts'
import { type CommandOptions, isDriverError } from './command.ts'
import { guardedTablesIn, plannedGuardNotes, replaceGuards } from './guard/insert-guards.ts'
import { CONFIRM_STOPPED, unguardedProblem } from './guard/unguarded.ts'
import { cleanUp } from './move/cleanup.ts'
import { checkCorrections } from './move/correction-checks.ts'
import { targetOf } from './move/corrections.ts'
import { failed, rehearse } from './move/engine.ts'
import { discardExtension } from './move/extension-steps.ts'
import type { NewTable } from './move/new-table.ts'
import { withDeferredKeys } from './move/plain-engines.ts'
import { checkPlainSources } from './move/plain-sources.ts'
import { checkPrerequisites, tryPrerequisites } from './move/prerequisites.ts'
import { ancestorsOf, checkRelations } from './move/relations.ts'
import type { MoveSources, Waiting } from './move/sources.ts'
import { type Start, withLock } from './move/start.ts'
import { isCorrected, MoveSteps, type OldLayout, oldLayoutOf, shardsIn } from './move/steps.ts'
import { undoMove } from './move/undo.ts'
import { hazardsIn, sourceWarnings, warningsAbout } from './move/warnings.ts'
import { newTableWarnings, TableMove } from './table-move.ts'

export interface RebalanceProgress {
  readonly phase: 'copy' | 'verify' | 'clean'
  /** Rows of this phase. */
  readonly done: number
  readonly total: number
}

export interface RebalanceResult {
  /** False if the databases already had this layout. */
  readonly hasChanged: boolean
  /** Rows that this run found to move or copy. A run that resumes the cleanup finds only those that are left. */
  readonly tables: readonly {
    readonly name: string
    readonly rows: number
    readonly newShards: readonly string[]
  }[]
}

export interface RebalanceOptions extends Partial<Waiting> {
  /** Only run the checks, and count the rows that would move. */
  readonly dryRun?: boolean
  /** The operator's confirmation that no process can write any more. It is needed where no guard is possible. */
  readonly writersStopped?: boolean
  /** Called for each source that gets insert guards. Scripts expect a clean rebalance to have no warnings. */
  readonly onNote?: (note: string) => void
  /** If it throws, the rebalance stops where it is, and the same call resumes. */
  readonly onProgress?: (progress: RebalanceProgress) => void
  /** Called before any row moves, for each part of the schema that may behave differently on several sources. */
  readonly onWarning?: (warning: string) => void
  /** Called for each reason for which the command is refused, before it fails. */
  readonly onProblem?: (problem: string) => void
}

export interface AbortResult {
  /** False if there was nothing to undo. */
  readonly hasChanged: boolean
  /** New sources that the configuration lacks, and that may still hold copies. */
  readonly skippedSources: readonly string[]
}

/** Changes the recorded layout to the configured one. After a crash, the same call resumes. */
export function rebalance(
  options: CommandOptions,
  {
    dryRun = false,
    writersStopped = false,
    onNote = () => {},
    onProgress = () => {},
    onWarning = () => {},
    onProblem,
    ...waiting
  }: RebalanceOptions = {},
): Promise<RebalanceResult> {
  return withLock(options, waiting, async (start) =>
    new Rebalance(start, await targetOf(start), onProgress, onProblem).run({
      dryRun,
      writersStopped,
      onWarning,
      onNote,
    }),
  )
}

/** Returns to the old layout, unless the cleanup has begun. It takes the new configuration, or the old one if a new source is lost. */
export function abortRebalance(
  options: CommandOptions,
  waiting: Partial<Waiting> = {},
): Promise<AbortResult> {
  return withLock(options, waiting, async ({ sources, records, entries }) => {
    if (records[0].state === 'cleaning')
      throw failed(
        'the rebalance has begun to delete the moved rows, so it cannot be aborted; finish it with the new configuration',
      )
    await undoMove(sources, entries)
    return {
      hasChanged: records.some((record) => record?.state === 'copying'),
      skippedSources: records[0].target?.sources.slice(records.length) ?? [],
    }
  })
}

class Rebalance {
  readonly #sources: MoveSources
  readonly #layout: Layout
  readonly #local: ReadonlySet<string>
  readonly #recorded: LayoutRecord
  readonly #old: OldLayout
  readonly #target: Target
  readonly #entries: readonly Entry[]
  readonly #onProgress: (progress: RebalanceProgress) => void
  readonly #onProblem: RebalanceOptions['onProblem']
  readonly #problems = new Findings()
  /** The sources to which an earlier run has written. */
  readonly #started: Set<number>
  /** The sources in which this account can create the triggers of the fence and the guards. */
  readonly #withTriggers: number[] = []
  /** Parents before the tables that refer to them. */
  #moves: readonly TableMove[] = []
  #parents = new Map<TableMove, Set<TableMove>>()
  /** The caller's callback has thrown. */
  #isStopped = false

  constructor(
    { sources, layout, local, records, entries }: Start,
    target: Target,
    onProgress: (progress: RebalanceProgress) => void,
    onProblem: RebalanceOptions['onProblem'],
  ) {
    const [old] = records
    this.#sources = sources
    this.#layout = layout
    this.#local = local
    this.#recorded = old
    this.#old = oldLayoutOf(old, target)
    this.#target = target
    this.#entries = entries
    this.#onProgress = onProgress
    this.#onProblem = onProblem
    this.#started = new Set(
      records.flatMap((record, source) => (record?.state === 'copying' ? [source] : [])),
    )
  }

  async run({
    dryRun: isDryRun,
    writersStopped,
    onWarning,
    onNote,
  }: Required<
    Pick<RebalanceOptions, 'dryRun' | 'writersStopped' | 'onWarning' | 'onNote'>
  >): Promise<RebalanceResult> {
    const { state, sources, tables, target } = this.#old
    const isSame =
      sources.length === this.#target.sources.length &&
      Object.keys(tables).every(
        (name) => JSON.stringify(tables[name]) === JSON.stringify(this.#target.tables[name]),
      )
    const isDone = state === 'ready' && isSame && !this.#target.origins

    const isResumed = state === 'cleaning' || target?.run === 'forward'

    if (isDryRun || !isDone) {
      const recorded = Object.keys(tables).map((name) => this.#layout.tables.get(name)!)
      for (const warning of await warningsAbout(this.#sources, this.#old, recorded)) onWarning(warning)
      for (const warning of await sourceWarnings(this.#sources, this.#old, this.#layout)) onWarning(warning)
      // A rebalance that has begun must be able to end, and one that spreads no table further causes no new harm.
      const spreads = this.#target.sources.length > sources.length || this.#target.origins !== undefined
      for (const hazard of await hazardsIn(this.#sources, this.#old, this.#layout))
        if (spreads && state === 'ready' && this.#target.sources.length > 1) this.#problems.add(hazard)
        else onWarning(hazard)
    }
    if (isDone) return { hasChanged: false, tables: [] }

    const unfinished = this.#entries.find((entry) => entry.state === 'started')
    if (unfinished) throw incomplete(unfinished, '')
    await this.#checkPrivileges(writersStopped)
    if (!isDryRun) this.#refuseProblems()
    for (const note of await plannedGuardNotes(this.#sources, this.#recordedPart(), this.#withTriggers))
      onNote(note)

    if (!isDryRun && !isResumed) {
      // Copies that were made without a fence, or were partly discarded, cannot be trusted.
      await undoMove(this.#sources, this.#entries)
      this.#started.clear()
      await discardExtension(this.#sources, this.#recorded)
    }
    if (isDryRun || !isResumed) {
      await this.#check(() => this.#sources.drainPrepared([...sources.keys()]))
      await this.#plan(state === 'cleaning', isDryRun)
      for (const move of writersStopped || state !== 'ready' ? [] : this.#moves)
        this.#problems.add(unguardedProblem(this.#sources, this.#recorded, move))
      this.#refuseProblems()
      for (const warning of newTableWarnings(this.#moves)) onWarning(warning)
    }
    if (isDryRun) return this.#result()

    const unlock = await this.#excludeClients()
    try {
      if (state === 'cleaning') {
        // A rebalance whose target has no `run` has set no fence.
        await this.#fence()
        await this.#plan(true)
        this.#refuseProblems()
      } else await this.#copy().catch((error) => this.#giveUp(error))
      await this.#clean()
    } finally {
      unlock?.()
    }
    return this.#result()
  }

  async #checkPrivileges(writersStopped: boolean): Promise<void> {
    const { engine } = this.#sources
    for (const source of this.#sources.names.keys())
      await this.#problems.collect(() =>
        this.#sources.use(source, async (session) => {
          const guarded = guardedTablesIn(this.#recordedPart(), source)
          await engine.checkPrivileges(session, [...this.#fencedIn(source), ...guarded])
          try {
            await engine.checkCreatesTriggers?.(session, 'that refuse the writes of old processes')
            this.#withTriggers.push(source)
          } catch (error) {
            if (!isFenbuError(error, 'DAL_REBALANCE_FAILED')) throw error
            if (!writersStopped) throw failed(`${error.message}. Otherwise ${CONFIRM_STOPPED}`, error)
          }
        }),
      )
  }

  /** The new layout without the tables that only the next start of the application will check and record. */
  #recordedPart(): Layout {
    const { sources, tables } = this.#target
    return new Layout(
      sources,
      Object.keys(tables).map((name) => this.#layout.tables.get(name)!),
    )
  }

  /** On SQLite, `shards()` compares the layout only when it starts, and holds a lock until it is closed. */
  async #excludeClients(): Promise<(() => void) | undefined> {
    if (!this.#layout.isPlain || !this.#sources.engine.hasClientLock) return undefined
    const { names, firstUrl } = this.#sources
    return this.#sources.until(`a process has ${names[0]} open with shards()`, 'stop the application', () =>
      tryFileLock(firstUrl, 'exclusive'),
    )
  }

  /** Counts the rows and collects the problems. It leaves the databases unchanged. Only a dry run tries rows: a copy fails in the same way. */
  async #plan(isCleaning: boolean, isDryRun = false): Promise<void> {
    const { isPlain } = this.#layout
    if (isPlain && !isCleaning)
      await checkPlainSources(
        this.#sources,
        this.#old,
        { layout: this.#layout, local: this.#local },
        this.#problems,
      )

    if (!isCleaning)
      await checkNewSources(this.#sources, this.#layout, this.#old.sources.length, this.#problems)

    const steps = new MoveSteps(this.#old, this.#target)
    const moves = Object.keys(this.#old.tables).map(
      (name) => new TableMove(this.#sources, steps, this.#layout, this.#layout.tables.get(name)!, this.#old),
    )
    const refused = isCleaning
      ? []
      : await checkCorrections(this.#sources, this.#layout, moves, this.#problems)
    for (const move of moves.filter((each) => !refused.includes(each)))
      await this.#check(async () => {
        await move.survey(isCleaning).catch((error) => this.#explainUnreadable(move, error))
        if (!isCleaning) await move.planTables((source) => this.#started.has(source), this.#problems)
      })

    this.#parents = new Map(moves.map((move) => [move, new Set()]))
    await this.#check(async () => {
      this.#parents = await checkRelations(this.#sources, moves, isPlain, this.#problems)
    })
    // A table has more ancestors than its parent, unless they are in a cycle.
    const depths = new Map(moves.map((move) => [move, ancestorsOf(move, this.#parents).add(move).size]))
    this.#moves = moves.toSorted((a, b) => depths.get(a)! - depths.get(b)!)

    for (const source of this.#sources.names.keys())
      if (!isCleaning) await this.#check(() => this.#rehearse(source, isDryRun))
  }

  /** Adds the refusal of a check to the problems. An earlier problem may make its statements fail, which must not hide the list. */
  async #check(check: () => Promise<unknown>): Promise<void> {
    await this.#problems.collect(check).catch((error) => {
      if (this.#problems.lines.length === 0 || !(isDriverError(error) || isFenbuError(error))) throw error
      this.#problems.add(`a further check has failed: ${describeError(error)}`)
    })
  }

  #refuseProblems(): void {
    const { lines } = this.#problems
    if (lines.length === 0) return
    if (!this.#onProblem) throw failed(lines.join('\n'))

    for (const line of lines) this.#onProblem(line)
    throw failed(
      `the rows cannot be moved; solve ${lines.length === 1 ? 'the problem' : `the ${lines.length} problems`} above, and run the command again`,
    )
  }

  /** Names the remedy if row-level security has caused the error. */
  async #explainUnreadable({ table, old }: TableMove, error: unknown): Promise<never> {
    const { engine } = this.#sources
    for (const shard of isDriverError(error) ? old : [])
      await this.#problems.collect(() =>
        this.#sources.use(shard.source, async (session) =>
          engine.checkRead?.(session, actualName(table.name, shard)),
        ),
      )
    throw error
  }

  async #rehearse(source: number, withRows: boolean): Promise<void> {
    const { commitsDdl } = rulesOf(this.#sources.flavor)
    // A savepoint lets the rehearsal continue after a failure. On MySQL it does so anyway, and DDL would release the savepoint.
    const attempt = (session: Session, trial: () => Promise<unknown>): Promise<boolean> =>
      this.#problems.collect(() => (commitsDdl ? trial() : session.atomically(trial)))

    if (this.#layout.isPlain && withRows && source >= this.#old.sources.length && !this.#started.has(source))
      return this.#sources.write(source, (session) =>
        rehearse(session, async () => {
          for (const move of this.#moves) await attempt(session, () => move.tryRows(source, session))
        }),
      )

    const tables = this.#moves.flatMap(({ newTables }) =>
      newTables.filter(({ shard }) => shard.source === source),
    )
    if (tables.length === 0) return
    await this.#sources.write(source, (session) =>
      rehearse(session, async () => {
        const missing = await checkPrerequisites(session, tables, this.#problems)
        // MySQL would commit it, and has no types.
        if (!commitsDdl) await this.#createTypes(source, session)
        await tryPrerequisites(session, missing)

        const tried: NewTable[] = []
        for (const move of this.#moves)
          await attempt(session, async () => tried.push(...(await move.tryTables(source, session, withRows))))
        for (const table of tried) await attempt(session, () => table.tryComplete(session))
      }),
    )
  }

  /** Gives a new source the schemas and types. */
  async #createTypes(source: number, session: Session): Promise<void> {
    if (source < this.#old.sources.length || this.#layout.isPlain) return
    for (const { seq, change } of this.#entries)
      if (change.table === undefined) await applyChange(session, seq, change, { source, suffix: '' })
    await this.#sources.use(0, async (first) => this.#sources.engine.copyTypes?.(first, session))
  }

  /** Afterwards, no transaction that has seen the old layout is open, and the old tables refuse writes. */
  async #fence(): Promise<void> {
    const old = [...this.#old.sources.keys()]
    // Lets the open transactions finish undisturbed. A process reads the record again before it uses a source after this time.
    await sleep(nodeTimers, RECHECK_MS)
    await this.#sources.drain(old)
    for (const source of old) {
      await this.#sources.write(source, createSteps)
      for (const table of this.#withTriggers.includes(source) ? this.#fencedIn(source) : [])
        await this.#sources.write(source, async (session) => {
          if (await tableExists(session, table)) await this.#sources.engine.fence(session, table)
        })
    }
    await this.#sources.drain(old)
  }

  /** The actual tables of the old layout, except those of unsharded tables that stay as they are. */
  #fencedIn(source: number): string[] {
    return Object.entries(this.#old.tables).flatMap(([name, { type }]) =>
      shardsIn(this.#old, name).flatMap((shard) =>
        (type !== 'unsharded' || isCorrected(this.#old, name)) && shard.source === source
          ? [actualName(name, shard)]
          : [],
      ),
    )
  }

  async #copy(): Promise<void> {
    await this.#record('copying')
    await this.#fence()
    await this.#plan(false)
    this.#refuseProblems()

    for (const source of this.#sources.names.keys())
      await this.#sources.write(source, (session) => this.#createTypes(source, session))
    const tables = this.#moves.flatMap((move) => move.newTables)
    for (const table of tables) await table.create()

    await this.#copyRows(this.#progress('copy', this.#moves))
    if (this.#layout.isPlain) for (const move of this.#moves) await move.raiseCounters()
    for (const table of tables) await table.finish('complete')
    for (const table of tables) await table.finish('foreignKeys')

    const verified = this.#progress('verify', this.#moves)
    for (const move of this.#moves) await move.verify(verified)
  }

  /** The tables of a plain layout have their foreign keys already. On PostgreSQL, a cycle of them needs one transaction. */
  async #copyRows(step: (rows: number) => void): Promise<void> {
    const cyclic = this.#moves.flatMap((move) =>
      ancestorsOf(move, this.#parents).has(move) ? [move.table.name] : [],
    )
    if (!this.#layout.isPlain || !this.#sources.engine.alwaysChecksForeignKeys || cyclic.length === 0) {
      for (const move of this.#moves) await move.copy(step)
      return
    }
    for (const source of new Set(this.#moves.flatMap(({ added }) => added.map((shard) => shard.source))))
      await this.#sources.write(source, (session) =>
        withDeferredKeys(session, cyclic, async () => {
          for (const move of this.#moves) await move.copyInto(source, session, step)
        }),
      )
  }

  /** Returns to the old layout, unless the same command can continue from here. */
  async #giveUp(error: unknown): Promise<never> {
    if (this.#isStopped) throw error
    const choice = 'run the command again to resume, or with --abort to return to the old layout'
    if (isFenbuError(error, 'DAL_UNAVAILABLE') || isFenbuError(error, 'DAL_CONNECTION_LOST'))
      throw dalError(error.code, `${error.message}. The rebalance is interrupted; ${choice}`, {
        cause: error,
      })
    const outcome = await undoMove(this.#sources, this.#entries).then(
      () => 'The old layout is in use again, and its rows are unchanged',
      (second) => `Returning to the old layout also failed (${shownError(second)}); ${choice}`,
    )
    throw failed(`${isFenbuError(error) ? error.message : shownError(error)}. ${outcome}`, error)
  }

  async #clean(): Promise<void> {
    await this.#record('cleaning')
    // The guards are in place before the fence ends. Those of the old layout would have no effect any more.
    await replaceGuards(this.#sources, this.#recordedPart(), this.#withTriggers)

    const step = this.#progress(
      'clean',
      this.#moves.filter(({ table }) => table.type === 'sharded'),
    )
    await cleanUp(this.#sources, { moves: this.#moves, parents: this.#parents, entries: this.#entries }, step)
    await this.#record('ready')
  }

  async #record(state: 'copying' | 'cleaning' | 'ready'): Promise<void> {
    const record: LayoutRecord =
      state === 'ready'
        ? {
            ...this.#recorded,
            sources: this.#target.sources,
            tables: this.#target.tables,
            state,
            target: undefined,
            closedFrom: undefined,
          }
        : { ...this.#recorded, state, target: { ...this.#target, run: 'forward' } }
    const sources = [...this.#target.sources.entries()]
    for (const [source, name] of state === 'ready' ? sources.reverse() : sources)
      await this.#sources.write(source, async (session) => {
        const current = await readRecord(session)
        // Possible only if this process has lost the connection that held the migration lock.
        const isAborted = current?.state === 'ready' || current?.target?.run === 'backward'
        if (source === 0 && state === 'cleaning' && isAborted)
          throw failed('another process has aborted the rebalance; run the command again')
        await writeRecord(session, current, { ...record, source: name })
      })
  }

  #result(): RebalanceResult {
    const tables = this.#moves.map(({ table: { name }, rows, added }) => ({
      name,
      rows,
      newShards: added.map((shard) => this.#sources.labelOf(name, shard)),
    }))
    return { hasChanged: true, tables }
  }

  #progress(phase: RebalanceProgress['phase'], moves: readonly TableMove[]): (rows: number) => void {
    const total = moves.reduce((sum, { rows }) => sum + rows, 0)
    let done = 0
    const step = (rows: number): void => {
      done += rows
      this.#isStopped = true
      this.#onProgress({ phase, done, total })
      this.#isStopped = false
    }
    step(0)
    return step
  }
}
