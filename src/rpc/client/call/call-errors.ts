import type { FenbuError } from '../../../base/index.ts'
import { rpcError } from '../../core/index.ts'
import type { Attempt } from './attempt.ts'
import { UNREAD_MS_MAX } from './open-stream.ts'
import { nameOf, type Request } from './request.ts'

/** No answer in time; `last`: the newest attempt that was under way. */
export function callTimedOut(request: Request, last: Attempt | undefined, mayHaveRun: boolean): FenbuError {
  const where = last ? ` by ${last.instance.channel.name} in attempt ${last.attempt}` : ''
  const limit =
    request.deadlineMs === request.parent?.deadline
      ? 'in the time that is left of the call that made it'
      : `within ${Math.round(request.timeoutMs)} ms (timeoutMs)`
  return deadlineExceeded(`${nameOf(request)} was not answered${where} ${limit}`, mayHaveRun)
}

export function streamTimedOut(request: Request, mayHaveRun: boolean): FenbuError {
  const message = `${nameOf(request)}: its stream was open for longer than ${Math.round(request.streamTimeoutMs)} ms or the call that it was opened for`
  return deadlineExceeded(message, mayHaveRun)
}

export function streamUnread(request: Request): FenbuError {
  const message = `${nameOf(request)}: nobody read its stream within ${UNREAD_MS_MAX} ms`
  return rpcError('RPC_STREAM_UNREAD', message)
}

export function readerStopped(request: Request): FenbuError {
  return rpcError('RPC_CANCELLED', `${nameOf(request)}: its caller stopped reading`)
}

/** For who awaits it. */
export function isAStream(request: Request): FenbuError {
  const message = `${nameOf(request)} answers with a stream: use for await instead of await`
  return rpcError('RPC_IS_A_STREAM', message)
}

export function notAStreamOnRetry(request: Request): FenbuError {
  const message = `${nameOf(request)} answered with one value after a stream was lost`
  return rpcError('RPC_NOT_A_STREAM', message)
}

function deadlineExceeded(message: string, mayHaveRun: boolean): FenbuError {
  return rpcError('RPC_DEADLINE_EXCEEDED', message, { outcome: mayHaveRun ? 'unknown' : 'not-executed' })
}
