import { ByteReader } from '../../../../platform/bytes/index.ts'
import { readAccountChange } from '../accounts.ts'
import { sharingFor } from '../backlog/sharing.ts'
import { DELAYED_TYPE } from '../exchange-types/index.ts'
import { DelayStore } from '../queue/delay-store.ts'
import { Queue } from '../queue/queue.ts'
import type { QueueContext } from '../queue/queue-context.ts'
import type { Exchange } from '../topology/exchange.ts'
import type { VirtualHost } from '../topology/virtual-host.ts'
import type { BrokerState } from './broker-state.ts'
import {
  type BindingDescription,
  COMMAND,
  readBinding,
  readExchangeDeclaration,
  readName,
  readQueueDeclaration,
  skipMessage,
} from './commands.ts'

/** Applies the commands of a log entry in order. A command for a deleted queue or exchange is ignored. */
export class EntryApplier {
  readonly #state: BrokerState
  readonly #context: QueueContext
  /** Called for each exchange that lost its last binding. */
  readonly #unused: (host: VirtualHost, exchange: Exchange) => void
  readonly #reader = new ByteReader(new Uint8Array(0))
  readonly #ids: number[] = []

  constructor(
    state: BrokerState,
    context: QueueContext,
    unused: (host: VirtualHost, exchange: Exchange) => void,
  ) {
    this.#state = state
    this.#context = context
    this.#unused = unused
  }

  apply(data: Uint8Array, wallMs: number, epoch: number): void {
    const reader = this.#reader
    // A new epoch means that the writer of the pending parts stopped in the middle of a message.
    if (this.#state.partsEpoch !== epoch) this.#state.parts = []
    this.#state.partsEpoch = epoch
    reader.reset(data)
    while (reader.remaining > 0) this.#command(reader.uint8(), reader, data, wallMs)
  }

  #command(type: number, reader: ByteReader, data: Uint8Array, wallMs: number): void {
    const state = this.#state
    switch (type) {
      case COMMAND.PUBLISH:
        this.#readIds(reader)
        this.#publish(data, reader.offset, skipMessage(reader, data), wallMs)
        return
      case COMMAND.PART:
        state.parts.push(reader.bytes(reader.varint()).slice())
        return
      case COMMAND.PUBLISH_PARTS: {
        this.#readIds(reader)
        const message = joined(state.parts.splice(0))
        this.#publish(message, 0, message.length, wallMs)
        return
      }
      case COMMAND.SETTLE: {
        const queue = state.logged.get(reader.varint())
        const level = reader.uint8()
        const first = reader.varint()
        const count = reader.varint()
        // The reason is recorded only for tools that inspect the log.
        reader.skip(1)
        queue?.levels.settle(level, first, count)
        return
      }
      case COMMAND.REQUEUED: {
        const queue = state.logged.get(reader.varint())
        const level = reader.uint8()
        const sequence = reader.varint()
        const times = reader.varint()
        queue?.levels.setDeliveryCount(level, sequence, times)
        return
      }
      case COMMAND.DECLARE_QUEUE: {
        const host = state.host(readName(reader))
        const declaration = readQueueDeclaration(reader)
        if (host.queues.has(declaration.name)) return
        const queue = new Queue(this.#context, state.nextQueueId++, host.name, declaration)
        state.logged.set(queue.id, queue)
        host.addQueue(queue)
        return
      }
      case COMMAND.DELETE_QUEUE: {
        const queue = state.logged.get(reader.varint())
        if (queue === undefined) return
        state.logged.delete(queue.id)
        const host = state.host(queue.virtualHost)
        this.#reportUnused(host, host.removeQueue(queue))
        return
      }
      case COMMAND.DECLARE_EXCHANGE: {
        const host = state.host(readName(reader))
        const declaration = readExchangeDeclaration(reader)
        if (host.exchanges.has(declaration.name)) return
        const exchange = host.addExchange(declaration)
        if (exchange.type !== DELAYED_TYPE) return
        exchange.delayStore = new DelayStore(
          this.#context,
          state.nextQueueId++,
          host.name,
          exchange.name,
          true,
        )
        state.logged.set(exchange.delayStore.id, exchange.delayStore)
        return
      }
      case COMMAND.DELETE_EXCHANGE: {
        const [host, name] = [state.hosts.get(readName(reader)), readName(reader)]
        const exchange = host?.exchanges.get(name)
        if (exchange?.delayStore) state.logged.delete(exchange.delayStore.id)
        if (host && exchange) this.#reportUnused(host, host.removeExchange(exchange))
        return
      }
      case COMMAND.BIND:
      case COMMAND.UNBIND: {
        const host = state.host(readName(reader))
        this.#bind(host, readBinding(reader), type === COMMAND.BIND)
        return
      }
      case COMMAND.UNDELIVERED: {
        const queue = state.logged.get(reader.varint())
        const [level, first] = [reader.uint8(), reader.varint()]
        if (queue) state.undelivered = [...state.undelivered, { queue, level, first }]
        return
      }
      case COMMAND.ACCOUNT:
        state.changeAccount(readAccountChange(reader))
        return
      case COMMAND.STARTED:
        state.undelivered = []
        // A leader that resumes in the same epoch may have stopped in the middle of a message.
        state.parts = []
        return
      default:
        // A command of a later version. Every node skips the rest of the entry in the same way.
        reader.skip(reader.remaining)
    }
  }

  #readIds(reader: ByteReader): void {
    this.#ids.length = 0
    for (let left = reader.varint(); left > 0; left--) this.#ids.push(reader.varint())
  }

  #publish(data: Uint8Array, start: number, end: number, wallMs: number): void {
    const sharing = sharingFor(end - start, this.#ids.length)
    for (const id of this.#ids) this.#state.logged.get(id)?.arrived(data, start, end, wallMs, sharing)
  }

  #bind(host: VirtualHost, binding: BindingDescription, isNew: boolean): void {
    const { source, isToExchange, destination, routingKey, args } = binding
    const from = host.exchanges.get(source)
    const to = isToExchange ? host.exchanges.get(destination) : host.queues.get(destination)
    if (from === undefined || to === undefined) return
    if (isNew) {
      host.addBinding(from, to, routingKey, args)
      return
    }
    const present = host.findBinding(from, to, routingKey, args)
    if (present && host.removeBinding(present)) this.#unused(host, from)
  }

  #reportUnused(host: VirtualHost, exchanges: readonly Exchange[]): void {
    for (const exchange of exchanges) this.#unused(host, exchange)
  }
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((bytes, part) => bytes + part.length, 0))
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.length
  }
  return whole
}
