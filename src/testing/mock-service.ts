import { invalidOption, subscribed } from '../platform/base/index.ts'
import type { Client } from '../rpc/index.ts'

/** The methods of a mock: any of the service's. Each may return its result without a promise. */
export type MockMethods<T> = {
  readonly [Name in Exclude<keyof Client<T>, 'with'>]?: Client<T>[Name] extends (
    ...args: infer Args
  ) => infer Returned
    ? (...args: Args) => Returned extends Promise<infer Result> ? Result | Promise<Result> : Returned
    : never
}

/**
 * Returns a substitute for the proxy of a service, which calls `methods` in this process. As with a real proxy, a method
 * returns a promise or a stream, and `with(options)` returns a proxy, so the mock also works in the steps of a saga.
 * The options are ignored. Arguments, results and errors are passed on as they are.
 */
export function mockService<T extends object>(methods: NoInfer<MockMethods<T>>): Client<T> {
  if (typeof methods !== 'object' || methods === null)
    throw invalidOption('mockService', 'methods', methods, 'an object with the methods of the service')

  const mock: object = new Proxy(
    {},
    {
      get(_empty, name) {
        if (name === 'with') return () => mock
        const member: unknown = Reflect.get(methods, name)
        if (typeof member !== 'function' || name in Object.prototype) return member
        // A proxy of the function keeps the properties of a spy, so that `expect(mock.take)` works.
        return new Proxy(member, {
          apply: (method, _this, args) => answerOf(() => Reflect.apply(method, methods, args)),
        })
      },
    },
  )
  return mock as Client<T>
}

function answerOf(run: () => unknown): unknown {
  try {
    const result = subscribed(run())
    return Symbol.asyncIterator in Object(result) ? result : Promise.resolve(result)
  } catch (error) {
    return Promise.reject(error)
  }
}
