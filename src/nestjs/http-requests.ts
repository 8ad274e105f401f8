import type { Server, ServerResponse } from 'node:http'
import type { HttpAdapterHost } from '@nestjs/core'
import { withTimeout } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'

/** Default drain time of HTTP requests, in ms. It equals that of RPC calls. */
const REQUESTS_MS = 10_000

/**
 * The requests in flight on Nest's HTTP server. Workflows and outboxes must stop before Nest destroys the providers, but Nest closes
 * that server only afterwards. A request may await a run, or publish an event, that no other process would handle.
 */
export class HttpRequests {
  readonly drainTimeoutMs: number
  readonly #http: HttpAdapterHost
  /** Each promise resolves when its response has ended, or its connection has closed. */
  readonly #responses = new Map<ServerResponse, Promise<void>>()

  constructor(http: HttpAdapterHost, drainTimeoutMs: number = REQUESTS_MS) {
    this.#http = http
    this.drainTimeoutMs = drainTimeoutMs
  }

  track(): void {
    // An application context has no adapter.
    const server: Server | undefined = this.#http.httpAdapter?.getHttpServer()
    server?.on('request', (_request, response) => this.#add(response))
  }

  /** Waits for the tracked requests that are in flight now, within the drain time. */
  async finished(): Promise<void> {
    // Applications end their event streams in `onModuleDestroy`, which follows this wait.
    const ends = [...this.#responses]
      .filter(([response]) => !isEventStream(response))
      .map(([, ended]) => ended)
    await withTimeout<unknown>(nodeTimers, this.drainTimeoutMs, Promise.all(ends), () => {})
  }

  #add(response: ServerResponse): void {
    const ended = new Promise<void>((resolve) => {
      response.once('close', () => {
        this.#responses.delete(response)
        resolve()
      })
    })
    this.#responses.set(response, ended)
  }
}

/** `getHeader` may not see the headers of `writeHead`, and a stream may not have sent them yet. */
function isEventStream(response: ServerResponse): boolean {
  const types = [response.req.headers.accept, response.getHeader('content-type')]
  return types.some((type) => String(type).startsWith('text/event-stream'))
}
