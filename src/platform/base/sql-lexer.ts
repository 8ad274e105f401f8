// The one place that knows where the strings, quoted identifiers and comments of SQL begin and end. It never throws.

export type SqlSyntax = 'postgres' | 'mysql' | 'sqlite'

/** `common` is for text whose engine is not known. It has the quotes `'`, `"` and `` ` ``, and the comments of the standard. */
type Syntax = SqlSyntax | 'common'

/** `identifier` is a quoted one. `code` is everything between the other kinds. */
export type SqlSpanKind = 'code' | 'string' | 'identifier' | 'comment'

export interface SqlSpan {
  readonly kind: SqlSpanKind
  readonly start: number
  readonly end: number
  /** False if the text ends within the string, identifier or block comment. */
  readonly isClosed: boolean
}

/**
 * The values of `backslashQuotes` that the settings of a session can give, the default first. Each lists the quote characters
 * within which a backslash escapes.
 */
export const BACKSLASH_QUOTES: Readonly<Record<Syntax, readonly [usual: string, ...others: string[]]>> = {
  // With `standard_conforming_strings` on and off.
  postgres: ['', `'`],
  // The default `sql_mode`, ANSI_QUOTES and NO_BACKSLASH_ESCAPES.
  mysql: [`'"`, `'`, ''],
  sqlite: [''],
  common: [''],
}

/** Finds the start of the next span that is not code. A line comment is matched whole. */
const OPENINGS: Readonly<Record<Syntax, RegExp>> = {
  // `E'` and `$tag$` open a string only at the start of a word: `select 1 as a$$` has none.
  postgres:
    /['"]|--[^\n\r]*|\/\*|(?=e'|\$)(?<![a-z_\x80-\uffff][\d$]*)(?:e'|\$(?:[a-z_\x80-\uffff][\w\x80-\uffff]*)?\$)/gi,
  // `1--1` is a subtraction. The server runs the content of `/*! … */`, so only its two ends are comments.
  mysql: /['"`]|(?:#|--(?![!-\uffff]))[^\n]*|\/\*(?:M?!\d*)?|\*\//g,
  sqlite: /['"`[]|--[^\n]*|\/\*/g,
  common: /['"`]|--[^\n\r]*|\/\*/g,
}

/** Divides a text into spans, without gaps. An unclosed string or comment extends to the end of the text. */
export function sqlSpans(
  text: string,
  syntax: Syntax,
  backslashQuotes: string = BACKSLASH_QUOTES[syntax][0],
): SqlSpan[] {
  const openings = OPENINGS[syntax]
  const spans: SqlSpan[] = []
  let at = 0
  let isInExecutableComment = false
  let isAfterEscapeString = false

  openings.lastIndex = 0
  for (let found = openings.exec(text); found; found = openings.exec(text)) {
    const { 0: opening, index: start } = found
    if (opening === '*/' && !isInExecutableComment) {
      // In `2*/* comment */3` the slash belongs to the comment.
      openings.lastIndex = start + 1
      continue
    }
    if (start > at) spans.push({ kind: 'code', start: at, end: start, isClosed: true })

    // PostgreSQL continues `E'…'` with a plain string on the next line, in which backslashes then escape too.
    isAfterEscapeString &&= text.slice(at, start).trim() === ''
    const kind = kindOf(opening, syntax)
    if (kind !== 'comment') isAfterEscapeString = opening === `'` ? isAfterEscapeString : /^e/i.test(opening)
    if (opening === '*/') isInExecutableComment = false
    else if (opening !== '/*' && opening.startsWith('/*')) isInExecutableComment = true

    const hasEscapes = isAfterEscapeString || backslashQuotes.includes(opening)
    const end = endOf(text, opening, start + opening.length, syntax, hasEscapes)
    at = end ?? text.length
    spans.push({ kind, start, end: at, isClosed: end !== undefined })
    openings.lastIndex = at
  }

  if (at < text.length) spans.push({ kind: 'code', start: at, end: text.length, isClosed: true })
  return spans
}

/** Replaces each span by the result of `map`. An unclosed span is passed as code, so that it hides nothing from a check. */
export function mapSql(
  text: string,
  syntax: Syntax,
  map: (span: string, kind: SqlSpanKind) => string,
): string {
  let mapped = ''
  for (const { kind, start, end, isClosed } of sqlSpans(text, syntax))
    mapped += map(text.slice(start, end), isClosed ? kind : 'code')
  return mapped
}

/** Like `String.replace`, outside of strings, quoted identifiers and comments. */
export function replaceInSql(
  text: string,
  syntax: Syntax,
  pattern: RegExp,
  replace: (found: string, ...groups: string[]) => string,
): string {
  return mapSql(text, syntax, (span, kind) => (kind === 'code' ? span.replace(pattern, replace) : span))
}

/** Replaces `$1`, `$2` and so on by the literals of their values. */
export function inlineParameters(
  text: string,
  syntax: SqlSyntax,
  values: readonly unknown[],
  literalOf: (value: unknown) => string,
): string {
  if (values.length === 0) return text
  return replaceInSql(text, syntax, /\$\d+/g, (found) => literalOf(values[Number(found.slice(1)) - 1]))
}

function kindOf(opening: string, syntax: Syntax): SqlSpanKind {
  if ('-#/*'.includes(opening.charAt(0))) return 'comment'
  if (opening === '"') return syntax === 'mysql' ? 'string' : 'identifier'
  return opening === '`' || opening === '[' ? 'identifier' : 'string'
}

/** The position after the span whose content begins at `from`, or undefined if it is not closed. */
function endOf(
  text: string,
  opening: string,
  from: number,
  syntax: Syntax,
  hasEscapes: boolean,
): number | undefined {
  if (opening === '/*')
    return syntax === 'postgres' ? endOfNestedComment(text, from) : after(text, '*/', from)
  if (kindOf(opening, syntax) === 'comment') return from
  if (opening === '[') return after(text, ']', from)
  if (opening.startsWith('$')) return after(text, opening, from)
  return endOfQuoted(text, opening.slice(-1), from, hasEscapes)
}

function after(text: string, closing: string, from: number): number | undefined {
  const at = text.indexOf(closing, from)
  return at < 0 ? undefined : at + closing.length
}

function endOfNestedComment(text: string, from: number): number | undefined {
  let depth = 1
  for (let at = from; at < text.length; at++) {
    if (text.startsWith('/*', at)) depth++
    else if (text.startsWith('*/', at)) depth--
    else continue
    at++
    if (depth === 0) return at + 1
  }
  return undefined
}

/** A doubled quote stands for the quote itself. */
function endOfQuoted(text: string, quote: string, from: number, hasEscapes: boolean): number | undefined {
  for (let at = from; at < text.length; at++) {
    if (hasEscapes && text[at] === '\\') at++
    else if (text[at] === quote && text[++at] !== quote) return at
  }
  return undefined
}
