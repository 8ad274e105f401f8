import { isFenbuError, propertyOf } from './error.ts'
import { builtInTypeOf } from './opaque.ts'
import { printable } from './printable.ts'
import { withoutQuotedValues } from './quoted-values.ts'
import { hideSecrets, withoutLoggedSecrets } from './secrets.ts'

/** Longest description, in UTF-16 units. */
const LENGTH_MAX = 2_000
/** Longest description in a header or a row. */
export const STORED_ERROR_LENGTH_MAX = 1_000
/** Most errors that are examined. A getter can produce an endless chain of causes. */
const ERRORS_MAX = 64
/** Most errors that are shown, and most members of one `AggregateError`. */
const REASONS_MAX = 10
const MEMBERS_MAX = 5
/** Longest part of a message that is examined. It bounds the search for secrets. */
const EXAMINED_LENGTH_MAX = 4 * LENGTH_MAX
/** The fields that are shown of an object without a message. Any other may hold credentials. */
const SHOWN_FIELD = /^(?:name|type|(?:err_?|error_?|status)?(?:code|msg|text)|errno|status|reason|error)$/i
const FIELDS_MAX = 10

const CAUSED_BY = '; caused by '
const AND = '; and '
const CUT = '...'
/** The share of a shortened text that comes from its beginning. */
const BEGINNING_SHARE = 0.6

/** One error of a description, with the words that connect it to the previous one. */
interface Reason {
  readonly link: string
  readonly text: string
}

/**
 * Describes any thrown value to an operator, with its causes and the members of an `AggregateError`. The result
 * is one printable line without credentials and quoted values. Never throws. Do not send it to a remote caller.
 */
export function describeError(error: unknown, lengthMax: number = LENGTH_MAX): string {
  return joined(loggedReasonsOf(error), lengthMax)
}

/** Like `describeError`, with the values that the messages quote. It is for a text that is stored beside those values. */
export function describeErrorWithValues(error: unknown, lengthMax: number): string {
  return joined(reasonsOf(error), lengthMax)
}

/** Like `describeErrorWithValues`, without the name or the code in front of the first message. */
export function describeProblem(error: unknown): string {
  const message = textProperty(error, 'message')
  const unnamed = message === '' ? error : { message, errors: membersOf(error), cause: causeOf(error) }
  return joined(reasonsOf(unnamed, isFenbuError(error)), LENGTH_MAX)
}

/** The part of the description that follows the error's own text. Empty if there is none. */
export function describeCauses(error: unknown, lengthMax: number = LENGTH_MAX): string {
  return joined(loggedReasonsOf(error).slice(1), lengthMax)
}

/** The first members of an `AggregateError` of any realm or library, and a text that counts the others. */
export function membersOf(error: unknown): readonly unknown[] {
  try {
    const members = propertyOf(error, 'errors')
    if (!Array.isArray(members)) return []
    const others = members.length - MEMBERS_MAX
    return others > 1 ? [...members.slice(0, MEMBERS_MAX), `${others} more`] : [...members]
  } catch {
    return []
  }
}

function loggedReasonsOf(error: unknown): readonly Reason[] {
  return reasonsOf(error, undefined, (text) => withoutQuotedValues(text, error))
}

/** The error and all that have led to it, outermost first, without those that an earlier one quotes. */
export function reasonsOf(
  error: unknown,
  isOwn: boolean = propertyOf(error, 'name') === 'FenbuError',
  filter: (text: string) => string = (text) => text,
): readonly Reason[] {
  const reasons: Reason[] = []
  const seen = new Set<unknown>()

  const visit = (each: unknown, link: string, outerText: string): void => {
    if (seen.has(each) || seen.size === ERRORS_MAX) return
    seen.add(each)

    const isCause = seen.size > 1
    const text = examinedPartOf(filter(ownTextOf(each, isCause)), EXAMINED_LENGTH_MAX)
    const message = filter(textProperty(each, 'message'))
    const members = membersOf(each)
    // Node's error for a host whose addresses have all failed says nothing beyond its members.
    const isOnlyList = message === '' && members.length > 0
    // An HTTP client repeats the message of its cause, but not the code. fenbu's messages quote what matters.
    const addsCode = !isOwn && !outerText.includes(textProperty(each, 'code'))
    const isQuoted = isCause && outerText.includes(message || text) && !addsCode
    const isShown = !isOnlyList && !isQuoted
    if (isShown) {
      // The application has not chosen to show a cause, so that must pass the filter of the log too.
      reasons.push({ link, text: printable(hideSecrets(isCause ? withoutLoggedSecrets(text) : text)) })
    }

    // A quotation further on in the text may be cut off.
    const quoting = isShown ? text.slice(0, STORED_ERROR_LENGTH_MAX / 2) : outerText
    const before = reasons.length
    for (const member of members) visit(member, reasons.length === before ? CAUSED_BY : AND, quoting)
    const cause = causeOf(each)
    if (cause !== undefined && cause !== null) visit(cause, CAUSED_BY, quoting)
  }
  visit(error, '', '')

  if (reasons.length === 0) return [{ link: '', text: 'an error without a message' }]
  if (reasons.length <= REASONS_MAX) return reasons
  // The innermost causes usually say most.
  const half = REASONS_MAX / 2
  return [...reasons.slice(0, half), { link: CAUSED_BY, text: CUT }, ...reasons.slice(-half)]
}

/** An `ErrorEvent` and the rejections of some libraries hold their reason in `error`. */
function causeOf(error: unknown): unknown {
  const wrapped = propertyOf(error, 'error')
  return propertyOf(error, 'cause') ?? (textProperty(wrapped, 'message') === '' ? undefined : wrapped)
}

/** The text of one error. The code of a cause is added unless its message has it. */
function ownTextOf(error: unknown, isCause: boolean): string {
  const message = textProperty(error, 'message')
  const code = textProperty(error, 'code')
  const kind = code || textProperty(error, 'name')

  let text = isFenbuError(error) ? undefined : conversionOf(error)
  if (text === undefined && message !== '') text = kind === '' ? message : `${kind}: ${message}`
  text ??= fieldsOf(error)

  const needsCode = (isCause || message === '') && !text.includes(code)
  return needsCode ? `${text} (${code})` : text
}

/** `String(value)`. Undefined if that fails, or only names the type. */
function conversionOf(value: unknown): string | undefined {
  try {
    if (typeof value === 'function') return `the function ${value.name}`
    const text = String(value)
    return text === `[object ${builtInTypeOf(Object(value))}]` ? undefined : text || 'an empty value'
  } catch {
    return undefined
  }
}

function fieldsOf(object: unknown): string {
  try {
    // A `Response` has its status in a getter of its class.
    const inherited = textProperty(object, 'status') === '' ? [] : ['status']
    const names = [...new Set([...inherited, ...Object.keys(Object(object))])]
    const fields = names.slice(0, FIELDS_MAX).map((name) => {
      const value = SHOWN_FIELD.test(name) ? textProperty(object, name) : ''
      return value === '' ? name : `${name}: ${value}`
    })
    return fields.length === 0 ? 'an object without a message' : `{ ${fields.join(', ')} }`
  } catch {
    return 'a value that cannot be printed'
  }
}

/** Empty unless the property is a string or a number. */
function textProperty(value: unknown, name: string): string {
  const property = propertyOf(value, name)
  return typeof property === 'string' || typeof property === 'number' ? String(property) : ''
}

/** Cuts the longest texts to the same length, so that a long message does not displace its causes. */
function joined(reasons: readonly Reason[], lengthMax: number): string {
  let room = reasons.slice(1).reduce((left, { link }) => left - link.length, lengthMax)
  let share = room
  const lengths = reasons.map(({ text }) => text.length).sort((one, other) => one - other)
  for (const [at, length] of lengths.entries()) {
    share = Math.floor(room / (lengths.length - at))
    if (length > share) break
    room -= length
  }

  return reasons.map(({ link, text }, at) => (at === 0 ? '' : link) + shortened(text, share)).join('')
}

/** Keeps the beginning and the end of a text, because some libraries print their input first and the reason last. */
export function shortened(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text

  const [beginning, end] = endsOf(text, lengthMax)
  return beginning + CUT + end
}

/** Like `shortened`, before secrets are hidden. It also drops the word in which the end begins, which may be the rest of one. */
export function examinedPartOf(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text

  const [beginning, end] = endsOf(text, lengthMax)
  return beginning + CUT + end.replace(/^[!-~]+/, '')
}

function endsOf(text: string, lengthMax: number): readonly [beginning: string, end: string] {
  const kept = Math.max(0, lengthMax - CUT.length)
  const endLength = Math.floor(kept * (1 - BEGINNING_SHARE))
  return [
    text.slice(0, kept - endLength).replace(/\p{Cs}$/u, ''),
    text.slice(text.length - endLength).replace(/^\p{Cs}/u, ''),
  ]
}
