import { type ApplicationConfig, type ContextId, ContextIdFactory, ModuleRef } from '@nestjs/core'
import type { Wrapper } from '../listed-handles.ts'
import type { EnhancerKind } from '../metadata.ts'
import type { FenbuRequest } from './request.ts'

/** The global enhancers: the instances, and the providers of those that are request-scoped or transient. */
export function globalEnhancers(
  config: ApplicationConfig,
  kind: EnhancerKind,
): readonly [instances: readonly object[], scoped: readonly Wrapper[]] {
  switch (kind) {
    case 'guards':
      return [config.getGlobalGuards(), config.getGlobalRequestGuards()]
    case 'interceptors':
      return [config.getGlobalInterceptors(), config.getGlobalRequestInterceptors()]
    case 'pipes':
      return [config.getGlobalPipes(), config.getGlobalRequestPipes()]
    case 'filters':
      return [config.getGlobalFilters(), config.getGlobalRequestFilters()]
  }
}

export function isSingleton(wrapper: Wrapper): boolean {
  return wrapper.isDependencyTreeStatic() && !wrapper.isTransient
}

/** The property under which Nest looks for the scope of a request. It is not exported, so a probe records which one Nest reads. */
const CONTEXT_ID_KEY = ((): PropertyKey => {
  let key: PropertyKey = ''
  const get = (_target: object, property: PropertyKey): ContextId => {
    key = property
    return ContextIdFactory.create()
  }
  ContextIdFactory.getByRequest(new Proxy({}, { get }))
  return key
})()

interface ScopedMethod {
  /** The provider or controller that has the method. */
  readonly owner: Wrapper
  readonly isDurable: boolean
}

/**
 * Resolves the providers of one call or message. Request-scoped ones are shared within it, also with application code that
 * finds the scope through `ContextIdFactory.getByRequest`.
 */
export class RequestScope {
  readonly #method: ScopedMethod
  readonly #request: FenbuRequest

  constructor(method: ScopedMethod, request: FenbuRequest) {
    this.#method = method
    this.#request = request
    // Most calls need no scope, so it is created at its first use.
    Object.defineProperty(request, CONTEXT_ID_KEY, { configurable: true, get: () => this.#register() })
  }

  async resolve(wrapper: Wrapper): Promise<object> {
    if (isSingleton(wrapper)) return wrapper.instance
    const contextId = ContextIdFactory.getByRequest(this.#request)
    return await moduleRefOf(wrapper).resolve(wrapper.token, contextId, { strict: true })
  }

  /** As for an HTTP request, durable providers get the payload of the application's `ContextIdStrategy`. */
  #register(): ContextId {
    Reflect.deleteProperty(this.#request, CONTEXT_ID_KEY)
    const contextId = ContextIdFactory.getByRequest(this.#request)
    Object.defineProperty(this.#request, CONTEXT_ID_KEY, { value: contextId })

    const { payload } = contextId
    const injected = this.#method.isDurable ? payload : Object.assign(this.#request, payload)
    moduleRefOf(this.#method.owner).registerRequestByContextId(injected, contextId)
    return contextId
  }
}

export function moduleRefOf(wrapper: Wrapper): ModuleRef {
  return wrapper.host?.providers.get(ModuleRef)?.instance as ModuleRef
}
