// Transaction control in raw SQL, which the router would send to the first source only.
import { splitStatements } from '../../platform/base/index.ts'
import { classify } from '../../sql/shared.ts'
import type { Flavor } from '../core/index.ts'
import type { SavepointCommand } from '../engines/session.ts'

export type RawControl =
  | { readonly kind: 'savepoint'; readonly command: SavepointCommand; readonly name: string }
  /** `other` is a savepoint statement that cannot be repeated in another source, such as one within a longer text. */
  | { readonly kind: 'begin' | 'end' | 'other' }

/** Spares most statements the lexer. */
const MAY_CONTROL = /\b(?:savepoint|release|rollback|commit|begin|start|end|abort)\b/i
const SAVEPOINT = /^(?:savepoint|release|rollback (?:work |transaction )?to) /
const PLAIN_SAVEPOINT =
  /^\s*(?:(savepoint)|(?:(release)|rollback(?:\s+work|\s+transaction)?\s+to)(?:\s+savepoint)?)\s+(?:(\w+)|"([^"]+)"|`([^`]+)`)\s*;?\s*$/i

/** A procedure can begin a transaction, a savepoint does on SQLite, and MySQL can chain one to the end of another. */
const MAY_LEAVE_OPEN =
  /(?:^|;|\*\/|\/\*M?!\d*)[ \t]*(?:begin|start|xa|call|execute|savepoint|commit|rollback)\b|\bautocommit\b/im

/** True if a transaction may be open after this text. Only the server knows whether one is. */
export function mayLeaveTransactionOpen(sql: string): boolean {
  return MAY_LEAVE_OPEN.test(sql)
}

/** Undefined if the text neither begins nor ends a transaction, and has no savepoint statement. */
export function rawControlOf(sql: string, flavor: Flavor): RawControl | undefined {
  if (!MAY_CONTROL.test(sql)) return undefined

  const savepoint = plainSavepointOf(sql)
  if (savepoint) return savepoint

  // In a text of several statements, the last of these decides whether a transaction stays open.
  const last = classify(sql, flavor).controls.findLast(
    ({ kind }) => kind === 'begin' || kind === 'commit' || kind === 'rollback',
  )
  if (last) return { kind: last.kind === 'begin' ? 'begin' : 'end' }

  const hasSavepoint = splitStatements(sql, flavor).some(({ keywords }) => SAVEPOINT.test(keywords))
  return hasSavepoint ? { kind: 'other' } : undefined
}

/** Undefined unless the text is one savepoint statement and nothing else. */
function plainSavepointOf(sql: string): RawControl | undefined {
  const match = PLAIN_SAVEPOINT.exec(sql)
  if (!match) return undefined

  const [, creates, releases, word, doubleQuoted, backQuoted] = match
  const name = word?.toLowerCase() ?? doubleQuoted ?? backQuoted!
  if (creates) return { kind: 'savepoint', command: 'create', name }
  return { kind: 'savepoint', command: releases ? 'release' : 'rollback', name }
}
