import { FenbuError } from '../../../base/index.ts'
import { ByteReader, ByteWriter } from '../../../bytes/index.ts'
import { consensusError } from '../../errors.ts'
import type { Members } from '../../members.ts'
import { readMembers, writeMembers } from '../../members-codec.ts'
import type { Entry } from '../../replicated-log.ts'
import { readEntries, writeEntries } from './entry-list.ts'
import { messageProblem } from './message-rules.ts'
import { type FieldType, type MessageSpec, RAFT_MESSAGES, type RaftMessage } from './messages.ts'

// Wire format of a Raft message: u8 version, u8 code, then the fields listed in `RAFT_MESSAGES`.

const VERSION = 1

type FieldValue = number | boolean | Members | readonly Entry[]

interface CompiledMessage {
  readonly type: string
  readonly code: number
  readonly claim: 'durable' | undefined
  readonly fields: readonly (readonly [string, FieldType])[]
}

const BY_TYPE = new Map<string, CompiledMessage>(
  Object.entries(RAFT_MESSAGES).map(([type, spec]: [string, MessageSpec]) => [
    type,
    { type, code: spec.code, claim: spec.claim, fields: Object.entries(spec.fields) },
  ]),
)
const BY_CODE = new Map([...BY_TYPE.values()].map((message) => [message.code, message]))

/** Resets `writer` and returns a view of its buffer. */
export function encodeRaftMessage(message: RaftMessage, writer: ByteWriter = new ByteWriter()): Uint8Array {
  const { code, fields } = BY_TYPE.get(message.type)!
  const values = message as unknown as Readonly<Record<string, FieldValue>>
  writer.reset()
  writer.uint8(VERSION)
  writer.uint8(code)
  for (const [name, type] of fields) writeField(writer, type, values[name]!)
  return writer.view()
}

/**
 * Throws `CONSENSUS_MESSAGE_INVALID` for malformed bytes and impossible field values. Entries keep a view of `bytes`,
 * so the caller must not modify them afterwards.
 */
export function decodeRaftMessage(bytes: Uint8Array): RaftMessage {
  const message = readRaftMessage(bytes)
  const problem = messageProblem(message)
  if (problem) throw invalid(`${message.type} with ${problem}`)
  return message
}

function readRaftMessage(bytes: Uint8Array): RaftMessage {
  const reader = new ByteReader(bytes)
  try {
    const version = reader.uint8()
    if (version !== VERSION)
      throw invalid(`a Raft message has version ${version}, but this build reads version ${VERSION}`)
    const code = reader.uint8()
    const spec = BY_CODE.get(code)
    if (!spec) throw invalid(`a Raft message has the unknown code ${code}`)
    const message: Record<string, FieldValue | string> = { type: spec.type }
    if (spec.claim) message['claim'] = spec.claim
    for (const [name, type] of spec.fields) message[name] = readField(reader, type)
    reader.finish()
    return message as unknown as RaftMessage
  } catch (cause) {
    if (cause instanceof FenbuError && cause.code.startsWith('BYTES_'))
      throw consensusError('CONSENSUS_MESSAGE_INVALID', `a malformed message: ${cause.message}`, { cause })
    throw cause
  }
}

function writeField(writer: ByteWriter, type: FieldType, value: FieldValue): void {
  switch (type) {
    case 'counter':
      writer.varint(value as number)
      return
    case 'flag':
      writer.boolean(value as boolean)
      return
    case 'members':
      writeMembers(writer, value as Members)
      return
    case 'entries':
      writeEntries(writer, value as readonly Entry[])
  }
}

function readField(reader: ByteReader, type: FieldType): FieldValue {
  switch (type) {
    case 'counter':
      return reader.varint()
    case 'flag':
      return reader.boolean()
    case 'members':
      return readMembers(reader)
    case 'entries':
      return readEntries(reader)
  }
}

function invalid(message: string): FenbuError {
  return consensusError('CONSENSUS_MESSAGE_INVALID', message)
}
