import type { MessageHandler } from '../mq/index.ts'
import { type Declaration, methodsOf } from './decorators.ts'
import type { Wrapper } from './listed-handles.ts'
import { definedMethod } from './metadata.ts'

export type ServiceDeclaration = Extract<Declaration, { type: 'service' }>

/** Turns the decorated methods of a provider or controller into fenbu's handlers. */
export interface Handlers {
  /** For a `@Consume` or `@Subscribe` method. */
  forMessages(owner: Wrapper, name: PropertyKey): MessageHandler<unknown>
  /** For a method of a `@Provide` class. The handler of an async generator is one too. */
  forCalls(
    owner: Wrapper,
    name: PropertyKey,
    isStream: boolean,
    declaration: ServiceDeclaration,
  ): (...args: unknown[]) => unknown
}

/** Calls the methods directly, without Nest's pipeline. */
export const DIRECT_HANDLERS: Handlers = {
  forMessages:
    ({ instance }, name) =>
    (body, context) =>
      instance[name](body, context),

  forCalls({ instance }, name) {
    const method = instance[name]
    // `provide` recognises a streaming method by its being an async generator, and a bound one still is.
    if (isAsyncGenerator(method) || !isAsyncGenerator(definedMethod(instance, name)))
      return method.bind(instance)
    // The wrapper of an instrumented provider is a plain function.
    return async function* (...args) {
      return yield* method.apply(instance, args)
    }
  },
}

/** The implementation of a `@Provide` class. */
export function serviceImplementation(
  owner: Wrapper,
  declaration: ServiceDeclaration,
  handlers: Handlers,
): object {
  const { service } = declaration
  // It inherits from the instance, so that `provide` reports a missing method or list of methods as for the instance.
  const implementation: Record<PropertyKey, unknown> = Object.create(owner.instance)
  for (const name of methodsOf(declaration)) {
    const method = definedMethod(owner.instance, name)
    if (typeof method !== 'function') continue

    const isDeclaredStream =
      typeof service !== 'string' && service.methods[String(name)]?.stream !== undefined
    const value = handlers.forCalls(owner, name, isDeclaredStream || isAsyncGenerator(method), declaration)
    Object.defineProperty(implementation, name, { value })
  }
  return implementation
}

function isAsyncGenerator(method: unknown): boolean {
  return Object.prototype.toString.call(method) === '[object AsyncGeneratorFunction]'
}
