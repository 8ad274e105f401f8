import { parseTransactionId, type TransactionId } from '../../atomic-commit/index.ts'
import { txError } from '../errors.ts'
import type { CoordinatorInfo, DecisionLogView } from '../log/decision-log.ts'
import { viewDecisionLog } from '../log/open.ts'
import type { WaitingSaga } from '../log/saga-log.ts'
import type { TransactionsOptions } from '../options.ts'
import { callerOf } from '../remote/protocol.ts'
import { Branch } from '../resource/branch.ts'
import { databasesOf } from '../resource/databases.ts'
import type { HeldLocks, ResourceManager } from '../resource/resource-manager.ts'
import { preparedIn, withSession } from '../resource/session.ts'
import { withMembers } from '../run/database-group.ts'
import { NODE_WORLD, pause } from '../world.ts'
import { checkIdentities, identitiesOf, LOG, missingNames } from './identities.ts'

/** A transaction that at least one database has promised to end either way or has forgotten, or with steps that are not at their end. */
export interface InDoubt {
  readonly gid: string
  /** Those that wait for the decision. */
  readonly databases: readonly string[]
  /** Those that have lost their part of it, though it is committed. A person has to make their changes. */
  readonly forgotten: readonly string[]
  /** Steps that have yet to hear it, by their names. */
  readonly steps: readonly string[]
  /** What went wrong when the steps were last told. */
  readonly problem: string | undefined
  /** When the first of them gave its promise, by its clock: milliseconds since 1970. Undefined if none of them tells. */
  readonly sinceMs: number | undefined
  /**
   * `under-way`: its process lives and has not decided. `committed`: decided, and not yet told. `aborted`: rolled back, and
   * its steps are not all cancelled. `abandoned`: its process ended without a decision, so the next one rolls it back.
   * `unknown`: this log has never heard of who began it. `called`: a part of the transaction `caller`.
   */
  readonly state: 'under-way' | 'committed' | 'aborted' | 'abandoned' | 'unknown' | 'called'
  /** The transaction of another service, which has called this one and decides in its own log. */
  readonly caller?: string
  /** Databases that were not given here. Only who knows them too takes over what the process has left. */
  readonly missing: readonly string[]
}

/** How long a database may take to end a part, ms: MariaDB waits until its connection has surely gone. */
const RETRY_MS_MAX = 5_000
const RETRY_MS = 250

type Targets = Pick<TransactionsOptions, 'log' | 'databases'>

/**
 * Lists the transactions in doubt in these databases, oldest first, with their state in the log. Changes nothing. Branches in
 * other schemas of a MariaDB server are left out, except those of the transaction `named`.
 */
export async function listInDoubt(targets: Targets, named?: string): Promise<readonly InDoubt[]> {
  const { log, databases } = await withMembers(targets)
  const all = [...databasesOf(databases).values()]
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
  const view = await viewDecisionLog(log)
  try {
    const sagas = new Map((await view.sagas.waiting()).map((saga) => [saga.gid, saga]))
    for (const saga of sagas.values()) {
      const gid = saga.gid as TransactionId
      // Without a step that waits, it is only not forgotten yet.
      if (!found.has(gid) && stepsOf(saga).steps.length > 0)
        found.set(gid, { databases: [], sinceMs: Date.now() - saga.ageMs })
    }
    const forgotten = await heuristicBranches(view, all)
    for (const gid of forgotten.keys())
      if (!found.has(gid)) found.set(gid, { databases: [], sinceMs: undefined })
    // Read last: what was decided meanwhile is not taken for abandoned.
    const coordinators = await view.coordinators(identities)
    checkIdentities(coordinators, identities)
    const committed = new Set(await view.committed([...found.keys()]))
    return [...found]
      .map(([gid, each]) => {
        const saga = sagas.get(gid)
        const isCommitted = committed.has(gid) || forgotten.has(gid) || saga?.decision === 'confirm'
        const owners = gid === named && isUnproved && !isCommitted ? [] : coordinators
        const state = saga?.decision === 'cancel' ? ABORTED : stateOf(gid, owners, isCommitted)
        return { gid, ...each, forgotten: forgotten.get(gid) ?? [], ...stepsOf(saga), ...state }
      })
      .sort((a, b) => (a.sinceMs ?? 0) - (b.sinceMs ?? 0))
  } finally {
    await view.close()
  }
}

/** The names of the other databases of all who may have left something: `listInDoubt` does not see what those have promised. */
export async function databasesLeftOut({ log, databases }: Targets): Promise<readonly string[]> {
  const view = await viewDecisionLog(log)
  try {
    const coordinators = await view.coordinators([])
    const names = new Set(coordinators.filter(({ isFinished }) => !isFinished).flatMap(missingNames))
    return [...names].filter((name) => name !== LOG && !Object.hasOwn(databases, name))
  } finally {
    await view.close()
  }
}

/** The names of the databases, by transaction. Asks in the order in which things happen: decision, promise, receipt. */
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
 * Gives a receipt for the parts of a transaction that databases have forgotten, and returns whether there were any. Only who
 * has made their changes by hand may say this.
 */
export async function markRepaired(targets: Targets, gid: string): Promise<boolean> {
  const names = (await listInDoubt(targets)).find((each) => each.gid === gid)?.forgotten ?? []
  const databases = [...databasesOf(targets.databases).values()].filter(({ name }) => names.includes(name))
  for (const database of databases)
    await withSession(database, (session) =>
      database.markers!.repaired(session, { transaction: gid as TransactionId, database: database.name }),
    )
  return databases.length > 0
}

const ABORTED = { state: 'aborted', missing: [] } as const

function stepsOf(saga: WaitingSaga | undefined): Pick<InDoubt, 'steps' | 'problem'> {
  const steps = saga?.steps.filter(({ hasConfirm }) => hasConfirm || saga.decision !== 'confirm') ?? []
  return { steps: steps.map(({ name }) => name), problem: saga?.problem }
}

/**
 * Forgets the steps of a decided transaction that have not heard of it, and returns whether there were any. Only who has
 * done by hand what they should have done may say this.
 */
export async function forgetSteps(log: TransactionsOptions['log'], gid: string): Promise<boolean> {
  const view = await viewDecisionLog(log)
  try {
    if ((await view.sagas.decisionOf(gid)) === undefined) return false
    await view.sagas.forget(gid)
    return true
  } finally {
    await view.close()
  }
}

/**
 * Lets another database take the name of one that is gone for good. What that had promised is lost with it; the other
 * databases are told what was decided.
 */
export async function forgetDatabase(log: TransactionsOptions['log'], name: string): Promise<void> {
  const view = await viewDecisionLog(log)
  try {
    await view.forgetIdentity(name)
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

/** What a transaction in doubt keeps from others, by database; without those that do not tell. */
export async function heldBy(
  { gid, databases }: InDoubt,
  handles: TransactionsOptions['databases'],
): Promise<Readonly<Record<string, HeldLocks>>> {
  const waiting = [...databasesOf(handles).values()].filter(({ name }) => databases.includes(name))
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
 * Rolls back what the log has never heard of, which nobody else will end, and returns how many those were. Only who knows
 * that the databases have no other log may say this: the other one may have decided to commit. With `gid`, it rolls back only
 * that transaction; without, only those that provably belong to this deployment.
 */
export async function rollBackUnknown(targets: Targets, gid?: string): Promise<number> {
  const chosen: InDoubt[] = []
  for (const found of await listInDoubt(targets, gid))
    if (gid === undefined ? await isOwn(targets, found) : found.gid === gid) chosen.push(found)
  return resolveManually(targets, chosen, 'unknown', 'abort')
}

/** Whether all prepared branches of the transaction provably belong to this deployment. */
async function isOwn(targets: Targets, { gid, databases }: InDoubt): Promise<boolean> {
  for (const database of databasesOf(targets.databases).values()) {
    const { name, dialect } = database
    if (!dialect.isOwn || !databases.includes(name)) continue
    const branchId = { transaction: gid as TransactionId, database: name }
    if (!(await withSession(database, (session) => dialect.isOwn!(session, branchId)))) return false
  }
  return true
}

/**
 * Commits what is left of a transaction that the log has never heard of, and returns whether there was any. Only who has
 * seen its changes in one of its databases may say this: then it was decided, in a log that is lost.
 */
export async function commitUnknown(targets: Targets, gid: string): Promise<boolean> {
  const found = (await listInDoubt(targets, gid)).filter((each) => each.gid === gid)
  return (await resolveManually(targets, found, 'unknown', 'commit')) > 0
}

/**
 * Ends a part whose caller never will, and returns whether it was there. Only who knows how that transaction has ended may
 * say this; a caller that has decided otherwise reports `TX_PART_FORGOTTEN`.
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
  const chosen = found.filter(({ state }) => state === only)
  const databases = [...databasesOf(targets.databases).values()]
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
        await pause(NODE_WORLD, RETRY_MS)
      }
    }
  return chosen.length
}
