import {
  checkKnownOptions,
  checkRecord,
  type FenbuError,
  invalidOption,
  lastValue,
  type Observable,
  shown,
  stringOption,
  subscribed,
  textsOption,
} from '../../../platform/base/index.ts'
import { ambientCall } from '../../call-context.ts'
import {
  checkVersion,
  isLocalName,
  type MethodName,
  MethodStatistics,
  type ProvidedMethod,
  type ProvidedService,
  RecentCalls,
  rpcError,
} from '../../core/index.ts'
import type { DeduplicateOptions } from '../deduplication/options.ts'
import type { ServiceGovernanceOptions } from '../provider-governance.ts'
import { allValues } from './observable-stream.ts'

/** Options of `provide`. */
export interface ProvideOptions<T> extends ServiceGovernanceOptions {
  /** Semantic version of the service. Default `1.0.0`. */
  readonly version?: string
  /** Group of the instance. Consumers call only instances of the group that they name. Default `default`. */
  readonly group?: string
  /** The remote methods. Required for a class instance, because `private` is not visible at run time. */
  readonly methods?: readonly MethodName<T>[]
  /** Methods that are safe to run twice, so that consumers may retry them. */
  readonly idempotent?: readonly MethodName<T>[]
  /** Methods that require a function argument. Calls without one, which includes all HTTP calls, are rejected. */
  readonly callbacks?: readonly MethodName<T>[]
  /** Share of the calls relative to other instances, 0 to 10,000. Default 100. */
  readonly weight?: number
  /**
   * Runs calls with the same idempotency key once. By default keys are kept in memory for ten minutes. A durable store
   * also covers crashes and is announced to consumers. With `false`, keys are only passed to the handler.
   */
  readonly deduplicate?: DeduplicateOptions | false
  /** Metadata of the instance, which consumers can read from the registry. Undefined values are left out. */
  readonly metadata?: Readonly<Record<string, string | undefined>>
  /** Timeout for registration, in ms. Default 10,000. On `REGISTRY_UNREACHABLE` the service is not provided. */
  readonly timeoutMs?: number
  /** Aborting rejects with the signal's reason, and nothing is provided. */
  readonly signal?: AbortSignal
}

/** `ProvideOptions` for a service of any type. */
export type AnyProvideOptions = ProvideOptions<Record<string, () => unknown>>

const KNOWN = [
  'version',
  'group',
  'methods',
  'idempotent',
  'callbacks',
  'deduplicate',
  'weight',
  'metadata',
  'timeoutMs',
  'signal',
  'limit',
  'limitBy',
  'bulkhead',
]

/** Validates the arguments of `provide` and builds the map of remote methods. */
export function makeProvidedService(
  service: string,
  implementation: object,
  { streams, ...options }: AnyProvideOptions & { readonly streams?: readonly string[] },
): ProvidedService {
  const where = `provide(${shown(service)})`
  checkKnownOptions(where, options, KNOWN)
  checkRecord(where, 'metadata', options.metadata ?? {}, 'an object of strings')
  if (typeof service !== 'string' || service.length === 0 || service.length > 80)
    throw invalidOption('provide', 'service', service, 'a string of 1 to 80 characters')
  if (typeof implementation !== 'object' || implementation === null)
    throw methodsInvalid(where, `the implementation is ${shown(implementation)}, not an object`)
  const names =
    options.methods === undefined
      ? ownFunctionNames(where, implementation)
      : textsOption(where, 'methods', options.methods, [])
  const idempotent = new Set<string>(textsOption(where, 'idempotent', options.idempotent, []))
  const callbacks = new Set<string>(textsOption(where, 'callbacks', options.callbacks, []))
  const methods = new Map<string, ProvidedMethod>()
  const provided: ProvidedService = {
    service,
    group: stringOption(where, 'group', options.group, 'default'),
    version: checkVersion(where, stringOption(where, 'version', options.version, '1.0.0')),
    methods,
    unknownMethods: new RecentCalls(),
  }
  for (const name of names)
    methods.set(name, {
      ...makeMethod(
        where,
        provided,
        implementation,
        name,
        idempotent.has(name),
        streams?.includes(name) === true,
      ),
      needsFunction: callbacks.has(name),
    })
  if (methods.size === 0)
    throw methodsInvalid(
      where,
      'the implementation has no method; pass an object such as { buy: async (item) => … }',
    )
  for (const [option, listed] of Object.entries({ idempotent, callbacks }))
    for (const name of listed)
      if (!methods.has(name))
        throw methodsInvalid(where, `${option} names ${shown(name)}, which is not a method`)
  return provided
}

function makeMethod(
  where: string,
  service: ProvidedService,
  implementation: object,
  name: string,
  idempotent: boolean,
  streams: boolean,
): ProvidedMethod {
  if (isLocalName(name) || name in Object.prototype)
    throw methodsInvalid(where, `a method cannot be called ${name}: proxies reserve that name`)
  const member: unknown = (implementation as Record<string, unknown>)[name]
  if (typeof member !== 'function')
    throw methodsInvalid(where, `methods names ${shown(name)}, which is not a method of the implementation`)
  const bound = member.bind(implementation) as (...args: unknown[]) => unknown
  const subscribe = (observable: Observable): unknown =>
    (streams ? allValues : lastValue)(observable, ambientCall()?.signal)
  return {
    name,
    service,
    idempotent,
    run: (...args) => subscribed(bound(...args), subscribe),
    statistics: new MethodStatistics(),
    recent: new RecentCalls(),
    ...((streams || isAsyncGenerator(member)) && { streams: true }),
  }
}

function isAsyncGenerator(member: unknown): boolean {
  return Object.prototype.toString.call(member) === '[object AsyncGeneratorFunction]'
}

/**
 * All own functions of a plain object are remote. A class instance must list its methods, because it inherits more than
 * it means to expose.
 */
function ownFunctionNames(where: string, implementation: object): string[] {
  const prototype: unknown = Object.getPrototypeOf(implementation)
  if (prototype !== Object.prototype && prototype !== null)
    throw methodsInvalid(
      where,
      `the implementation is an instance of ${implementation.constructor?.name || 'a class'}: list its remote methods, such as { methods: ['buy'] }`,
    )
  return Object.entries(implementation)
    .filter(([, member]) => typeof member === 'function')
    .map(([name]) => name)
}

function methodsInvalid(where: string, why: string): FenbuError {
  return rpcError('RPC_METHODS_INVALID', `${where}: ${why}`)
}
