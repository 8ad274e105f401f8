/** C0 and C1 controls, line and paragraph separators, and the characters that reverse the direction of text. */
const CONTROLS = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu
const SHORT_FORMS: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/** Replaces control characters by their JSON escapes, so that a line of JSON still has the same value. */
export function escapeControls(text: string): string {
  return text.replace(
    CONTROLS,
    (control) => SHORT_FORMS[control] ?? `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** One line that any terminal can show and any database can store. PostgreSQL refuses NUL and lone surrogates. */
export function printable(text: string): string {
  // An object may have been interpolated into a message.
  const named = text.replaceAll('[object Object]', 'an object')
  return escapeControls(named.replace(/[\0\p{Cs}]/gu, '\ufffd'))
}

/** Like `printable`, but keeps line breaks and tabs, as those of a stack. */
export function printableLines(text: string): string {
  return text.replaceAll('\r\n', '\n').replace(/[^\n\t]+/g, printable)
}
