// Statements that change the settings of a transaction, and so concern each of its sources.
import { is, type Node, nodesOf, raw } from './ast.ts'
import { codeOf } from './raw-sql.ts'

export interface Setting {
  /** The statement only sets constants, so it has the same effect in every source. */
  readonly isRepeatable: boolean
  /** The reason why the transaction must stay in one source from here on, as the subject of a sentence. */
  readonly confinement: string | undefined
  readonly setsLockTimeout: boolean
}

export const SERIALIZABLE = 'a serializable transaction'

/** Leaves out what concerns the server, an account, or a constraint that one source may have alone. */
const SET =
  /^(?:set\s+(?!global\b|persist|@@(?:global|persist)|password\b|default\s+role\b|statement\s|constraints\s+(?!all\b))|reset\s+(?!master|replica|slave|binary|persist|query)|pragma\s+defer_foreign_keys\s*[=(])/
const SET_CONFIG = /\bset_config\s*\(/
/** A subquery, a function other than `set_config`, or a snapshot of one database. */
const COMPUTED =
  /\(\s*select\b|\bselect\b.*\b(?:from|where)\b|\b(?!set_config\b|cast\b)\w+\(|\btransaction\s+snapshot\b/s

/** Undefined if the statement changes no setting. */
export function settingOf(node: Node, sql: string, parameters: readonly unknown[]): Setting | undefined {
  if (!is(node, 'RawNode') && !(sql.includes('set_config') && nodesOf(node).some(callsSetConfig)))
    return undefined
  if (!/set|pragma/i.test(sql)) return undefined
  const statements = codeOf(raw([sql.replace(/'[^'\\]*'/g, (text) => text.replace(/[#$]/g, ''))]))
    .toLowerCase()
    .split(';')
    .flatMap((text) => text.trim() || [])
  const sets = (code: string): boolean => SET.test(code) || SET_CONFIG.test(code)
  if (!statements.some(sets)) return undefined
  const isRepeatable = statements.every(
    (code) => sets(code) && /^(?:(?:re)?set|select|pragma)\b/.test(code) && !COMPUTED.test(code),
  )
  const text = [sql, ...parameters.filter((each) => typeof each === 'string')].join(' ')
  const confinement = !isRepeatable
    ? 'a transaction with a setting that is computed, or sent together with other SQL,'
    : /isolation.*\bserializable\b/is.test(text)
      ? SERIALIZABLE
      : undefined
  return { isRepeatable, confinement, setsLockTimeout: /\block_timeout\b/i.test(text) }
}

function callsSetConfig(node: Node): boolean {
  if (is(node, 'FunctionNode')) return SET_CONFIG.test(`${node.func}(`)
  return is(node, 'RawNode') && SET_CONFIG.test(codeOf(node))
}
