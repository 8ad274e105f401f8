import { connectDataSets, type DataSets } from '../../kv/internal.ts'
import { normalizeUrl, shown, withoutCredentials } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import type { EmbeddedServers } from '../engines/embedded-servers.ts'

const HAS_DATA_SETS = /^(?:fenbu|embedded|etcd):/i

/** The engine of `app.kv`: the given one, or else the first of the application's other engines that has data sets. */
export function dataSetsTarget(
  given: string | URL | undefined,
  others: readonly unknown[],
): string | undefined {
  if (given === undefined)
    return others
      .map(normalizeUrl)
      .find((url): url is string => typeof url === 'string' && HAS_DATA_SETS.test(url))
  const url = normalizeUrl(given)
  if (typeof url === 'string' && HAS_DATA_SETS.test(url)) return url
  throw engineError(
    'ENGINE_WRONG_ROLE',
    `kv ${shown(typeof url === 'string' ? withoutCredentials(url) : url)} has no data sets; write for example fenbu://localhost, embedded:./data or etcd://localhost`,
  )
}

/** Creates the client, which connects on first use. */
export async function openDataSets(
  url: string,
  embedded: EmbeddedServers,
  tls: TlsOptions | undefined,
): Promise<DataSets> {
  return connectDataSets(await embedded.resolve(url), tls ? { tls } : {})
}
