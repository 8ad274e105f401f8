import type { DubboClientOptions } from '../../../dubbo/index.ts'
import { isFenbuError, parseExactJson, withTimeout } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import type { Registry } from '../../../registry/index.ts'
import type { RpcClient } from '../../../rpc/index.ts'
import { cliError } from '../cli-errors.ts'
import type { CallRequest, CallResult } from '../types.ts'
import { readable, shownValue } from '../values.ts'
import type { ProviderAccess } from './provider-access.ts'

interface CallerOptions extends ProviderAccess {
  /** Present to call Dubbo providers. */
  readonly dubbo?: Pick<DubboClientOptions, 'interfaces' | 'classes'> | undefined
}

type Caller = Pick<RpcClient, 'invoke' | 'close'>

const STREAM_MESSAGES_MAX = 100

/** A client for an operator's calls. Consumer rules do not apply to it. */
export async function createCaller(
  registry: Registry,
  { timeoutMs, tls, credentials, dubbo }: CallerOptions,
): Promise<Caller> {
  if (!dubbo)
    return (await import('../../../rpc/index.ts')).createRpcClient({
      registry,
      timeoutMs,
      ...(tls && { tls }),
      ...(credentials && { credentials }),
    })
  const { toDubboVersion } = await import('../../../dubbo/internal.ts')
  const client = (await import('../../../dubbo/index.ts')).createDubboClient({
    registry,
    timeoutMs,
    ...dubbo,
  })
  return {
    // Lists show the version 2.0 as 0.0.0-2.0, and an operator may give either. Without a version, any provider will do.
    invoke: (service, method, args, { version = '*', ...options } = {}) =>
      client.invoke(service, method, args, { ...options, version: toDubboVersion(version) ?? '' }),
    close: (...given) => client.close(...given),
  }
}

/** Calls a method once. A stream is cancelled after `STREAM_MESSAGES_MAX` messages, or after `timeoutMs`. */
export async function callMethod(
  caller: Caller,
  { service, method, args, version, group }: CallRequest,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<CallResult> {
  const startMs = performance.now()
  const result = (text: string): CallResult => ({
    value: shownValue(text),
    durationMs: Math.round(performance.now() - startMs),
  })
  const answer = caller.invoke(service, method, parseArguments(args), {
    idempotent: false,
    signal,
    ...(version !== undefined && { version }),
    ...(group !== undefined && { group }),
  })
  try {
    return result(JSON.stringify(await answer, readable, 2) ?? 'undefined')
  } catch (error) {
    if (!isFenbuError(error, 'RPC_IS_A_STREAM')) throw error
  }
  const messages = answer[Symbol.asyncIterator]()
  const lines: string[] = []
  const read = async (): Promise<boolean> => {
    while (lines.length < STREAM_MESSAGES_MAX) {
      const { done, value } = await messages.next()
      if (done) return true
      lines.push(JSON.stringify(value, readable) ?? 'undefined')
    }
    return false
  }
  const hasEnded = await withTimeout(nodeTimers, timeoutMs, read(), () => false)
  const text = lines.join('\n')
  await messages.return?.()
  return { ...result(text), stream: hasEnded ? 'ended' : 'cut' }
}

/** Throws `CLI_ARGUMENT_INVALID`. */
export function parseArguments(text: string): readonly unknown[] {
  let cause: unknown
  try {
    const args = parseExactJson(text, 'exact')
    if (Array.isArray(args)) return args
  } catch (error) {
    cause = error
  }
  throw cliError('CLI_ARGUMENT_INVALID', 'the arguments are not a JSON array, such as ["A-1", 2]', { cause })
}
