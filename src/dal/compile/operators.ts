// PostgreSQL's binary operators and casts on MySQL and SQLite, which lack some of them and give others a different meaning.
import type * as K from 'kysely'
import { ast, dalError, type EngineRules, type Node, rulesOf } from '../core/index.ts'

const { is, raw, operatorOf } = ast

/** Returns an expression with PostgreSQL's meaning, or undefined if the operation stays as it is. */
type Translate = (left: Node, right: Node) => Node | undefined

export interface Operators {
  /** The name of the engine in error messages. */
  readonly engine: string
  readonly rules: EngineRules
  readonly translations: ReadonlyMap<string, Translate>
  /** Translated operators that the engine also has, with nearly the same meaning. */
  readonly native: readonly string[]
}

/** PostgreSQL's precedence. Comparisons have 0, and operators that are not listed 1. */
const PRECEDENCE: Readonly<Record<string, number>> = { '+': 2, '-': 2, '*': 3, '/': 3, '%': 3, '^': 4 }
const COMPARISON = /^(?:[!<>=]?=|<>|[<>]|<=>|[a-z ]+)$/

/** The operators that neither engine has, with an alternative. */
const MISSING: readonly (readonly [operators: string[], advice: string])[] = [
  [['between symmetric'], 'use between twice'],
  [['~', '~*', '!~', '!~*', '^@'], 'use like or ilike, or the syntax of the engine in raw SQL'],
  [['@>', '<@', '?', '?&', '?|', '@@', '@@@', '!!', '<->'], 'use the functions of the engine in raw SQL'],
]

/** The nodes whose operands are conditions. */
const TAKES_CONDITIONS = /^(?:Where|Having|On|And|Or)Node$/

/** `^` stays a bitwise XOR: nothing tells that use from PostgreSQL's power. */
export const MYSQL_OPERATORS: Operators = operatorsOf('MySQL', rulesOf('mysql'), [], {
  '||'(left, right) {
    checkNotJson('MySQL', left, right)
    return raw`concat(${left}, ${right})`
  },
  // MySQL reads `#` as the start of a comment.
  '#': (left, right) => raw`cast((${left}) ^ (${right}) as signed)`,
  ilike: (left, right) => raw`(${folded(left)} like ${folded(right)})`,
  'not ilike': (left, right) => raw`(${folded(left)} not like ${folded(right)})`,
  'is distinct from': (left, right) => raw`(not ((${left}) <=> (${right})))`,
  'is not distinct from': (left, right) => raw`((${left}) <=> (${right}))`,
})

export const SQLITE_OPERATORS: Operators = operatorsOf(
  'SQLite',
  rulesOf('sqlite'),
  ['||', 'like', 'not like'],
  {
    '^'() {
      throw unsupported(
        'SQLite',
        'the operator ^',
        "use eb.fn('power', …), or the operator # for a bitwise XOR",
      )
    },
    '||'(left, right) {
      checkNotJson('SQLite', left, right)
      // SQLite concatenates before it adds or multiplies.
      const hasOperation = [left, right].some(
        (each) => is(each, 'BinaryOperationNode') && operatorOf(each) !== '||',
      )
      return hasOperation ? raw`(${left}) || (${right})` : undefined
    },
    '#': (left, right) => raw`(((${left}) | (${right})) - ((${left}) & (${right})))`,
    like: (left, right) => (mayEscape(right) ? raw`${left} like ${right} escape '\\'` : undefined),
    'not like': (left, right) => (mayEscape(right) ? raw`${left} not like ${right} escape '\\'` : undefined),
    ilike: (left, right) => raw`${left} glob ${globOf(right)}`,
    'not ilike': (left, right) => raw`${left} not glob ${globOf(right)}`,
  },
)

/** Undefined if the operation stays as it is. `path` leads from the root to the node. Fails with `DAL_UNSUPPORTED`. */
export function translatedOperation(
  node: K.BinaryOperationNode,
  path: readonly Node[],
  { engine, rules, translations, native }: Operators,
): Node | undefined {
  const operator = operatorOf(node) ?? ''
  const translate = translations.get(operator)
  if (!translate || (operator === '||' && rules.readsPipesAsOr && isOr(path))) return undefined
  const translated = translate(node.leftOperand, node.rightOperand)
  if (!translated) return undefined

  // A translation follows the tree. PostgreSQL follows its precedence, and may read the same query in another way.
  const isRegrouped =
    regroups(node, node.leftOperand) || regroups(node, node.rightOperand) || regroups(path.at(-2), node)
  if (!isRegrouped) return translated
  if (native.includes(operator)) return undefined
  throw unsupported(engine, `${operator} beside this operator`, 'group them with eb.parens()')
}

/** True for a `||` that can only be MySQL's OR, because it joins conditions or stands where a condition must. */
function isOr(path: readonly Node[]): boolean {
  const isPart = (each: Node): boolean => is(each, 'ParensNode') || isPipes(each)
  const at = path.findLastIndex((each) => !isPart(each))
  const operands = operandsOf(path[at + 1]!).map(ast.unwrapRaw)
  if (operands.some((each) => is(each, 'ValueNode') && typeof each.value === 'string')) return false

  const user = path[at]
  const isNegated = is(user, 'UnaryOperationNode') && operatorOf(user) === 'not'
  return operands.some(isCondition) || isNegated || TAKES_CONDITIONS.test(user?.kind ?? '')
}

function isPipes(node: Node): node is K.BinaryOperationNode {
  return is(node, 'BinaryOperationNode') && operatorOf(node) === '||'
}

/** The operands of a chain of `||`. */
function operandsOf(node: Node): Node[] {
  if (is(node, 'ParensNode')) return operandsOf(node.node)
  return isPipes(node) ? [node.leftOperand, node.rightOperand].flatMap(operandsOf) : [node]
}

/** SQLite casts to a number if it does not know the type, which turns '2026-01-15' into 2026. NULL and numbers survive that. */
export function checkSqliteCast({ dataType, expression }: K.CastNode): void {
  const type = is(dataType, 'DataTypeNode') ? dataType.dataType : ''
  if (!/^(?:date|time|json|uuid|bytea)/.test(type)) return

  const node = ast.unwrapRaw(expression)
  const isJsonNumber = (text: string): boolean => type.startsWith('json') && /^-?\d+(?:\.\d+)?$/.test(text)
  if (is(node, 'ValueNode')) {
    const { value } = node
    if (value === null || typeof value === 'number' || isJsonNumber(String(value))) return
  } else if (is(node, 'RawNode')) {
    const text = node.sqlFragments.join('?').trim()
    if (/^null$/i.test(text) || isJsonNumber(text)) return
  }
  throw unsupported('SQLite', `a cast to ${type}`, 'leave it out, or convert the value in the application')
}

/** Kysely writes nested operations without parentheses. True if PostgreSQL would then group them in another way. */
function regroups(outer: Node | undefined, inner: Node): boolean {
  if (!is(outer, 'BinaryOperationNode') || !is(inner, 'BinaryOperationNode')) return false
  const difference = precedenceOf(outer) - precedenceOf(inner)
  if (difference !== 0 || precedenceOf(outer) === 0) return difference > 0
  return outer.rightOperand === inner && operatorOf(outer) !== operatorOf(inner)
}

function precedenceOf(node: K.BinaryOperationNode): number {
  const operator = operatorOf(node) ?? '='
  return COMPARISON.test(operator) ? 0 : (PRECEDENCE[operator] ?? 1)
}

function isCondition(node: Node): boolean {
  if (is(node, 'ValueNode')) return typeof node.value === 'boolean'
  if (is(node, 'UnaryOperationNode')) return operatorOf(node) !== '-'
  return is(node, 'BinaryOperationNode')
    ? precedenceOf(node) === 0
    : is(node, 'AndNode') || is(node, 'OrNode')
}

/** PostgreSQL would merge the objects. */
function checkNotJson(engine: string, ...operands: readonly Node[]): void {
  for (const operand of operands.map(ast.unwrapRaw))
    if (is(operand, 'ValueNode') && (operand.value as object | null)?.constructor === Object)
      throw unsupported(engine, '|| on JSON', 'use the JSON functions of the engine in raw SQL')
}

/** The binary collation keeps accents apart, which MySQL's default ones do not. */
function folded(text: Node): Node {
  return raw`lower(convert(${text} using utf8mb4)) collate utf8mb4_bin`
}

/**
 * SQLite's LIKE has no escape character unless one is named. A fragment may name its own, and a pattern with a backslash before
 * an ordinary character, such as a Windows path, was not written with escapes.
 */
function mayEscape(pattern: Node): boolean {
  const node = ast.unwrapRaw(pattern)
  if (!is(node, 'ValueNode')) return !is(node, 'RawNode')
  const text = String(node.value)
  return text.includes('\\') && !text.replace(/\\[\\%_]/g, '').includes('\\')
}

/** SQLite's LIKE and `lower` fold only ASCII letters, so the pattern lists both cases of each letter. */
function globOf(pattern: Node): Node {
  const node = ast.unwrapRaw(pattern)
  if (!is(node, 'ValueNode'))
    throw unsupported('SQLite', 'ilike with a computed pattern', 'pass it as a value')
  if (node.value === null) return node
  const glob = String(node.value).replace(/\\?./gsu, (token) => {
    if (token === '%' || token === '_') return token === '%' ? '*' : '?'
    const char = [...token].at(-1)!
    const lower = char.toLowerCase()
    const isSameLetter = (each: string): boolean => [...each].length === 1 && each.toLowerCase() === lower
    const cases = [...new Set([char, lower, char.toUpperCase()])].filter(isSameLetter)
    return cases.length > 1 || '*?['.includes(char) ? `[${cases.join('')}]` : char
  })
  return { ...node, value: glob } as K.ValueNode
}

function operatorsOf(
  engine: string,
  rules: EngineRules,
  native: readonly string[],
  own: Readonly<Record<string, Translate>>,
): Operators {
  const translations = new Map(Object.entries(own))
  for (const [operators, advice] of MISSING)
    for (const operator of operators)
      translations.set(operator, () => {
        throw unsupported(engine, `PostgreSQL's operator ${operator}`, advice)
      })
  return { engine, rules, translations, native }
}

function unsupported(engine: string, what: string, advice: string): Error {
  return dalError('DAL_UNSUPPORTED', `${what} cannot be translated exactly for ${engine}; ${advice}`)
}
