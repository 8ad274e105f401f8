import type { RoutedCall } from '../../../governance/internal.ts'
import type { AsyncContext } from '../../../platform/async-context/index.ts'
import type { AmbientCall } from '../../call-context.ts'
import type { Instance } from '../discovery/instance.ts'
import type { ServiceTarget } from '../discovery/service-target.ts'
import type { ResolvedCallOptions, Sticky } from '../options.ts'
import type { MethodPolicy } from '../policies.ts'
import type { CallerCallbacks } from './callbacks.ts'
import type { ErrorDeserializer } from './error-deserializer.ts'
import type { SentMetadata } from './sent-metadata.ts'

/** The settings that all calls of one method through one proxy share. */
export interface CalledMethod {
  readonly target: ServiceTarget
  readonly method: string
  readonly idempotent: boolean
  readonly options: ResolvedCallOptions
  /** Rebuilds typed errors. */
  readonly errors: ErrorDeserializer | undefined
  /** The only instance to call. Undefined lets governance pick. */
  readonly only: Instance | undefined
}

/** The immutable description of one call, fixed when it starts. */
export interface Request {
  readonly target: ServiceTarget
  readonly policy: MethodPolicy
  readonly method: string
  /** The arguments as the caller passed them. */
  readonly originalArgs: readonly unknown[]
  /** The arguments, encoded at the start so that every attempt sends the same bytes. */
  readonly args: Uint8Array
  /** The caller's metadata, without this call's trace context. */
  readonly own: SentMetadata
  /** The encoded metadata, with the trace context. */
  readonly metadata: Uint8Array
  readonly idempotent: boolean
  /** True if the call has an idempotency key and no upload or callback, which providers cannot deduplicate. */
  readonly keyed: boolean
  readonly timeoutMs: number
  /** The rule or option that set `timeoutMs`, for error messages. */
  readonly timeoutSource: string
  /** Deadline for the response or the opening of a stream, in monotonic ms. */
  readonly deadlineMs: number
  /** True if the caller's timeout or an inherited deadline leaves much less time than the configured timeout. */
  readonly shortened: boolean
  /** Maximum lifetime of an open stream. */
  readonly streamTimeoutMs: number
  /** The stream passed as the last argument. */
  readonly upload: AsyncIterable<unknown> | undefined
  /** The function arguments. */
  readonly callbacks: CallerCallbacks | undefined
  readonly errors: ErrorDeserializer | undefined
  readonly signal: AbortSignal | undefined
  /** The call whose handler made this one. */
  readonly parent: AmbientCall | undefined
  /** The caller's async context, for the fallback, the schemas of errors and the listeners of the trace. Empty if there are none. */
  readonly context: AsyncContext
  /** The key for per-key rate limits. */
  readonly key: string
  /** Input for routing. Undefined if no routing applies. */
  readonly routed: RoutedCall | undefined
  readonly sticky: Sticky | undefined
  /** True if the fallback may be returned instead of an error. */
  readonly mayFallBack: boolean
  /** The only instance to call. Set by a broadcast. */
  readonly only: Instance | undefined
}

/** `service.method`, for messages. */
export function nameOf({ target, method }: Request | CalledMethod): string {
  return `${target.service}.${method}`
}

/** The timeout of a call: its own, or else that of a rule or of its service. */
export function timeoutMsOf(
  { target, method, options }: CalledMethod,
  { choices }: MethodPolicy = target.policies.of(method),
): number {
  return options.timeoutGiven ? options.timeoutMs : (choices.timeoutMs ?? options.timeoutMs)
}

/** True if the call has an upload or callbacks. These allow only one attempt at a time. */
export function hasLiveArguments({ upload, callbacks }: Request): boolean {
  return upload !== undefined || callbacks !== undefined
}

/** True if the caller or the instance declares the method idempotent. */
export function isIdempotentAt({ idempotent, method }: Request, instance: Instance): boolean {
  return idempotent || instance.declaresIdempotent(method)
}

/** The time that a shortened call has left, in ms. Undefined for any other call. */
export function shortenedToMs({ shortened, deadlineMs }: Request, nowMs: number): number | undefined {
  return shortened ? deadlineMs - nowMs : undefined
}

/** Time by which the timers of two processes may differ on one deadline, in ms. */
const DEADLINE_SLACK_MS = 3

/** True if the deadline for the response has passed or is about to. */
export function isExpiring(request: Request, nowMs: number): boolean {
  return nowMs >= request.deadlineMs - DEADLINE_SLACK_MS
}
