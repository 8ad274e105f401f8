// PostgreSQL's binary operators on MySQL and SQLite, which lack some of them and give others a different meaning.
import type * as K from 'kysely'
import { ast, dalError, type Node } from '../core/index.ts'

const { is, raw, operatorOf } = ast

/** Returns an expression with PostgreSQL's meaning, or undefined if the operation needs no translation. */
type Translate = (left: Node, right: Node) => Node | undefined

export interface Operators {
  readonly engine: string
  readonly translations: ReadonlyMap<string, Translate>
}

/** PostgreSQL's precedence. Comparisons have 0, and operators that are not listed 1. */
const PRECEDENCE: Readonly<Record<string, number>> = { '+': 2, '-': 2, '*': 3, '/': 3, '%': 3, '^': 4 }
const COMPARISON = /^(?:[!<>=]?=|<>|[<>]|<=>|[a-z ]+)$/

/** The operators that neither engine has, with an alternative. */
const MISSING: readonly (readonly [operators: string[], advice: string])[] = [
  [['^'], "use eb.fn('power', …), or the operator # for a bitwise XOR"],
  [['between symmetric'], 'use between twice'],
  [['~', '~*', '!~', '!~*', '^@'], 'use like or ilike, or the syntax of the engine in raw SQL'],
  [['@>', '<@', '?', '?&', '?|', '@@', '@@@', '!!', '<->'], 'use the functions of the engine in raw SQL'],
]

export const MYSQL_OPERATORS: Operators = operatorsOf('MySQL', {
  '||'(left, right) {
    // Between two conditions it is MySQL's OR, and an error on PostgreSQL.
    if (isCondition(left) && isCondition(right)) return undefined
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

export const SQLITE_OPERATORS: Operators = operatorsOf('SQLite', {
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
})

/** Undefined if the engine reads the operation as PostgreSQL does. Fails with `DAL_UNSUPPORTED`. */
export function translatedOperation(
  node: K.BinaryOperationNode,
  parent: Node | undefined,
  { engine, translations }: Operators,
): Node | undefined {
  const operator = operatorOf(node) ?? ''
  const translated = translations.get(operator)?.(node.leftOperand, node.rightOperand)
  if (!translated) return undefined
  const isRegrouped =
    regroups(node, node.leftOperand) || regroups(node, node.rightOperand) || regroups(parent, node)
  if (isRegrouped)
    throw unsupported(engine, `${operator} beside this operator`, 'group them with eb.parens()')
  return translated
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
  if (is(node, 'ParensNode')) return isCondition(node.node)
  if (is(node, 'UnaryOperationNode')) return operatorOf(node) !== '-'
  if (!is(node, 'BinaryOperationNode')) return is(node, 'AndNode') || is(node, 'OrNode')
  return operatorOf(node) === '||' ? isCondition(node.leftOperand) : precedenceOf(node) === 0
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

/** SQLite's LIKE has no escape character unless one is named. A fragment may name its own. */
function mayEscape(pattern: Node): boolean {
  const node = ast.unwrapRaw(pattern)
  return is(node, 'ValueNode') ? String(node.value).includes('\\') : !is(node, 'RawNode')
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

function operatorsOf(engine: string, own: Readonly<Record<string, Translate>>): Operators {
  const translations = new Map(Object.entries(own))
  for (const [operators, advice] of MISSING)
    for (const operator of operators)
      translations.set(operator, () => {
        throw unsupported(engine, `PostgreSQL's operator ${operator}`, advice)
      })
  return { engine, translations }
}

function unsupported(engine: string, what: string, advice: string): Error {
  return dalError('DAL_UNSUPPORTED', `${what} cannot be translated exactly for ${engine}; ${advice}`)
}
