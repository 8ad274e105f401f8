import type { Statement } from '../compile/template.ts'
import type { Node } from '../core/index.ts'
import type { RawResult } from './raw-result.ts'
import type { Session } from './session.ts'

/** A duplicate in the catalog: of a key, a table, a type or a schema. */
const DUPLICATE = ['DAL_UNIQUE_VIOLATION', '42P07', '42710', '42P06']

/**
 * On PostgreSQL, `create … if not exists` fails if another session commits the same object meanwhile. The second attempt finds
 * it. Undefined for other statements.
 */
export function createUnlessExists(
  session: Session,
  node: Node,
  compile: (node: Node) => Statement,
): Promise<RawResult> | undefined {
  if (!('ifNotExists' in node && node.ifNotExists) || session.engine.name !== 'postgres') return undefined
  const create = (): Promise<RawResult> => session.query(compile(node))
  return (session.isInTransaction ? session.atomically(create) : create()).catch((error) =>
    DUPLICATE.includes(error.code) ? create() : Promise.reject(error),
  )
}
