import { formatAddress } from '../platform/host/index.ts'
import { type CoordinationClientOptions, resolveClientOptions } from './options.ts'
import { fourLetterWord } from './server-version.ts'
import { parseCoordinationUrl } from './url.ts'

/** Sends `mntr` to every server of a URL, and returns the values by address. Servers that do not answer are left out. */
export async function askServerMonitors(
  url: string,
  options: CoordinationClientOptions | undefined,
  { timeoutMs = 5_000, signal }: { readonly timeoutMs?: number; readonly signal?: AbortSignal },
): Promise<ReadonlyMap<string, Readonly<Record<string, string>>>> {
  const resolved = resolveClientOptions(options)
  const answers = await Promise.allSettled(
    parseCoordinationUrl(url).hosts.map(async (host) => {
      const text = await fourLetterWord('mntr', host, resolved, timeoutMs, signal)
      return [
        formatAddress(host),
        Object.fromEntries(text.split('\n').map((line) => line.split('\t'))),
      ] as const
    }),
  )
  signal?.throwIfAborted()
  return new Map(answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : [])))
}
