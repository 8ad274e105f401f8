import { ByteWriter } from '../../../../platform/bytes/index.ts'
import { type FieldTable, writeTable } from '../../../../protocols/amqp/index.ts'
import type { Queue } from '../queue/queue.ts'
import type { Exchange } from './exchange.ts'

/** A binding from an exchange to a queue or another exchange. */
export interface Binding {
  /** See `bindingName`. */
  readonly name: string
  readonly source: Exchange
  readonly destination: Queue | Exchange
  readonly routingKey: string
  readonly args: FieldTable
  /** True if both ends are durable. */
  readonly isDurable: boolean
}

/** The bindings to one destination, indexed by name because there can be hundreds of thousands. */
export type IncomingBindings = Map<string, Binding>

/** Returns a key that is unique among the bindings of one destination, regardless of the order of the arguments. */
export function bindingName(source: Exchange, routingKey: string, args: FieldTable): string {
  const name = String.fromCharCode(source.name.length, routingKey.length) + source.name + routingKey
  if (args.size === 0) return name
  const writer = new ByteWriter()
  writeTable(writer, new Map([...args].sort(([a], [b]) => (a < b ? -1 : 1))))
  return writer.view().reduce((text, byte) => text + String.fromCharCode(byte), name)
}
