import { assert, inlineParameters } from '../../../platform/base/index.ts'

/** The backslash is written as a number, because some client encodings can take it for the second byte of a character. */
const ESCAPES: Readonly<Record<string, string>> = { "'": "''", '\\': '\\134', '\0': '\\000' }

/** Replaces the parameters of one of fenbu's statements by their values, since a message with several statements takes none. */
export function postgresStatement(text: string, values: readonly unknown[] = []): string {
  return inlineParameters(text, 'postgres', values, postgresLiteral)
}

/** A string becomes an escape string, which does not depend on `standard_conforming_strings`. */
export function postgresLiteral(value: unknown): string {
  if (typeof value === 'string') return `E'${value.replace(/['\\\0]/g, (found) => ESCAPES[found] ?? found)}'`
  assert(value === null || typeof value !== 'object', 'a value is a text, a number, a boolean or null')
  return String(value)
}
