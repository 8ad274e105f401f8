import { assert } from '../../base/index.ts'
import { POSTGRES_IDLE_SETTING, postgresIdleLimit } from '../../engines/index.ts'
import type { Orm, Query, TransactionOptions } from '../../orm/internal.ts'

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

/** After any SELECT, `set transaction isolation level serializable` fails. SHOW and SET do not count. */
async function limitWithoutSnapshot(query: Query, idleMs: number): Promise<void> {
  const [row = {}] = await query(`show ${POSTGRES_IDLE_SETTING}`, [])
  const shown = String(Object.values(row)[0])
  const currentMs = Number.parseInt(shown, 10) * (UNIT_MS[shown.replace(/^\d+/, '')] ?? 1)

  const isStricter = currentMs > 0 && currentMs <= idleMs
  if (!isStricter) await query(`set local ${POSTGRES_IDLE_SETTING} = ${idleMs}`, [])
}
