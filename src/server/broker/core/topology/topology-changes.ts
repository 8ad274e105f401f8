import type { FenbuError } from '../../../../platform/base/index.ts'
import { ByteWriter } from '../../../../platform/bytes/index.ts'
import { type FieldTable, mqError, writeShortString } from '../../../../protocols/amqp/index.ts'
import { type AccountChange, writeAccountChange } from '../accounts.ts'
import type { Broker } from '../broker.ts'
import { DELAYED_TYPE } from '../exchange-types/index.ts'
import { COMMAND, writeBinding, writeExchangeDeclaration, writeQueueDeclaration } from '../log/commands.ts'
import { DelayStore } from '../queue/delay-store.ts'
import { Queue, type QueueOwner } from '../queue/queue.ts'
import type { QueueDeclaration } from '../queue/queue-declaration.ts'
import type { Binding } from './binding.ts'
import type { Exchange, ExchangeDeclaration } from './exchange.ts'
import { survivesRestart, type VirtualHost } from './virtual-host.ts'

/** Called once: synchronously for a transient change, or when a durable change is applied or has failed. */
export type Changed = (error?: FenbuError) => void

/** Creates and deletes exchanges, queues and bindings: durable ones through the log, transient ones immediately. */
export class TopologyChanges {
  readonly #broker: Broker
  /** Transient queues get negative ids, which cannot collide with those from the log. */
  #nextLocalId = -1
  /** Exchanges that lost their last binding while the broker did not serve. */
  readonly #deferred = new WeakSet<Exchange>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  changeAccount(change: AccountChange, changed: Changed): void {
    this.#log(COMMAND.ACCOUNT, changed, (writer) => writeAccountChange(writer, change))
  }

  declareExchange(host: VirtualHost, exchange: ExchangeDeclaration, changed: Changed): void {
    if (exchange.isDurable)
      this.#log(COMMAND.DECLARE_EXCHANGE, changed, (writer) => {
        writeShortString(writer, host.name)
        writeExchangeDeclaration(writer, exchange)
      })
    else {
      const added = host.addExchange(exchange)
      if (added.type === DELAYED_TYPE)
        added.delayStore = new DelayStore(this.#broker, this.#nextLocalId--, host.name, added.name, false)
      changed()
    }
  }

  deleteExchange(host: VirtualHost, exchange: Exchange, changed: Changed): void {
    if (exchange.isDurable)
      this.#log(COMMAND.DELETE_EXCHANGE, changed, (writer) => {
        writeShortString(writer, host.name)
        writeShortString(writer, exchange.name)
      })
    else {
      this.#deleteUnused(host, host.removeExchange(exchange))
      changed()
    }
  }

  declareQueue(
    host: VirtualHost,
    declaration: QueueDeclaration,
    owner: QueueOwner | undefined,
    changed: Changed,
  ): void {
    if (declaration.isDurable && !declaration.isExclusive)
      this.#log(COMMAND.DECLARE_QUEUE, changed, (writer) => {
        writeShortString(writer, host.name)
        writeQueueDeclaration(writer, declaration)
      })
    else {
      const queue = new Queue(this.#broker, this.#nextLocalId--, host.name, declaration)
      if (declaration.isExclusive && owner) {
        queue.owner = owner
        owner.ownQueues.add(queue)
      }
      host.addQueue(queue)
      changed()
    }
  }

  deleteQueue(queue: Queue, changed: Changed): void {
    if (queue.isLogged) this.#log(COMMAND.DELETE_QUEUE, changed, (writer) => writer.varint(queue.id))
    else {
      const host = this.#broker.state.hosts.get(queue.virtualHost)
      if (host && !queue.isDeleted) this.#deleteUnused(host, host.removeQueue(queue))
      changed()
    }
  }

  bind(
    host: VirtualHost,
    source: Exchange,
    destination: Queue | Exchange,
    routingKey: string,
    args: FieldTable,
    changed: Changed,
  ): void {
    if (source.isDurable && survivesRestart(destination))
      this.#logBinding(COMMAND.BIND, host, { source, destination, routingKey, args }, changed)
    else {
      host.addBinding(source, destination, routingKey, args)
      changed()
    }
  }

  unbind(host: VirtualHost, binding: Binding, changed: Changed): void {
    if (binding.isDurable) this.#logBinding(COMMAND.UNBIND, host, binding, changed)
    else {
      if (host.removeBinding(binding)) this.#deleteUnused(host, [binding.source])
      changed()
    }
  }

  /**
   * Deletes an auto-delete exchange that has lost its last binding. A broker that does not serve only notes it: the log
   * normally continues with the deletion, and may then declare the name again.
   */
  unused(host: VirtualHost, exchange: Exchange): void {
    if (this.#broker.isServing) this.#deleteUnused(host, [exchange])
    else this.#deferred.add(exchange)
  }

  /** Deletes the noted exchanges that the log has neither deleted nor bound again. */
  deleteDeferred(): void {
    for (const host of this.#broker.state.hosts.values())
      this.#deleteUnused(
        host,
        [...host.exchanges.values()].filter((one) => this.#deferred.has(one) && one.bindings.size === 0),
      )
  }

  /** Iterates, because each deletion can remove the last binding of another exchange, in a chain of any length. */
  #deleteUnused(host: VirtualHost, exchanges: readonly Exchange[]): void {
    const unused = [...exchanges]
    for (let next = unused.pop(); next; next = unused.pop()) {
      if (!next.isAutoDelete || host.exchanges.get(next.name) !== next) continue
      if (next.isDurable) this.deleteExchange(host, next, () => undefined)
      else for (const one of host.removeExchange(next)) unused.push(one)
    }
  }

  #logBinding(
    type: number,
    host: VirtualHost,
    binding: Omit<Binding, 'name' | 'isDurable'>,
    changed: Changed,
  ): void {
    const { source, destination, routingKey, args } = binding
    this.#log(type, changed, (writer) => {
      writeShortString(writer, host.name)
      writeBinding(writer, {
        source: source.name,
        isToExchange: !(destination instanceof Queue),
        destination: destination.name,
        routingKey,
        args,
      })
    })
  }

  #log(type: number, changed: Changed, write: (writer: ByteWriter) => void): void {
    const fields = new ByteWriter()
    write(fields)
    this.#broker.journal.change(type, fields.view(), (_batch, error) =>
      changed(
        error &&
          mqError('MQ_INTERNAL_ERROR', `the change could not be logged: ${error.message}`, { cause: error }),
      ),
    )
    this.#broker.schedule()
  }
}
