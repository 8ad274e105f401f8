// Conservative checks of the text in `sql` fragments. This is no SQL parser: where a check cannot decide, it gives the answer
// that makes the planner fan out or refuse.
import type { RawNode } from 'kysely'
import { mapSql } from '../../platform/base/index.ts'
import {
  type ColumnRef,
  columnOf,
  eachChild,
  is,
  isWrite,
  type Node,
  nodesOf,
  operatorOf,
  raw,
  tableName,
  unwrapRaw,
} from './ast.ts'
import type { EngineRules } from './engine-rules.ts'

/** Deterministic functions of one row. Any other name may be an aggregate, a set-returning function or a write. */
const SCALAR_FUNCTIONS = new Set(
  `abs ascii btrim cast ceil ceiling char_length character_length chr coalesce concat concat_ws date date_add date_format
  date_part date_sub date_trunc datediff datetime day exp extract floor greatest hex hour if ifnull iif initcap instr json
  json_array json_array_length json_build_array json_build_object json_extract json_object json_unquote json_value
  jsonb_array_length jsonb_build_array jsonb_build_object jsonb_set json_set julianday least left length ln log lower lpad ltrim
  md5 minute mod month nullif octet_length position pow power regexp_replace repeat replace reverse right round rpad rtrim
  sign split_part sqrt strftime strpos substr substring to_char to_json to_jsonb trim trunc typeof unixepoch upper values year
  all and any as between by case else exists from in is join like not on or row select then using when where
  char decimal numeric timestamp varchar`.split(/\s+/),
)
/**
 * MySQL's further date, string, numeric and JSON functions of one row, and its keywords that a parenthesis may
 * follow. Some depend on the clock or on settings of the server, so only reads across shards accept them.
 */
const READ_FUNCTIONS = new Set(
  `adddate addtime convert_tz curdate current_date current_time current_timestamp curtime dayname dayofmonth
  dayofweek dayofyear from_days from_unixtime get_format last_day localtime localtimestamp makedate
  maketime microsecond monthname period_add period_diff quarter sec_to_time second str_to_date subdate
  subtime sysdate time time_format time_to_sec timediff timestampadd timestampdiff to_days to_seconds
  unix_timestamp utc_date utc_time utc_timestamp week weekday weekofyear yearweek
  bin bin_to_uuid bit_length convert elt export_set field find_in_set format from_base64 inet_aton
  inet_ntoa inet6_aton inet6_ntoa insert is_ipv4 is_ipv6 is_uuid isnull lcase locate make_set mid oct ord
  quote regexp_instr regexp_like regexp_substr sha sha1 sha2 soundex space strcmp substring_index to_base64
  ucase unhex uuid_to_bin weight_string
  acos asin atan atan2 bit_count conv cos cot crc32 degrees log10 log2 pi radians sin tan truncate
  json_array_append json_array_insert json_compact json_contains json_contains_path json_depth json_exists
  json_insert json_keys json_length json_merge json_merge_patch json_merge_preserve json_overlaps
  json_pretty json_query json_quote json_remove json_replace json_schema_valid
  json_schema_validation_report json_search json_storage_free json_storage_size json_type json_valid
  binary div float interval nchar of regexp rlike xor`.split(/\s+/),
)
/** Functions of one row whose result differs from call to call. */
const VOLATILE_FUNCTIONS = new Set(['now', 'rand', 'random', 'uuid', 'gen_random_uuid'])
const CURRENT_TIME = /\b(?:current_(?:timestamp|date|time)|localtime(?:stamp)?|utc_\w+)\b|'now'/i
const SESSION_VALUE = /\b(?:current_(?:user|role|schema|catalog)|session_user|next\s+value)\b|@@/i
/** The words of an expression that are no columns: date fields, the types of casts, function names and keywords. */
const NOT_COLUMNS =
  /\bextract\s*\(\s*\w+\s+from\b|\btimestamp(?:add|diff)\s*\(\s*\w+\s*,|\binterval\s+(?:-?\d+|\?)\s+(?:second|minute|hour|day|week|month|quarter|year)\b|(?:::|\bas\s)\s*\w+(?: precision| integer)?|\w+\s*\(|\b(?:and|between|case|else|end|false|is|like|not|null|or|then|true|when)\b/gi
const NAME = /"[^"]+"|`[^`]+`|(?<![\p{L}\p{N}_])[\p{L}_][\p{L}\p{N}_$]*/u
const COLUMN = new RegExp(`(?:(${NAME.source})\\.)?(${NAME.source})`, 'gu')
/** A variable, a lock, a write, a sequence of MariaDB, or a count that stays in the session. */
const NOT_PLAIN = /@(?![>@])|\b(?:update|share|insert|delete|value\s+for|sql_calc_found_rows)\b/i
const READ_ONLY_AGGREGATES = /^(?:count|sum|avg|min|max|\w+_agg|json_arrayagg|json_group_array|group_concat)$/

/** The text of a fragment without string literals and comments, with `?` for each parameter. */
export function codeOf({ sqlFragments }: RawNode): string {
  const text = sqlFragments.length === 1 ? sqlFragments[0]! : sqlFragments.join(' ? ')
  if (isDirection(text)) return text
  // Engines disagree on where a literal with a backslash, or after `#` or `$$`, ends.
  if (/[\\#]|\$\w*\$/.test(text)) return text
  return mapSql(text, 'common', (span, kind) => {
    if (kind === 'code') return span
    return kind === 'identifier' ? span.replace(/[()]/g, '') : ' '
  })
}

/** The text of an expression with its nested fragments, calls and columns, and with `?` for any other part. */
export function textWithNames(node: Node): string {
  if (is(node, 'IdentifierNode')) return node.name
  if (is(node, 'FunctionNode')) return `${node.func}(${node.arguments.map(textWithNames).join(', ')})`
  if (is(node, 'AggregateFunctionNode'))
    return `${node.func}(${node.aggregated.map(textWithNames).join(', ')})`
  if (is(node, 'RawNode')) {
    const parameters = node.parameters.map(textWithNames)
    return node.sqlFragments.map((text, at) => text + (parameters[at] ?? '')).join('')
  }

  const reference = columnOf(node)
  if (!reference) return '?'
  return reference.table === undefined ? reference.column : `${reference.table}.${reference.column}`
}

/**
 * The code of a tree, alike for the builder and for raw SQL. It has the calls, columns, operators and numbers, and commas in
 * place of most keywords. `subquery` gives the text for each SELECT of the builder within it.
 */
export function outlineOf(root: Node, subquery?: (select: Node) => string): string {
  const textOf = (node: Node): string => {
    if (is(node, 'RawNode'))
      return node.sqlFragments
        .map((text, at) => text + (node.parameters[at] ? textOf(node.parameters[at]) : ''))
        .join('')
    if (is(node, 'ValueNode')) return typeof node.value === 'number' ? String(node.value) : '?'
    if (is(node, 'OperatorNode')) return node.operator
    if (is(node, 'IdentifierNode')) return `"${node.name}"`
    if (is(node, 'TableNode')) return `"${tableName(node)}"`
    if (is(node, 'ColumnNode')) return textOf(node.column)
    if (is(node, 'ReferenceNode'))
      return `${node.table ? `${textOf(node.table)}.` : ''}${textOf(node.column)}`
    if (is(node, 'SelectQueryNode') && node !== root && subquery) return subquery(node)

    const parts: string[] = []
    eachChild(node, (child) => parts.push(textOf(child)))
    if (is(node, 'BinaryOperationNode') || is(node, 'UnaryOperationNode')) return parts.join(' ')
    if (node.kind === 'AndNode' || node.kind === 'OrNode') return parts.join(' and ')
    if (node.kind === 'WhereNode' || node.kind === 'OnNode') return `; ${parts.join('')} ;`
    if (is(node, 'FunctionNode') || is(node, 'AggregateFunctionNode')) return `${node.func}(${parts})`
    return is(node, 'SelectQueryNode') ? `(select ${parts})` : `(${parts})`
  }
  return codeOf(raw([textOf(root)]))
}

/** The index after the parenthesis that closes the one before `start`, or else the length of the code. */
export function endOfParentheses(code: string, start: number): number {
  let end = start
  for (let depth = 1; end < code.length && depth > 0; end++) {
    if (code[end] === '(') depth++
    else if (code[end] === ')') depth--
  }
  return end
}

/** The code outside all parentheses; undefined if they are unbalanced or the text cannot be split safely. */
export function topLevelCodeOf(node: RawNode): string | undefined {
  // A line comment may extend beyond the fragment, over SQL that Kysely writes.
  if (node.sqlFragments.some((text) => text.includes('--'))) return undefined

  // If `codeOf` has left literals in the text, a parenthesis may be within one. All the text then counts as outside.
  const code = codeOf(node)
  if (/[()]/.test(code) && /['#]|\$\w*\$/.test(code)) return code.replace(/[()]/g, ' ')

  let depth = 0
  let top = ''
  for (const char of code) {
    if (char === '(') depth++
    else if (char === ')' && --depth < 0) return undefined
    else if (depth === 0) top += char === ')' ? ' ' : char
  }
  return depth === 0 ? top : undefined
}

/** True if a fragment may be several expressions with commas between them. */
export function mayBeList(node: RawNode): boolean {
  return topLevelCodeOf(node)?.includes(',') ?? true
}

/**
 * True if a condition may bind more loosely than AND. Kysely puts no parentheses around a fragment, so
 * `key = 4 and a or b` also matches rows with other keys.
 */
export function bindsLooserThanAnd(node: Node, pipesAreOr: boolean): boolean {
  const check = (child: Node): boolean => bindsLooserThanAnd(child, pipesAreOr)
  if (is(node, 'OrNode')) return true
  if (is(node, 'AndNode')) return check(node.left) || check(node.right)
  if (is(node, 'UnaryOperationNode')) return check(node.operand)
  if (is(node, 'BinaryOperationNode')) {
    if (pipesAreOr && operatorOf(node) === '||') return true
    return check(node.leftOperand) || check(node.operator) || check(node.rightOperand)
  }

  if (!is(node, 'RawNode')) return false
  const top = topLevelCodeOf(node)
  if (top === undefined || /\b(?:or|xor|union)\b|;/i.test(top)) return true
  return (pipesAreOr && top.includes('||')) || node.parameters.some(check)
}

/** True if a fragment may continue the statement with a clause of its own. */
export function hasClause(node: RawNode): boolean {
  if (isDirection(codeOf(node))) return false
  const top = topLevelCodeOf(node)
  return top === undefined || /\b(?:limit|offset|fetch|union|intersect|except|having|by|over)\b|;/i.test(top)
}

/** The column that a node refers to, also if it is a fragment that holds only a name. */
export function namedColumnOf(node: Node): ColumnRef | undefined {
  const inner = unwrapRaw(node)
  if (!is(inner, 'RawNode')) return columnOf(inner)
  return /^\s*[\w."`]+\s*$/.test(codeOf(inner)) ? namesIn(inner)[0] : undefined
}

/** The words in the text of a fragment that may be columns. */
export function namesIn(node: RawNode): ColumnRef[] {
  const unquoted = (name: string): string => name.replace(/["`]/g, '')
  return [...codeOf(node).replace(NOT_COLUMNS, ' ').matchAll(COLUMN)].map(([, table, column]) => ({
    table: table && unquoted(table),
    column: unquoted(column!),
  }))
}

/** False if the code has only calls, casts, operators and numbers. */
export function mayNameColumn(code: string): boolean {
  return /[\p{L}_"`@]/u.test(code.replace(NOT_COLUMNS, ' '))
}

/** The first call in a node itself, outside raw subqueries, that may be more than a function of one row. */
export function unknownCallOf(node: Node): string | undefined {
  return callsOf(node, withoutSubqueries).find(
    (name) => !SCALAR_FUNCTIONS.has(name) && !READ_FUNCTIONS.has(name) && !VOLATILE_FUNCTIONS.has(name),
  )
}

/** The first expression in a statement that may give different results on different databases. */
export function volatileCallIn(statement: Node, use: 'read' | 'write' = 'write'): string | undefined {
  const isKnown = (name: string): boolean =>
    SCALAR_FUNCTIONS.has(name) || (use === 'read' && READ_FUNCTIONS.has(name))
  for (const node of nodesOf(statement)) {
    const call = callsOf(node).find((name) => !isKnown(name))
    const time = is(node, 'RawNode') ? CURRENT_TIME.exec(node.sqlFragments.join(' '))?.[0] : undefined
    if (call ?? time) return call ?? time
  }
  return undefined
}

/** The text with `''` for each string literal. */
export function withEmptyStrings(text: string): string {
  return mapSql(text, 'common', (span, kind) => (kind === 'string' ? "''" : span))
}

/** True if the default of a column, as SQL text, may have another value in another database. */
export function isVolatileDefault(text: string): boolean {
  // PostgreSQL prints a constant with its cast, as in `'a'::character varying(20)`, which would look like a call.
  const code = withEmptyStrings(text).replace(/::[\w ."]+(?:\([\d, ]*\))?/g, '')
  const calls = [...code.matchAll(/([\w.]+|["`])\(/g)].map(([, name]) => name!.toLowerCase())

  // The date functions of SQLite read the clock if they get no time.
  const isKnown = (name: string): boolean => SCALAR_FUNCTIONS.has(name) && !/date|time|day|epoch/.test(name)
  return (
    !calls.every(isKnown) ||
    CURRENT_TIME.test(code) ||
    SESSION_VALUE.test(code) ||
    (calls.length > 0 && /'now'/i.test(text))
  )
}

/** True for a SELECT that surely neither writes nor locks nor uses session state, so that a replica can answer it. `rules` add the engine's own functions. */
export function isPlainRead(statement: Node, rules?: EngineRules): boolean {
  const isPlainCall = (name: string): boolean =>
    SCALAR_FUNCTIONS.has(name) ||
    VOLATILE_FUNCTIONS.has(name) ||
    READ_ONLY_AGGREGATES.test(name) ||
    (rules?.hasMysqlFunctions === true && READ_FUNCTIONS.has(name))
  const isPlain = (node: Node): boolean =>
    !isWrite(node) &&
    !(is(node, 'SelectQueryNode') && node.endModifiers?.length) &&
    !(is(node, 'RawNode') && NOT_PLAIN.test(codeOf(node))) &&
    callsOf(node).every(isPlainCall)
  return is(statement, 'SelectQueryNode') && nodesOf(statement).every(isPlain)
}

/** Kysely writes sort directions as fragments, which are by far the most common ones. */
export function isDirection(text: string | undefined): boolean {
  return text === 'asc' || text === 'desc'
}

/** The functions that a node itself calls, in lower case. A quoted or interpolated name is given as its last character. */
function callsOf(node: Node, filter = (code: string): string => code): string[] {
  if (is(node, 'FunctionNode')) return [node.func.toLowerCase()]
  if (!is(node, 'RawNode') || !node.sqlFragments.some((text) => text.includes('('))) return []
  const calls = filter(codeOf(node)).matchAll(/([\p{L}\p{N}_.]+|["`?])\s*\(/gu)
  return [...calls].map(([, name]) => name!.toLowerCase())
}

/** Removes each `(select …)`: its aggregates belong to the subquery. */
function withoutSubqueries(code: string): string {
  const start = code.search(/\(\s*select\b/i)
  if (start < 0 || code.includes("'")) return code
  for (let at = start, depth = 0; at < code.length; at++) {
    if (code[at] === '(') depth++
    else if (code[at] === ')' && --depth === 0)
      return `${code.slice(0, start)} 0 ${withoutSubqueries(code.slice(at + 1))}`
  }
  return code
}
