import { type SqlSyntax, splitStatements } from '../../platform/base/index.ts'

/** Weakest first. */
export const ISOLATION_LEVELS: readonly string[] = [
  'read uncommitted',
  'read committed',
  'repeatable read',
  'serializable',
]

/** A statement that begins, configures or ends a transaction, and its position in the text. */
export interface Control {
  /** `set-session` sets the modes of later transactions. `refused` cannot be expressed with a savepoint. */
  readonly kind: 'begin' | 'commit' | 'rollback' | 'set' | 'set-session' | 'refused'
  readonly start: number
  readonly end: number
  readonly keywords: string
  readonly isolation: string | undefined
  readonly isReadOnly: boolean
}

export interface Classified {
  readonly statementCount: number
  readonly controls: readonly Control[]
}

const LEVEL = `isolation level (${ISOLATION_LEVELS.join('|')})`
const MODES = `(?:(?: ,)? (?:${LEVEL}|read only|read write|(?:not )?deferrable|with consistent snapshot))`
const NOISE = '(?: work| transaction)?'
const NO_CHAIN = '(?: and no chain)?(?: no release)?$'

type Rules = readonly (readonly [kind: Control['kind'] | 'other', pattern: RegExp])[]

const COMMON: Rules = [
  ['other', new RegExp(`^rollback${NOISE} to `)],
  ['begin', new RegExp(`^(?:begin${NOISE}|start transaction)${MODES}*$`)],
  ['commit', new RegExp(`^commit${NOISE}${NO_CHAIN}`)],
  ['rollback', new RegExp(`^rollback${NOISE}${NO_CHAIN}`)],
  ['set', new RegExp(`^set transaction${MODES}+$`)],
  ['refused', /^(?:commit|rollback|start)(?: |$)/],
]

/** The first rule that matches decides. */
const RULES: Readonly<Record<SqlSyntax, Rules>> = {
  postgres: [
    ...COMMON,
    ['commit', new RegExp(`^end${NOISE}${NO_CHAIN}`)],
    ['rollback', new RegExp(`^abort${NOISE}${NO_CHAIN}`)],
    ['set', new RegExp(`^set (?:local|session) transaction${MODES}+$`)],
    ['set-session', new RegExp(`^set session characteristics as transaction${MODES}+$`)],
    // RESET ALL removes the time limits of the transaction, and the setting by which fenbu recognises it.
    ['refused', /^(?:begin|end|abort|prepare transaction(?! as | \()|(?:discard|reset) all)(?: |$)/],
  ],
  mysql: [
    ...COMMON,
    ['set-session', new RegExp(`^set (?:local|session) transaction${MODES}+$`)],
    // The rest is the list "Statements That Cause an Implicit Commit" of both manuals, and XA itself.
    ['other', /^(?:(?:create (?:or replace )?|drop )temporary table|drop prepare|xa recover)(?: |$)/],
    ['refused', /^(?:alter|create|drop|rename|truncate|grant|revoke|install|uninstall|lock|xa)(?: |$)/],
    ['refused', /^(?:check|optimize|repair|flush|reset|cache|load index|stop|change|backup)(?: |$)/],
    ['refused', /^(?:analyze (?:local |no_write_to_binlog )?tables?|set password|set default role)(?: |$)/],
    [
      'refused',
      /^set (?:.* , )?(?:@@|(?:@@)?(?:session|local) (?:\. )?)?autocommit (?:: )?= (?!(?:0|off|false)(?: ,|$))/,
    ],
  ],
  sqlite: [
    ...COMMON,
    ['begin', /^begin (?:deferred|immediate|exclusive)(?: transaction)?$/],
    ['commit', /^end(?: transaction)?$/],
    ['refused', /^(?:begin|end)(?: |$)/],
  ],
}

/** A compound statement of MariaDB. Its conditions decide which of the following statements run. */
const COMPOUND = /^(?:begin not atomic|if|case|loop|while|repeat|for|declare)(?: |$)/

/** Most texts are one such statement, and need no parsing. */
const SINGLE_DML = /^(?:select|insert|update|delete) /i
const NO_CONTROL: Classified = { statementCount: 1, controls: [] }

/** Finds the transaction control statements of a text by their leading keywords. Savepoint statements are not among them. */
export function classify(text: string, syntax: SqlSyntax, backslashQuotes?: string): Classified {
  return isSingleDml(text) ? NO_CONTROL : classifyStatements(text, syntax, backslashQuotes)
}

export function isSingleDml(text: string): boolean {
  return SINGLE_DML.test(text) && !text.includes(';')
}

function classifyStatements(text: string, syntax: SqlSyntax, backslashQuotes?: string): Classified {
  const statements = splitStatements(text, syntax, backslashQuotes)
  const controls: Control[] = []
  // SQLite connections refuse several statements, except those in the body of a trigger.
  if (syntax === 'sqlite' && statements.length > 1) return { statementCount: statements.length, controls }
  let isInCompound = false
  for (const statement of statements) {
    const { keywords } = statement
    isInCompound ||= syntax === 'mysql' && COMPOUND.test(keywords)
    const [kind = 'other'] = RULES[syntax].find(([, pattern]) => pattern.test(keywords)) ?? []
    if (kind === 'other') continue
    controls.push({
      ...statement,
      kind: isInCompound ? 'refused' : kind,
      isolation: isolationOf(keywords),
      isReadOnly: keywords.includes(' read only'),
    })
  }
  return { statementCount: statements.length, controls }
}

function isolationOf(keywords: string): string | undefined {
  const named = ISOLATION_LEVELS.findLast((level) => keywords.includes(`isolation level ${level}`))
  return named ?? (keywords.includes('consistent snapshot') ? 'repeatable read' : undefined)
}
