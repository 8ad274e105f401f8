import { parseMqUrl } from '../../../mq/internal.ts'
import { type DEFAULT_URLS, fetchManagement, isPortClosed } from '../../inspect/queues/index.ts'
import { readTls, type TlsFlags } from '../input/tls.ts'
import { printMessage } from '../output/output.ts'

export interface ManagementFlags extends TlsFlags {
  readonly timeoutMs: number
}

type Query = Readonly<Record<string, string>>

/**
 * Fetches a list from the management port, or from the server if that port is closed. Another broker may own the management
 * port, so its answer comes with a message that names it.
 */
export async function fetchDefaultList<Reply>(
  { managementPort, server }: typeof DEFAULT_URLS,
  what: string,
  flags: ManagementFlags,
  query: Query,
): Promise<Reply> {
  // The default management port has no TLS.
  if (readTls(flags) === undefined)
    try {
      const reply = await fetchList<Reply>(managementPort, what, flags, query)
      printMessage(
        `${what} of the broker at ${new URL(managementPort).origin}; --url selects another, such as ${server}`,
      )
      return reply
    } catch (error) {
      if (!isPortClosed(error)) throw error
    }
  return await fetchList<Reply>(server, what, flags, query)
}

/** `fetchManagement` with the options in a command's flags. */
export async function fetchList<Reply>(
  url: string,
  what: string,
  flags: ManagementFlags,
  query: Query,
): Promise<Reply> {
  return await fetchManagement<Reply>(url, what, { timeoutMs: flags.timeoutMs, tls: readTls(flags) }, query)
}

/** The virtual host in the path of an AMQP URL, if it names one. */
export function virtualHostOf(url: string): string | undefined {
  return /^amqps?:\/\/[^/]*\/[^?]/i.test(url) ? parseMqUrl(url).virtualHost : undefined
}
