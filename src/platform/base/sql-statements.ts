import { type SqlSyntax, sqlSpans } from './sql-lexer.ts'

/** One statement of a text. `start` and `end` include its comments and exclude the semicolon. */
export interface SqlStatement {
  readonly start: number
  readonly end: number
  /** Leading tokens in lower case, joined by spaces. A string or a quoted identifier is the token `'`. */
  readonly keywords: string
}

/** More than the longest transaction control statement has. `SET` and `CREATE` are read to their end. */
const TOKENS_MAX = 24

/** A word, a variable, a number, or any other character that is not blank. */
const TOKEN = /[a-z_\x80-\ufefe\uff00-\uffff][\w$\x80-\uffff]*|@+[\w$]*|\d+|[^ \t-\r\ufeff]/gi
/** The start of a PostgreSQL routine whose body is not quoted, and has statements of its own. */
const ATOMIC_BODY = /^create (?:or replace )?(?:function|procedure) .* begin atomic(?! end$)(?: |$)/

/**
 * Splits a text at the semicolons that are outside of comments, strings and quoted identifiers, and drops empty statements.
 * `backslashQuotes` is one of `BACKSLASH_QUOTES`.
 */
export function splitStatements(
  text: string,
  syntax: SqlSyntax,
  backslashQuotes?: string,
  tokensMax: number = TOKENS_MAX,
): SqlStatement[] {
  const statements: SqlStatement[] = []
  let start = 0
  let tokens: string[] = []
  let isInBody = false

  const needsTokens = (): boolean =>
    tokens.length < tokensMax || tokens[0] === 'set' || tokens[0] === 'create'
  const readCode = (code: string): void => {
    TOKEN.lastIndex = 0
    for (let found = TOKEN.exec(code); found && needsTokens(); found = TOKEN.exec(code))
      tokens.push(found[0].toLowerCase())
  }
  const endStatement = (end: number): void => {
    if (tokens.length > 0) {
      const keywords = tokens.join(' ')
      statements.push(isInBody ? { ...statements.pop()!, end } : { start, end, keywords })
      isInBody = isInBody ? tokens[0] !== 'end' : syntax === 'postgres' && ATOMIC_BODY.test(keywords)
    }
    start = end + 1
    tokens = []
  }

  for (const span of sqlSpans(text, syntax, backslashQuotes)) {
    if (span.kind === 'code') {
      let at = span.start
      for (const code of text.slice(span.start, span.end).split(';')) {
        readCode(code)
        at += code.length
        if (at < span.end) endStatement(at++)
      }
    } else if (span.kind !== 'comment' && needsTokens()) tokens.push(`'`)
  }
  endStatement(text.length)
  return statements
}
