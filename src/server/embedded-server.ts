import type { Worker } from 'node:worker_threads'
import { runDetached } from '../platform/async-context/index.ts'
import { FenbuError, type Outcome } from '../platform/base/index.ts'
import { startThread } from '../platform/installation/index.ts'
import { callOrThrowLater } from '../platform/telemetry/shared.ts'
import type { BrokerActivity } from './broker/internal.ts'
import { serverError } from './errors.ts'
import type { ServerOptions } from './options.ts'

/** Messages from the server's thread. Errors are serialized as plain fields. */
export type FromEmbedded =
  | ({ readonly type: 'ready' } & ServerEndpoint)
  | { readonly type: 'died' | 'refused'; readonly error: SerializedError }
  | { readonly type: 'activity'; readonly activity: BrokerActivity | undefined }
  | { readonly type: 'closed' }

/** Messages to the server's thread. Each request for the broker's activity gets one answer, in order. */
export type ToEmbedded = 'close' | { readonly skipMs: number }

/** The address and ports of a server. */
export interface ServerEndpoint {
  readonly url: string
  readonly host: string
  readonly port: number
  readonly amqpPort: number
  readonly managementPort: number | undefined
}

export interface SerializedError {
  readonly code: string
  readonly outcome: Outcome
  readonly message: string
}

/** A fenbu server in a thread of this process. */
export interface EmbeddedServer extends ServerEndpoint {
  /** Registers a listener that is called once if the server stops unexpectedly. Its error is an uncaught exception. */
  onDeath(listener: (error: FenbuError) => void): void
  /** Drains the server and ends its thread. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** An embedded server as `fenbu/testing` sees it. */
export interface ObservedServer extends EmbeddedServer {
  /** Advances the due times of messages, and returns the broker's remaining work. Undefined without a broker. */
  activityAfter(skipMs: number): Promise<BrokerActivity | undefined>
}

/**
 * Starts a server in a worker thread of this process. It keeps serving while the application blocks its event loop, so
 * other clients do not lose their sessions. Fails like `startServer`.
 */
export function startEmbedded(options: ServerOptions): Promise<EmbeddedServer> {
  return startObserved(options)
}

export async function startObserved(options: ServerOptions): Promise<ObservedServer> {
  const thread = new EmbeddedThread(options)
  await thread.started
  return thread
}

class EmbeddedThread implements ObservedServer {
  url = ''
  host = ''
  port = 0
  amqpPort = 0
  managementPort: number | undefined
  readonly started: Promise<void>
  readonly #worker: Worker
  readonly #listeners: ((error: FenbuError) => void)[] = []
  readonly #ended: Promise<void>
  readonly #activityRequests: ((activity: BrokerActivity | undefined) => void)[] = []
  #death: FenbuError | undefined
  #closing: Promise<void> | undefined

  constructor(options: ServerOptions) {
    this.#worker = startThread('server/embedded-server-main', { workerData: options, name: 'fenbu server' })
    this.#ended = new Promise((resolve) => this.#worker.once('exit', () => resolve()))
    this.started = new Promise((resolve, reject) => {
      this.#worker.on('message', (message: FromEmbedded) => {
        if (message.type === 'ready') {
          const { url, host, port, amqpPort, managementPort } = message
          Object.assign(this, { url, host, port, amqpPort, managementPort })
          resolve()
        } else if (message.type === 'refused') reject(deserializeError(message.error))
        else if (message.type === 'died') this.#die(deserializeError(message.error))
        else if (message.type === 'activity') this.#activityRequests.shift()?.(message.activity)
      })
      this.#worker.on('error', (cause) => {
        const error = serverError('SERVER_DIED', `the embedded server failed: ${String(cause)}`, { cause })
        reject(error)
        this.#die(error)
      })
      this.#worker.on('exit', () => {
        const error = serverError('SERVER_DIED', 'the thread of the embedded server ended')
        reject(error)
        if (!this.#closing) this.#die(error)
      })
    })
  }

  onDeath(listener: (error: FenbuError) => void): void {
    if (this.#death) listener(this.#death)
    else this.#listeners.push(listener)
  }

  activityAfter(skipMs: number): Promise<BrokerActivity | undefined> {
    this.#worker.postMessage({ skipMs } satisfies ToEmbedded)
    return new Promise((resolve) => this.#activityRequests.push(resolve))
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#worker.postMessage('close')
    await this.#ended
  }

  #die(error: FenbuError): void {
    if (this.#death) return
    this.#death = error
    for (const listener of this.#listeners) callOrThrowLater(() => runDetached(() => listener(error)))
  }
}

function deserializeError({ code, outcome, message }: SerializedError): FenbuError {
  return new FenbuError(code, outcome, message)
}
