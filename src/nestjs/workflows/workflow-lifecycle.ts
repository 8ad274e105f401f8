import type { Server, ServerResponse } from 'node:http'
import type { HttpAdapterHost } from '@nestjs/core'
import { type Timer, withTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import type { Workflows } from '../../workflow/index.ts'
import type { ManagedWorkflows } from '../../workflow/internal.ts'

/** Default drain time of HTTP requests, in ms. It equals that of RPC calls. */
const REQUESTS_MS = 10_000

/**
 * Fits the workflows of an application to Nest's HTTP server. `Lifecycle` calls the methods in their order here.
 *
 * Steps must end before Nest destroys the providers, but Nest closes its HTTP server only after that, and waits for every
 * request. So the worker first serves the requests in flight, which may await a run that no other process would execute.
 */
export class WorkflowLifecycle {
  readonly workflows: Workflows
  /** Undefined if a test has overridden the provider. */
  readonly #controls: ManagedWorkflows | undefined
  readonly #http: HttpAdapterHost
  readonly #drainTimeoutMs: number
  /** Each resolves when the response to a request in flight has ended, or its connection has closed. */
  readonly #responses = new Set<Promise<void>>()
  #closeTimer: Timer | undefined

  constructor(
    workflows: Workflows,
    controls: ManagedWorkflows | undefined,
    http: HttpAdapterHost,
    drainTimeoutMs: number = REQUESTS_MS,
  ) {
    this.workflows = workflows
    this.#controls = controls
    this.#http = http
    this.#drainTimeoutMs = drainTimeoutMs
  }

  trackRequests(): void {
    // An application context has no adapter.
    const server: Server | undefined = this.#http.httpAdapter?.getHttpServer()
    server?.on('request', (_request, response) => this.#track(response))
  }

  /** Starts the worker and the schedules. */
  start(): void {
    this.#controls?.resume()
  }

  /** Waits for the HTTP requests that are in flight now, within the drain time. */
  async waitForRequests(): Promise<void> {
    await withTimeout<unknown>(nodeTimers, this.#drainTimeoutMs, Promise.all(this.#responses), () => {})
  }

  /** The application drains its own workflows, but does not know those of a test. */
  async closeIfOverridden(): Promise<void> {
    if (this.#controls === undefined) await this.close()
  }

  /** Without this limit, a request that awaits an unfinished run would keep Nest's HTTP server open for ever. */
  closeWithinDrainTime(): void {
    this.#closeTimer ??= nodeTimers.after(this.#drainTimeoutMs, () => void this.close())
  }

  async close(): Promise<void> {
    this.#closeTimer?.cancel()
    // A test's substitute may have only the methods that its application calls.
    await this.workflows.close?.()
  }

  #track(response: ServerResponse): void {
    const ended = new Promise<void>((resolve) => {
      response.once('close', () => {
        this.#responses.delete(ended)
        resolve()
      })
    })
    this.#responses.add(ended)
  }
}
