// RabbitMQ's permissions and policies have PCRE patterns, and the broker matches with JavaScript's. A pattern is translated once, before it is
// stored, so that all members read it alike. The result is also valid PCRE, so an export still suits RabbitMQ.
import { compilePattern } from '../broker/core/index.ts'
import { invalid, unsupported } from './json.ts'

const POSIX_CLASSES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    alnum: '0-9A-Za-z',
    alpha: 'A-Za-z',
    digit: '0-9',
    lower: 'a-z',
    upper: 'A-Z',
    word: '\\w',
    xdigit: '0-9A-Fa-f',
  }),
)
const ANCHORS: Readonly<Record<string, string>> = { A: '^', z: '$', Z: '$', b: '\\b', B: '\\B' }

/** Escapes of a set of characters, and of one character. Those with `u` exist only in JavaScript. */
const SET_ESCAPE = /\\(?:[dDsSwW]|[pP]\{[\w=]+\})/y
const CHARACTER_ESCAPE =
  /\\(?:[fnrt]|0(?!\d|\\Q)|x[0-7][\da-fA-F]|c[A-Za-z]|u[\da-fA-F]{4}|u\{[\da-fA-F]+\})/y
const QUANTIFIER = /(?:[*+?]|\{\d+(?:,\d*)?\})\??/y
const SYNTAX_CHARACTER = /[$()*+./?[\\\]^{|}]/

/**
 * Returns a pattern for `compilePattern` that matches the same ASCII names. One in the common syntax is returned unchanged.
 * Throws `invalid` for a malformed pattern, and `unsupported` for syntax that has no certain equivalent.
 */
export function translatePcre(pattern: string): string {
  let translated: string
  try {
    translated = new Translation(pattern).run()
  } catch (error) {
    // A pattern that only JavaScript can read, such as `[^]`, grants nothing and does not fail the import.
    throw isJavaScriptPattern(pattern) ? unsupported((error as Error).message) : error
  }
  if (!isJavaScriptPattern(translated)) throw unsupported('it has syntax that JavaScript lacks')
  return translated
}

/** Returns the pattern that matches this text literally. */
export function quotePcre(text: string): string {
  return text.replace(new RegExp(SYNTAX_CHARACTER, 'g'), '\\$&')
}

export function isJavaScriptPattern(pattern: string): boolean {
  try {
    compilePattern(pattern)
    return true
  } catch {
    return false
  }
}

/** One member of a character class. */
interface Member {
  readonly text: string
  /** The character, if it is written as itself. */
  readonly literal?: string
  readonly isSet?: true
}

class Translation {
  readonly #pattern: string
  readonly #isCaseless: boolean
  #at = 0
  #groups = 0
  /** For each open group, the number and the name by which a backreference can refer to it. */
  readonly #open: string[][] = []
  /** The groups that must have matched. A backreference to any other fails in PCRE, but succeeds in JavaScript. */
  readonly #matched = new Set<string>()

  constructor(pattern: string) {
    this.#pattern = pattern.replace(/^(\^?)\(\?i\)/, '$1')
    this.#isCaseless = this.#pattern !== pattern
  }

  run(): string {
    if (/^[*+?]/.test(this.#pattern)) throw invalid('it starts with a quantifier')
    let result = ''
    while (this.#at < this.#pattern.length) result += this.#element()
    if (this.#open.length > 0) throw invalid('a group is not closed')
    return result
  }

  #element(): string {
    const quoted = this.#take(/\\Q(?!\\E)(.+?)(?:\\E|$)/sy)
    if (quoted) return [...quoted[1]!].map((character) => this.#literal(character)).join('')

    const quantifier = this.#take(QUANTIFIER)
    if (quantifier) return quantifier[0]
    // Versions of PCRE differ in whether `{,3}` and `{1, 3}` are quantifiers.
    this.#refuse(/\{[\s,]*\d[\d\s,]*\}/y)

    const anchor = this.#take(/\\([AzZbB])/y)
    if (anchor) return ANCHORS[anchor[1]!]!

    const reference = this.#take(/\\([1-9])(?!\d|\\Q)|\\k<(\w+)>/y)
    if (reference) {
      if (this.#matched.has(reference[1] ?? reference[2]!) && !this.#isCaseless) return reference[0]
      throw unsupported(`the backreference ${reference[0]} is not supported here`)
    }

    if (this.#take(/\[/y)) return this.#characterClass()
    if (this.#take(/\(/y)) return this.#openGroup()
    if (this.#take(/\)/y)) return this.#closeGroup()
    const operator = this.#take(/[.^$|/]|\\\//y)?.[0]
    if (operator === '|' && this.#open.length === 0) this.#matched.clear()
    if (operator) return operator

    const { text, literal } = this.#character()
    return literal === undefined ? text : this.#literal(literal)
  }

  #openGroup(): string {
    const uncaptured = this.#take(/\?(?::|<?[=!])/y)
    if (uncaptured) {
      this.#open.push([])
      return `(${uncaptured[0]}`
    }

    const name = this.#take(/\?P?<([A-Za-z_]\w*)>/y)?.[1]
    if (name === undefined) this.#refuse(/[?*].?/y, '(')
    this.#open.push([`${++this.#groups}`, ...(name === undefined ? [] : [name])])
    return name === undefined ? '(' : `(?<${name}>`
  }

  #closeGroup(): string {
    const names = this.#open.pop()
    if (names === undefined) throw invalid('a closing parenthesis has no group')
    const isOptional = /[*?{]/.test(this.#pattern.charAt(this.#at))
    if (this.#open.length === 0 && !isOptional) for (const name of names) this.#matched.add(name)
    return ')'
  }

  #characterClass(): string {
    const negation = this.#take(/\^/y) ? '^' : ''
    let members = ''
    let otherCase = ''
    // In PCRE a `]` at the start is a member. In JavaScript it ends the class, and `[^]` matches everything.
    do {
      if (this.#at >= this.#pattern.length) throw invalid('a character class is not closed')
      const first = this.#member(members === '')
      const last = !first.isSet && this.#take(/-(?=[^\]])/y) ? this.#member(false) : first
      if (last !== first && last.isSet) throw unsupported(`a range cannot end with ${last.text}`)
      members += last === first ? first.text : `${first.text}-${last.text}`
      if (this.#isCaseless && first.literal !== undefined && last.literal !== undefined)
        otherCase += otherCaseOf(first.literal, last.literal)
    } while (!this.#take(/\]/y))

    // A final hyphen would form a range with the added letters.
    if (otherCase !== '') members = members.replace(/(?<!\\)((?:\\\\)*)-$/, '$1\\-')
    return `[${negation}${members}${otherCase}]`
  }

  #member(isFirst: boolean): Member {
    const posix = this.#take(/\[([:.=])([^\]]*)\1\]/y)
    if (posix) {
      const name = this.#isCaseless ? posix[2]!.replace(/^(?:lower|upper)$/, 'alpha') : posix[2]!
      const text = posix[1] === ':' ? POSIX_CLASSES.get(name) : undefined
      if (text === undefined) throw unsupported(`${posix[0]} is not supported`)
      return { text, isSet: true }
    }

    const isEscaped = this.#pattern[this.#at] === '\\'
    const member = this.#character()
    const { literal } = member
    if (literal === undefined) return member
    const isInnerHyphen = literal === '-' && (isEscaped || !(isFirst || this.#pattern[this.#at] === ']'))
    const needsEscape = isInnerHyphen || literal === ']' || (isEscaped && SYNTAX_CHARACTER.test(literal))
    return { text: needsEscape ? `\\${literal}` : literal, literal }
  }

  /** Reads a character, or an escape that means the same inside and outside a class. */
  #character(): Member {
    if (this.#isCaseless) this.#refuse(/\\[xcupP]/y, '(?i) with ')
    const set = this.#take(SET_ESCAPE)
    if (set) return { text: set[0], isSet: true }
    const escaped = this.#take(CHARACTER_ESCAPE)
    if (escaped) return { text: escaped[0] }

    this.#refuse(/\\[A-Za-z\d]/y)
    const literal = this.#take(/\\(.)|([^\\])/suy)
    if (!literal) throw invalid('it ends with a backslash')
    const character = literal[1] ?? literal[2]!
    return { text: character, literal: character }
  }

  #literal(character: string): string {
    if (SYNTAX_CHARACTER.test(character)) return `\\${character}`
    const other = this.#isCaseless ? otherCaseOf(character, character) : ''
    return other === '' ? character : `[${character}${other}]`
  }

  #take(token: RegExp): RegExpExecArray | null {
    token.lastIndex = this.#at
    const found = token.exec(this.#pattern)
    if (found) this.#at = token.lastIndex
    return found
  }

  #refuse(token: RegExp, prefix = ''): void {
    const found = this.#take(token)
    if (found) throw unsupported(`${prefix}${found[0]} is not supported`)
  }
}

/** Returns the ASCII letters of a range, each in the other case. */
function otherCaseOf(first: string, last: string): string {
  const lower = [...'abcdefghijklmnopqrstuvwxyz']
  const isInRange = (letter: string): boolean => first <= letter && letter <= last
  const upperOfLower = lower.filter(isInRange).join('').toUpperCase()
  return upperOfLower + lower.filter((letter) => isInRange(letter.toUpperCase())).join('')
}
