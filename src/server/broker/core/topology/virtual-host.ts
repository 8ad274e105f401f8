import { ByteWriter } from '../../../../platform/bytes/index.ts'
import { EMPTY_TABLE, type FieldTable, writeTable } from '../../../../protocols/amqp/index.ts'
import { MessageCounters } from '../message-counters.ts'
import type { Queue } from '../queue/queue.ts'
import { type Binding, bindingName } from './binding.ts'
import { Exchange, type ExchangeDeclaration } from './exchange.ts'
import { Policies, type Policy } from './policies.ts'

/** Exchanges that always exist. The default exchange ('') routes to the queue named by the routing key. */
const PREDECLARED: Readonly<Record<string, string>> = {
  '': 'direct',
  'amq.direct': 'direct',
  'amq.fanout': 'fanout',
  'amq.topic': 'topic',
  'amq.headers': 'headers',
  'amq.match': 'headers',
}

const WITHOUT_POLICIES = new Policies([])

/** A virtual host: an isolated namespace of exchanges, queues and bindings. */
export class VirtualHost {
  readonly name: string
  readonly exchanges: Map<string, Exchange> = new Map()
  readonly queues: Map<string, Queue> = new Map()
  readonly counters: MessageCounters = new MessageCounters()
  /** Incremented by every topology change, which invalidates cached routes. */
  version = 1
  #policies = WITHOUT_POLICIES
  #bindings = 0
  /** Size of the arguments of all queues and exchanges, in whole KiB each. */
  #arguments = 0

  constructor(name: string) {
    this.name = name
    for (const [exchange, type] of Object.entries(PREDECLARED))
      this.addExchange({
        name: exchange,
        type,
        isDurable: true,
        isAutoDelete: false,
        isInternal: false,
        args: EMPTY_TABLE,
      })
  }

  /** The number of objects as counted for `maxObjects`. */
  get size(): number {
    return this.queues.size + this.exchanges.size + this.#bindings + this.#arguments
  }

  get policies(): Policies {
    return this.#policies
  }

  /** Replaces the policies, and applies them to the existing queues and exchanges. */
  setPolicies(policies: readonly Policy[]): void {
    this.#policies = new Policies(policies)
    for (const exchange of this.exchanges.values())
      exchange.applied = this.#policies.match('exchange', exchange.name)
    for (const queue of this.queues.values())
      queue.apply(this.#policies.match(queue.settings.type, queue.name))
    this.version++
  }

  /** Returns the queues, and the delay stores of the exchanges. */
  allQueues(): Queue[] {
    return [...this.queues.values(), ...[...this.exchanges.values()].flatMap((one) => one.delayStore ?? [])]
  }

  static isPredeclared(exchange: string): boolean {
    return Object.hasOwn(PREDECLARED, exchange)
  }

  addExchange(declaration: ExchangeDeclaration): Exchange {
    const exchange = new Exchange(declaration)
    exchange.applied = this.#policies.match('exchange', exchange.name)
    this.exchanges.set(exchange.name, exchange)
    this.#arguments += kibibytesOf(exchange.args)
    this.version++
    return exchange
  }

  /** Returns the exchanges that lost their last binding. */
  removeExchange(exchange: Exchange): Exchange[] {
    this.exchanges.delete(exchange.name)
    exchange.delayStore?.delete()
    this.#arguments -= kibibytesOf(exchange.args)
    this.version++
    return this.#removeBindings([...exchange.bindings, ...exchange.incoming.values()]).filter(
      (one) => one !== exchange,
    )
  }

  addQueue(queue: Queue): void {
    queue.apply(this.#policies.match(queue.settings.type, queue.name))
    this.queues.set(queue.name, queue)
    this.#arguments += kibibytesOf(queue.args)
    this.version++
  }

  /** Returns the exchanges that lost their last binding. */
  removeQueue(queue: Queue): Exchange[] {
    this.queues.delete(queue.name)
    this.#arguments -= kibibytesOf(queue.args)
    this.version++
    queue.delete()
    return this.#removeBindings([...queue.incoming.values()])
  }

  findBinding(
    source: Exchange,
    destination: Queue | Exchange,
    routingKey: string,
    args: FieldTable,
  ): Binding | undefined {
    return destination.incoming.get(bindingName(source, routingKey, args))
  }

  addBinding(source: Exchange, destination: Queue | Exchange, routingKey: string, args: FieldTable): void {
    const name = bindingName(source, routingKey, args)
    if (destination.incoming.has(name)) return
    const isDurable = source.isDurable && survivesRestart(destination)
    const binding = { name, source, destination, routingKey, args, isDurable }
    this.#bindings += weightOf(binding)
    source.bindings.add(binding)
    destination.incoming.set(name, binding)
    source.matcher.add(binding)
    this.version++
  }

  /** Returns true if that was the last binding of its source exchange. */
  removeBinding(binding: Binding): boolean {
    const { name, source, destination } = binding
    if (source.bindings.delete(binding)) this.#bindings -= weightOf(binding)
    destination.incoming.delete(name)
    source.matcher.remove(binding)
    this.version++
    return source.bindings.size === 0
  }

  #removeBindings(bindings: readonly Binding[]): Exchange[] {
    return bindings.filter((binding) => this.removeBinding(binding)).map(({ source }) => source)
  }
}

function weightOf({ source, routingKey, args }: Binding): number {
  return bindingWeight(source.kind, routingKey, args)
}

/** Returns a binding's weight for `maxObjects`. A topic binding needs one trie node per word. */
export function bindingWeight(kind: Exchange['kind'], routingKey: string, args: FieldTable): number {
  return (kind.name === 'topic' ? routingKey.split('.').length : 1) + kibibytesOf(args)
}

/** Returns the encoded size in KiB, rounded down. */
export function kibibytesOf(args: FieldTable): number {
  if (args.size === 0) return 0
  const writer = new ByteWriter()
  writeTable(writer, args)
  return Math.floor(writer.length / 1024)
}

/** True if the queue or exchange survives a restart. */
export function survivesRestart(destination: Queue | Exchange): boolean {
  return 'isLogged' in destination ? destination.isLogged : destination.isDurable
}
