import { shown } from '../../platform/base/index.ts'
import { isLocalName, type LocalName, rpcError } from '../core/index.ts'
import type { Call } from './call/call.ts'
import type { CallOptions } from './options.ts'
import type { Received } from './received.ts'

/**
 * The remote form of a method. One that returns a promise of plain data is left as it is, which preserves its overloads and
 * type parameters.
 */
type RemoteMethod<Method> = Method extends (...args: never) => Promise<infer Result>
  ? [Received<Result>] extends [Result]
    ? Method
    : ConvertedMethod<Method>
  : ConvertedMethod<Method>

type ConvertedMethod<Method> = Method extends (...args: infer Args) => infer Returned
  ? Returned extends AsyncIterable<infer Item>
    ? (...args: Args) => AsyncIterable<Arrived<Item>>
    : (...args: Args) => Promise<Arrived<Awaited<Returned>>>
  : never

/** Plain data keeps the name of its type. */
type Arrived<Value> = [Received<Value>] extends [Value] ? Value : Received<Value>

type RemoteName<Name, Method> = Name extends LocalName | ProbedName | keyof object
  ? never
  : Method extends (...args: never) => unknown
    ? Name
    : never

/**
 * Properties that frameworks, test matchers and printers read from any object, and call if they exist. A proxy does not
 * have them; `invoke` still reaches a remote method of such a name.
 */
const PROBED_NAMES = [
  // NestJS
  'onModuleInit',
  'onApplicationBootstrap',
  'onModuleDestroy',
  'beforeApplicationShutdown',
  'onApplicationShutdown',
  // @nestjs/observe, which takes a provider with these for a microservice client or a part of @nestjs/graphql
  'setOnDispatchHook',
  'setOnRequestStartHook',
  'setOnRequestEndHook',
  // Jest, Vitest, Jasmine and Sinon
  'asymmetricMatch',
  'jasmineToString',
  '_isMockFunction',
  'isSinonProxy',
  'hasAttribute',
  'isEqualNode',
  'nodeType',
  // Module loaders
  '__esModule',
] as const

type ProbedName = (typeof PROBED_NAMES)[number]

/** Prefixes of the markers of React, Immutable.js, RxJS and Vue. */
const PROBED_PREFIX = /^(?:\$\$|@@|__v_)/

/** Node's and Chai's printers. Without one, Chai calls a method named `inspect`. */
const PRINTERS: readonly symbol[] = [Symbol.for('nodejs.util.inspect.custom'), Symbol.for('chai/inspect')]

/** A typed proxy with the methods of `T`. Other properties, private members and symbols are omitted. Results have no methods. */
export type Client<T> = {
  readonly [Name in keyof T & string as RemoteName<Name, NonNullable<T[Name]>>]: RemoteMethod<
    NonNullable<T[Name]>
  >
} & {
  /** Returns a proxy whose calls use these options. */
  with(options: CallOptions): Client<T>
}

/** The service behind a proxy. */
export interface ProxyTarget {
  readonly name: string
  /** Returns a function that calls the method. */
  method(name: string): (args: readonly unknown[]) => Call<unknown>
  with(options: CallOptions): ProxyTarget
}

/** Key of the function that returns a client's target. */
const TARGET = Symbol('target')

interface Targeted {
  readonly [TARGET]: () => ProxyTarget
}

/**
 * Creates an object whose methods are built on first access. They become own properties, so the `Proxy`, which is the
 * prototype, is consulted once per method and not once per call. The objects that `with` returns, often one per call,
 * share that prototype: a new one would give each a hidden class of its own.
 */
export function makeProxy<T>(target: ProxyTarget): Client<T> {
  const prototype = new Proxy(Object.freeze({}), {
    get: (_none, name, receiver) => (name === TARGET ? () => target : member(name, receiver as Targeted)),
    has: () => false,
    set: (_none, name) => {
      throw rpcError(
        'RPC_NOT_REMOTE',
        `${target.name}: ${shown(name)} cannot be set; a service proxy is read-only`,
      )
    },
  }) as object
  return clientOf(prototype, target) as Client<T>
}

function clientOf(prototype: object, target: ProxyTarget): object {
  const client = Object.create(prototype) as object
  define(client, 'with', (options: CallOptions) => {
    const narrowed = target.with(options)
    const derived = clientOf(prototype, narrowed)
    define(derived, TARGET, () => narrowed)
    return derived
  })
  return client
}

function member(name: string | symbol, receiver: Targeted): unknown {
  const target = receiver[TARGET]()
  if (typeof name === 'symbol')
    return PRINTERS.includes(name) ? () => `[fenbu service ${shown(target.name)}]` : undefined
  if (isLocalName(name) || isProbed(name)) return undefined
  // Members of `Object.prototype` stay local too: printing or comparing a proxy must not make a call.
  if (name in Object.prototype) return Reflect.get(Object.prototype, name, receiver)
  const call = target.method(name)
  const method = (...args: unknown[]): Call<unknown> => call(args)
  // @nestjs/observe wraps only functions without properties. Its wrapper returns a new promise, which is not a stream.
  method.isRemote = true
  define(receiver, name, method)
  return method
}

function isProbed(name: string): boolean {
  return (PROBED_NAMES as readonly string[]).includes(name) || PROBED_PREFIX.test(name)
}

/** The property is configurable, because otherwise a `Proxy` around the client could not return a wrapper of its value. */
function define(client: object, name: string | symbol, value: unknown): void {
  Object.defineProperty(client, name, { value, enumerable: false, configurable: true })
}
