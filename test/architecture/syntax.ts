// Finds in TypeScript source what `single-implementations.test.ts` forbids. A finding is a text of the form `line: code`.
import { parseAst } from 'rolldown/parseAst'

const FUNCTIONS = ['FunctionDeclaration', 'FunctionExpression', 'ArrowFunctionExpression']
const LOOPS = ['WhileStatement', 'DoWhileStatement', 'ForStatement']
const ENGINE_NAMES = ['postgres', 'mysql', 'sqlite', 'mssql']

/** A parsed file. */
export class Syntax {
  readonly #source: string
  readonly #program

  constructor(source: string) {
    this.#source = source
    this.#program = parseAst(source, { lang: 'ts' })
  }

  /** The relative imports and re-exports, lazy ones included. Those of types vanish in compilation. */
  imports(): { target: string; isType: boolean }[] {
    return nodesOf(this.#program)
      .filter(({ source }) => /^\./.test(source?.value))
      .map(({ type, source, importKind, exportKind }) => ({
        target: source.value,
        isType: type === 'TSImportType' || importKind === 'type' || exportKind === 'type',
      }))
  }

  /** Timers of the platform, which fire before pending input is read. */
  platformTimers(): string[] {
    return this.#findings((node) => {
      if (node.type === 'CallExpression')
        return /^(globalThis\.)?set(Timeout|Interval)$|^AbortSignal\.timeout$/.test(this.#text(node.callee))
      const isTimersModule = node.type === 'ImportDeclaration' && node.source.value.startsWith('node:timers')
      return isTimersModule && node.specifiers.some(({ imported }) => imported?.name !== 'setImmediate')
    })
  }

  /** Intervals, timers whose action leads to the function that set them, and loops that sleep until something closes. */
  repeatingTimers(): string[] {
    const functions = namedFunctions(this.#program)
    const leadsTo = (action, timer): boolean => {
      const reached = new Set([action])
      for (const body of reached)
        for (const node of nodesOf(body)) {
          if (node === timer) return true
          for (const next of functions.get(referenceOf(node)) ?? []) reached.add(next)
        }
      return false
    }
    return this.#findings((node) => {
      if (LOOPS.includes(node.type))
        return (
          /closed|closing|stopped|aborted/i.test(this.#text(node.test)) &&
          /sleep\(|\.after\(/.test(this.#text(node))
        )
      if (node.type !== 'CallExpression') return false
      const callee = this.#text(node.callee)
      if (/^(globalThis\.)?setInterval$/.test(callee)) return true
      const action = /\.after$/.test(callee)
        ? node.arguments[1]
        : callee === 'setTimeout' && node.arguments[0]
      return Boolean(action) && leadsTo(action, node)
    })
  }

  /** SQLSTATEs and their classes, error names of MySQL, result codes of SQLite, and the drivers' fields for error numbers. */
  sqlErrorCodes(): string[] {
    return this.#findings((node) => {
      if (node.type === 'MemberExpression' || node.type === 'Property')
        return /^(errno|sqlState|errcode|rawCode)$/.test((node.property ?? node.key).name)
      if (node.type !== 'Literal') return false
      if (node.regex) return /^\^\(?(\?:)?(\d[\dA-Z]|ER_|SQLITE_)/.test(node.regex.pattern)
      const code = /^(\d[\dA-Z][\dP]\d\d|(HY|XA|XX|P0)\w\d\d|08|57P|(ER|SQLITE)_[A-Z_]+)$/
      return typeof node.value === 'string' && code.test(node.value)
    })
  }

  /** Regular expressions that skip the text between single quotes. */
  quotePatterns(): string[] {
    return this.#findings((node) => /'(\(\?:)?\[\^'/.test(node.regex?.pattern ?? node.value?.raw ?? ''))
  }

  /** Comparisons with the name of an SQL engine, also by `case` and by `[…].includes()`. */
  engineNameTests(): string[] {
    const isName = (node): boolean => ENGINE_NAMES.includes(node?.value)
    return this.#findings((node) => {
      if (node.type === 'BinaryExpression')
        return /^[!=]==?$/.test(node.operator) && (isName(node.left) || isName(node.right))
      if (node.type === 'SwitchCase') return isName(node.test)
      const isIncludes = node.type === 'MemberExpression' && node.property.name === 'includes'
      return isIncludes && (node.object.elements ?? []).some(isName)
    })
  }

  /** Numbers in the range of the errors of MySQL and SQL Server, except round ones. */
  sqlErrorNumbers(): number[] {
    return nodesOf(this.#program)
      .filter(
        ({ type, value }) => type === 'Literal' && Number.isInteger(value) && value > 1_000 && value < 5_000,
      )
      .map(({ value }) => value)
      .filter((value) => value % 100 !== 0 && value % 1_024 !== 0)
  }

  #findings(isFinding): string[] {
    return nodesOf(this.#program)
      .filter(isFinding)
      .map(
        (node) =>
          `${this.#source.slice(0, node.start).split('\n').length}: ${this.#text(node).split('\n')[0]}`,
      )
  }

  #text(node): string {
    return node ? this.#source.slice(node.start, node.end) : ''
  }
}

function nodesOf(node, found = []) {
  if (typeof node.type === 'string') found.push(node)
  for (const child of Object.values(node))
    if (typeof child === 'object' && child !== null) nodesOf(child, found)
  return found
}

/** The functions of a file, by the name that `referenceOf` gives to a use of them. */
function namedFunctions(program): Map<string, object[]> {
  const functions = new Map()
  for (const node of nodesOf(program)) {
    const body = node.type === 'FunctionDeclaration' ? node : (node.init ?? node.value)
    if (!FUNCTIONS.includes(body?.type)) continue
    const name = node.id?.name ?? `this.${node.key?.name}`
    functions.set(name, [...(functions.get(name) ?? []), body.body])
  }
  return functions
}

function referenceOf(node): string | undefined {
  if (node.type === 'MemberExpression' && node.object.type === 'ThisExpression')
    return `this.${node.property.name}`
  return node.type === 'Identifier' ? node.name : undefined
}
