import type { FenbuError } from '../../../platform/base/index.ts'
import { rpcError } from '../../core/index.ts'
import type { Attempt } from './attempt.ts'
import { type CalledMethod, nameOf, type Request } from './request.ts'
import { describeSlotWait, type SlotWait } from './slot-wait.ts'

/** Time after which an opened stream is cancelled if the caller has not started reading, in ms. */
export const UNREAD_MS_MAX = 60_000

/** The deadline passed without a response. `last` is the newest attempt that was in flight. */
export function callTimedOut(
  request: Request,
  last: Attempt | undefined,
  mayHaveRun: boolean,
  slotWait: SlotWait | undefined,
): FenbuError {
  const where = last ? ` by ${last.instance.channel.name} in attempt ${last.attempt}` : ''
  const limit =
    request.deadlineMs === request.parent?.deadline
      ? 'within the remaining deadline of the parent call'
      : `within ${Math.round(request.timeoutMs)} ms (${request.timeoutSource})`
  return deadlineExceeded(
    `${nameOf(request)} was not answered${where} ${limit}${describeSlotWait(slotWait)}`,
    mayHaveRun,
  )
}

/** The wait itself ran nothing. The interceptor chain corrects the outcome if it has made a call. */
export function interceptorTimedOut(called: CalledMethod, waitMs: number): FenbuError {
  const message = `${nameOf(called)}: an interceptor neither called next() nor returned within the call's timeout of ${waitMs} ms`
  return rpcError('RPC_DEADLINE_EXCEEDED', message, { outcome: 'not-executed' })
}

export function streamTimedOut(request: Request, mayHaveRun: boolean): FenbuError {
  const message = `${nameOf(request)}: the stream exceeded streamTimeoutMs (${Math.round(request.streamTimeoutMs)} ms) or the deadline of the parent call`
  return deadlineExceeded(message, mayHaveRun)
}

export function streamUnread(request: Request): FenbuError {
  const message = `${nameOf(request)}: the stream was not read within ${UNREAD_MS_MAX} ms`
  return rpcError('RPC_STREAM_UNREAD', message)
}

export function readerStopped(request: Request | CalledMethod): FenbuError {
  return rpcError('RPC_CANCELLED', `${nameOf(request)}: the caller stopped reading`)
}

/** The error for a caller that awaits a streaming call. RxJS does that too, because it looks for `then` first. */
export function isAStream(request: Request | CalledMethod): FenbuError {
  const message = `${nameOf(request)} returns a stream: use for await instead of await. For from() of RxJS, wrap the call: from((async function* () { yield* call })())`
  return rpcError('RPC_IS_A_STREAM', message)
}

export function notAStreamOnRetry(request: Request): FenbuError {
  const message = `${nameOf(request)} returned a single value when a lost stream was retried`
  return rpcError('RPC_NOT_A_STREAM', message)
}

function deadlineExceeded(message: string, mayHaveRun: boolean): FenbuError {
  return rpcError('RPC_DEADLINE_EXCEEDED', message, { outcome: mayHaveRun ? 'unknown' : 'not-executed' })
}
