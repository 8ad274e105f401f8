import type { MessageHandler } from '../mq/client/index.ts'
import { ambientCall } from '../rpc/internal.ts'
import { type Declaration, methodsOf } from './decorators.ts'
import { allValues, lastValue, subscribed } from './observables.ts'

type ServiceDeclaration = Extract<Declaration, { type: 'service' }>

/** The handler of a `@Consume` or `@Subscribe` method. A message is acknowledged when its Observable has completed. */
export function messageHandler(instance: object, method: PropertyKey): MessageHandler<unknown> {
  return (body, context) => {
    const result: unknown = Reflect.get(instance, method).call(instance, body, context)
    return subscribed(result, lastValue, context)
  }
}

/** The implementation of a `@Provide` class, whose methods may return Observables. */
export function serviceImplementation(instance: object, declaration: ServiceDeclaration): object {
  const { service } = declaration
  // It inherits from the instance, so that `provide` reports a missing method or list of methods as for the instance.
  const implementation: Record<PropertyKey, unknown> = Object.create(instance)
  for (const name of methodsOf(declaration)) {
    const method: unknown = Reflect.get(instance, name)
    if (typeof method !== 'function') continue

    const isStream = typeof service !== 'string' && service.methods[String(name)]?.stream !== undefined
    const subscribe = isStream ? allValues : lastValue
    // `provide` recognises a streaming method by its being an async generator, and a bound one still is.
    const value = isAsyncGenerator(method)
      ? method.bind(instance)
      : (...args: unknown[]) => subscribed(method.apply(instance, args), subscribe, ambientCall())
    Object.defineProperty(implementation, name, { value })
  }
  return implementation
}

function isAsyncGenerator(method: unknown): boolean {
  return Object.prototype.toString.call(method) === '[object AsyncGeneratorFunction]'
}
