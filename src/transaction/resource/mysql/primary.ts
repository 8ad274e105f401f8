import { MYSQL_IS_READ_ONLY } from '../../../sql/index.ts'
import type { Session } from '../../../sql/internal.ts'
import { notPrimary } from '../../errors.ts'

/**
 * Fails with `TX_OUTCOME_UNKNOWN` on a replica, which may lack what has committed. Call it before the read that it vouches for,
 * since a replica can be promoted while the connection stays open. Call it after a write, since a primary can be demoted.
 * `also` is an expression with a side effect, which then needs no round trip of its own.
 */
export async function checkPrimary(session: Session, also = '0'): Promise<void> {
  const [row] = await session.query<{ isReadOnly: number }>(
    `select ${MYSQL_IS_READ_ONLY} as isReadOnly, ${also} as other`,
  )
  if (Number(row!.isReadOnly) !== 0) throw notPrimary('MariaDB or MySQL')
}
