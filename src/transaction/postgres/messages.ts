// What a client says in the protocol of PostgreSQL (§55.7), as texts with a character for each byte.

const EXECUTE = message('E', '\0\0\0\0\0')

/** Without a name the statement lasts until the next one. One that has the name already is closed first. */
export function parse(name: string, text: string): string {
  const bytes = Buffer.from(text).toString('latin1')
  return message('C', `S${name}\0`) + message('P', `${name}\0${bytes}\0\0\0`)
}

/** Bind and Execute, with values in ASCII. The name of the portal, formats and the limit of rows are all zeros. */
export function execute(name: string, values: readonly string[] = []): string {
  let body = `\0${name}\0${int32(values.length)}`
  for (const value of values) body += int32(value.length) + value
  return message('B', `${body}\0\0`) + EXECUTE
}

/** A statement in ASCII by the simple protocol, which the server answers at once. */
export function query(text: string): string {
  return message('Q', `${text}\0`)
}

export function bytesOf(messages: string): Uint8Array {
  return Buffer.from(messages, 'latin1')
}

/** A letter, the length of the rest in four bytes that count themselves, and the body. */
function message(type: string, body: string): string {
  return type + int32(body.length + 4) + body
}

function int32(value: number): string {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255)
}
