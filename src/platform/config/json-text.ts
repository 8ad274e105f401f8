import { isDeepStrictEqual } from 'node:util'
import type { JSONVisitor } from 'jsonc-parser'
import { parseExactJson } from '../base/index.ts'
import { jsonBytesMax, jsonValuesMax, RAISE_HEAP } from './json-limits.ts'

/** The parser and the code that reads its result are recursive. */
const DEPTH_MAX = 1_000

/** Both count from 0. */
type Position = readonly [line: number, column: number]

/**
 * Parses JSON that may have comments and trailing commas. A key with two different values is refused. With `hasBigints`,
 * an integer that a number would change becomes a bigint. Rejects with a `SyntaxError` that gives the position but quotes
 * no value, because files hold passwords, and with a `RangeError` above a limit of `json-limits.ts`.
 */
export async function parseJsonText(
  bytes: Uint8Array,
  { hasBigints = false }: { readonly hasBigints?: boolean } = {},
): Promise<unknown> {
  if (bytes.length > jsonBytesMax())
    throw new RangeError(`it exceeds the limit of ${jsonBytesMax()} bytes; ${RAISE_HEAP}`)
  const [{ decodeText }, { visit }] = await Promise.all([import('./text.ts'), import('jsonc-parser')])
  const text = decodeText(bytes)
  if (text.trim() === '') throw new SyntaxError('the file is empty')

  // The library's own `parse` would round large integers, keep the last of two keys, and let `__proto__` set a prototype.
  const builder = new ValueBuilder()
  const visitor: JSONVisitor = {
    onObjectBegin: (_offset, _length, line, column) => builder.begin(new Map(), [line, column]),
    onArrayBegin: (_offset, _length, line, column) => builder.begin([], [line, column]),
    onObjectEnd: () => builder.end(),
    onArrayEnd: () => builder.end(),
    onObjectProperty: (key, _offset, _length, line, column) => builder.key(key, [line, column]),
    onLiteralValue(_value, offset, length) {
      // The library's strings are slices, which would keep the whole text in memory.
      const literal = text.slice(offset, offset + length)
      builder.add(hasBigints ? parseExactJson(literal, 'exact') : JSON.parse(literal))
    },
    onError(_code, offset, _length, line, column) {
      const reason =
        offset === text.length
          ? 'the file ends too early'
          : 'unexpected text; check the commas, double quotes and backslashes'
      throw invalid([line, column], reason)
    },
  }
  visit(text, visitor, { allowTrailingComma: true })
  return builder.result
}

/** An object or array whose end is still to come. */
interface Container {
  readonly members: Map<string, unknown> | unknown[]
  /** The latest key of an object, and its position. */
  key: string
  position: Position
}

class ValueBuilder {
  result: unknown
  readonly #open: Container[] = []
  readonly #valuesMax = jsonValuesMax()
  #values = 0

  begin(members: Container['members'], position: Position): void {
    if (this.#open.length === DEPTH_MAX)
      throw invalid(position, `the values are nested too deeply; the limit is ${DEPTH_MAX} levels`)
    this.#open.push({ members, key: '', position })
  }

  key(key: string, position: Position): void {
    Object.assign(this.#open.at(-1)!, { key, position })
  }

  end(): void {
    const { members } = this.#open.pop()!
    this.add(members instanceof Map ? Object.fromEntries(members) : members)
  }

  add(value: unknown): void {
    if (++this.#values > this.#valuesMax)
      throw new RangeError(`it exceeds the limit of ${this.#valuesMax} values; ${RAISE_HEAP}`)

    const parent = this.#open.at(-1)
    if (parent === undefined) {
      this.result = value
      return
    }
    const { members, key, position } = parent
    if (Array.isArray(members)) members.push(value)
    else if (!members.has(key)) members.set(key, value)
    else if (!isDeepStrictEqual(members.get(key), value))
      throw invalid(position, `the key ${JSON.stringify(key)} occurs twice with different values; remove one`)
  }
}

function invalid([line, column]: Position, reason: string): SyntaxError {
  return new SyntaxError(`line ${line + 1}, column ${column + 1}: ${reason}`)
}
