// Statements that change the settings of a transaction, and so concern each of its sources.
import { splitStatements } from '../../platform/base/index.ts'
import type { Statement } from '../compile/template.ts'
import { type Flavor, rulesOf } from '../core/index.ts'

export interface Setting {
  /** The statement only sets constants, so it has the same effect in every source. */
  readonly isRepeatable: boolean
  /** Set if the transaction must stay in one source from here on. */
  readonly confinement: Confinement | undefined
  readonly setsLockTimeout: boolean
}

/** The reason why a transaction cannot use a second source, in the words of the refusal. */
export interface Confinement {
  readonly subject: string
  readonly advice: string
}

export const SERIALIZABLE: Confinement = {
  subject: 'a serializable transaction',
  advice: 'lock the rows with forUpdate()',
}

const UNREPEATABLE: Confinement = {
  subject: 'a transaction with a setting that is computed, or sent together with other SQL,',
  advice: 'send the setting alone, with constant values',
}

/** Like a setting that cannot be repeated, such a statement reaches one source only. */
export const RAW_CONTROL: Setting = {
  isRepeatable: false,
  confinement: {
    subject: 'a transaction that raw SQL controls',
    advice: "use Kysely's transactions and savepoints",
  },
  setsLockTimeout: false,
}

/** Spares most statements the lexer. */
const MAY_SET = /set_config|;|^(?!\s*(?:select|insert|update|delete|with)\s)/i

/** Tokens. They leave out what concerns the server, an account, or a constraint that one source may have alone. */
const SETS: Readonly<Record<Flavor, RegExp>> = {
  postgres: /^set (?!constraints (?!all ))|^reset |^(?!create ).* set_config \(/,
  mysql: /^set (?!(?:@@)?(?:global|persist|persist_only) |password |default role |statement )/,
  sqlite: /^pragma defer_foreign_keys [=(]/,
}
/** Tokens that may have another value in another source: a query, a call, the clock, a sequence or a snapshot. */
const COMPUTED =
  / (?:select|from|where|current_\w+|localtime(?:stamp)?|utc_\w+|value for|transaction snapshot)(?: |$)|^(?!pragma).* (?!set_config |cast )(?:[\w$\x80-\uffff]+|') \(/
/** The body of PostgreSQL's DO is a string to the lexer, so a mention in a comment counts too. */
const SETS_IN_BODY = /\bset_config\b|\bset\s+(?:local|session|role)\b/i

/** Undefined if the statement changes no setting. Assumes the engine's default rules for backslashes in strings. */
export function settingOf({ sql, parameters }: Statement, flavor: Flavor): Setting | undefined {
  if (!MAY_SET.test(sql)) return undefined

  const statements = splitStatements(sql, flavor, undefined, Infinity)
  const sets = statements.filter(({ keywords, start, end }) => {
    const isBlock = rulesOf(flavor).hasDoBlocks && keywords.startsWith('do ')
    return SETS[flavor].test(keywords) || (isBlock && SETS_IN_BODY.test(sql.slice(start, end)))
  })
  if (sets.length === 0) return undefined

  // The name or the value of a setting may be a parameter, as in `set_config($1, $2, true)`.
  const text = [sql, ...parameters.filter((each) => typeof each === 'string')].join(' ')
  const setsLockTimeout = /\block_timeout\b/i.test(text)

  const isRepeatable =
    sets.length === statements.length && sets.every(({ keywords }) => setsConstants(keywords))
  if (!isRepeatable) return { isRepeatable, confinement: UNREPEATABLE, setsLockTimeout }

  const isSerializable = /isolation.*\bserializable\b/is.test(text)
  return { isRepeatable, confinement: isSerializable ? SERIALIZABLE : undefined, setsLockTimeout }
}

function setsConstants(keywords: string): boolean {
  return /^(?:(?:re)?set|select|pragma) /.test(keywords) && !COMPUTED.test(keywords)
}
