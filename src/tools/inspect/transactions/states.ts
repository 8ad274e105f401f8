// The state of an in-doubt transaction, in words for the terminal and as codes for the console.
import type { InDoubt } from '../../../transaction/index.ts'
import type { Resolution, TransactionDetail, TransactionReason, TransactionRow } from '../types.ts'
import { shortText, shownValue } from '../values.ts'
import type { Targets } from './targets.ts'

const STATES: Readonly<Record<InDoubt['state'], string>> = {
  'under-way': 'in progress: its coordinator is alive and has not decided yet',
  committed: 'committed, but not yet applied by these participants',
  aborted: 'rolled back, but these steps are not compensated yet',
  abandoned: 'abandoned: its coordinator died before deciding, so it will be rolled back',
  unknown: 'unknown: its coordinator is not in this log, so it will not be recovered automatically',
  called: 'prepared, waiting for the decision on the calling transaction',
}

const RESOLUTIONS: Readonly<Record<TransactionReason, readonly Resolution[]>> = {
  'under-way': [],
  committed: ['recover'],
  confirming: ['steps-resolved'],
  compensating: ['steps-resolved'],
  abandoned: ['recover'],
  unknown: ['roll-back-unknown', 'commit-unknown'],
  'pivot-unreadable': ['steps-resolved'],
  called: ['commit-branch', 'roll-back-branch'],
  'branch-lost': ['repaired'],
}

export function stateOf({ state, missing, problem, caller, forgotten, pivot }: InDoubt): string {
  if (pivot !== undefined)
    return `unknown: its commit in ${pivot} decides it, and cannot be read (${problem})`
  if (caller !== undefined) return `${STATES[state]} ${caller}`
  if (forgotten.length > 0) return `committed, but its branch in ${forgotten.join()} was lost or rolled back`
  const others = state === 'committed' || state === 'abandoned' ? missing : []
  const why = problem === undefined ? '' : ` (${problem})`
  return others.length === 0
    ? `${STATES[state]}${why}`
    : `${STATES[state]}; recovery also needs the databases ${others.join()}`
}

/** True if only steps are pending. An operator's process can complete database branches, but not steps. */
export function waitsForSteps({ state, databases }: InDoubt): boolean {
  return state === 'aborted' || (state === 'committed' && databases.length === 0)
}

export function transactionRow(found: InDoubt): TransactionRow {
  const { gid: id, sinceMs, databases, forgotten: lost, steps, missing, problem, caller, pivot } = found
  const reason = reasonOf(found)
  return {
    ...{ id, reason, databases, lost, steps, missing, resolutions: RESOLUTIONS[reason] },
    ...(sinceMs !== undefined && { sinceMs }),
    ...(problem !== undefined && { error: shortText(problem) }),
    ...(caller !== undefined && { caller }),
    ...(pivot !== undefined && { pivot }),
  }
}

/** Undefined if the transaction is not in doubt. */
export async function describeTransaction(
  targets: Targets,
  gid: string,
): Promise<TransactionDetail | undefined> {
  const { heldBy, listInDoubt } = await import('../../../transaction/internal.ts')
  const found = (await listInDoubt(targets, gid)).find((each) => each.gid === gid)
  if (found === undefined) return undefined
  const held = Object.entries(await heldBy(found, targets.databases))
  return {
    ...transactionRow(found),
    locks: held.map(([database, { tables, owner }]) => ({ database, tables, owner })),
    inputs: (found.inputs ?? []).map(({ number, step, input }) => ({
      number,
      step,
      input: shownValue(input),
    })),
  }
}

function reasonOf(found: InDoubt): TransactionReason {
  if (found.forgotten.length > 0) return 'branch-lost'
  if (found.pivot !== undefined) return 'pivot-unreadable'
  if (found.state === 'aborted') return 'compensating'
  return waitsForSteps(found) ? 'confirming' : found.state
}
