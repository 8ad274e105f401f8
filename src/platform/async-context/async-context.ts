import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'

/** A resource that only carries a context. `jest --detectOpenHandles` reports every one that lacks `hasRef`. */
class ContextResource extends AsyncResource {
  hasRef(): boolean {
    return false
  }
}

/** Registering a `destroy` hook for each call would cost more than the call. */
const WITHOUT_DESTROY_HOOK = { requireManualDestroy: true }
/** The global `process` is a getter, which is too slow to call for each resource. */
const PROCESS = process as { namespaces?: Record<string, ClsNamespace | null> }
const EMPTY = emptyResource()
/** True up to Node 22, where a resource holds the stores itself and `enterWith` writes to the running one. */
const RESOURCES_HOLD_STORES = '_propagate' in AsyncLocalStorage.prototype

/**
 * The stores of all `AsyncLocalStorage` instances at one point of a program. Node gives an event the context in which its
 * socket or timer was created, which for a shared one is that of an unrelated request.
 */
export class AsyncContext {
  /** No further code of the application runs in it, because up to Node 22 `enterWith` writes to the running resource. */
  #resource: AsyncResource

  private constructor(resource: AsyncResource) {
    this.#resource = resource
  }

  /** Captures the context of the running code. */
  static current(): AsyncContext {
    return new AsyncContext(currentResource())
  }

  /** Returns a context without any store. */
  static empty(): AsyncContext {
    return new AsyncContext(EMPTY)
  }

  /** Runs `action` in a copy of this context. Its `enterWith` reaches neither the caller nor a later run. */
  run<Result>(action: () => Result): Result {
    return runInCopy(this.#resource, action)
  }

  /** Like `run`, but later runs see what `action` has entered. For the successive parts of one call or generator. */
  resume<Result>(action: () => Result): Result {
    const copy = copyOf(this.#resource)
    return copy.runInAsyncScope(() => {
      try {
        return action()
      } finally {
        // Where the copy has received the changes, a further resource would only cost another run of the async hooks.
        this.#resource = RESOURCES_HOLD_STORES ? copy : currentResource()
      }
    })
  }
}

/** Runs `action` in an empty context of its own: a handler, or the creation of a socket or timer that outlives the caller. */
export function runDetached<Result>(action: () => Result): Result {
  return runInCopy(EMPTY, action)
}

function runInCopy<Result>(resource: AsyncResource, action: () => Result): Result {
  return copyOf(resource).runInAsyncScope(action)
}

function copyOf(resource: AsyncResource): AsyncResource {
  return resource.runInAsyncScope(resource === EMPTY ? resourceOutsideNamespaces : currentResource)
}

function currentResource(): AsyncResource {
  // cls-hooked keeps an entry for each resource until that is destroyed.
  return new ContextResource('fenbu', clsNamespaces() === undefined ? WITHOUT_DESTROY_HOOK : undefined)
}

/**
 * Sequelize and typeorm-transactional keep the current transaction in a namespace of cls-hooked, which gives its active context
 * to every new resource. A handler would then write in the transaction of the request that opened its connection.
 */
function resourceOutsideNamespaces(): AsyncResource {
  const namespaces = clsNamespaces()
  if (namespaces === undefined) return currentResource()

  let create = currentResource
  for (const namespace of Object.values(namespaces)) create = namespace?.bind(create, {}) ?? create
  return create()
}

interface ClsNamespace {
  bind<Action>(action: Action, context: object): Action
}

/** Undefined unless the application has loaded cls-hooked. A destroyed namespace is null. */
function clsNamespaces(): Readonly<Record<string, ClsNamespace | null>> | undefined {
  return PROCESS.namespaces
}

/**
 * Node has no API that leaves all stores, and this module may be imported inside a request. A resource keeps its context in
 * symbol properties: one for each store up to Node 22, and one `AsyncContextFrame` from Node 24. This clears all but its ids.
 */
function emptyResource(): AsyncResource {
  const resource = currentResource()
  for (const key of Object.getOwnPropertySymbols(resource)) {
    const value: unknown = Reflect.get(resource, key)
    Reflect.set(resource, key, undefined)
    if (resource.asyncId() === undefined || resource.triggerAsyncId() === undefined)
      Reflect.set(resource, key, value)
  }
  return resource
}
