import { isPgDuplicateObject } from '../../sql/connection/index.ts'
import type { Statement } from '../compile/template.ts'
import { type Node, rulesOf } from '../core/index.ts'
import type { RawResult } from './raw-result.ts'
import type { Session } from './session.ts'

/**
 * On PostgreSQL, `create … if not exists` fails if another session commits the same object meanwhile, often with a duplicate key
 * in the catalog. The second attempt finds it. Undefined for other statements.
 */
export function createUnlessExists(
  session: Session,
  node: Node,
  compile: (node: Node) => Statement,
): Promise<RawResult> | undefined {
  if (!('ifNotExists' in node && node.ifNotExists) || !rulesOf(session.engine.name).failsConcurrentCreate)
    return undefined

  const create = (): Promise<RawResult> => session.query(compile(node))
  return (session.isInTransaction ? session.atomically(create) : create()).catch((error) =>
    error.code === 'DAL_UNIQUE_VIOLATION' || isPgDuplicateObject(error) ? create() : Promise.reject(error),
  )
}
