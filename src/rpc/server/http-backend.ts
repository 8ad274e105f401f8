import { runDetached } from '../../platform/async-context/index.ts'
import { type Clock, type FenbuError, type Timers, withTimeout } from '../../platform/base/index.ts'
import { expose, METRIC_SOURCE, type Metrics, UserHook } from '../../platform/telemetry/index.ts'
import {
  findMethod,
  type RemoteFailure,
  recentCallsOf,
  rpcError,
  type ServiceTable,
  unknownMethod,
} from '../core/index.ts'
import type {
  AnswerStream,
  Backend,
  CallAnswer,
  CallHead,
  OpenedCall,
  RequestCredentials,
} from '../http/index.ts'
import type { OwnedStream } from '../transport/owned-stream.ts'
import type { RpcWorld } from '../world.ts'
import {
  type Authenticate,
  type Credential,
  certifiedPrincipal,
  type PrincipalOf,
} from './auth/authentication.ts'
import { REFLECTION_SERVICE } from './built-in/services.ts'
import { checkFunctions } from './call/caller-function.ts'
import { streamCut } from './call/cancellation.ts'
import { failureOf } from './call/failure.ts'
import type { Invoker } from './call/invoker.ts'
import { type CallOwner, ServerCall } from './call/server-call.ts'
import type { ProviderState } from './provider-state.ts'

const AUTHENTICATE = new UserHook('authenticate', 'FenbuHandlerFailure')

/** Connects the HTTP endpoint to the provider, through the same invoker as the binary protocol. */
export class HttpBackend implements Backend {
  readonly #world: RpcWorld
  readonly #invoker: Invoker
  readonly #services: ServiceTable
  readonly #metrics: Metrics

  readonly #authenticate: Authenticate | undefined
  readonly #principalOf: PrincipalOf
  readonly #servesInDrain: boolean

  /** With `servesInDrain`, a drain refuses no call, because the endpoint stops accepting connections instead. */
  constructor(
    { world, invoker, services, metrics, authenticate, principalOf }: ProviderState,
    servesInDrain: boolean,
  ) {
    this.#servesInDrain = servesInDrain
    this.#world = world
    this.#invoker = invoker
    this.#services = services
    this.#metrics = metrics
    this.#authenticate = authenticate
    this.#principalOf = principalOf
  }

  get requiresAuthentication(): boolean {
    return this.#authenticate !== undefined
  }

  async identify(
    { address, token, certificate }: RequestCredentials,
    timeoutMs: number,
  ): Promise<string | undefined> {
    const certified = certifiedPrincipal(certificate, this.#principalOf)
    if (this.#authenticate === undefined) return certified
    const credential: Credential = token === undefined ? { type: 'none' } : { type: 'token', token }
    const ask = (): unknown => this.#authenticate!(credential, { address, certificate, certified })
    const principal = await runCheck(ask, timeoutMs, this.#world.timers)
    if (typeof principal === 'string' && principal !== '') return principal
    throw rpcError('RPC_UNAUTHENTICATED', 'send Authorization: Bearer and a token that this server accepts')
  }

  get draining(): boolean {
    return this.#invoker.draining
  }

  open(head: CallHead, answer: CallAnswer): OpenedCall {
    try {
      this.#invoker.admit(this.#servesInDrain)
      const provided = findMethod(this.#services, head)
      if (provided === undefined) throw unknownMethod(this.#services, head)
      checkFunctions(provided, false)
      const nowMs = this.#world.clock.monotonicMs()
      const { metadata, timeoutMs, peer, principal } = head
      const owner = new HttpCall(this.#world.clock, this.#invoker, answer)
      const call = new ServerCall(
        this.#world.clock,
        provided,
        [],
        false,
        1,
        metadata,
        nowMs,
        timeoutMs,
        peer,
        principal,
        owner,
      )
      owner.begin(call)
      return owner
    } catch (error) {
      this.#invoker.refused((error as FenbuError).code, recentCallsOf(this.#services, head))
      throw error
    }
  }

  get reflected(): ServiceTable | undefined {
    return this.#services.hasAny(REFLECTION_SERVICE) ? this.#services : undefined
  }

  metrics(): string {
    try {
      return expose(this.#metrics.collect())
    } catch (error) {
      // The scraper learns only that its request has failed.
      METRIC_SOURCE.report(error)
      throw error
    }
  }
}

/** Runs the `authenticate` hook. An error or a timeout is logged and counts as a rejection. */
async function runCheck(check: () => unknown, timeoutMs: number, timers: Timers): Promise<unknown> {
  try {
    return await withTimeout(timers, timeoutMs, Promise.resolve(runDetached(check)), () => {
      throw new Error(`no result within ${timeoutMs} ms`)
    })
  } catch (error) {
    AUTHENTICATE.report(error)
    return undefined
  }
}

/** One call received over HTTP. */
class HttpCall implements CallOwner, OpenedCall {
  readonly #clock: Clock
  readonly #invoker: Invoker
  readonly #answer: CallAnswer
  #call: ServerCall | undefined
  #wanted = true
  #messages: HandlerMessages | undefined

  constructor(clock: Clock, invoker: Invoker, answer: CallAnswer) {
    this.#clock = clock
    this.#invoker = invoker
    this.#answer = answer
  }

  begin(call: ServerCall): void {
    this.#call = call
    this.#invoker.begin(call, true)
  }

  hold(bytes: number): void {
    const call = this.#call!
    if (!call.ended) this.#invoker.hold(call, bytes)
  }

  run(args: readonly unknown[]): void {
    const call = this.#call!
    if (call.ended) return
    call.args = args
    this.#invoker.invoke(call)
  }

  abandon(reason: FenbuError): void {
    const call = this.#call!
    if (call.ended || !this.#wanted) return
    this.#wanted = false
    call.abort(reason)
    this.#messages?.stop()
    if (!call.running) this.#invoker.end(call)
  }

  expire(call: ServerCall): void {
    if (!this.#wanted) return
    const error = rpcError(
      'RPC_DEADLINE_EXCEEDED',
      `${call.service}.${call.method}: the deadline has passed`,
      {
        outcome: call.running ? 'unknown' : 'not-executed',
      },
    )
    this.abandon(error)
    this.#answer.failure(failureOf(error))
  }

  cut(call: ServerCall): void {
    this.abandon(streamCut(call))
    this.#answer.failure(failureOf(streamCut(call)))
  }

  starting(): void {}

  ended(): boolean {
    return this.#wanted
  }

  result(call: ServerCall, _handlerMicros: number, value: unknown): void {
    try {
      this.#answer.result(value)
    } catch (error) {
      call.failed(error)
      this.#answer.failure({ ...this.#invoker.failureOf(call, error), outcome: 'executed' })
    }
  }

  failure(_call: ServerCall, _handlerMicros: number, failure: RemoteFailure, thrown?: unknown): void {
    this.#answer.failure(failure, thrown)
  }

  refused(_call: ServerCall, refusal: FenbuError): void {
    this.#answer.failure({ ...failureOf(refusal), outcome: 'not-executed' })
  }

  stream(call: ServerCall, source: OwnedStream): void {
    if (!this.#wanted) {
      this.#invoker.end(call)
      return
    }
    call.opened(this.#clock.monotonicMs())
    this.#invoker.due(call, call.deadline)
    this.#messages = new HandlerMessages(call, source, this.#invoker)
    this.#answer.stream(this.#messages)
  }
}

/** Iterates a handler's stream, and ends the call with the stream. */
class HandlerMessages implements AnswerStream {
  readonly #call: ServerCall
  readonly #source: OwnedStream
  readonly #invoker: Invoker

  constructor(call: ServerCall, source: OwnedStream, invoker: Invoker) {
    this.#call = call
    this.#source = source
    this.#invoker = invoker
  }

  async next(): Promise<IteratorResult<unknown, unknown>> {
    try {
      const result = await this.#source.next()
      if (result.done) this.#end()
      return result
    } catch (error) {
      // `stop` rejects a pending read, and has already ended the response.
      if (this.#call.released) return { done: true, value: undefined }
      this.#call.failed(error)
      this.#end()
      throw error
    }
  }

  failureOf(error: unknown): RemoteFailure {
    if (!this.#call.ended) this.#call.failed(error)
    return this.#invoker.failureOf(this.#call, error)
  }

  /** Closes the stream and frees the call's resources. The call ends when its handler has stopped. */
  stop(): void {
    this.#invoker.release(this.#call)
    void this.#source.close().then(() => this.#end())
  }

  #end(): void {
    if (!this.#call.ended) this.#invoker.end(this.#call)
  }
}
