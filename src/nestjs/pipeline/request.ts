import type { ExecutionContext, Type } from '@nestjs/common'
import type { MessageContext } from '../../mq/index.ts'
import type { CurrentCall } from '../../rpc/index.ts'

/**
 * A call or a message, as `switchToHttp().getRequest()` returns it and `@Inject(REQUEST)` injects it. A guard may add
 * properties, such as `user`. The sender's data is only in `headers`, `body` and `args`, so it cannot supply them.
 */
export interface FenbuRequest {
  /** The call's metadata or the message's headers, with names in lower case as in an HTTP request. */
  readonly headers: Readonly<Record<string, unknown>>
  /** The message's body, or the call's first argument, before any pipe. */
  readonly body: unknown
  /** The call's arguments, or a list with the message's body, before any pipe. */
  readonly args: readonly unknown[]
  /** Undefined for a message. */
  readonly call: CurrentCall | undefined
  /** Undefined for a call. */
  readonly message: MessageContext | undefined
  /** Returns one of `headers`, whatever the case of `name`, as in Express. */
  get(name: string): unknown
  /** The same as `get`. */
  header(name: string): unknown
}

export function requestOf(
  args: readonly unknown[],
  call: CurrentCall | undefined,
  message: MessageContext | undefined,
): FenbuRequest {
  const entries = Object.entries(call?.metadata ?? message?.headers ?? {})
  const headers = Object.fromEntries(entries.map(([name, value]) => [name.toLowerCase(), value]))
  const header = (name: string): unknown =>
    Object.hasOwn(headers, name.toLowerCase()) ? headers[name.toLowerCase()] : undefined
  // An enhancer for HTTP may replace the body, for example to force a tenant. The method must then get that one.
  return {
    headers,
    args,
    call,
    message,
    header,
    get: header,
    get body() {
      return this.args[0]
    },
    set body(value: unknown) {
      Reflect.set(this, 'args', [value, ...this.args.slice(1)])
    },
  }
}

/**
 * Stands in for the response of Express or Fastify, so that enhancers that were written for HTTP can run. It records the
 * status and the body, and discards headers.
 */
export class RecordedResponse {
  statusCode = 200
  body: string | object = ''

  status(code: number): this {
    this.statusCode = code
    return this
  }

  code(code: number): this {
    return this.status(code)
  }

  send(body?: string | object): this {
    this.body = body ?? this.body
    return this
  }

  json(body?: object): this {
    return this.send(body)
  }

  end(body?: string): this {
    return this.send(body)
  }

  header(): this {
    return this
  }

  setHeader(): this {
    return this
  }

  set(): this {
    return this
  }

  getHeader(): undefined {
    return undefined
  }
}

/** The type is not `rpc`, because guards commonly let every request of that type pass. */
export function executionContext(
  type: Type,
  handler: unknown,
  request: FenbuRequest,
  response: RecordedResponse,
): ExecutionContext {
  const args = [request, response]
  const getData = () => request.body
  return {
    getType: () => 'fenbu',
    getClass: () => type,
    getHandler: () => handler,
    getArgs: () => args,
    getArgByIndex: (index: number) => args[index],
    switchToHttp: () => ({
      getRequest: () => request,
      getResponse: () => response,
      getNext: () => undefined,
    }),
    switchToRpc: () => ({ getData, getContext: () => request }),
    switchToWs: () => ({ getData, getClient: () => request, getPattern: () => undefined }),
  } as unknown as ExecutionContext
}
