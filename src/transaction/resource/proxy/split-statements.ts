export type SqlSyntax = 'postgres' | 'mysql' | 'sqlite'

/** One statement of a text. `start` and `end` include its comments and exclude the semicolon. */
export interface Statement {
  readonly start: number
  readonly end: number
  /** Leading tokens in lower case, joined by spaces. A string or a quoted identifier is the token `'`. */
  readonly keywords: string
}

/** More than the longest transaction control statement has. `SET` and `CREATE` are read to their end. */
const TOKENS_MAX = 24

const BLANK = /[ \t-\r\ufeff]+/y
const WORD = /[a-z_\x80-\uffff][\w$\x80-\uffff]*|@+[\w$]*|\d+/iy
const DOLLAR_QUOTE = /\$(?:[a-z_\x80-\uffff][\w\x80-\uffff]*)?\$/iy
const LINE_COMMENT = {
  postgres: /--[^\n\r]*/y,
  mysql: /(?:#|--(?![!-\uffff]))[^\n]*/y,
  sqlite: /--[^\n]*/y,
}
/** MySQL and MariaDB run the content of such a comment. */
const EXECUTABLE_COMMENT = /\/\*M?!\d*/y
const QUOTES = { postgres: `'"`, mysql: `'"\``, sqlite: `'"\`[` }
/** The start of a PostgreSQL routine whose body is not quoted, and has statements of its own. */
const ATOMIC_BODY = /^create (?:or replace )?(?:function|procedure) .* begin atomic(?! end$)(?: |$)/

/**
 * Splits a text at the semicolons that are outside of comments, strings and quoted identifiers, and drops empty statements.
 * `backslashQuotes` lists the quote characters within which a backslash escapes; that depends on session settings.
 * Never throws: an unterminated string or comment extends to the end of the text.
 */
export function splitStatements(
  text: string,
  syntax: SqlSyntax,
  backslashQuotes: string,
  tokensMax: number = TOKENS_MAX,
): Statement[] {
  const lexer = new Lexer(text, syntax, backslashQuotes)
  const lastSemicolon = text.lastIndexOf(';')
  const statements: Statement[] = []
  let isInBody = false
  for (let start = 0; start < text.length; start = lexer.at) {
    const tokens: string[] = []
    let token = lexer.next()
    for (; token !== undefined && token !== ';'; token = lexer.next()) {
      if (tokens.length < tokensMax || tokens[0] === 'set' || tokens[0] === 'create') tokens.push(token)
      else if (lexer.at > lastSemicolon) lexer.at = text.length
    }
    if (tokens.length === 0) continue
    const end = token === ';' ? lexer.at - 1 : text.length
    const keywords = tokens.join(' ')
    statements.push(isInBody ? { ...statements.pop()!, end } : { start, end, keywords })
    isInBody = isInBody ? tokens[0] !== 'end' : syntax === 'postgres' && ATOMIC_BODY.test(keywords)
  }
  return statements
}

class Lexer {
  at = 0
  readonly #text: string
  readonly #syntax: SqlSyntax
  readonly #backslashQuotes: string
  #isInExecutableComment = false
  /** The last token was a PostgreSQL `E'…'` string; a string on the next line continues it. */
  #isAfterEscapeString = false

  constructor(text: string, syntax: SqlSyntax, backslashQuotes: string) {
    this.#text = text
    this.#syntax = syntax
    this.#backslashQuotes = backslashQuotes
  }

  /** Returns the next token, or undefined at the end of the text. */
  next(): string | undefined {
    while (this.#take(BLANK) ?? this.#take(LINE_COMMENT[this.#syntax]) ?? this.#skipBlockComment());
    const first = this.#text[this.at]
    if (first === undefined) return undefined
    if (this.#syntax === 'postgres' && this.#skipPostgresString(first)) return `'`
    if (QUOTES[this.#syntax].includes(first)) {
      this.#skipQuoted(first === '[' ? ']' : first, this.#backslashQuotes.includes(first))
      return `'`
    }
    return this.#take(WORD)?.toLowerCase() ?? this.#text[this.at++]
  }

  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.at
    const found = pattern.exec(this.#text)?.[0]
    if (found !== undefined) this.at += found.length
    return found
  }

  #skipBlockComment(): boolean {
    const text = this.#text
    if (this.#isInExecutableComment && text.startsWith('*/', this.at)) {
      this.#isInExecutableComment = false
      this.at += 2
      return true
    }
    if (!text.startsWith('/*', this.at)) return false
    if (this.#syntax === 'mysql' && this.#take(EXECUTABLE_COMMENT)) {
      this.#isInExecutableComment = true
      return true
    }
    this.at += 2
    // Only PostgreSQL nests comments.
    for (let depth = 1; depth > 0 && this.at < text.length; ) {
      const opens = this.#syntax === 'postgres' && text.startsWith('/*', this.at)
      const closes = text.startsWith('*/', this.at)
      depth += Number(opens) - Number(closes)
      this.at += opens || closes ? 2 : 1
    }
    return true
  }

  /** Skips an escape string or a dollar-quoted one; false if none starts here. */
  #skipPostgresString(first: string): boolean {
    const hasPrefix = (first === 'e' || first === 'E') && this.#text[this.at + 1] === `'`
    this.#isAfterEscapeString = hasPrefix || (this.#isAfterEscapeString && first === `'`)
    if (this.#isAfterEscapeString) {
      if (hasPrefix) this.at++
      this.#skipQuoted(`'`, true)
      return true
    }
    const tag = first === '$' ? this.#take(DOLLAR_QUOTE) : undefined
    if (tag === undefined) return false
    const end = this.#text.indexOf(tag, this.at)
    this.at = end < 0 ? this.#text.length : end + tag.length
    return true
  }

  /** A doubled quote reads as two adjacent strings, which end where the one string does. */
  #skipQuoted(closing: string, hasEscapes: boolean): void {
    const text = this.#text
    let at = this.at + 1
    while (at < text.length && text[at] !== closing) at += hasEscapes && text[at] === '\\' ? 2 : 1
    this.at = Math.min(at + 1, text.length)
  }
}
