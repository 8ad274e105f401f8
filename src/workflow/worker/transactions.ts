import type { StepContext } from '../../platform/step/index.ts'
import type { Context } from '../../sql/internal.ts'
import {
  BypassCheck,
  currentContext,
  HandlerTransactions,
  inContext,
  isInHandlerOf,
  isOutsideTransaction,
  txError,
} from '../../sql/internal.ts'
import { type Run, type Write, workflowError } from '../core/index.ts'
import type { RunStore } from '../store/run-store.ts'

interface FlowContext extends Context, Pick<StepContext, 'step'> {
  /** The `flow.transaction` that has called this code. Its `isWorking` ends with it, unlike the async context. */
  readonly flowTransaction?: { readonly isWorking: boolean }
}

/** Most writes of its run that a transaction tries while signals keep changing the row. */
const WRITES_MAX = 10

const BYPASS_REMEDY = 'write through its tx, also with typeorm-transactional or @nestjs-cls/transactional'

/** Runs the application's work and the write of its run in one transaction of the application's client. */
export class Transactions {
  readonly #store: RunStore
  readonly #leaseMs: number
  readonly #handlers: HandlerTransactions
  readonly #bypass: BypassCheck

  constructor(client: object, store: RunStore, leaseMs: number) {
    const { orm } = store.database.local
    this.#store = store
    this.#leaseMs = leaseMs
    this.#handlers = new HandlerTransactions(store.database.local)
    this.#bypass = new BypassCheck([orm], { client, name: 'flow.transaction', remedy: BYPASS_REMEDY })
  }

  /** Fails with `TX_CONFLICT` if `writeOf` has no write for the row as it was `found`. Once `signal` has aborted, `writeOf` is not called. */
  run(
    work: (tx: object) => unknown,
    writeOf: (result: unknown, found?: Run) => Write | undefined,
    attempt: { readonly key: string; readonly signal: AbortSignal; readonly timeoutMs: number },
  ): Promise<void> {
    const { database } = this.#store
    const { signal } = attempt

    const handler = async (tx: object): Promise<void> => {
      const { query } = await database.local.within('flow.transaction', tx, true)
      const result = await this.#call(work, tx)
      signal.throwIfAborted()

      // If each signal rolled the work back, a steady stream of them would keep it from ever committing.
      let write = writeOf(result)
      for (let writes = 0; write && writes < WRITES_MAX; writes++) {
        if (await this.#store.replaceWithin(query, write, this.#leaseMs)) return
        const found = await this.#store.readWithin(query, write.run)
        signal.throwIfAborted()
        write = found && writeOf(result, found)
      }
      throw txError('TX_CONFLICT', 'the run was signalled, cancelled or taken over during its transaction')
    }

    return this.#handlers.run(
      { ...attempt, inTurn: (begin) => database.inTurn(() => begin(), signal) },
      handler,
    )
  }

  close(): void {
    this.#bypass.close()
  }

  async #call(work: (tx: object) => unknown, tx: object): Promise<unknown> {
    const flowTransaction = { isWorking: true }
    const context: FlowContext = { ...currentContext(), flowTransaction }
    try {
      return await inContext(context, () => this.#bypass.watch(async () => work(tx)))
    } finally {
      flowTransaction.isWorking = false
    }
  }
}

/** True in the function of a step or a transaction. */
export function isInAttempt(): boolean {
  const { flowTransaction, step }: FlowContext = currentContext()
  return flowTransaction !== undefined || step !== undefined
}

/** Refuses a call that needs a connection of its own while the caller holds one. */
export function checkNotInTransaction(where: string, { database }: RunStore): void {
  const { flowTransaction }: FlowContext = currentContext()
  if (!flowTransaction?.isWorking && !isInHandlerOf(database.local.client)) return
  // On SQLite the call would wait for the caller's write lock.
  if (isOutsideTransaction() && database.dialect !== 'sqlite') return

  const text = `${where} was called inside flow.transaction or a transaction of an inbox, where it would wait for a second connection and would not roll back: pass { tx } to start, and make other calls before or after the transaction`
  throw workflowError('WORKFLOW_IN_TRANSACTION', text)
}
