import type { ModulesContainer } from '@nestjs/core'
import { isObservable, mergeMap, type Observable, of, throwError } from 'rxjs'
import { INTERNAL_REPLY, unusedReplies } from './unused-replies.ts'

type Handler = (...args: unknown[]) => unknown

/** The part of a `Server` of `@nestjs/microservices` that registers its handlers. */
interface MicroserviceServer {
  addHandler(pattern: unknown, handler: Handler, isEventHandler?: boolean, ...more: unknown[]): void
}

/**
 * Keeps a request of the application's microservices failed if an async filter calls `RemoteErrorFilter` and drops its reply.
 * Nest would send the filter's empty result as a success. The called filter cannot prevent that, because Nest's transports
 * send no reply at all if a filter throws. Nest announces each server before it adds the handlers.
 */
export function failDroppedReplies(modules: ModulesContainer): void {
  // Earlier versions of Nest do not announce their servers.
  modules.getRpcTargetRegistry?.<MicroserviceServer>().subscribe((server) => {
    const { addHandler } = server
    server.addHandler = (pattern, handler, isEventHandler, ...more) =>
      addHandler.call(server, pattern, isEventHandler ? handler : checked(handler), isEventHandler, ...more)
  })
}

function checked(handler: Handler): Handler {
  return async (...args) => {
    const context = Object(args[1])
    const result = await handler(...args)
    if (!isObservable(result)) return unusedReplies.has(context) ? replyFor(result) : result

    // The result of an async filter is one of the values of a handler's Observable, even if it is an Observable itself.
    return result.pipe(mergeMap((value) => (unusedReplies.has(context) ? replyFor(value) : of(value))))
  }
}

/** A filter may also answer with a value of its own. */
function replyFor(filtered: unknown): Observable<unknown> {
  if (isObservable(filtered)) return filtered
  return filtered === undefined ? throwError(() => ({ ...INTERNAL_REPLY })) : of(filtered)
}
