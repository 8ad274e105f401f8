import { isDeepStrictEqual } from 'node:util'
import type { ValueNode } from '@humanwhocodes/momoa'
import { parseExactJson } from '../base/index.ts'

interface Position {
  readonly line: number
  readonly column: number
}

/**
 * Parses JSON that may have comments, trailing commas and a byte order mark, in UTF-8 or UTF-16. A key with two different
 * values is refused. Rejects with a `SyntaxError` that gives the position but quotes no value, because files hold passwords.
 * With `hasBigints`, an integer that a number would change becomes a bigint.
 */
export async function parseJsonText(
  bytes: Uint8Array,
  { hasBigints = false }: { readonly hasBigints?: boolean } = {},
): Promise<unknown> {
  const { parse } = await import('@humanwhocodes/momoa')
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes)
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

/** Windows PowerShell writes UTF-16 with a byte order mark. */
function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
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
