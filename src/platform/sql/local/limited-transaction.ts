import { assert, BackgroundTask, TIMER_MS_MAX } from '../../base/index.ts'
import { nodeTaskWorld, POSTGRES_IDLE_SETTING, postgresIdleLimit } from '../../engines/index.ts'
import type { Orm, Query, Send, TransactionOptions } from '../../orm/internal.ts'

interface LimitedOptions extends TransactionOptions {
  /** True if the first statement of `work` is the application's, which may be SET TRANSACTION. */
  readonly maySetIsolation?: boolean
}

/** The units in which PostgreSQL shows a time. */
const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

/** Like `orm.transaction`, but applies `idleMs` on PostgreSQL too, unless that could crash the process. */
export function limitedTransaction<Result>(
  orm: Orm,
  work: (transaction: object) => Promise<Result>,
  options: LimitedOptions,
): Promise<Result> {
  const { idleMs, maySetIsolation } = options
  if (idleMs === undefined || orm.dialect !== 'postgres' || orm.crashesOnDisconnect) {
    return orm.transaction(work, options)
  }

  const setLimit = `select ${postgresIdleLimit(idleMs)}`
  if (orm.sendsBegin && !maySetIsolation) return orm.transaction(work, { ...options, withBegin: setLimit })

  const limited = async (transaction: object): Promise<Result> => {
    const query = await orm.queryIn(transaction)
    assert(query !== undefined, 'a new transaction is open')
    await (maySetIsolation ? limitWithoutSnapshot(query, idleMs) : query(setLimit, []))
    return work(transaction)
  }
  return orm.transaction(limited, { ...options, defersBegin: true })
}

/**
 * Keeps the server from ending the transaction of a function that still runs after `rollbackMs`. Such a
 * function is not aborted if its message handler or RPC method has returned without awaiting it. The idle limit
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

/** After any SELECT, `set transaction isolation level serializable` fails. SHOW and SET do not count. */
async function limitWithoutSnapshot(query: Query, idleMs: number): Promise<void> {
  const [row = {}] = await query(`show ${POSTGRES_IDLE_SETTING}`, [])
  const shown = String(Object.values(row)[0])
  const currentMs = Number.parseInt(shown, 10) * (UNIT_MS[shown.replace(/^\d+/, '')] ?? 1)

  const isStricter = currentMs > 0 && currentMs <= idleMs
  if (!isStricter) await query(`set local ${POSTGRES_IDLE_SETTING} = ${idleMs}`, [])
}
