import { stringifyJson } from '../../base/index.ts'

/** How the body of a message becomes bytes, and a value again. */
export interface MessageCodec {
  /** Stamped on every message, such as `application/json`. */
  readonly contentType: string
  /** May throw: then the message is not sent. */
  encode(value: unknown): Uint8Array
  /** May throw: then the message goes to the dead letters. The bytes are the codec's to keep. */
  decode(bytes: Uint8Array): unknown
}

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true })

/** What messages are written in unless an option says otherwise. */
export const jsonCodec: MessageCodec = {
  contentType: 'application/json',
  encode(value) {
    const text = stringifyJson(value)
    if (text === undefined) throw new TypeError(`JSON has no ${typeof value}`)
    return encoder.encode(text)
  },
  decode: (bytes) => JSON.parse(decoder.decode(bytes)),
}
