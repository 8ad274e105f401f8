// Lists in-doubt transactions and resolves them manually, for `fenbu tx` and other operators' tools.

import { describeError, sleep } from '../../platform/base/index.ts'
import { parseTransactionId, type TransactionId } from '../../protocols/atomic-commit/index.ts'
import { NODE_WORLD, txError, withSession } from '../../sql/internal.ts'
import { isPivot, SAGA_AGE_MS_MAX } from '../core/index.ts'
import type { CoordinatorInfo, DecisionLogView } from '../log/decision-log.ts'
import { viewDecisionLog } from '../log/open.ts'
import { pendingSteps, type WaitingSaga } from '../log/saga-log.ts'
import type { TransactionsOptions } from '../options.ts'
import { callerOf } from '../remote/protocol.ts'
import { Branch } from '../resource/branch.ts'
import { resourceManagersOf } from '../resource/databases.ts'
import { preparedIn } from '../resource/operations.ts'
import type { HeldLocks, ResourceManager } from '../resource/resource-manager.ts'
import { withMembers } from '../run/database-group.ts'
import { databaseNameOf, isPivotDatabase, peekPivot } from '../saga/pivot-rows.ts'
import { checkIdentities, identitiesOf, identitiesOnReplacedServer, LOG, missingNames } from './identities.ts'

/**
 * A transaction with a prepared branch, a heuristic rollback, or saga steps that are not yet confirmed or compensated.
 */
export interface InDoubt {
  readonly gid: string
  /** Databases with a prepared branch that waits for the decision. */
  readonly databases: readonly string[]
  /**
   * Databases that lost their branch of this committed transaction (heuristic rollback). An operator must repair them.
   */
  readonly forgotten: readonly string[]
  /** Names of the steps that still need their confirm or cancel. */
  readonly steps: readonly string[]
  /**
   * The inputs of those steps, for an operator who finishes them by hand. They are the application's data, so keep them out of
   * logs. Absent if there are none. A remote branch has no entry.
   */
  readonly inputs?: readonly StepInput[]
  /** Error of the last attempt to confirm or cancel the steps. */
  readonly problem: string | undefined
  /** Time of the earliest prepare by that database's clock, in ms since 1970. Undefined if no database records it. */
  readonly sinceMs: number | undefined
  /**
   * - `under-way`: its coordinator is alive and has not decided.
   * - `committed`: the commit is logged, but not yet applied everywhere.
   * - `aborted`: rolled back, with steps still to compensate.
   * - `abandoned`: its coordinator died before deciding, so recovery will roll it back.
   * - `unknown`: its coordinator is not in this log, or `pivot` is set.
   * - `called`: a remote branch of the transaction `caller`.
   */
  readonly state: 'under-way' | 'committed' | 'aborted' | 'abandoned' | 'unknown' | 'called'
  /** For a remote branch, the caller's transaction, which is decided in the caller's log. */
  readonly caller?: string
  /** The database whose local commit decides the transaction, if its outcome cannot be read there. `problem` says why. */
  readonly pivot?: string
  /** The coordinator's databases that were not passed here. Only a process that has them too can recover it. */
  readonly missing: readonly string[]
}

/** The argument with which a saga or TCC step was called. */
export interface StepInput {
  /** Position of the step in its transaction, from 1. */
  readonly number: number
  readonly step: string
  /** As JSON. */
  readonly input: string
}

/** Longest retry of a manual commit or rollback, in ms. MariaDB must wait until the branch's connection has gone. */
const RETRY_MS_MAX = 5_000
const RETRY_MS = 250

type Targets = Pick<TransactionsOptions, 'log' | 'databases' | 'schema'>

/**
 * Lists the transactions in doubt in these databases, oldest first, with their state in the log. Changes nothing. Branches in
 * other schemas of a MariaDB server are left out, except those of the transaction `named`.
 */
export async function listInDoubt(targets: Targets, named?: string): Promise<readonly InDoubt[]> {
  const { log, databases } = await withMembers(targets)
  const all = [...(await resourceManagersOf(databases)).values()]
  const identities = await identitiesOf(log, all)
  const answers = await Promise.all(all.map((database) => preparedIn(database, named)))
  const found = new Map<TransactionId, { databases: readonly string[]; sinceMs: number | undefined }>()
  for (const { transaction, database, sinceMs } of answers.flat()) {
    const before = found.get(transaction) ?? { databases: [], sinceMs: undefined }
    const times = [before.sinceMs, sinceMs].filter((timeMs) => timeMs !== undefined)
    const since = times.length > 0 ? Math.min(...times) : undefined
    found.set(transaction, { databases: [...before.databases, database], sinceMs: since })
  }
  const branchesOfNamed = answers.flat().filter(({ transaction }) => transaction === named)
  // A copy of this log has the same coordinator ids, so the id alone does not make the transaction one of this log.
  const isUnproved = branchesOfNamed.length > 0 && branchesOfNamed.every((each) => each.isUnproved)
  const view = await viewDecisionLog(log, targets.schema, identities)
  try {
    const sagas = new Map<string, ReadSaga>()
    for (const saga of await view.sagas.waiting()) sagas.set(saga.gid, await withPivotRead(saga, all))
    for (const saga of sagas.values()) {
      const gid = saga.gid as TransactionId
      // A saga without pending steps is merely not deleted yet.
      if (!found.has(gid) && pendingSteps(saga).length > 0)
        found.set(gid, { databases: [], sinceMs: Date.now() - saga.ageMs })
    }
    const forgotten = await heuristicBranches(view, all)
    for (const gid of forgotten.keys())
      if (!found.has(gid)) found.set(gid, { databases: [], sinceMs: undefined })
    // Read last, so that a transaction that was decided meanwhile is not reported as abandoned.
    const coordinators = await view.coordinators(identities)
    checkIdentities(coordinators, identities)
    const committed = new Set(await view.committed([...found.keys()]))
    return [...found]
      .map(([gid, each]) => {
        const saga = sagas.get(gid)
        const isCommitted = committed.has(gid) || forgotten.has(gid) || saga?.decision === 'confirm'
        const owners = gid === named && isUnproved && !isCommitted ? [] : coordinators
        const state = saga?.decision === 'cancel' ? ABORTED : stateOf(gid, owners, isCommitted)
        // A pivot decides only a transaction that has prepared nothing.
        const isRecovered = state.state === 'abandoned' || (state.state === 'under-way' && saga?.attempt)
        const pivot = isRecovered && each.databases.length === 0 ? saga?.pivot : undefined
        const unknown = pivot !== undefined && ({ state: 'unknown', pivot } as const)
        return { gid, ...each, forgotten: forgotten.get(gid) ?? [], ...stepsOf(saga), ...state, ...unknown }
      })
      .sort((a, b) => (a.sinceMs ?? 0) - (b.sinceMs ?? 0))
  } finally {
    await view.close()
  }
}

/**
 * Names of the databases that unfinished coordinators use and `databases` lacks. `listInDoubt` misses their branches.
 */
export async function databasesLeftOut({ log, databases, schema }: Targets): Promise<readonly string[]> {
  const view = await viewDecisionLog(log, schema)
  try {
    const coordinators = await view.coordinators([])
    const names = new Set(coordinators.filter(({ isFinished }) => !isFinished).flatMap(missingNames))
    return [...names].filter((name) => name !== LOG && !Object.hasOwn(databases, name))
  } finally {
    await view.close()
  }
}

/**
 * Databases with a heuristic rollback, by transaction. Reads in the order of the protocol: decision, branch, marker.
 */
async function heuristicBranches(
  view: DecisionLogView,
  databases: readonly ResourceManager[],
): Promise<ReadonlyMap<TransactionId, readonly string[]>> {
  const unfinished = (await view.coordinators([])).filter(({ isFinished }) => !isFinished)
  const decided = (await Promise.all(unfinished.map(({ name }) => view.decided(name)))).flat()
  const forgotten = new Map<TransactionId, readonly string[]>()
  for (const database of databases) {
    const { name, markers } = database
    const prepared = new Set((await preparedIn(database)).map(({ transaction }) => transaction))
    const gone = decided.filter(
      ({ transaction, participants }) =>
        participants.some((each) => each === name) && !prepared.has(transaction),
    )
    await withSession(database, async (session) => {
      for (const { transaction } of gone)
        if (!(await markers!.has(session, { transaction, database: name })))
          forgotten.set(transaction, [...(forgotten.get(transaction) ?? []), name])
    })
  }
  return forgotten
}

/**
 * Records that an operator has repaired the heuristic rollbacks of a transaction, by writing their commit markers.
 * Returns whether there were any. Call it only after making the lost changes by hand.
 */
export async function markRepaired(targets: Targets, gid: string): Promise<boolean> {
  const names = (await listInDoubt(targets)).find((each) => each.gid === gid)?.forgotten ?? []
  const databases = [...(await resourceManagersOf(targets.databases)).values()].filter(({ name }) =>
    names.includes(name),
  )
  for (const database of databases)
    await withSession(database, (session) =>
      database.markers!.repaired(session, { transaction: gid as TransactionId, database: database.name }),
    )
  return databases.length > 0
}

/** A saga after `withPivotRead`. */
interface ReadSaga extends WaitingSaga {
  /** The name of the pivot's database, if that does not show the outcome. */
  readonly pivot?: string
}

/** Replaces a saga's pivot by its outcome, which the log does not show. */
async function withPivotRead(saga: WaitingSaga, databases: readonly ResourceManager[]): Promise<ReadSaga> {
  const step = saga.steps.find(isPivot)
  if (step === undefined || saga.decision === 'confirm') return saga
  const name = databaseNameOf(step)
  const undecided = { ...saga, decision: undefined, steps: saga.steps.slice(1) }
  const unreadable = (problem: string): ReadSaga => ({ ...undecided, pivot: name, problem })
  const database = databases.find((each) => each.name === name)
  if (database === undefined) return unreadable(`${name} is not among the given databases`)
  try {
    const hasCommitted = await peekPivot(database, saga.gid, step)
    if (hasCommitted !== undefined) return { ...undecided, decision: hasCommitted ? 'confirm' : 'cancel' }
    if (saga.ageMs > SAGA_AGE_MS_MAX) return unreadable(`its barrier row in ${name} may have expired`)
    if (await isPivotDatabase(database, step)) return undecided
    return unreadable(`${name} is not the database in which it ran`)
  } catch (error) {
    return unreadable(describeError(error))
  }
}

const ABORTED = { state: 'aborted', missing: [] } as const

function stepsOf(saga: WaitingSaga | undefined): Pick<InDoubt, 'steps' | 'inputs' | 'problem'> {
  const steps = saga ? pendingSteps(saga) : []
  // The input of a remote branch is the secret that lets its holder commit the branch.
  const inputs = steps
    .filter((step) => !step.holdsLocks && !isPivot(step))
    .map(({ number, name, input }) => ({ number, step: name, input }))
  return {
    steps: steps.map(({ name }) => name),
    ...(inputs.length > 0 && { inputs }),
    problem: saga?.problem,
  }
}

/**
 * Deletes the pending steps of a decided transaction, and returns whether there were any. Call it only after confirming
 * or compensating them by hand. Pass `databases` too: the commit of a saga's only database is recorded there, and not in
 * the log. It then fails with `TX_UNAVAILABLE` if the transaction is undecided.
 */
export async function forgetSteps(
  log: TransactionsOptions['log'],
  gid: string,
  databases?: TransactionsOptions['databases'],
  schema?: string,
): Promise<boolean> {
  const found = databases && (await listInDoubt({ log, databases, schema })).find((each) => each.gid === gid)
  if (found?.steps.length && ['under-way', 'abandoned'].includes(found.state))
    throw txError(
      'TX_UNAVAILABLE',
      `${gid} is not decided yet: wait for its coordinator, or run fenbu tx resolve, and then check its outcome`,
    )
  const view = await viewDecisionLog(log, schema)
  try {
    const isDecidedByPivot = found?.state === 'committed' && found.steps.length > 0
    if (!isDecidedByPivot && (await view.sagas.decisionOf(gid)) === undefined) return false
    await view.sagas.forget(gid)
    return true
  } finally {
    await view.close()
  }
}

/**
 * Lets a new database use the name of one that is permanently gone. The old one's prepared branches are lost; the other
 * databases still receive the decisions. Sagas that its commits decided become `unknown`, and need an operator.
 *
 * After `pg_upgrade`, pass `databases` too. The call then covers all of them that were on the upgraded server, and also the
 * leases of running processes.
 */
export async function forgetDatabase(
  log: TransactionsOptions['log'],
  name: string,
  schema?: string,
  databases: TransactionsOptions['databases'] = {},
): Promise<void> {
  const targets = await withMembers({ log, databases })
  const identities = await identitiesOf(log, [...(await resourceManagersOf(targets.databases)).values()])
  const view = await viewDecisionLog(log, schema)
  try {
    const gone = identitiesOnReplacedServer(name, await view.coordinators(identities), identities)
    await view.forgetIdentity(name, gone)
  } finally {
    await view.close()
  }
}

function stateOf(
  gid: TransactionId,
  coordinators: readonly CoordinatorInfo[],
  isCommitted: boolean,
): Pick<InDoubt, 'state' | 'missing' | 'caller'> {
  const caller = callerOf(gid)
  if (caller) return { state: 'called', missing: [], caller }
  const { coordinator, epoch } = parseTransactionId(gid)!
  const owner = coordinators.find(({ name }) => name === coordinator)
  if (owner === undefined) return { state: 'unknown', missing: [] }
  const missing = missingNames(owner)
  if (isCommitted) return { state: 'committed', missing }
  return { state: owner.lives && owner.epoch === epoch ? 'under-way' : 'abandoned', missing }
}

/** The locks of an in-doubt transaction, by database. Databases that do not report locks are left out. */
export async function heldBy(
  { gid, databases }: InDoubt,
  handles: TransactionsOptions['databases'],
): Promise<Readonly<Record<string, HeldLocks>>> {
  const waiting = [...(await resourceManagersOf(handles)).values()].filter(({ name }) =>
    databases.includes(name),
  )
  const found = waiting.map(async (each) => {
    const branchId = { transaction: gid as TransactionId, database: each.name }
    return [
      each.name,
      await withSession(each, (session) => each.dialect.heldLocks(session, branchId)),
    ] as const
  })
  const held = (await Promise.all(found)).flatMap(([name, each]) => (each ? [[name, each] as const] : []))
  return Object.fromEntries(held)
}

/**
 * Rolls back the transactions whose coordinator is not in the log, and returns their number. Call it only if no other
 * log serves these databases, since that log may have decided to commit. With `gid`, it rolls back only that
 * transaction; without, only those that provably belong to this deployment.
 */
export async function rollBackUnknown(targets: Targets, gid?: string): Promise<number> {
  const chosen: InDoubt[] = []
  for (const found of await listInDoubt(targets, gid))
    if (gid === undefined ? await isOwn(targets, found) : found.gid === gid) chosen.push(found)
  return resolveManually(targets, chosen, 'unknown', 'abort')
}

/** Whether all prepared branches of the transaction provably belong to this deployment. */
async function isOwn(targets: Targets, { gid, databases }: InDoubt): Promise<boolean> {
  for (const database of (await resourceManagersOf(targets.databases)).values()) {
    const { name, dialect } = database
    if (!dialect.isOwn || !databases.includes(name)) continue
    const branchId = { transaction: gid as TransactionId, database: name }
    if (!(await withSession(database, (session) => dialect.isOwn!(session, branchId)))) return false
  }
  return true
}

/**
 * Commits the remaining branches of a transaction whose coordinator is not in the log, and returns whether there were
 * any. Call it only if another database shows its changes, which proves that the lost log had decided to commit.
 */
export async function commitUnknown(targets: Targets, gid: string): Promise<boolean> {
  const found = (await listInDoubt(targets, gid)).filter((each) => each.gid === gid)
  return (await resolveManually(targets, found, 'unknown', 'commit')) > 0
}

/**
 * Commits or rolls back a remote branch whose caller will never do so, and returns whether it existed. Call it only if
 * you know the caller's decision; a caller that decided otherwise reports `TX_PART_FORGOTTEN`.
 */
export async function endRemoteBranch(
  targets: Targets,
  name: string,
  decision: 'commit' | 'abort',
): Promise<boolean> {
  const found = (await listInDoubt(targets, name)).filter(({ gid }) => gid === name)
  return (await resolveManually(targets, found, 'called', decision)) > 0
}

async function resolveManually(
  targets: Targets,
  found: readonly InDoubt[],
  only: InDoubt['state'],
  decision: 'commit' | 'abort',
): Promise<number> {
  const chosen = found.filter(({ state, pivot }) => state === only && pivot === undefined)
  const databases = [...(await resourceManagersOf(targets.databases)).values()]
  for (const { gid, databases: names } of chosen)
    for (const database of databases.filter(({ name }) => names.includes(name))) {
      const branch = Branch.recovered(database, gid as TransactionId, true)
      for (let waitedMs = 0; !(await branch[decision]()); waitedMs += RETRY_MS) {
        if (branch.isHeuristic)
          throw txError(
            'TX_PART_FORGOTTEN',
            `${gid} was rolled back in ${database.name} meanwhile: make its changes there by hand`,
          )
        if (waitedMs >= RETRY_MS_MAX) throw branch.problem
        await sleep(NODE_WORLD.timers, RETRY_MS)
      }
    }
  return chosen.length
}
