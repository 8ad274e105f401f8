// The trace context of an event is stored in the column `event`, as white space after the JSON text.
//
// Any other place could make a publish fail that succeeds without a trace. Another table needs privileges that the role of the
// request may lack, and PostgreSQL aborts the transaction when it refuses the insert. Another column needs an `alter table`, which
// waits for prepared branches. Every JSON parser skips white space, so the column remains valid JSON.

/** A trace context as the application's propagator writes it, such as `{ traceparent }`. */
export type TraceHeaders = Readonly<Record<string, string>>

/** The characters for a bit of 0 and of 1. */
const ZERO = ' '
const ONE = '\t'
const BYTE_BITS = 8

/** The text to append to an event: the JSON of the trace in UTF-8, with one character for each bit, the highest first. */
export function traceSuffix(trace: TraceHeaders): string {
  let suffix = ''
  for (const byte of Buffer.from(JSON.stringify(trace)))
    for (let bit = BYTE_BITS - 1; bit >= 0; bit--) suffix += (byte >> bit) & 1 ? ONE : ZERO
  return suffix
}

/** The trace in the column `event`. Undefined if it has none, or ends with other white space, as a row written by hand may. */
export function storedTraceOf(event: string): TraceHeaders | undefined {
  const suffix = event.slice(event.trimEnd().length)
  if (suffix === '') return undefined

  const bytes = Buffer.alloc(Math.ceil(suffix.length / BYTE_BITS))
  for (let at = 0; at < suffix.length; at++)
    if (suffix[at] === ONE) bytes[Math.floor(at / BYTE_BITS)]! |= 0x80 >> (at % BYTE_BITS)

  const text = bytes.toString()
  if (!text.startsWith('{"')) return undefined
  try {
    return JSON.parse(text) as TraceHeaders
  } catch {
    return undefined
  }
}
