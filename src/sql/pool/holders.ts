// Finds the transaction that waits for a new one, so that pool admission treats both as one chain.
import { randomBytes } from 'node:crypto'
import { incomingHolders, nameHoldersWith } from '../../platform/async-context/internal.ts'
import { abortable } from '../../platform/base/index.ts'
import { nodeClock } from '../../platform/host/index.ts'
import type { ApplicationPool } from './application-pool.ts'
import { currentContext, inContext } from './context.ts'
import { ConnectionHolder } from './core/index.ts'

/** The holders that have made RPC calls, until they end. */
const byId = new Map<string, TransactionHolder>()

/** The holder of the connections of one transaction. RPC calls carry its id, because the async context ends at a call. */
export class TransactionHolder extends ConnectionHolder {
  #id: string | undefined

  /** Creates the holder of a transaction that the running code starts. */
  static inCurrentChain(): TransactionHolder {
    // Only now, so that the calls of a process without transactions look nothing up.
    nameHoldersWith(currentId)
    const parent = waitingHolder()
    return new TransactionHolder(parent, parent === undefined && incomingHolders() !== undefined)
  }

  /** The id for its calls. Undefined if its chain has no connection, unless `announce` was called. */
  get id(): string | undefined {
    if (this.nearestWithPermit) this.announce()
    return this.#id
  }

  /** Tells the admission that the transaction is rolled back `timeoutMs` from now. */
  limitTo(timeoutMs: number): void {
    this.timeLimit = { startMs: nodeClock.monotonicMs(), timeoutMs }
  }

  /** Tells the admission that it is a step, a branch or a handler, and how long its caller waits for it. */
  calledWith({ remainingMs, outlivesCaller = false }: WorkLimits): void {
    this.isPartOfParent = true
    this.keepsTurn = outlivesCaller
    if (remainingMs !== undefined && !outlivesCaller)
      this.callerDeadlineMs = nodeClock.monotonicMs() + remainingMs
  }

  /** Makes its calls carry an id from now on. */
  announce(): void {
    if (this.#id !== undefined || this.hasEnded) return
    this.#id = nextId()
    byId.set(this.#id, this)
  }

  override end(): void {
    super.end()
    if (this.#id !== undefined) byId.delete(this.#id)
  }
}

export interface WorkLimits {
  /** Aborts when the caller abandons the work. */
  readonly signal?: AbortSignal | undefined
  /** The time after which `signal` aborts at the latest, if that is known, in ms. */
  readonly timeoutMs?: number | undefined
  /** Like `timeoutMs`, for the deadline of a remote caller. */
  readonly remainingMs?: number | undefined
  /** Replaces `remainingMs` if a retry of the remote caller can extend the deadline. */
  readonly extensibleMs?: number | undefined
  /** True for a confirm or a cancel. It must commit eventually, so it continues when `signal` aborts. */
  readonly outlivesCaller?: boolean
}

/**
 * Runs `work`, which takes one connection and then calls `onConnected`, as a holder of its own in the current chain. If it destroys
 * a connection whose commit may still run, it passes the end of that commit to `keepUntil`, and the permit stays taken until then.
 */
export async function admitted<Result>(
  pool: ApplicationPool,
  name: string,
  work: (onConnected: () => void, keepUntil: (end: Promise<void>) => void) => Promise<Result>,
  limits: WorkLimits = {},
): Promise<Result> {
  const { signal, timeoutMs, outlivesCaller } = limits
  const holder = TransactionHolder.inCurrentChain()
  holder.calledWith(limits)
  if (timeoutMs !== undefined && !outlivesCaller) holder.limitTo(timeoutMs)

  const permit = pool.request(holder, name)
  const reportEnd = pool.reportToCaller(signal, holder, () => pool.waitOf(holder, name))
  let kept: Promise<void> | undefined
  const keepUntil = (end: Promise<void>): void => {
    permit.handOver(new ConnectionHolder())
    kept = end
  }
  try {
    if (permit.granted) await abortable(permit.granted, outlivesCaller ? undefined : signal)
    const onConnected = (): void => pool.connected(permit)
    return await inContext({ ...currentContext(), holder }, () => work(onConnected, keepUntil))
  } finally {
    reportEnd?.()
    holder.end()
    permit.cancel(signal?.reason)
    if (kept) void kept.then(() => permit.release())
    else permit.release()
  }
}

/** The innermost holder of this process that may be waiting for the running code, also across RPC calls. */
export function waitingHolder(): TransactionHolder | undefined {
  const enclosing = currentHolder()
  if (enclosing) return enclosing

  const callerId = incomingHolders()?.findLast((id) => byId.has(id))
  return callerId === undefined ? undefined : byId.get(callerId)
}

/** Whether a transaction of this process holds a connection while it waits for the running code. */
export function isNested(): boolean {
  return (waitingHolder()?.held() ?? 0) > 0
}

function currentHolder(): TransactionHolder | undefined {
  const { holder } = currentContext()
  return holder?.hasEnded === false ? (holder as TransactionHolder) : undefined
}

function currentId(): string | undefined {
  return currentHolder()?.id
}

let prefix: string | undefined
let ids = 0

function nextId(): string {
  prefix ??= randomBytes(9).toString('base64url')
  return `${prefix}.${(++ids).toString(36)}`
}
