import type { AsyncContext } from '../../platform/async-context/index.ts'
import { isFenbuError } from '../../platform/base/index.ts'
import { parseTransactionId, type TransactionId } from '../../protocols/atomic-commit/index.ts'
import type { Session } from '../../sql/internal.ts'
import { txError } from '../../sql/internal.ts'
import type { Decision, Saga } from '../core/index.ts'
import type { SagaLog } from '../log/saga-log.ts'
import type { BranchChanges, Dialect, ResourceManager } from '../resource/resource-manager.ts'
import type { Actions } from './actions.ts'
import type { Pivots } from './pivot.ts'
import { StepCalls } from './step-calls.ts'

/** Not a valid database name. */
const NAME = '(steps)'

interface SagaChanges extends BranchChanges {
  readonly gid: string
}

interface SagaHost {
  readonly log: SagaLog
  readonly actions: Actions
  readonly pivots: Pivots
  /** Confirms or compensates the steps, and then deletes the saga. `calls`: set if the log has no decision. */
  settle(saga: Saga, context: AsyncContext | undefined, calls?: StepCalls): void
  /** True from `settle` until the saga is deleted or postponed. */
  isSettling(gid: string): boolean
}

/**
 * Presents the steps of a transaction as one more resource manager (ADR 111). Each step is logged before it runs and
 * can be compensated, so the steps are always prepared. The process that decides calls `settle`.
 */
export function sagaResource({ log, actions, pivots, settle, isSettling }: SagaHost): ResourceManager {
  const decide = async (session: Session, gid: string, decision: Decision): Promise<boolean> => {
    const calls = callsOf(session)
    const steps = calls.logged
    if (decision === 'confirm' && calls.hasSentPivot) {
      // The pivot's barrier row is the durable decision, so the log needs none.
      settle({ gid, decision, steps: steps!, attempt: 0, ageMs: 0 }, calls.context, calls)
      return true
    }
    // The recovery scan may have listed such a saga as open.
    if (isSettling(gid)) return false
    const saga = await log.decide(gid, decision, steps)
    if (saga) settle(saga, calls.context)
    else await calls.detectLoss(decision)
    return saga !== undefined
  }

  const dialect: Dialect = {
    tables: undefined,
    detachesPrepared: true,
    queuesStatements: false,
    isRefusal: (error) => isFenbuError(error) && error.outcome === 'not-executed',
    async whyCannotPrepare() {
      return undefined
    },
    async identity() {
      return NAME
    },
    async begin(session, { transaction }) {
      callsOf(session).begin(transaction)
    },
    async inspect(session, { transaction }): Promise<SagaChanges> {
      callsOf(session).check()
      return { hasChanged: true, gid: transaction }
    },
    async prepare() {},
    complete(session, { transaction }, decision) {
      return decide(session, transaction, decision === 'commit' ? 'confirm' : 'cancel')
    },
    async commitOnePhase(session, { transaction }) {
      if (!(await decide(session, transaction, 'confirm')))
        throw txError(
          'TX_ABORTED',
          'another process has recovered the transaction, and compensates its steps',
        )
    },
    async hasCommitted(session, look) {
      const { gid } = look as SagaChanges
      if (await decide(session, gid, 'confirm')) return true
      const decision = await log.decisionOf(gid)
      return decision && decision === 'confirm'
    },
    async rollBack(session, { transaction }) {
      await callsOf(session).recorded
      await decide(session, transaction, 'cancel')
    },
    async recover(_session, database) {
      // The sagas that this process is about to delete need no recovery.
      const open = (await log.undecided()).filter((gid) => !isSettling(gid))
      return open.map((gid) => {
        const transaction = gid as TransactionId
        const { coordinator } = parseTransactionId(transaction)!
        return { transaction, coordinator, database, sinceMs: undefined }
      })
    },
    async heldLocks() {
      return undefined
    },
  }

  return {
    name: NAME,
    dialect,
    async open() {
      const calls = new StepCalls(log, actions, pivots)
      return { handle: calls, lend: (revocation) => calls.lend(revocation), query: neverAsked, release() {} }
    },
  }
}

export function callsOf({ handle }: { readonly handle: unknown }): StepCalls {
  return handle as StepCalls
}

async function neverAsked(text: string): Promise<never> {
  throw new Error(`saga steps are not a database, and cannot run ${text}`)
}
