import type { IncomingMessage, ServerResponse } from 'node:http'
import { FenbuError } from '../../platform/base/index.ts'
import { toJson } from '../../platform/bytes/codec/index.ts'
import { type RemoteFailure, rpcError } from '../core/index.ts'
import type { AnswerStream, Backend, CallAnswer, CallHead, OpenedCall } from './backend.ts'
import { argumentsOf, readBody } from './body.ts'
import type { BodyBudget } from './body-budget.ts'
import { MessageStream, streamFormatFor } from './message-stream.ts'
import { answerFailure, answerValue } from './response.ts'
import type { ResponseLimits } from './response-limits.ts'

export interface ExchangeLimits {
  readonly bodyBytesMax: number
  readonly answerBytesMax: number
  readonly streamStallMs: number
  readonly responseLimits: ResponseLimits
}

/** One call over HTTP: reads the request and writes a single response or a stream. */
export class Exchange implements CallAnswer {
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #limits: ExchangeLimits
  #call: OpenedCall | undefined
  #stream: MessageStream | undefined

  constructor(request: IncomingMessage, response: ServerResponse, limits: ExchangeLimits) {
    this.#request = request
    this.#response = response
    this.#limits = limits
    response.once('close', () => this.#closed())
  }

  /** Throws if the call is rejected, before or after the body is read. */
  async run(backend: Backend, head: CallHead, budget: BodyBudget): Promise<void> {
    const call = backend.open(head, this)
    this.#call = call
    try {
      const body = await readBody(this.#request, this.#limits.bodyBytesMax, budget)
      call.hold(body.length)
      call.run(argumentsOf(this.#request, body))
    } catch (error) {
      call.abandon(error instanceof FenbuError ? error : gone())
      throw error
    }
  }

  result(value: unknown): void {
    const json = toJson(value)
    const bytes = Buffer.byteLength(json.text)
    const { answerBytesMax, responseLimits } = this.#limits
    if (bytes > answerBytesMax)
      throw rpcError(
        'RPC_PAYLOAD_TOO_LARGE',
        `the result has ${bytes} bytes; the limit is ${answerBytesMax} (maxFrameBytes)`,
        {
          outcome: 'executed',
        },
      )
    answerValue(this.#response, 200, json, responseLimits)
  }

  failure(failure: RemoteFailure): void {
    if (this.#stream === undefined) answerFailure(this.#response, failure, this.#limits.responseLimits)
    else if (!this.#response.writableEnded) this.#stream.end(failure)
  }

  stream(messages: AnswerStream): void {
    const format = streamFormatFor(this.#request.headers)
    const { streamStallMs, answerBytesMax, responseLimits } = this.#limits
    this.#stream = new MessageStream(this.#response, format, streamStallMs, answerBytesMax, responseLimits)
    this.#pump(messages, this.#stream).catch((error: unknown) => {
      const failure = messages.failureOf(error)
      this.failure(failure)
      this.#call?.abandon(rpcError('RPC_CANCELLED', failure.message))
    })
  }

  async #pump(messages: AnswerStream, stream: MessageStream): Promise<void> {
    while (!this.#response.writableEnded && !this.#response.destroyed) {
      const { done, value } = await messages.next()
      if (this.#response.writableEnded || this.#response.destroyed) return
      if (done) {
        stream.end()
        return
      }
      if (!(await stream.message(value))) this.#response.destroy()
    }
  }

  /** Cancels the call if the client disconnected before the response. Has no effect afterwards. */
  #closed(): void {
    this.#call?.abandon(gone())
  }
}

function gone(): FenbuError {
  return rpcError('RPC_CONNECTION_LOST', 'the HTTP client closed its connection before the response')
}
