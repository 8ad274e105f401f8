import { assert, BackgroundTask, TIMER_MS_MAX } from '../../platform/base/index.ts'
import { nodeTaskWorld } from '../../platform/host/index.ts'
import type { Orm, Send, TransactionOptions } from '../clients/internal.ts'
import { postgresIdleLimit, showAndSetIdleLimit } from '../connection/index.ts'

interface LimitedOptions extends TransactionOptions {
  /**
   * True to set the limit with `showAndSetIdleLimit`: the account may not call `set_config`, or the first
   * statement of `work` is the application's, which may be SET TRANSACTION.
   */
  readonly avoidsSetConfig: boolean
}

/** Like `orm.transaction`, but applies `idleMs` on PostgreSQL too, unless that could crash the process. */
export function limitedTransaction<Result>(
  orm: Orm,
  work: (transaction: object) => Promise<Result>,
  options: LimitedOptions,
): Promise<Result> {
  const { idleMs, avoidsSetConfig } = options
  if (idleMs === undefined || orm.dialect !== 'postgres' || orm.crashesOnDisconnect) {
    return orm.transaction(work, options)
  }

  const setLimit = `select ${postgresIdleLimit(idleMs)}`
  if (orm.sendsBegin && !avoidsSetConfig) return orm.transaction(work, { ...options, withBegin: setLimit })

  const limited = async (transaction: object): Promise<Result> => {
    const query = await orm.queryIn(transaction)
    assert(query !== undefined, 'a new transaction is open')
    const scalar = async (text: string): Promise<unknown> =>
      Object.values((await query(text, []))[0] ?? {})[0]
    await (avoidsSetConfig ? showAndSetIdleLimit(scalar, idleMs) : query(setLimit, []))
    return work(transaction)
  }
  return orm.transaction(limited, { ...options, defersBegin: true })
}

/**
 * Keeps the server from ending the transaction of a function that still runs after `rollbackMs`. Such a
 * function is aborted later if its message handler or RPC method has returned without awaiting it. The idle limit
 * is only for a process that has vanished, so this one sends a statement in time.
 */
export function keepAliveDuring(running: Promise<unknown>, send: Send, rollbackMs: number): void {
  // Between the time of an abort and the idle limit.
  const intervalMs = Math.min(Math.ceil(1.25 * rollbackMs), TIMER_MS_MAX)
  const pings = new BackgroundTask(nodeTaskWorld, {
    run: async () => void (await send('select 1')),
    intervalMs,
    timeoutMs: TIMER_MS_MAX,
    backoffMs: intervalMs,
    backoffMsMax: intervalMs,
    // The function's next statement, or the commit, fails for the same reason.
    reporter: { failed() {}, recovered() {} },
  })
  pings.schedule(intervalMs)

  const stop = (): void => void pings.finish()
  running.then(stop, stop)
}
