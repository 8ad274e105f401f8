import { checkKnownOptions, shown } from '../../../platform/base/index.ts'
import {
  type AnyServiceDefinition,
  CallbackSchema,
  idempotentNames,
  type MethodDefinition,
  type ProvidedMethod,
  type ProvidedService,
} from '../../core/index.ts'
import { checkedMethod } from './checked-method.ts'
import { type AnyProvideOptions, makeProvidedService, type ProvideOptions } from './provided-service.ts'

/** Options for providing a service made by `defineService`. The definition supplies the omitted ones. */
export type DefinedProvideOptions = Omit<
  ProvideOptions<object>,
  'version' | 'methods' | 'idempotent' | 'callbacks'
>

const KNOWN: readonly (keyof DefinedProvideOptions)[] = [
  'group',
  'deduplicate',
  'weight',
  'metadata',
  'timeoutMs',
  'signal',
  'limit',
  'limitBy',
  'bulkhead',
]

/** Builds the service from the arguments of `provide`, which takes a name or a definition. */
export function providedService(
  service: string | AnyServiceDefinition,
  implementation: object,
  options: AnyProvideOptions,
): ProvidedService {
  return isDefinition(service)
    ? makeDefinedService(service, implementation, options)
    : makeProvidedService(service, implementation, options)
}

/** Formats a service name for messages. */
export function shownService(service: string | AnyServiceDefinition): string {
  return shown(nameOf(service))
}

/** Returns the name of a definition, or else the argument unchecked. */
export function nameOf(service: string | AnyServiceDefinition): string {
  return isDefinition(service) ? service.name : service
}

function isDefinition(service: unknown): service is AnyServiceDefinition {
  return typeof service === 'object' && service !== null && 'name' in service && 'methods' in service
}

function makeDefinedService(
  { name, version, methods: definitions }: AnyServiceDefinition,
  implementation: object,
  options: DefinedProvideOptions,
): ProvidedService {
  checkKnownOptions(`provide(${shown(name)})`, options, KNOWN)
  const plain = makeProvidedService(name, implementation, {
    ...options,
    version,
    methods: Object.keys(definitions),
    idempotent: idempotentNames(definitions),
    streams: Object.keys(definitions).filter((method) => definitions[method]!.stream !== undefined),
    callbacks: Object.keys(definitions).filter((method) => needsFunction(definitions[method]!)),
  })
  const methods = new Map<string, ProvidedMethod>()
  const service: ProvidedService = { ...plain, methods }
  for (const method of plain.methods.values()) {
    const definition = definitions[method.name]!
    methods.set(method.name, { ...method, service, definition, run: checkedMethod(method, definition) })
  }
  return service
}

function needsFunction({ input = [] }: MethodDefinition): boolean {
  return input.some((schema) => schema instanceof CallbackSchema && !schema.optional)
}
