import { sleep } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import type { InDoubt, Transactions } from '../../../transaction/index.ts'
import { cliError } from '../cli-errors.ts'
import { inspectError } from '../errors.ts'
import type { Resolution, ResolveRequest, ResolveResult } from '../types.ts'
import { describeTransaction, stateOf, waitsForSteps } from './states.ts'
import type { Targets } from './targets.ts'

export const LOST_BRANCH_ADVICE =
  'Apply the missing changes manually, then run: fenbu tx resolve --repaired TRANSACTION'

const LEASE_MS = 1_000
const POLL_INTERVAL_MS = 250

/** Time limit of the console's recovery, in ms, as in `fenbu tx resolve`. */
const RECOVERY_MS = 30_000

/** Applies a resolution if it fits the present state of the transaction. Rejects with `INSPECT_…` if not. */
export async function resolveTransaction(
  targets: Targets,
  { id, resolution, dryRun }: ResolveRequest,
): Promise<ResolveResult> {
  const found = await describeTransaction(targets, id)
  if (found === undefined) throw inspectError('INSPECT_NOT_FOUND', `${id} is not in doubt`)
  if (!found.resolutions.includes(resolution))
    throw inspectError(
      'INSPECT_NOT_APPLICABLE',
      `${resolution} does not apply to ${id}, whose state is ${found.reason}`,
    )
  if (resolution !== 'recover')
    return { finished: dryRun || (await resolveManually(targets, resolution, id)) ? [id] : [], dryRun }
  if (dryRun) return { finished: (await recoverable(targets)).map(({ gid }) => gid), dryRun }
  return { finished: (await recover(targets, RECOVERY_MS, false)).recovered, dryRun }
}

/**
 * Applies an operator's decision to one transaction. False if `steps-resolved` finds no pending steps. The other resolutions
 * reject with `CLI_ARGUMENT_INVALID` if they do not apply.
 */
export async function resolveManually(
  targets: Targets,
  resolution: Exclude<Resolution, 'recover'>,
  gid: string,
): Promise<boolean> {
  const transaction = await import('../../../transaction/internal.ts')
  const check = (hasApplied: boolean, otherwise: string): true => {
    if (!hasApplied) throw cliError('CLI_ARGUMENT_INVALID', otherwise)
    return true
  }
  switch (resolution) {
    case 'steps-resolved':
      return await transaction.forgetSteps(targets.log, gid, targets.databases, targets.schema)
    case 'commit-branch':
    case 'roll-back-branch':
      return check(
        await transaction.endRemoteBranch(targets, gid, resolution === 'commit-branch' ? 'commit' : 'abort'),
        `${gid} is not a branch that waits for a caller; use the id shown by fenbu tx list`,
      )
    case 'repaired':
      return check(
        await transaction.markRepaired(targets, gid),
        `none of these databases has lost a branch of ${gid}`,
      )
    case 'commit-unknown':
    case 'roll-back-unknown': {
      const end = resolution === 'commit-unknown' ? transaction.commitUnknown : transaction.rollBackUnknown
      return check(
        Boolean(await end(targets, gid)),
        `${gid} is not in doubt, or its coordinator is known to this log`,
      )
    }
  }
}

/** The transactions that `recover` finishes. */
async function recoverable(targets: Targets): Promise<readonly InDoubt[]> {
  const { listInDoubt } = await import('../../../transaction/index.ts')
  return (await listInDoubt(targets)).filter(
    (found) => ['committed', 'abandoned'].includes(found.state) && !waitsForSteps(found),
  )
}

/**
 * Finishes the transactions of dead coordinators as the log says, and on request rolls back those that it does not know.
 * Rejects with `CLI_TRANSACTIONS_LEFT`.
 */
export async function recover(
  targets: Targets,
  timeoutMs: number,
  rollBackUnknown: boolean,
): Promise<{ readonly recovered: readonly string[]; readonly rolledBack: number }> {
  const transaction = await import('../../../transaction/internal.ts')
  const untilMs = performance.now() + timeoutMs
  const before = await recoverable(targets)
  const awaited = new Set(before.map(({ gid }) => gid))
  // Once connected to the log, this process recovers dead coordinators as any application process does.
  const transactions = await transaction.connectForRecovery({ ...targets, leaseMs: LEASE_MS })
  try {
    for (;;) {
      await transactions.resolvePivots()
      // Under load, some live coordinator is always in the middle of a commit.
      const now = (await recoverable(targets)).filter(
        ({ gid, state }) => awaited.has(gid) || state === 'abandoned',
      )
      if (now.length === 0) break
      if (performance.now() > untilMs) throw notResolved(now, transactions)
      await sleep(nodeTimers, POLL_INTERVAL_MS)
    }
    const unknown = rollBackUnknown ? await transaction.rollBackUnknown(targets) : 0
    const after = await transaction.listInDoubt(targets)
    const broken = after.filter(({ forgotten }) => forgotten.length > 0)
    if (broken.length > 0) throw notRepaired(broken)
    const unproved = rollBackUnknown ? after.filter(({ state, pivot }) => state === 'unknown' && !pivot) : []
    if (unproved.length > 0) throw notProved(unproved)
    return { recovered: before.map(({ gid }) => gid), rolledBack: unknown }
  } finally {
    await transactions.close()
  }
}

function notResolved(left: readonly InDoubt[], { problems }: Transactions): Error {
  const missing = [...new Set(left.flatMap((found) => found.missing))]
  const why = missing.length > 0 ? [`--database is missing for ${missing.join()}`, ...problems] : problems
  const text = `${left.length} transactions are still in doubt${why.map((each) => `; ${each}`).join('')}`
  return cliError('CLI_TRANSACTIONS_LEFT', text)
}

function notProved(unproved: readonly InDoubt[]): Error {
  const text =
    `not rolled back, because they may belong to another deployment: ${unproved.map(({ gid }) => gid).join(', ')}. ` +
    'Check each with fenbu tx show, then run: fenbu tx resolve --roll-back-unknown TRANSACTION'
  return cliError('CLI_TRANSACTIONS_LEFT', text)
}

function notRepaired(broken: readonly InDoubt[]): Error {
  const each = broken.map((found) => `${found.gid}: ${stateOf(found)}. `)
  return cliError('CLI_TRANSACTIONS_LEFT', `${each.join('')}${LOST_BRANCH_ADVICE}`)
}
