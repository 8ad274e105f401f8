import type { RoutedCall } from '../../../governance/internal.ts'
import type { AmbientCall } from '../../call-context.ts'
import type { Instance } from '../discovery/instance.ts'
import type { ServiceTarget } from '../discovery/service-target.ts'
import type { ResolvedCallOptions, Sticky } from '../options.ts'
import type { MethodPolicy } from '../policies.ts'
import type { CallerCallbacks } from './callbacks.ts'
import type { ErrorDeserializer } from './error-deserializer.ts'
import type { SentMetadata } from './sent-metadata.ts'

/** A method as its callers name it: what all calls of it have in common. */
export interface CalledMethod {
  readonly target: ServiceTarget
  readonly method: string
  readonly idempotent: boolean
  readonly options: ResolvedCallOptions
  /** Makes typed errors of what the provider says. */
  readonly errors: ErrorDeserializer | undefined
  /** Goes to nobody else; undefined: to whom governance chooses. */
  readonly only: Instance | undefined
}

/** What is asked for, fixed when the call is made. */
export interface Request {
  readonly target: ServiceTarget
  readonly policy: MethodPolicy
  readonly method: string
  /** As the caller gave them. */
  readonly originalArgs: readonly unknown[]
  /** Encoded at once, so that every attempt sends the same. */
  readonly args: Uint8Array
  /** What the caller says beside them. */
  readonly own: SentMetadata
  /** The same as it crosses, with what carries a trace on. */
  readonly metadata: Uint8Array
  readonly idempotent: boolean
  /** It has an idempotency key, and sends no stream, which no provider tells from another. */
  readonly keyed: boolean
  readonly timeoutMs: number
  /** Until the answer, or until a stream of the call is open. */
  readonly deadlineMs: number
  /** How long a stream lives once it is open. */
  readonly streamTimeoutMs: number
  /** What the caller sends as its last argument. */
  readonly upload: AsyncIterable<unknown> | undefined
  /** Those of the arguments that are functions. */
  readonly callbacks: CallerCallbacks | undefined
  readonly errors: ErrorDeserializer | undefined
  readonly signal: AbortSignal | undefined
  /** The call that is being handled where this one was made. */
  readonly parent: AmbientCall | undefined
  /** Whose call it is, for limits per key. */
  readonly key: string
  /** What routing looks at; undefined if nothing does. */
  readonly routed: RoutedCall | undefined
  readonly sticky: Sticky | undefined
  /** Another answer may be given instead of its failure. */
  readonly mayFallBack: boolean
  /** Attempts that were made before, in the background. */
  readonly earlier: number
  /** Goes to nobody else; one call of a broadcast. */
  readonly only: Instance | undefined
}

/** `service.method`, for messages. */
export function nameOf({ target, method }: Request): string {
  return `${target.service}.${method}`
}

/** What it brings is read and called by one attempt at a time, for a caller that waits. */
export function hasLiveArguments({ upload, callbacks }: Request): boolean {
  return upload !== undefined || callbacks !== undefined
}

/** The caller or the instance says that running it twice does no harm. */
export function isIdempotentAt({ idempotent, method }: Request, instance: Instance): boolean {
  return idempotent || instance.declaresIdempotent(method)
}
