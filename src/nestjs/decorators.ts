import type { ConsumeOptions, SubscribeOptions } from '../mq/index.ts'
import type { AnyServiceDefinition, DefinedProvideOptions, ProvideOptions } from '../rpc/index.ts'
import type { Wrapper } from './listed-handles.ts'
import { rememberMethod, rememberMethods } from './method-versions.ts'
import { type FenbuOptionsFactory, resolveDecoratorOptions } from './options-factory.ts'

/** A service or a consumer that a class declares. */
export type Declaration =
  | { readonly type: 'service'; readonly service: string | AnyServiceDefinition; readonly options: object }
  | (Consumer & { readonly type: 'queue'; readonly options: ConsumeOptions })
  | (Consumer & { readonly type: 'topic'; readonly subscriber: string; readonly options: SubscribeOptions })

/** A provider or controller with one of its declarations, whose `useFactory` has run. */
export interface Served {
  readonly owner: Wrapper
  readonly declaration: Declaration
}

interface Consumer {
  readonly method: PropertyKey
  /** The name of the queue or topic. */
  readonly name: string
}

/** By prototype. Metadata on a method would be lost when another decorator replaces the method. */
const declared = new WeakMap<object, readonly Declaration[]>()

/** Provides the class as an RPC service. Only `options.methods` are callable. The class must be a provider too. */
export function Provide<T extends object = Record<string, () => unknown>>(
  service: string,
  options: ProvideOptions<T> &
    Required<Pick<ProvideOptions<T>, 'methods'>> &
    FenbuOptionsFactory<Omit<ProvideOptions<T>, 'methods'>>,
): ClassDecorator
/** Provides the class as the implementation of a service made by `defineService`. */
export function Provide(
  service: AnyServiceDefinition,
  options?: DefinedProvideOptions & FenbuOptionsFactory<DefinedProvideOptions>,
): ClassDecorator
export function Provide(service: string | AnyServiceDefinition, options: object = {}): ClassDecorator {
  return (type) => {
    rememberMethods(type.prototype)
    declare(type.prototype, { type: 'service', service, options })
  }
}

/** Makes the method the handler of a queue. It receives the body and the `MessageContext`. */
export function Consume(
  queue: string,
  options: ConsumeOptions & FenbuOptionsFactory<ConsumeOptions> = {},
): MethodDecorator {
  return (prototype, method, descriptor) => {
    rememberMethod(prototype, method, descriptor)
    declare(prototype, { type: 'queue', method, name: queue, options })
  }
}

/** Makes the method a subscriber of a topic. Processes that use the same `subscriber` name share its messages. */
export function Subscribe(
  topic: string,
  subscriber: string,
  options: SubscribeOptions & FenbuOptionsFactory<SubscribeOptions> = {},
): MethodDecorator {
  return (prototype, method, descriptor) => {
    rememberMethod(prototype, method, descriptor)
    declare(prototype, { type: 'topic', method, name: topic, subscriber, options })
  }
}

/** The declarations of an instance or prototype, including inherited ones. One that a subclass repeats counts once, with its new options. */
export function declarationsOf(instance: object): readonly Declaration[] {
  const parent: object | null = Object.getPrototypeOf(instance)
  const own = declared.get(instance) ?? []
  const inherited = parent === null ? [] : declarationsOf(parent)
  return [...own, ...inherited.filter((old) => !own.some((each) => isSameConsumer(each, old)))]
}

/** The services and consumers of these providers and controllers. */
export async function servedBy(owners: readonly Wrapper[]): Promise<readonly Served[]> {
  const served: Served[] = []
  for (const owner of owners)
    for (const declaration of declarationsOf(owner.instance)) {
      const options = await resolveDecoratorOptions(owner, declaration.options as object)
      served.push({ owner, declaration: { ...declaration, options } })
    }
  return served
}

function isSameConsumer(a: Declaration, b: Declaration): boolean {
  if (a.type === 'service' || b.type === 'service' || a.method !== b.method || a.name !== b.name) return false
  return a.type === 'topic' && b.type === 'topic' ? a.subscriber === b.subscriber : a.type === b.type
}

/** The names of the methods that a declaration makes callable. `provide` reports a list that is missing or invalid. */
export function methodsOf(declaration: Declaration): readonly PropertyKey[] {
  if (declaration.type !== 'service') return [declaration.method]
  const { service, options } = declaration
  if (typeof service !== 'string') return Object.keys(service.methods)
  const { methods } = options as { readonly methods?: unknown }
  return Array.isArray(methods) ? methods : []
}

function declare(prototype: object, declaration: Declaration): void {
  const complete = { ...declaration, options: declaration.options ?? {} }
  declared.set(prototype, [...(declared.get(prototype) ?? []), complete])
}
