import { Catch, createParamDecorator, UseFilters, UseGuards, UseInterceptors, UsePipes } from '@nestjs/common'

/** Nest's term for a guard, an interceptor, a pipe or an exception filter is "enhancer". */
export type EnhancerKind = 'guards' | 'interceptors' | 'pipes' | 'filters'

export const ENHANCER_KINDS: readonly EnhancerKind[] = ['guards', 'interceptors', 'pipes', 'filters']

/** The entry that a parameter decorator has stored. */
export interface DecoratedParameter {
  readonly index: number
  readonly data?: unknown
  readonly pipes?: readonly object[]
  /** The Standard Schema that Nest 12 passes to pipes. */
  readonly schema?: unknown
  /** Present for a decorator of `createParamDecorator`. */
  readonly factory?: (data: unknown, context: unknown) => unknown
}

// Nest's entry points do not export the metadata keys, so each is read from a class that has only that decorator.
const ENHANCER_KEYS: Readonly<Record<EnhancerKind, unknown>> = {
  guards: keyOf(UseGuards(class {})),
  interceptors: keyOf(UseInterceptors(class {})),
  pipes: keyOf(UsePipes(class {})),
  filters: keyOf(UseFilters(class {})),
}
const CATCH_KEY = keyOf(Catch(Error))
const PARAMETERS_KEY = keyOf(
  (type) => createParamDecorator(() => {})()(type.prototype, 'method', 0),
  'method',
)

/** The enhancers that decorators have bound to a class or a method: each a class or an instance. */
export function enhancersOf(kind: EnhancerKind, target: unknown): readonly object[] {
  return typeof target === 'function' ? (Reflect.getMetadata(ENHANCER_KEYS[kind], target) ?? []) : []
}

/** The enhancers of several versions of one method, each once. */
export function enhancersOfAll(kind: EnhancerKind, versions: readonly object[]): readonly object[] {
  return [...new Set(versions.flatMap((version) => enhancersOf(kind, version)))]
}

/** Whether the `@Catch` of an exception filter covers the error. */
export function catches(filter: object, error: unknown): boolean {
  const types: readonly (new () => unknown)[] = Reflect.getMetadata(CATCH_KEY, filter.constructor) ?? []
  return types.length === 0 || types.some((type) => error instanceof type)
}

/** The decorated parameters of a method, by Nest's key `<kind of decorator>:<index>`. */
export function decoratedParameters(
  instance: object,
  method: string | symbol,
): Readonly<Record<string, DecoratedParameter>> {
  return Reflect.getMetadata(PARAMETERS_KEY, instance.constructor, method) ?? {}
}

/** The classes of a method's parameters. TypeScript emits them only for a method that has a decorator. */
export function parameterTypes(instance: object, method: string | symbol): readonly unknown[] | undefined {
  return Reflect.getMetadata('design:paramtypes', instance, method)
}

/** A method as its class or constructor has defined it. Reading it from an instrumented provider returns a wrapper instead. */
export function definedMethod(instance: object, name: PropertyKey): unknown {
  for (let at: object | null = instance; at !== null; at = Object.getPrototypeOf(at))
    if (Object.hasOwn(at, name))
      return Object.getOwnPropertyDescriptor(at, name)?.value ?? Reflect.get(instance, name)
  return Reflect.get(instance, name)
}

/** The class name of a class or an instance. */
export function nameOf(value: unknown): string {
  return (typeof value === 'function' ? value.name : Object(value).constructor?.name) || 'an unnamed class'
}

function keyOf(decorate: (type: new () => object) => unknown, method?: string): unknown {
  class Decorated {}
  decorate(Decorated)
  // `@Catch` also stores a boolean marker.
  return Reflect.getOwnMetadataKeys(Decorated, method as string).find(
    (key) => typeof Reflect.getOwnMetadata(key, Decorated, method as string) === 'object',
  )
}
