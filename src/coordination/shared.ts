// Opens a coordination engine for other modules. The client is loaded only then.

import { notRunning, schemeOf } from '../platform/engines/index.ts'
import type { ConnectionLog } from '../platform/engines/shared.ts'
import type { ZooKeeperEngine } from './engine/zookeeper.ts'
import type { CoordinationClientOptions } from './options.ts'

export type { CoordinationClient } from './client.ts'
export type { OwnCallOptions } from './options.ts'
export type { CoordinationClientOptions, ZooKeeperEngine }

/**
 * Creates the coordination engine of a URL and loads its client, without contacting it. Fails with
 * `ENGINE_URL_INVALID`, `ENGINE_SCHEME_UNKNOWN` or `ENGINE_WRONG_ROLE`.
 */
export async function openCoordinationEngine(
  url: string,
  options: CoordinationClientOptions = {},
  log?: ConnectionLog,
): Promise<ZooKeeperEngine> {
  switch (schemeOf(url, 'coordination')) {
    case 'zookeeper':
    case 'fenbu': {
      const { openZooKeeper } = await import('./engine/zookeeper.ts')
      return openZooKeeper(url, options, log)
    }
    case 'embedded':
      throw notRunning(url)
  }
}
