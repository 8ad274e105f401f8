import type { ByteReader, ByteWriter } from '../../../../platform/bytes/index.ts'
import { type FieldTable, readTable, writeShortString, writeTable } from '../../../../protocols/amqp/index.ts'
import { messageBytes } from '../message.ts'
import type { QueueDeclaration } from '../queue/queue-declaration.ts'
import type { ExchangeDeclaration } from '../topology/exchange.ts'

// A log entry of the broker is a sequence of commands, each a type byte and its fields. Numbers are varints unless a
// size is given, names are short strings, and args is a field table. Queues are identified by their id.
//
//   publish           count, queue id…, message
//   part              length, bytes: one part of a message that is larger than an entry
//   publish-parts     count, queue id…: publishes the concatenation of the preceding parts
//   settle            queue id, u8 level, first, count, u8 reason
//   requeued          queue id, u8 level, sequence, delivery count
//   declare-queue     virtual host, name, u8 flags, args
//   delete-queue      queue id
//   declare-exchange  virtual host, name, type, u8 flags, args
//   delete-exchange   virtual host, name
//   bind, unbind      virtual host, source, u8 is an exchange, destination, routing key, args
//   undelivered       queue id, u8 level, first: at a clean shutdown, no message from `first` on was delivered
//   started           the broker serves again, which invalidates earlier `undelivered` commands
//   account           a change of users, permissions, virtual hosts or policies; see `accounts.ts`
//
// Declaring an `x-delayed-message` exchange also assigns the next queue id to its delay store.

export const COMMAND = {
  PUBLISH: 1,
  SETTLE: 2,
  REQUEUED: 3,
  DECLARE_QUEUE: 4,
  DELETE_QUEUE: 5,
  DECLARE_EXCHANGE: 6,
  DELETE_EXCHANGE: 7,
  BIND: 8,
  UNBIND: 9,
  PART: 10,
  PUBLISH_PARTS: 11,
  UNDELIVERED: 12,
  STARTED: 13,
  ACCOUNT: 14,
} as const

export interface BindingDescription {
  readonly source: string
  readonly isToExchange: boolean
  readonly destination: string
  readonly routingKey: string
  readonly args: FieldTable
}

const FLAG = { DURABLE: 1, EXCLUSIVE: 2, AUTO_DELETE: 4, INTERNAL: 8 } as const

export function writeQueueDeclaration(writer: ByteWriter, queue: QueueDeclaration): void {
  writeShortString(writer, queue.name)
  writer.uint8(
    (queue.isDurable ? FLAG.DURABLE : 0) |
      (queue.isExclusive ? FLAG.EXCLUSIVE : 0) |
      (queue.isAutoDelete ? FLAG.AUTO_DELETE : 0),
  )
  writeTable(writer, queue.args)
}

export function readQueueDeclaration(reader: ByteReader): QueueDeclaration {
  const name = readName(reader)
  const flags = reader.uint8()
  return {
    name,
    isDurable: (flags & FLAG.DURABLE) !== 0,
    isExclusive: (flags & FLAG.EXCLUSIVE) !== 0,
    isAutoDelete: (flags & FLAG.AUTO_DELETE) !== 0,
    args: readTable(reader),
  }
}

export function writeExchangeDeclaration(writer: ByteWriter, exchange: ExchangeDeclaration): void {
  writeShortString(writer, exchange.name)
  writeShortString(writer, exchange.type)
  writer.uint8(
    (exchange.isDurable ? FLAG.DURABLE : 0) |
      (exchange.isAutoDelete ? FLAG.AUTO_DELETE : 0) |
      (exchange.isInternal ? FLAG.INTERNAL : 0),
  )
  writeTable(writer, exchange.args)
}

export function readExchangeDeclaration(reader: ByteReader): ExchangeDeclaration {
  const name = readName(reader)
  const type = readName(reader)
  const flags = reader.uint8()
  return {
    name,
    type,
    isDurable: (flags & FLAG.DURABLE) !== 0,
    isAutoDelete: (flags & FLAG.AUTO_DELETE) !== 0,
    isInternal: (flags & FLAG.INTERNAL) !== 0,
    args: readTable(reader),
  }
}

export function writeBinding(writer: ByteWriter, binding: BindingDescription): void {
  writeShortString(writer, binding.source)
  writer.boolean(binding.isToExchange)
  writeShortString(writer, binding.destination)
  writeShortString(writer, binding.routingKey)
  writeTable(writer, binding.args)
}

export function readBinding(reader: ByteReader): BindingDescription {
  return {
    source: readName(reader),
    isToExchange: reader.boolean(),
    destination: readName(reader),
    routingKey: readName(reader),
    args: readTable(reader),
  }
}

export function readName(reader: ByteReader): string {
  return reader.utf8(reader.uint8())
}

/** Skips a message in an entry and returns its end offset. */
export function skipMessage(reader: ByteReader, data: Uint8Array): number {
  reader.skip(messageBytes(data, reader.offset))
  return reader.offset
}
