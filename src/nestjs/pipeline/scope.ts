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

/** Resolves the providers of one call or message. Request-scoped ones are shared within it. */
export class RequestScope {
  readonly #owner: Wrapper
  readonly #request: FenbuRequest
  #contextId: ContextId | undefined

  /** `owner` is the provider or controller that has the method. */
  constructor(owner: Wrapper, request: FenbuRequest) {
    this.#owner = owner
    this.#request = request
  }

  async resolve(wrapper: Wrapper): Promise<object> {
    if (isSingleton(wrapper)) return wrapper.instance
    const moduleRef = wrapper.host?.providers.get(ModuleRef)?.instance as ModuleRef
    this.#contextId ??= this.#register(moduleRef)
    return await moduleRef.resolve(wrapper.token, this.#contextId, { strict: true })
  }

  /** As for an HTTP request, durable providers get the payload of the application's `ContextIdStrategy`. */
  #register(moduleRef: ModuleRef): ContextId {
    const contextId = ContextIdFactory.getByRequest(this.#request)
    const { payload } = contextId
    const injected = this.#owner.isDependencyTreeDurable() ? payload : Object.assign(this.#request, payload)
    moduleRef.registerRequestByContextId(injected, contextId)
    return contextId
  }
}
