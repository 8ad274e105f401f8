import type { FieldTable } from '../../../../protocols/amqp/index.ts'
import type { ExchangeType, Matcher } from '../exchange-types/exchange-type.ts'
import { exchangeTypeOf } from '../exchange-types/index.ts'
import type { Queue } from '../queue/queue.ts'
import type { Binding, IncomingBindings } from './binding.ts'
import { type AppliedPolicies, NO_POLICIES } from './policies.ts'

/** The properties of `exchange.declare`. */
export interface ExchangeDeclaration {
  readonly name: string
  readonly type: string
  readonly isDurable: boolean
  /** True if the exchange is deleted with its last binding. */
  readonly isAutoDelete: boolean
  /** True if only other exchanges may route to it. */
  readonly isInternal: boolean
  readonly args: FieldTable
}

/**
 * Limits of the route cache, in keys and in queue references. The cache is cleared at either limit, because keys can be
 * unbounded (such as order ids) and each can reach every queue.
 */
const ROUTES_MAX = 10_000
const ROUTED_QUEUES_MAX = 100_000

/** An AMQP exchange, with its bindings and a cache of routes. */
export class Exchange implements ExchangeDeclaration {
  readonly name: string
  readonly type: string
  readonly isDurable: boolean
  readonly isAutoDelete: boolean
  readonly isInternal: boolean
  readonly args: FieldTable
  /** The outgoing bindings, and the incoming ones from other exchanges. */
  readonly bindings: Set<Binding> = new Set()
  readonly incoming: IncomingBindings = new Map()
  readonly kind: ExchangeType
  readonly matcher: Matcher
  /** The waiting messages of an `x-delayed-message` exchange. */
  delayStore: Queue | undefined
  /** Set by its virtual host. */
  applied: AppliedPolicies = NO_POLICIES
  /** Cached queues by routing key, valid for the topology version `#routesVersion`. Created on first use. */
  #routes: Map<string, readonly Queue[]> | undefined
  #routesVersion = 0
  #routedQueues = 0

  constructor(declaration: ExchangeDeclaration) {
    this.name = declaration.name
    this.type = declaration.type
    this.isDurable = declaration.isDurable
    this.isAutoDelete = declaration.isAutoDelete
    this.isInternal = declaration.isInternal
    this.args = declaration.args
    this.kind = exchangeTypeOf(declaration.type, declaration.args)
    this.matcher = this.kind.matcher()
  }

  get alternate(): string | undefined {
    const name = this.args.get('alternate-exchange') ?? this.applied.definition['alternate-exchange']
    return typeof name === 'string' ? name : undefined
  }

  cachedRoute(key: string, version: number): readonly Queue[] | undefined {
    return this.#routesVersion === version ? this.#routes?.get(key) : undefined
  }

  cacheRoute(key: string, version: number, queues: readonly Queue[]): void {
    this.#routes ??= new Map()
    this.#routedQueues += queues.length
    const isFull = this.#routes.size >= ROUTES_MAX || this.#routedQueues > ROUTED_QUEUES_MAX
    if (this.#routesVersion !== version || isFull) {
      this.#routes.clear()
      this.#routedQueues = queues.length
    }
    this.#routesVersion = version
    this.#routes.set(key, queues)
  }
}
