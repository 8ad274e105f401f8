// Recognises credentials in text by the name in front of them. For a whole URL, use `withoutCredentials`.

export const HIDDEN = '***'

/** The words that mark a field as a secret, wherever they stand in its name. */
const WORD =
  '(?:password|passwd|passphrase|pwd|secret|token|authorization|cookie|(?:api|access|secret|private)[-_.]?key)'
const SECRET_WORD = new RegExp(WORD, 'i')
/** A name from such a word to its end. That of a form's field may end with a bracket, and one in double quotes may have spaces. */
const NAME = String.raw`${WORD}(?:[\w.\]-]|%5D){0,60}`
const QUOTED_NAME = String.raw`${WORD}[^"\\\n]{0,60}`
/** The first group of each pattern stays, and the rest is replaced. */
const SECRETS = [
  // JSON, and JSON within a JSON string.
  String.raw`(${QUOTED_NAME}"\s{0,9}:\s{0,9}")(?:[^"\\]|\\.)+`,
  String.raw`(${QUOTED_NAME}\\?"\s{0,9}:\s{0,9})-?\d[\d.e+-]*`,
  String.raw`(${QUOTED_NAME}\\"\s{0,9}:\s{0,9}\\")(?:\\\\\\.|[^\\]|\\[^"])+`,
  // Objects as JavaScript and Python print them.
  String.raw`(${NAME}'?: ?')(?:[^'\\\n]|\\.)+`,
  // XML: an element with children, and one with text.
  String.raw`(<([\w.:-]{0,100}${NAME})(?: [^<>]{0,200}[^/<>])?>)\s{0,99}<\w[^]*?(?=</\2>|(?![^]))`,
  String.raw`(<[\w.:-]{0,100}${NAME}>)(?:<!\[CDATA\[[^]*?(?:\]\]>|(?![^]))|[^<]+)`,
  // A block of YAML: the lines that are indented further than the name, and the items of a list.
  String.raw`(^([ \t]{0,40})(?:- )?[\w.-]{0,100}${NAME}:)[ \t|>+-]{0,40}(?:[\r\n]+\2(?:[ \t]|- ).*)+`,
  // A line of properties, YAML or HTTP headers.
  lineOf(String.raw`(?:${WORD}[ \t]{0,40}:|${NAME}[ \t]{0,40}=)`),
  // The same within a line, and queries. Dubbo stores a percent-encoded URL as the name of a znode.
  // MySQL's refusal of a login ends with "(using password: YES)", which is its reason.
  String.raw`(${NAME} ?= ?|(?:password|passwd|passphrase|secret): (?!(?:YES|NO)\)))(?:"[^"\n]*"|'[^'\n]*'|[^\s&"']+)`,
  String.raw`(${NAME}%3D)(?:(?!%26)[^\s/])+`,
  String.raw`(\bBearer |authorization: Basic )[\w.~+/=-]{8,}`,
  // The password of a URL.
  String.raw`(://[^\s:/@]{0,200}:)[^\s/]{1,200}(?=@)`,
  String.raw`(%3A%2F%2F[\w.-]{0,200}%3A)(?:(?!%2F)\S){1,200}(?=%40)`,
].map((pattern) => new RegExp(pattern, 'gim'))

/** `SECRET_KEY_BASE: …` in YAML. In the text of an error, such a line is more likely `TokenExpiredError: …`. */
const DATA_LINE = new RegExp(lineOf(String.raw`${NAME}[ \t]{0,40}:`), 'gim')

/** A secret's name up to the bracket that opens its value. The group has the backslashes of JSON within JSON. */
const NESTED_SECRET = new RegExp(
  String.raw`(?:${QUOTED_NAME}(\\{0,7})"|${NAME}'?)\s{0,9}(?::|=>?)\s{0,99}(?:\[Object: null prototype\] |\w{1,40}(?:\(\d+\))? )?[{[]`,
  'gi',
)

export function isSecretName(name: string): boolean {
  return SECRET_WORD.test(name)
}

/** Replaces the whole value of each name that marks a password or a token, also an object or an array. */
export function hideSecrets(text: string): string {
  return SECRETS.reduce((rest, pattern) => rest.replace(pattern, `$1${HIDDEN}`), hideNestedSecrets(text))
}

/** Like `hideSecrets`, for a text that is the application's data, and not an error. */
export function hideSecretsInData(text: string): string {
  return hideSecrets(text).replace(DATA_LINE, `$1${HIDDEN}`)
}

/** Characters at the start of a text in which `upToFirstSecret` looks for names. An error shows fewer. */
const SEARCHED_LENGTH_MAX = 200

/**
 * The start of a text, which ends with `***` where its first secret may begin. Nothing after that place is kept,
 * because the end of a password with unescaped characters is unknown.
 */
export function upToFirstSecret(text: string): string {
  const start = text.slice(0, SEARCHED_LENGTH_MAX)

  // The credentials of `scheme://user:password@host` and of `user:password@host`.
  const [beforeCredentials] = /^[^:]*:(?:\/\/)?/.exec(start) ?? []
  const hasCredentials = beforeCredentials !== undefined && text.includes('@', beforeCredentials.length)
  const kept = hasCredentials ? beforeCredentials + HIDDEN : start

  const hidden = hideSecrets(kept)
  return hidden === kept ? kept : hidden.slice(0, hidden.indexOf(HIDDEN)) + HIDDEN
}

/**
 * The filter of log records. It knows fewer formats than `hideSecrets`, but also removes what only may be a
 * secret: the user of a URL, and the word after `token:` in a sentence.
 */
export function withoutLoggedSecrets(text: string): string {
  return hideNestedSecrets(text)
    .replace(/:\/\/[^\s:/@]*:\S*@|:\/\/[^\s/@]+@/g, '://')
    .replace(
      /((?:password|passwd|pwd|secret|token|api[-_]?key)["']?\s?[=:]\s?)(?!(?:YES|NO)\))(?:"[^"]*"|'[^']*'|[^\s&;,]+)/gi,
      '$1…',
    )
    .replace(/\b(Bearer|Basic) [\w.~+/=-]{8,}/g, '$1 …')
}

/** The pattern of a line whose value follows `label`, the end of a name with its separator. */
function lineOf(label: string): string {
  return String.raw`(^[ \t]{0,40}(?:- )?[\w.-]{0,100}${label}[ \t]{0,40})\S.*`
}

function hideNestedSecrets(text: string): string {
  let shown = ''
  let shownUpTo = 0
  for (const { 0: head, 1: escapes = '', index } of text.matchAll(NESTED_SECRET)) {
    if (index < shownUpTo) continue
    const start = index + head.length
    const end = closingBracketOf(text, start, escapes.length)
    shown += text.slice(shownUpTo, start) + (end > start ? HIDDEN : '')
    shownUpTo = end
  }
  return shown + text.slice(shownUpTo)
}

/**
 * The index of the bracket that closes the one before `start`, or the end of a text that was cut before it.
 * `escapes` is the number of backslashes before a double quote that begins a string.
 */
function closingBracketOf(text: string, start: number, escapes: number): number {
  let depth = 1
  let quote: string | undefined
  let backslashes = 0

  for (let at = start; at < text.length; at++) {
    const character = text.charAt(at)
    if (quote !== undefined) {
      // Each backslash of the string's own content takes `2 * (escapes + 1)` characters.
      if (character === quote && backslashes % (2 * (escapes + 1)) === escapes) quote = undefined
    } else if ('"\'`'.includes(character)) quote = character
    else if ('{['.includes(character)) depth++
    else if ('}]'.includes(character) && --depth === 0) return at
    backslashes = character === '\\' ? backslashes + 1 : 0
  }
  return text.length
}
