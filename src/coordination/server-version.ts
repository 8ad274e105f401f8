import { abortable } from '../platform/base/index.ts'
import {
  type Address,
  type AttemptOptions,
  dial,
  formatAddress,
  nodeUnrefTimers,
  type Protocol,
  ServerSelector,
} from '../platform/host/index.ts'
import { coordinationError } from '../protocols/zookeeper/index.ts'
import type { ResolvedClientOptions } from './options.ts'

const ANSWER_BYTES_MAX = 64 * 1024

/** The response to a four-letter word: text until the server closes the connection. */
const textProtocol: Protocol = { name: 'four-letter word', frameLength: (_bytes, start, end) => end - start }

/** Sends `srvr` on a new connection, and returns the product and version of the first server that answers. */
export async function askServerVersion(
  hosts: readonly Address[],
  options: ResolvedClientOptions,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<string> {
  const failures: unknown[] = []
  try {
    return await new ServerSelector(hosts, nodeUnrefTimers).select({
      signal,
      attempt: (host, attempt) => versionOf(host, options, timeoutMs, attempt),
      close: () => undefined,
      failed: (error) => failures.push(error),
    })
  } catch {
    signal?.throwIfAborted()
    throw coordinationError(
      'COORDINATION_CONNECTION_LOSS',
      `srvr: no answer from ${hosts.map(formatAddress).join(', ')} within ${timeoutMs} ms`,
      { outcome: 'not-executed', cause: failures[0] },
    )
  }
}

async function versionOf(
  host: Address,
  options: ResolvedClientOptions,
  timeoutMs: number,
  { signal, lookup }: AttemptOptions,
): Promise<string> {
  const text = await fourLetterWord('srvr', host, options, Math.max(1, Math.floor(timeoutMs)), signal, lookup)
  const version = /^Zookeeper version: ([^,\n]+)/m.exec(text)?.[1]
  if (version !== undefined) return product(version.trim())
  throw coordinationError(
    'COORDINATION_UNIMPLEMENTED',
    `srvr: ${formatAddress(host)} answered ${JSON.stringify(text.slice(0, 80))}`,
  )
}

/** ZooKeeper appends its commit hash to the version; a fenbu server appends its own name and version. */
function product(version: string): string {
  const [, level, build] = /^([^-]+)-fenbu-(.+)$/.exec(version) ?? []
  if (build !== undefined) return `fenbu ${build} (ZooKeeper ${level})`
  return `ZooKeeper ${version.replace(/-([0-9a-f]{40}|\$\{.*\})$/, '')}`
}

export async function fourLetterWord(
  word: string,
  address: Address,
  options: ResolvedClientOptions,
  timeoutMs: number,
  signal: AbortSignal | undefined,
  lookup?: AttemptOptions['lookup'],
): Promise<string> {
  const connection = await dial(address, textProtocol, {
    connectTimeoutMs: timeoutMs,
    ...(options.tls && { tls: options.tls }),
    ...(signal && { signal }),
    ...(lookup && { lookup }),
    connection: { handshakeTimeoutMs: timeoutMs, maxFrameBytes: ANSWER_BYTES_MAX },
  })
  const chunks: Uint8Array[] = []
  const answer = new Promise<string>((resolve, reject) => {
    connection.start({
      frame: (bytes, start, end) => {
        chunks.push(new Uint8Array(bytes.subarray(start, end)))
      },
      closed: (reason) => {
        const text = Buffer.concat(chunks).toString('utf8')
        if (text === '') reject(reason)
        else resolve(text)
      },
    })
    connection.writer.utf8(word)
  })
  return await abortable(answer, signal).finally(() => connection.destroy())
}
