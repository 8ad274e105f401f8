/**
 * The second argument of a step's functions. Pass it as the options of a `fenbu/rpc` call to propagate the step:
 * `stock.with(call).take(sku)`.
 */
export interface StepCall {
  /** Identifies the operation. Its value also serves as an idempotency key for third-party services. */
  readonly metadata: Readonly<Record<'fenbu-step', string>>
}

/** The operation of a step that is being executed, as the barrier records it. */
export interface RunningStep {
  readonly gid: string
  readonly number: number
  readonly operation: 'action' | 'confirm' | 'cancel'
  /** The RPC method that was called, if the step belongs to another process. */
  readonly method?: string
  /** The message or the RPC call that carries the step. */
  readonly origin?: Origin
  readonly attempt?: Attempt
}

/** The columns of a barrier row that tell a duplicate from other work with the same key. An unknown value equals any other. */
export interface Origin {
  readonly subscription?: string | undefined
  /** The digest of a step's message, or the position of an RPC call in its step. */
  readonly digest?: string | undefined
}

/** The transaction, call or delivery in which a function runs. */
export interface Attempt {
  /** Aborts when the attempt has timed out or is abandoned. */
  readonly signal?: unknown
  /** Its time limit, if this process sets one, in ms. */
  readonly timeoutMs?: number
  /** These two are present in an RPC call. */
  readonly remainingMs?: () => number
  readonly idempotencyKey?: string | undefined
}

/** The context of a message may come from another library, in which `signal` need not be an `AbortSignal`. */
export function signalOf(attempt: object | undefined): AbortSignal | undefined {
  const signal = (attempt as Attempt | undefined)?.signal
  return signal instanceof AbortSignal ? signal : undefined
}
