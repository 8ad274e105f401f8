import { isDeepStrictEqual } from 'node:util'
import { getHeapStatistics } from 'node:v8'
import type { ValueNode } from '@humanwhocodes/momoa'
import { parseExactJson } from '../base/index.ts'
import { compactJson } from './compact-json.ts'

/** `JSON.parse` accepts a nesting at which the code that reads its result would overflow the stack. */
const PLAIN_DEPTH_MAX = 100
/** Heap for each value of a file, in bytes: what a server needs to import it as definitions, and what a syntax tree needs. */
const LOAD_BYTES_PER_VALUE = 500
const TREE_BYTES_PER_VALUE = 700

interface Position {
  readonly line: number
  readonly column: number
}

/**
 * Parses JSON that may have comments, trailing commas and a byte order mark, in UTF-8 or UTF-16. A key with two different
 * values is refused. Rejects with a `SyntaxError` that gives the position but quotes no value, because files hold passwords.
 * With `hasBigints`, an integer that a number would change becomes a bigint. Rejects with a `RangeError`, before it parses
 * anything, if the content exceeds `JSON_BYTES_MAX` or what the heap can hold.
 */
export async function parseJsonText(
  bytes: Uint8Array,
  { hasBigints = false }: { readonly hasBigints?: boolean } = {},
): Promise<unknown> {
  const { decodeText } = await import('./text.ts')
  const utf8 = Buffer.from(decodeText(bytes))
  const { bytes: compact, keys, values, depth } = compactJson(utf8)
  const heapBytes = getHeapStatistics().heap_size_limit
  const valuesMax = Math.floor(heapBytes / LOAD_BYTES_PER_VALUE)
  if (values > valuesMax)
    throw new RangeError(
      `its ${values} values exceed the limit of ${valuesMax} for this process's heap; raise it with NODE_OPTIONS=--max-old-space-size=MiB`,
    )

  const value = depth > PLAIN_DEPTH_MAX ? undefined : parsePlain(compact, hasBigints)
  if (value !== undefined && keysIn(value) === keys) return value

  // Only a syntax tree tells where an error is, and whether a repeated key has the same value.
  if (values * TREE_BYTES_PER_VALUE + utf8.length > getHeapStatistics().total_available_size)
    throw new SyntaxError(
      'the file is incomplete, has a syntax error or repeats a key, and is too large to find the place; check it with a tool such as jq',
    )
  return await parseTree(utf8.toString(), hasBigints)
}

/** Returns undefined unless the bytes are valid JSON and valid UTF-8. */
function parsePlain(bytes: Uint8Array, hasBigints: boolean): unknown {
  try {
    const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes)
    if (text.includes('\ufffd')) return undefined
    return hasBigints ? parseExactJson(text, 'exact') : JSON.parse(text)
  } catch {
    return undefined
  }
}

function keysIn(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0
  const inner = Object.values(value)
  return inner.reduce((sum: number, one) => sum + keysIn(one), Array.isArray(value) ? 0 : inner.length)
}

async function parseTree(text: string, hasBigints: boolean): Promise<unknown> {
  const { parse } = await import('@humanwhocodes/momoa')
  if (text.trim() === '') throw new SyntaxError('the file is empty')
  if (text.includes('\0'))
    throw new SyntaxError('the file is binary, or UTF-16 without a byte order mark; save it as UTF-8')
  let root: ValueNode
  try {
    root = parse(text, { mode: 'jsonc', allowTrailingCommas: true }).body
  } catch (error) {
    if (error instanceof RangeError) throw new SyntaxError('the values are nested too deeply')
    if (/end of input/.test((error as Error).message)) throw new SyntaxError('the file ends too early')
    throw invalid(error as Position, 'unexpected text; check the commas, double quotes and backslashes')
  }
  return valueOfNode(root, hasBigints ? text : undefined)
}

/** With `source`, numbers are read exactly from it. */
function valueOfNode(node: ValueNode, source?: string): unknown {
  if (node.type === 'Number' && source !== undefined)
    return parseExactJson(source.slice(node.loc.start.offset, node.loc.end.offset), 'exact')
  if (node.type === 'String' && node.value.includes('\ufffd'))
    throw invalid(node.loc.start, 'the string is not valid UTF-8; save the file as UTF-8')
  if (node.type === 'Array') return node.elements.map(({ value }) => valueOfNode(value, source))
  if (node.type !== 'Object') return 'value' in node ? node.value : null
  const entries = new Map<unknown, unknown>()
  for (const { name, value, loc } of node.members) {
    const key = valueOfNode(name as ValueNode)
    const given = valueOfNode(value, source)
    if (entries.has(key) && !isDeepStrictEqual(entries.get(key), given))
      throw invalid(
        loc.start,
        `the key ${JSON.stringify(key)} occurs twice with different values; remove one`,
      )
    entries.set(key, given)
  }
  return Object.fromEntries(entries)
}

function invalid({ line, column }: Position, reason: string): SyntaxError {
  return new SyntaxError(`line ${line}, column ${column}: ${reason}`)
}
