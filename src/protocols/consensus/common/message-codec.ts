import { FenbuError } from '../../../platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { consensusError } from '../errors.ts'
import type { Entry, Message } from '../replicated-log.ts'
import { readEntries, writeEntries } from './entry-list.ts'

// Wire format of a message: u8 version, u8 code, then the fields listed in the protocol's table. The upper two bits of
// the version identify the protocol (0 Raft, 1 ZAB, 2 Multi-Paxos), so that none reads the messages of another.

/** Wire encoding of one type of field. */
export interface FieldCodec<Value> {
  write(writer: ByteWriter, value: Value): void
  read(reader: ByteReader): Value
}

/** The field types that every protocol uses. */
export interface CommonFields {
  /** LEB128, below 2^53. */
  readonly counter: number
  /** One byte, 0 or 1. */
  readonly flag: boolean
  /** `entry-list.ts`; the rest of the message. */
  readonly entries: readonly Entry[]
}

/** One row of a protocol's table of messages. */
export interface MessageSpec<FieldType extends string = string> {
  readonly code: number
  /** Set if the message reports durable state. It is sent only after the write has completed. */
  readonly claim?: 'durable'
  /** In wire order. */
  readonly fields: Readonly<Record<string, FieldType>>
}

/** The message that a row describes. `Values` maps each field type to the type of its values. */
export type MessageFrom<Type, Spec extends MessageSpec, Values> = { readonly type: Type } & (Spec extends {
  readonly claim: 'durable'
}
  ? { readonly claim: 'durable' }
  : unknown) & { readonly [Name in keyof Spec['fields']]: Values[Spec['fields'][Name] & keyof Values] }

export interface MessageFormat<M extends Message> {
  /** Name of the protocol, for errors. */
  readonly protocol: string
  readonly version: number
  readonly messages: Readonly<Record<M['type'], MessageSpec>>
  /** Codecs of the field types beyond `CommonFields`. */
  readonly fields: Readonly<Record<string, FieldCodec<unknown>>>
  /** Returns the reason why a message is impossible, or undefined if it is valid. */
  readonly problem: (message: M) => string | undefined
}

interface CompiledMessage {
  readonly type: string
  readonly code: number
  readonly claim: 'durable' | undefined
  readonly fields: readonly (readonly [string, FieldCodec<unknown>])[]
}

const COMMON_FIELDS: { readonly [Type in keyof CommonFields]: FieldCodec<CommonFields[Type]> } = {
  counter: { write: (writer, value) => writer.varint(value), read: (reader) => reader.varint() },
  flag: { write: (writer, value) => writer.boolean(value), read: (reader) => reader.boolean() },
  entries: { write: writeEntries, read: readEntries },
}

/** Encodes and decodes the messages of one protocol, as its table describes them. */
export class TableCodec<M extends Message> {
  readonly #format: MessageFormat<M>
  readonly #byType = new Map<string, CompiledMessage>()
  readonly #byCode = new Map<number, CompiledMessage>()

  constructor(format: MessageFormat<M>) {
    this.#format = format
    const codecs: MessageFormat<M>['fields'] = { ...COMMON_FIELDS, ...format.fields }
    for (const [type, { code, claim, fields }] of Object.entries<MessageSpec>(format.messages)) {
      const coded = Object.entries(fields).map(([name, field]) => [name, codecs[field]!] as const)
      const compiled = { type, code, claim, fields: coded }
      this.#byType.set(type, compiled)
      this.#byCode.set(code, compiled)
    }
  }

  /** Resets `writer` and returns a view of its buffer. */
  encode(message: M, writer: ByteWriter = new ByteWriter()): Uint8Array {
    const { code, fields } = this.#byType.get(message.type)!
    writer.reset()
    writer.uint8(this.#format.version)
    writer.uint8(code)
    for (const [name, codec] of fields) codec.write(writer, message[name as keyof M])
    return writer.view()
  }

  /**
   * Throws `CONSENSUS_MESSAGE_INVALID` for malformed bytes and impossible field values. Entries keep a view of `bytes`,
   * so the caller must not modify them afterwards.
   */
  decode(bytes: Uint8Array): M {
    const message = this.#read(bytes)
    const problem = this.#format.problem(message)
    if (problem) throw invalid(`${message.type} with ${problem}`)
    return message
  }

  #read(bytes: Uint8Array): M {
    const { protocol, version: expected } = this.#format
    const reader = new ByteReader(bytes)
    try {
      const version = reader.uint8()
      if (version !== expected)
        throw invalid(
          `a ${protocol} message has version ${version}, but this build reads version ${expected}`,
        )
      const code = reader.uint8()
      const spec = this.#byCode.get(code)
      if (!spec) throw invalid(`a ${protocol} message has the unknown code ${code}`)
      const message: Record<string, unknown> = { type: spec.type }
      if (spec.claim) message['claim'] = spec.claim
      for (const [name, codec] of spec.fields) message[name] = codec.read(reader)
      reader.finish()
      return message as unknown as M
    } catch (cause) {
      if (cause instanceof FenbuError && cause.code.startsWith('BYTES_'))
        throw consensusError('CONSENSUS_MESSAGE_INVALID', `a malformed message: ${cause.message}`, { cause })
      throw cause
    }
  }
}

function invalid(message: string): FenbuError {
  return consensusError('CONSENSUS_MESSAGE_INVALID', message)
}
